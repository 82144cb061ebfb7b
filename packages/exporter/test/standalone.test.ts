import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { type Instance, KeyValue } from "@quorate/client";
import { toCandidate, viewElection } from "../src/standalone/election-view.ts";
import { parseTargetQuery, targetGroups, type TargetQuery } from "../../registry/src/http-sd.ts";

function candidate(
  createRevision: number,
  value: string,
  lease: bigint = 1n,
): ReturnType<typeof toCandidate> {
  return toCandidate(
    new KeyValue({
      key: Buffer.from("e/1"),
      value: Buffer.from(value),
      createRevision,
      modRevision: createRevision + 5,
      version: 2,
      lease,
    }),
  );
}

describe("viewElection", () => {
  it("takes the oldest key for the holder", () => {
    const rows = new Map([
      ["e/a", candidate(9, "node-a")],
      ["e/b", candidate(4, "node-b")],
      ["e/c", candidate(7, "node-c")],
    ]);
    assert.deepEqual(viewElection(rows), { candidates: 3, term: 4, holder: "node-b" });
  });

  it("takes a key without a lease for no candidate, and for in the way of others", () => {
    const rows = new Map([
      ["e/state", candidate(4, "done", 0n)],
      ["e/a", candidate(9, "node-a")],
    ]);
    assert.deepEqual(viewElection(rows), { candidates: 1, term: 0, holder: undefined });
  });

  it("has no holder without candidates", () => {
    assert.deepEqual(viewElection(new Map()), { candidates: 0, term: 0, holder: undefined });
  });

  it("names a holder by its key when what it proclaims is long, binary or nothing", () => {
    for (const value of ["x".repeat(101), "a\0b", "", "ü"]) {
      const view = viewElection(new Map([["elections/x/694d", candidate(4, value)]]));
      assert.equal(view.holder, "694d", JSON.stringify(value));
    }
  });
});

const api2: Instance = {
  service: "api",
  id: "2",
  address: "10.0.0.2:80",
  tags: ["canary", "v2"],
  metadata: { "team.name": "a-team", constructor: "x" },
};
const api1: Instance = {
  ...api2,
  id: "1",
  address: "[fd00::1]:80",
  tags: [],
  metadata: {},
};
const web: Instance = { ...api2, service: "web", id: "9" };
const all: TargetQuery = { services: [], tags: [] };

describe("targetGroups", () => {
  it("makes one group of each instance, in order, with what relabelling needs", () => {
    assert.deepEqual(targetGroups([web, api2, api1], { ...all, services: ["api"] }), [
      {
        targets: ["[fd00::1]:80"],
        labels: {
          __meta_quorate_service: "api",
          __meta_quorate_instance: "1",
          __meta_quorate_tags: "",
        },
      },
      {
        targets: ["10.0.0.2:80"],
        labels: {
          __meta_quorate_service: "api",
          __meta_quorate_instance: "2",
          __meta_quorate_tags: ",canary,v2,",
          __meta_quorate_metadata_team_name: "a-team",
          __meta_quorate_metadata_constructor: "x",
        },
      },
    ]);
  });

  it("filters by service and by all tags", () => {
    const instances = (query: Partial<TargetQuery>): (string | undefined)[] =>
      targetGroups([web, api2, api1], { ...all, ...query }).map(
        ({ labels }) => labels["__meta_quorate_instance"],
      );
    assert.deepEqual(instances({}), ["1", "2", "9"]);
    assert.deepEqual(instances({ services: ["api", "web"] }), ["1", "2", "9"]);
    assert.deepEqual(instances({ services: ["none"] }), []);
    assert.deepEqual(instances({ tags: ["v2", "canary"] }), ["2", "9"]);
    assert.deepEqual(instances({ tags: ["v2", "missing"] }), []);
  });

  it("takes the scheme, path and parameters of a URL", () => {
    const cases = {
      "http://a:1/": ["a:1", { __scheme__: "http" }],
      "HTTPS://[::1]": ["[::1]:443", { __scheme__: "https" }],
      "http://a/my%20app/metrics?format=text": [
        "a:80",
        { __scheme__: "http", __metrics_path__: "/my app/metrics", __param_format: "text" },
      ],
      "[::1]:80": ["[::1]:80", {}],
    } as const;
    const [plain] = targetGroups([api2], all);
    for (const [address, [target, labels]] of Object.entries(cases)) {
      const expected = { targets: [target], labels: { ...plain?.labels, ...labels } };
      assert.deepEqual(targetGroups([{ ...api2, address }], all), [expected], address);
    }
  });

  it("leaves out addresses that Prometheus cannot scrape", () => {
    const urls = [
      "grpc://a:1",
      "http://",
      "http://u:secret@a",
      "http://a?x=1&x=2",
      "http://a?x[]=1",
    ];
    for (const address of ["unix:/run/a", "a b:1", "a:1/metrics", "a:http", "::1", ...urls]) {
      assert.deepEqual(targetGroups([{ ...api2, address }], all), [], address);
    }
  });
});

describe("parseTargetQuery", () => {
  it("reads repeated parameters", () => {
    const query = new URLSearchParams("service=a&service=b&tag=x");
    assert.deepEqual(parseTargetQuery(query), {
      kind: "query",
      query: { services: ["a", "b"], tags: ["x"] },
    });
  });

  it("refuses what it does not know, for a misspelt filter filters nothing", () => {
    assert.deepEqual(parseTargetQuery(new URLSearchParams("services=a")), {
      kind: "invalid",
      problem: 'parameter "services" is not known, expected service or tag',
    });
  });
});
