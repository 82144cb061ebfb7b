import assert from "node:assert/strict";
import { test } from "node:test";
import { SimFileSystem } from "../../../test/support/sim/index.ts";
import { checkRoomAside, moveDataAside } from "../src/joining/rebuild.ts";
import { writeGeneration } from "../src/recovery/generation-file.ts";

test("three rebuilds keep a member from a fourth, but three recoveries do not", async () => {
  const files = new SimFileSystem();
  await files.makeDirectory("/data/member");
  for (const generation of [1, 2, 3, 3, 3, 3]) {
    await checkRoomAside(files, "/data");
    await moveDataAside(files, { dataDirectory: "/data", walDirectory: undefined }, 0);
    await files.makeDirectory("/data/member");
    await writeGeneration(files, "/data", { generation, isUnstarted: false });
  }
  await assert.rejects(checkRoomAside(files, "/data"), /3 copies .*old-3, old-4, old-5/);
});
