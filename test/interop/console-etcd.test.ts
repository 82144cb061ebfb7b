/**
 * `quoratectl console` in front of a real etcd, whose older versions lack calls that a member has.
 */
import assert from "node:assert/strict";
import { join } from "node:path";
import { test } from "node:test";
import { connect, toBytes } from "@quorate/client";
import { ChildProgram } from "../support/child-program.ts";
import { startStore } from "../support/store.ts";

test("the console lists the keys of an etcd, without users and with them, and tries a new password", async () => {
  await using cluster = await startStore("etcd", 1, { flags: ["--bcrypt-cost=4"] });
  const { endpoint } = cluster.member(0);
  await using client = connect({ endpoints: endpoint });
  await using program = new ChildProgram(
    join(import.meta.dirname, "../../node_modules/.bin/quoratectl"),
    ["console", `--endpoints=${endpoint}`, "--listen=127.0.0.1:0"],
    { timeoutMillis: 300_000 },
  );
  const [url] = /http\S+\/console\//.exec(await program.errorOutput(/Ctrl-C/)) ?? [];
  const keys = async (headers = {}): Promise<unknown> => {
    const response = await fetch(`${url}api/keys`, { headers });
    const body = (await response.json()) as { entries?: { key: string }[] };
    return body.entries?.map(({ key }) => key) ?? response.status;
  };
  await client.put("open", "");
  await client.put("secret", "");
  assert.deepEqual(await keys(), ["open", "secret"]);
  const { auth } = client;
  for (const name of ["root", "ann"]) {
    await auth.userAdd({ name, password: "pass" });
    await auth.roleAdd({ name });
    await auth.userGrantRole({ user: name, role: name });
  }
  await auth.roleGrantPermission({ name: "ann", perm: { permType: 0, key: toBytes("open") } });
  await auth.authEnable({});
  assert.equal(await keys(), 401);
  assert.deepEqual(await keys({ authorization: `Basic ${btoa("ann:pass")}` }), ["open"]);

  const change = (body: object): Promise<Response> =>
    fetch(`${url}api/users`, {
      method: "POST",
      headers: { authorization: `Basic ${btoa("root:pass")}` },
      body: JSON.stringify(body),
    });
  assert.equal((await change({ action: "add-user", user: "cert", password: "" })).status, 200);
  const refused = await change({ action: "set-password", user: "cert", password: "new" });
  assert.match(await refused.text(), /was added without a password.*add it again/);
  assert.equal(
    (await change({ action: "set-password", user: "ann", password: "new" })).status,
    200,
  );
});
