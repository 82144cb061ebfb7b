import assert from "node:assert/strict";
import { test } from "node:test";
import { parseStoragePolicy, type RuleSet } from "@quorate/rules";
import { policyWarnings } from "../../src/remote-write/policy-warnings.ts";
import { rulesOf } from "../aggregate/rules-of.ts";

const common = { tombstoned: false, cutoverNanos: 0n, lastUpdatedAtNanos: 0n, lastUpdatedBy: "" };
const version = (...policies: string[]) => ({
  ...{ ...common, name: "r", filter: "a:b", tags: [], keepOriginal: false },
  targets: [
    {
      pipeline: [],
      resendEnabled: false,
      storagePolicies: policies.map((each) => parseStoragePolicy(each)),
    },
  ],
});
const hourly = rulesOf("rules: [{ match: x, interval: 1h }]").ruleSet;
const ruleSet: RuleSet = {
  ...hourly,
  ...{ ...common, uuid: "", namespace: "n", createdAtNanos: 0n, mappingRules: [] },
  rollupRules: [{ uuid: "", snapshots: [version("7m:40d"), version("10s:2d", "5m:40d")] }],
};

test("policyWarnings names the storage policies that only rules have, or only receivers", () => {
  const warnings = (...lists: (readonly string[] | undefined)[]): string => {
    const receivers = lists.map((storagePolicies) => ({
      url: "http://u:secret@h/w",
      ...(storagePolicies && { storagePolicies }),
    }));
    return policyWarnings([ruleSet], { receivers, passesOriginals: false }).join("\n");
  };
  assert.equal(warnings(undefined, ["5m:40d", "1h:1y"]), "");
  assert.match(warnings(undefined), /^No receiver gets the results for 5m:40d of rule "r" in .*$/);
  assert.match(warnings(["5m:40d"]), /^No receiver gets the results for 10s:2d .*$/);
  assert.match(
    warnings(undefined, ["5m:40d", "7m:40d"]),
    /^Receiver http:..h.w gets no results for 7m:40d.*$/,
  );
});
