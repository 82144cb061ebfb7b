import assert from "node:assert/strict";
import { test } from "node:test";
import { affectedBy, readDependents } from "../../.scripts/test/affected.mjs";
import { filesBelow } from "../../.scripts/test/tiers.mjs";

const files = filesBelow();
const dependents = readDependents(files);
// Each row has a changed file, tests that it can affect, and tests that it cannot.
// prettier-ignore
const rows: readonly (readonly [string, readonly string[], readonly string[]])[] = [
  ["packages/wal/src/write-ahead-log.ts", ["packages/wal/test/crash", "packages/member/test/member", "test/integration/kill"], ["packages/raft/test/paper", "packages/rules/test/match"]],
  ["packages/aggregator/src/main.ts", ["test/integration/router", "test/smoke/programs", "test/access/access"], ["test/integration/kill", "packages/aggregator/test/options"]],
  ["packages/ctl/src/main.ts", ["packages/console/test/integration/slow-store"], ["packages/dns/test/responder"]],
  ["packages/raft/test/paper.test.ts", ["packages/raft/test/paper"], ["packages/raft/test/log", "examples/demo"]],
  ["packages/raft/test/testdata/deleted.txt", ["packages/raft/test/script"], ["packages/raft/test/paper"]],
  ["packages/grpc/test/testdata/ca.pem", ["packages/http/test/http", "packages/server/test/tls"], ["packages/wal/test/crash"]],
  ["deploy/manual/runbook.md", ["test/documents/documents", "test/documents/integration/runbook"], ["packages/wal/test/crash", "test/integration/kill"]],
  ["deploy/alerts.yaml", ["test/interop/deploy"], ["test/access/access"]],
  ["package-lock.json", ["packages/encoding/test/varint"], []],
];
for (const [changed, affected, spared] of rows) {
  test(`a change of ${changed} selects the tests that import, start or read it`, () => {
    const tests = [...affected, ...spared].map((name) => `${name}.test.ts`);
    assert.deepEqual(
      tests.filter((path) => !files.includes(path)),
      [],
    );
    assert.deepEqual(affectedBy(tests, [changed], dependents), tests.slice(0, affected.length));
  });
}
