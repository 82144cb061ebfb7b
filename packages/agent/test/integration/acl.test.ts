import assert from "node:assert/strict";
import { randomUUID } from "node:crypto";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, test } from "node:test";
import { type Client, connect, prefixEnd } from "@quorate/client";
import { freePorts } from "../../../server/src/testing/free-ports.ts";
import { agentProgram, startAgent } from "../../../../test/support/agent-process.ts";
import { ChildProgram } from "../../../../test/support/child-program.ts";
import { until } from "../../../../test/support/deadline.ts";
import { startMemberInProcess } from "../../../../test/support/member-in-process.ts";

const directory = mkdtempSync(join(tmpdir(), "quorate acl "));
after(() => rmSync(directory, { recursive: true }));
const flags = ["--bcrypt-cost=4"];

/** Sends requests such as `PUT kv/a` with a token. */
function clientOf({ url }: { readonly url: string }, token = "") {
  const send = async (line: string, body?: unknown) => {
    const [method = "", path] = line.split(" ");
    const response = await fetch(`${url}/v1/${path}`, {
      method,
      headers: { "x-consul-token": token },
      body: JSON.stringify(body) ?? null,
    });
    return { status: response.status, headers: response.headers, text: await response.text() };
  };
  const json = async (line: string, body?: unknown) => {
    const { status, text } = await send(line, body);
    assert.equal(status, 200, `${line}: ${text}`);
    return JSON.parse(text || "null");
  };
  const status = async (line: string, body?: unknown) => (await send(line, body)).status;
  const reaches = (expected: number, line: string) =>
    until(
      60_000,
      `${expected} for ${line}`,
      async () => (await status(line).catch(() => 0)) === expected || undefined,
    );
  return { send, json, status, reaches };
}

async function addUser(
  { auth }: Client,
  name: string,
  rights: Record<string, "read" | "readwrite">,
) {
  await auth.userAdd({ name, password: "pw" });
  await auth.roleAdd({ name });
  await auth.userGrantRole({ user: name, role: name });
  for (const [prefix, access] of Object.entries(rights)) {
    const key = Buffer.from(`/quorate/${prefix}`);
    await auth.roleGrantPermission({
      name,
      perm: { permType: access === "read" ? 0 : 2, key, rangeEnd: prefixEnd(key) },
    });
  }
}

/**
 * Switches users on. The agent's has the least rights that the manual names. @returns Its flags.
 */
async function enableUsers(client: Client, passwordFile: string): Promise<readonly string[]> {
  await addUser(client, "root", {});
  await addUser(client, "agent", {
    "acl/": "read",
    "registry/": "readwrite",
    "catalog/": "readwrite",
    "history/": "readwrite",
    "consul/sessions/": "readwrite",
  });
  await client.auth.authEnable({});
  writeFileSync(passwordFile, "pw");
  return ["--user=agent", `--password-file=${passwordFile}`];
}

const shopRules = `
  service "shop" { policy = "write" }
  key_prefix "shop/" { policy = "write" }
  key_prefix "shop/secret/" { policy = "deny" }
  session "host" { policy = "write" }`;

