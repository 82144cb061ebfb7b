import assert from "node:assert/strict";
import { test } from "node:test";
import { connect } from "@quorate/client";
import { startStore, storeKind, storeMissing } from "../../../../test/support/store.ts";
import { putUnread } from "../../src/kv/commit.ts";

test("a user who may only read cannot put a key", { skip: storeMissing() }, async () => {
  await using store = await startStore(storeKind, 1);
  const { endpoints } = store;
  await using root = connect({ endpoints, auth: { user: "root", password: "secret" } });
  for (const name of ["root", "viewer"]) {
    await root.auth.userAdd({ name, password: "secret" });
    await root.auth.roleAdd({ name });
    await root.auth.userGrantRole({ user: name, role: name });
  }
  const perm = { permType: 0, key: Buffer.from("key") };
  await root.auth.roleGrantPermission({ name: "viewer", perm });
  await root.auth.authEnable({});
  await using viewer = connect({ endpoints, auth: { user: "viewer", password: "secret" } });

  await assert.rejects(putUnread(viewer, "key", Buffer.of(1), {}), { code: "permission-denied" });

  assert.equal(await root.get("key"), undefined);
  assert.equal(await putUnread(root, "key", Buffer.of(1), {}), true);
});
