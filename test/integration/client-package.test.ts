/**
 * The tests of a release run at night. This one notices at once if a moved file breaks the package.
 */
import assert from "node:assert/strict";
import { createRequire } from "node:module";
import { join } from "node:path";
import { test } from "node:test";
import { stageClient } from "../../.scripts/release/client.ts";
import { startMemberInProcess } from "../support/member-in-process.ts";

test("the package quorate-client is built, and reaches a store without any other package", async () => {
  await using member = await startMemberInProcess();
  const folder = await stageClient(join(member.directory, "quorate-client"));
  const { connect } = createRequire(import.meta.url)(folder);
  await using client = connect({ endpoints: member.endpoints });
  await client.put("greeting", "hello");
  assert.equal((await client.get("greeting"))?.text(), "hello");
});
