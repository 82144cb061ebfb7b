/** `quoratectl aggregator placement` as people use it, on a store. */
import assert from "node:assert/strict";
import { after, before, test } from "node:test";
import {
  type MemberInProcess,
  startMemberInProcess,
} from "../../../test/support/member-in-process.ts";
import { quoratectl, type Outcome } from "./host.ts";

let store: MemberInProcess;
before(async () => {
  store = await startMemberInProcess();
});
after(async () => {
  await store[Symbol.asyncDispose]();
});

function placement(line: string): Promise<Outcome> {
  const environment = {
    QUORATECTL_ENDPOINTS: store.endpoints.join(),
    // The machine may be busy.
    QUORATECTL_COMMAND_TIMEOUT: "10m",
  };
  return quoratectl(["aggregator", "placement", ...line.split(" ")], { environment });
}

test("a placement is created, shown, changed and deleted", async () => {
  const none = await placement("show");
  assert.deepEqual([none.code, none.stdout], [0, ""]);
  assert.match(none.stderr, /^There is no placement/);
  const a = "a=http://10.0.0.7:7203";
  const b = "b=http://10.0.0.8:7203,group=rack-2";
  const made = await placement(`init ${a} ${b} --shards 8`);
  assert.deepEqual(
    [made.code, made.stdout, made.stderr],
    [0, "", "The placement is at version 1, and no shard is going to move.\n"],
  );
  const shown = await placement("show");
  assert.equal(
    shown.stdout,
    "Version 1: 8 shards, 2 replicas of each\n\n" +
      "SHARD SET  INSTANCE  URL                   ISOLATION GROUP  WEIGHT  SHARDS\n" +
      "1          a         http://10.0.0.7:7203  10.0.0.7         1       8\n" +
      "1          b         http://10.0.0.8:7203  rack-2           1       8\n",
  );
  const more = "add c=http://10.0.0.9:7203 d=http://10.0.0.10:7203";
  const planned = await placement(`${more} --dry-run`);
  const table =
    /^MOVES AT +FROM +TO +COUNT +SHARDS\n20\d\d-\S+ \d\d:\d\d:00Z +a +c +4 +4-7\n.* b +d +4 +4-7\n$/;
  assert.match(planned.stdout, table);
  assert.match(planned.stderr, /^Nothing was changed\. The placement would be at version 2\.\n$/);
  assert.match((await placement(`${more} --window 1h`)).stdout, / \d\d:00:00Z +a +c +4 +4-7\n/);
  const json = JSON.parse((await placement("show -o json")).stdout);
  assert.deepEqual([json.version, json.instances[0].shards[0].ids], [2, "0-3"]);
  const replaced = await placement("replace a --with e=http://10.0.0.11:7203 -o json");
  assert.equal(JSON.parse(replaced.stdout).moves[0].shards, "0-3");
  assert.equal((await placement("remove c d")).code, 0);
  assert.match((await placement("show 1")).stdout, /^Version 1: /);
  assert.equal((await placement("delete")).code, 0);
});

test("errors say what would be right", async () => {
  const cases: readonly (readonly [number, string, RegExp])[] = [
    [1, "add a=http://a:1", /^There is no placement: .*; create one first\n$/],
    [1, "delete", /^There is no placement/],
    [
      1,
      "init a=http://a:1",
      /^Cannot create a placement: 1 instances have weight 1 .* multiple of 2/,
    ],
    [
      128,
      "init a",
      /^quoratectl aggregator placement init: "a" is not an instance: expected ID=URL/,
    ],
    [
      128,
      "init a=http://a:1,weight=x b=http://b:1,rack=2",
      /"a=.* is not an instance[^]*"b=.* is not/,
    ],
    [128, "show x", /"x" is not a version/],
    [128, "remove", /ID\.\.\. is missing/],
  ];
  for (const [code, line, message] of cases) {
    const outcome = await placement(line);
    assert.match(outcome.stderr, message);
    assert.equal(outcome.code, code, line);
  }
});