test("with a default policy, tokens count on a store without users, at every agent", async () => {
  await using cluster = await startMemberInProcess(flags);
  await using store = connect({ endpoints: cluster.endpoints });
  await using agent = await startAgent(cluster.endpoints, "--acl-default-policy=deny");
  const secret = randomUUID();
  const nobody = clientOf(agent);
  const admin = clientOf(agent, secret);
  assert.equal(await nobody.status("PUT kv/a"), 403);
  assert.equal(
    (await admin.json("PUT acl/bootstrap", { BootstrapSecret: secret })).SecretID,
    secret,
  );
  assert.equal(await nobody.status("PUT acl/bootstrap"), 403);

  const policy = await admin.json("PUT acl/policy", { Name: "shop", Rules: shopRules });
  assert.equal(await admin.status("PUT acl/policy", { Name: "SHOP" }), 400);
  await admin.json("PUT acl/role", { Name: "shops", Policies: [{ Name: "shop" }] });
  const token = await admin.json("PUT acl/token", { Roles: [{ Name: "shops" }] });
  const shop = clientOf(agent, token.SecretID);
  assert.deepEqual(await shop.json("GET acl/token/self"), token);
  assert.deepEqual(await admin.json(`GET acl/token/${token.AccessorID}`), {
    ...token,
    SecretID: "<hidden>",
  });
  const { kvs } = await store.getAll({ prefix: "" });
  assert.ok(!kvs.some((kv) => (kv.keyText() + kv.text()).includes(token.SecretID)));
  assert.equal(await shop.status("PUT acl/token", {}), 403);
  assert.equal(await shop.status("DELETE kv/shop/?recurse"), 403);
  assert.equal(await shop.status("PUT agent/service/register", { Name: "bank" }), 403);
  await shop.json("PUT agent/service/register", { Name: "shop" });
  const withoutNode = await shop.send("GET health/service/shop");
  assert.equal(withoutNode.text, "[]");
  assert.equal(withoutNode.headers.get("x-consul-results-filtered-by-acls"), "true");
  await admin.json(`PUT acl/policy/${policy.ID}`, {
    Name: "shop",
    Rules: `${shopRules} node "host" { policy = "read" }`,
  });
  assert.equal((await shop.json("GET health/service/shop")).length, 1);

  await admin.json("PUT catalog/register", { Node: "other", Address: "127.0.0.2" });
  const { ID } = await admin.json("PUT session/create", { Node: "other", Checks: [] });
  assert.equal(await shop.status(`PUT session/destroy/${ID}`), 403);
  const own = await shop.json("PUT session/create", {});
  assert.deepEqual(
    (await shop.json("GET session/list")).map((each: { ID: string }) => each.ID),
    [own.ID],
  );

  const brief = await admin.json("PUT acl/token", { ExpirationTTL: "1h" });
  const briefKey = `/quorate/acl/tokens/${brief.AccessorID}`;
  const row = JSON.parse((await store.get(briefKey))?.text() ?? "");
  assert.equal(row.expiresMillis, row.createdMillis + 3_600_000);
  await store.put(briefKey, JSON.stringify({ ...row, expiresMillis: Date.now() + 500 }));
  await clientOf(agent, brief.SecretID).reaches(403, "GET catalog/nodes");
  const clone = await admin.json(`PUT acl/token/${token.AccessorID}/clone`, {});
  await admin.json(`DELETE acl/token/${token.AccessorID}`);
  assert.equal(await shop.status("PUT kv/shop/a"), 403);

  const dataDir = `--data-dir=${join(directory, "forgetful")}`;
  {
    await using forgetful = await startAgent(cluster.endpoints, "--node=second", dataDir);
    assert.equal(await clientOf(forgetful).status("PUT kv/a"), 403);
    assert.equal(await clientOf(forgetful, clone.SecretID).status("PUT kv/shop/a"), 200);
  }
  const [port] = await freePorts(1);
  const addresses = [
    `--http-address=127.0.0.1:${port}`,
    "--dns-address=127.0.0.1:0",
    "--advertise-address=127.0.0.1",
  ];
  await using _alone = new ChildProgram(
    process.execPath,
    [agentProgram, "--endpoints=127.0.0.1:1", "--node=second", dataDir, ...addresses],
    { timeoutMillis: 120_000 },
  );
  await clientOf({ url: `http://127.0.0.1:${port}` }).reaches(503, "GET agent/services");
});

