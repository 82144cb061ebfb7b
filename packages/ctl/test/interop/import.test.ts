/** etcd 3.4 checks no permission of a nested step, and `import` writes by such steps. */
import assert from "node:assert/strict";
import { writeFile } from "node:fs/promises";
import { join } from "node:path";
import { test } from "node:test";
import { connect, prefixEnd } from "@quorate/client";
import { etcdMissing, startEtcdCluster } from "../../../../test/support/etcd-process.ts";
import { atStore } from "../at-store.ts";

test("a user who may only read cannot import", { skip: etcdMissing }, async () => {
  await using cluster = await startEtcdCluster(1);
  const { run, ok } = atStore(() => cluster.endpoints.join());
  await using root = connect({
    endpoints: cluster.endpoints,
    auth: { user: "root", password: "pw" },
  });
  const file = join(cluster.directory, "keys.json");
  await root.put("app/mode", "old");
  await writeFile(file, await ok("export app/"));
  await root.put("app/mode", "new");
  const key = Buffer.from("app/");
  for (const [name, permType] of Object.entries({ root: 2, viewer: 0, editor: 2 })) {
    await root.auth.userAdd({ name, password: "pw" });
    await root.auth.roleAdd({ name });
    await root.auth.userGrantRole({ user: name, role: name });
    await root.auth.roleGrantPermission({
      name,
      perm: { permType, key, rangeEnd: prefixEnd(key) },
    });
  }
  await root.auth.authEnable({});

  const { stderr } = await run(`import ${file} --yes --user viewer:pw`);

  assert.equal((await root.get("app/mode"))?.text(), "new");
  assert.match(stderr, /permission/i);
  await ok(`import ${file} --yes --user editor:pw`);
  assert.equal((await root.get("app/mode"))?.text(), "old");
});
