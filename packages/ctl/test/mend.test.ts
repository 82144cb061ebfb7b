/** Rules that break stored readers: what `apply`, `rollback` and `doctor` say, and `rules mend`. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { connect } from "@quorate/client";
import { applyFile, parseNamespaceRules, saveReaders } from "@quorate/operations";
import { RuleStore } from "@quorate/rule-store";
import { startMemberInProcess } from "../../../test/support/member-in-process.ts";
import { atStore } from "./at-store.ts";

test("a reader that needs a removed label is named, and rules mend brings the label back", async () => {
  await using cluster = await startMemberInProcess();
  await using client = connect({ endpoints: cluster.endpoints });
  const { run, ok } = atStore(() => cluster.endpoints.join());
  const apply = async (without: string): Promise<string> => {
    const input = `rules: [{ match: 'hits_total{job="api"}', without: [${without}], interval: 30s }]`;
    const { code, stderr } = await run("rules apply -f -", { input });
    assert.equal(code, 0, stderr);
    return stderr;
  };
  assert.doesNotMatch(await apply("node, pod"), /break|lerts/);
  assert.match((await run("rules mend default")).stderr, /no readers are stored/);

  const rule = { kind: "alert", name: "Errors" } as const;
  const expressions = [
    { file: "web.json", line: 7, place: "Web, Pods", text: "sum by (pod) (rate(hits_total[5m]))" },
    { file: "a.yaml", line: 1, place: "", text: 'sum(rate(hits_total{code="500"}[5m]))', rule },
  ];
  await saveReaders(client, {
    kind: "files",
    name: "old",
    readMillis: 1,
    expressions,
    problems: [],
  });
  const { stdout } = await run("doctor");
  assert.match(
    stdout,
    /WARNING: .* removes pod from hits_total\.\n {2}- "Web, Pods" \(web.json:7\)/,
  );
  assert.match(
    stdout,
    /keep pod\. .*\n +\$ quoratectl rules mend default 'hits_total\{job="api"\}'/,
  );
  assert.match(stdout, /NOTICE: The stored readers are old.*\n {2}- old was read \d+d ago/);

  assert.match((await run("rules mend default typo")).stderr, /no such rule/);
  await ok("rules mend default --dry-run");
  assert.match(await ok("rules get default"), /\[node, pod\]/);
  await ok(["rules", "mend", "default", 'hits_total{job="api"}']);
  assert.match(await ok("rules get default"), /\[node\]/);
  assert.doesNotMatch((await run("doctor")).stdout, /Known readers/);
  assert.match((await run("rules rollback default")).stderr, /That breaks "Web, Pods"/);
  await assert.rejects(apply("code, node, pod"), /is refused.*That breaks the alert "Errors"/s);

  // The HTTP API and the console apply rules through `applyFile`.
  const drop = parseNamespaceRules("default", "rules: [{ match: hits_total, outputs: [] }]");
  const preview = { author: "ann", nowMillis: Date.now(), prune: true, isPreview: true };
  const { sideEffects, cutOverEffects } = await applyFile(new RuleStore(client), drop, preview);
  assert.deepEqual(
    sideEffects.map(({ reader }) => reader),
    ["web.json", "Errors"],
  );
  assert.deepEqual(cutOverEffects[0]?.alerts, ["Errors"]);
});

test("rules mend says to change the file, if the rules come from --rules-file", async () => {
  await using cluster = await startMemberInProcess();
  await using client = connect({ endpoints: cluster.endpoints });
  const { run } = atStore(() => cluster.endpoints.join());
  const input = "rules: [{ match: hits_total, without: [node, pod], interval: 15s }]";
  await run("rules apply -f - --author rules-file", { input });
  const text = "sum by (pod) (rate(hits_total[5m]))";
  const expressions = [{ file: "web.json", line: 7, place: "", text }];
  await saveReaders(client, { kind: "files", name: "a", readMillis: 1, expressions, problems: [] });
  const { stderr } = await run("rules mend default --dry-run");
  assert.match(stderr, /--rules-file\. Make the same change in that file/);
});