test("an agent with the least rights serves keys with those of the token, also of one older than the users", async () => {
  await using cluster = await startMemberInProcess(flags);
  await using root = connect({
    endpoints: cluster.endpoints,
    auth: { user: "root", password: "pw" },
  });
  let management, policy, token;
  {
    await using open = await startAgent(cluster.endpoints);
    const anybody = clientOf(open);
    management = await anybody.json("PUT acl/bootstrap");
    policy = await anybody.json("PUT acl/policy", { Name: "shop", Rules: shopRules });
    token = await anybody.json("PUT acl/token", { Policies: [{ ID: policy.ID }] });
  }
  await using agent = await startAgent(
    cluster.endpoints,
    ...(await enableUsers(root, join(directory, "least"))),
  );
  const admin = clientOf(agent, management.SecretID);
  const shop = clientOf(agent, token.SecretID);
  await admin.json("PUT kv/shop/secret/a", 1);
  const storedKeys = { prefix: "/quorate/consul/kv/" };
  await using host = root.withUser({ user: "agent", password: "pw" });
  await assert.rejects(host.range(storedKeys), { code: "permission-denied" });
  await shop.json("PUT agent/service/register", { Name: "shop" });
  const { ID } = await shop.json("PUT session/create", {});
  assert.equal(await shop.json(`PUT kv/shop/lock?acquire=${ID}`, 1), true);
  assert.deepEqual(await shop.json("GET kv/?keys"), ["shop/lock"]);

  const name = `token:/quorate/acl/${token.AccessorID}`;
  await assert.rejects(root.auth.authenticate({ name, password: token.SecretID }), {
    code: "authentication-failed",
  });
  await admin.json(`PUT acl/policy/${policy.ID}`, {
    Name: "shop",
    Rules: 'key "shop/secret/a" { policy = "read" }',
  });
  assert.equal(await shop.json("GET kv/shop/secret/a?raw"), 1);
  const { roles } = await root.auth.userGet({ name });
  assert.equal(roles.length, 1);
  const { perm } = await root.auth.roleGet({ role: roles[0] ?? "" });
  assert.deepEqual(
    perm.map(({ key, permType }) => [Buffer.from(key).toString(), permType]),
    [["/quorate/consul/kv/shop/secret/a", 0]],
  );

  // A writer has stopped between the row and the user. The next change finishes its work.
  await root.delete(`/quorate/acl/tokens/${token.AccessorID}`);
  await root.put(`/quorate/acl/pending/tokens/${token.AccessorID}`, "");
  await shop.reaches(403, "GET kv/shop/secret/a");
  await clientOf(agent, "root:pw").json("PUT acl/policy", { Name: "any" });
  await assert.rejects(root.auth.userGet({ name }), { code: "user-not-found" });
  assert.equal((await root.range({ prefix: "/quorate/acl/pending/" })).count, 0);
});

test("an agent whose login fails refuses everybody, until its password file is right", async () => {
  await using cluster = await startMemberInProcess(flags);
  await using root = connect({
    endpoints: cluster.endpoints,
    auth: { user: "root", password: "pw" },
  });
  await addUser(root, "reader", { "catalog/services/web/": "read" });
  const passwordFile = join(directory, "changing");
  await using agent = await startAgent(
    cluster.endpoints,
    ...(await enableUsers(root, passwordFile)),
  );
  const admin = clientOf(agent, "root:pw");
  const reader = clientOf(agent, "reader:pw");
  assert.equal(await clientOf(agent).status("PUT acl/bootstrap"), 403, "only root may bootstrap");
  await admin.json("PUT agent/service/register", { Name: "web" });
  await admin.json("PUT agent/check/register", { Name: "private", Notes: "private", TTL: "1h" });
  const { text } = await reader.send("GET health/service/web");
  assert.match(text, /"_node_checks".*"critical"/);
  assert.doesNotMatch(text, /private/);

  await root.auth.userChangePassword({ name: "agent", password: "new" });
  await reader.reaches(500, "GET health/service/web");
  assert.match(await (await fetch(`${agent.url}/readyz`)).text(), /refuses all callers/);
  await agent.child.errorOutput(/cannot check tokens/);
  await root.auth.userDelete({ name: "reader" });
  writeFileSync(passwordFile, "new");
  await admin.reaches(200, "GET health/service/web");
  assert.equal(await reader.status("GET health/service/web"), 403);

  await cluster[Symbol.asyncDispose]();
  assert.equal(
    await admin.status("GET health/service/web"),
    200,
    "a known caller while the store is away",
  );
});

test("a token can be revoked while the store is over its quota", async () => {
  await using cluster = await startMemberInProcess(flags);
  await using store = connect({ endpoints: cluster.endpoints });
  await using agent = await startAgent(cluster.endpoints, "--acl-default-policy=deny");
  const admin = clientOf(agent, (await clientOf(agent).json("PUT acl/bootstrap")).SecretID);
  const token = await admin.json("PUT acl/token", {});
  const { header } = await store.maintenance.status({});
  await store.maintenance.alarm({ action: 1, memberId: header?.memberId ?? 0n, alarm: 1 });
  assert.equal(await admin.status("PUT acl/token", {}), 500);
  await admin.json(`DELETE acl/token/${token.AccessorID}`);
  assert.equal(await clientOf(agent, token.SecretID).status("GET acl/token/self"), 403);
});
