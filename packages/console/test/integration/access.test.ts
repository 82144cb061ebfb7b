/** What the console's API guards when it changes users and tokens, or sends a backup. */
import assert from "node:assert/strict";
import { createHash } from "node:crypto";
import { test } from "node:test";
import { connect, prefixEnd } from "@quorate/client";
import type { AccessView, TokensPage } from "@quorate/console";
import { startMemberInProcess } from "../../../../test/support/member-in-process.ts";

test("only root changes users and tokens or gets a backup, also where the store signs its tokens", async () => {
  const jwt = `--auth-token=jwt,sign-method=HS256,priv-key=${import.meta.filename}`;
  await using cluster = await startMemberInProcess(["--bcrypt-cost=4", jwt]);
  const { endpoints } = cluster;
  await using root = connect({
    endpoints,
    auth: { user: "root", password: "pass" },
    defaultDeadlineMillis: 60_000,
  });
  for (const name of ["root", "ann"]) {
    await root.auth.userAdd({ name, password: "pass" });
    await root.auth.roleAdd({ name });
    await root.auth.userGrantRole({ user: name, role: name });
  }
  const key = Buffer.from("/quorate/");
  await root.auth.roleGrantPermission({
    name: "ann",
    perm: { permType: 2, key, rangeEnd: prefixEnd(key) },
  });
  await root.auth.authEnable({});
  const ask = (user: string, path: string, body?: object): Promise<Response> =>
    fetch(`http://${endpoints[0]}/console/api/${path}`, {
      headers: { authorization: `Basic ${btoa(`${user}:pass`)}` },
      ...(body && { method: "POST", body: JSON.stringify({ ...body, ownPassword: "pass" }) }),
    });
  const read = async <Result>(path: string, body?: object): Promise<Result> => {
    const response = await ask("root", path, body);
    assert.equal(response.status, 200, await response.clone().text());
    return (await response.json()) as Result;
  };
  const blank = { id: "", modRevision: 0, description: "" };
  const policy = {
    ...blank,
    action: "put-policy",
    name: "shop",
    rules: 'key_prefix "shop/" { policy = "read" }',
  };
  const { id: policyId } = await read<{ id: string }>("tokens", policy);
  const token = {
    ...blank,
    action: "put-token",
    policies: [policyId],
    roles: [],
    services: [],
    ttlMillis: 0,
  };
  for (const [path, body] of [
    ["users", { action: "grant-role", user: "ann", role: "root" }],
    ["tokens", policy],
    ["tokens", token],
    ["backup", undefined],
  ] as const)
    assert.equal((await ask("ann", path, body)).status, 403, path);

  const { id } = await read<{ id: string }>("tokens", token);
  const { roles } = await root.auth.userGet({ name: `token:/quorate/acl/${id}` });
  assert.equal(roles.length, 1);
  const { perm } = await root.auth.roleGet({ role: roles[0] ?? "" });
  assert.deepEqual(
    perm.map((each) => Buffer.from(each.key).toString()),
    ["/quorate/consul/kv/shop/"],
  );
  assert.deepEqual(
    (await read<AccessView>("users")).users.map(({ name }) => name),
    ["ann", "root"],
  );
  const listed = await read<TokensPage>("tokens");
  assert.doesNotMatch(JSON.stringify(listed), /secret|salt/i);
  const seen = { id, modRevision: listed.items[0]?.modRevision };
  await read("tokens", { ...token, ...seen, description: "first" });
  assert.match(await (await ask("root", "tokens", { ...token, ...seen })).text(), /Somebody else/);

  const local = { id: "local", name: "local", description: "", rules: "", datacenters: ["dc2"] };
  await root.put("/quorate/acl/policies/local", JSON.stringify(local));
  assert.match(await (await ask("root", "tokens", token)).text(), /only in some datacenters/);

  const file = Buffer.from(await (await ask("root", "backup")).arrayBuffer());
  assert.deepEqual(createHash("sha256").update(file.subarray(0, -32)).digest(), file.subarray(-32));
});
