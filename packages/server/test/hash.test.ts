import assert from "node:assert/strict";
import { test } from "node:test";
import { connect } from "@quorate/client";
import { startMemberInProcess } from "../../../test/support/member-in-process.ts";

// LMDB lends rows in one large buffer, which still holds the rest of what was read before.
test("Hash and HashKV of rows in the file do not depend on what else was read", async () => {
  await using member = await startMemberInProcess();
  await using other = await startMemberInProcess();
  await using client = connect({ endpoints: member.endpoints });
  await using otherClient = connect({ endpoints: other.endpoints });
  await client.put("a", "a".repeat(40_000));
  await otherClient.put("b", "b".repeat(60_000));
  // This writes the rows to the files.
  for (const each of [client, otherClient]) await each.maintenance.defragment({});
  for (const method of ["hash", "hashKv"] as const) {
    const { hash } = await client.maintenance[method]({});
    await otherClient.maintenance[method]({});
    await otherClient.put("b", method.repeat(10_000));
    await otherClient.maintenance.defragment({});
    await otherClient.maintenance[method]({});
    assert.equal((await client.maintenance[method]({})).hash, hash, method);
  }
});
