/** `init --users` takes back what the list once gave, and nothing else. */
import assert from "node:assert/strict";
import { existsSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";
import { connect } from "@quorate/client";
import { AclRows, AclWriter, anonymousId, dnsId, initIdPrefix } from "@quorate/consul-api";
import { freePorts } from "../../../test/support/free-port.ts";
import { startMemberInProcess } from "../../../test/support/member-in-process.ts";
import { quoratectl } from "./host.ts";

/** The parts of a list that the tests vary. The host `one` is always there. */
interface Lines {
  readonly hosts?: object;
  readonly clients?: object;
  readonly tokens?: readonly string[];
}

/** Starts the member of a cluster that `init` has written, and that has no users yet. */
async function startCluster(lines: Lines = {}) {
  const stack = new AsyncDisposableStack();
  const directory = mkdtempSync(join(tmpdir(), "quorate-rights-"));
  stack.defer(() => rmSync(directory, { recursive: true }));
  const path = (name: string): string => join(directory, "cluster", name);
  const read = (name: string): string => readFileSync(path(name), "utf8").trim();
  const [client, peer] = await freePorts(2);
  const list = join(directory, "cluster.yaml");
  const environment = { QUORATECTL_PROFILE: path("admin/profile.yaml") };
  const run = (line: string) =>
    quoratectl([...line.split(" "), "--command-timeout=2m"], { environment });
  const ok = async (line: string): Promise<string> => {
    const { code, stdout, stderr } = await run(line);
    assert.equal(code, 0, `${line}: ${stderr}`);
    return stdout;
  };
  const write = async ({ hosts, ...rest }: Lines): Promise<void> => {
    const one = { address: "127.0.0.1", roles: ["member", "agent"], ports: { client, peer } };
    const member = { "bcrypt-cost": 4, "backup-dir": null, "data-dir": `${directory}/data` };
    writeFileSync(
      list,
      JSON.stringify({ hosts: { one, ...hosts }, settings: { member }, ...rest }),
    );
    await ok(`init ${list}`);
  };
  await write(lines);
  const settings = read("hosts/one/member/settings.yaml");
  writeFileSync(`${directory}/member.yaml`, settings.replaceAll("/etc/quorate", path("hosts/one")));
  stack.use(await startMemberInProcess([`--config-file=${directory}/member.yaml`]));
  const connectAs = (folder: string) => {
    const file = (name: string): string => read(`${folder}/${name}`);
    const tls = { ca: file("ca.crt"), cert: file("tls.crt"), key: file("tls.key") };
    return connect({ endpoints: `https://127.0.0.1:${client}`, tls });
  };
  const root = stack.use(connectAs("admin"));
  const rows = new AclRows(root, "/quorate/acl/", "");
  stack.use(rows.mirror);
  const users = `init ${list} --users`;
  return {
    ...{ list, users, path, read, run, ok, root, write },
    /** Replaces the list, and runs `init` and `init --users`. */
    apply: (changed: Lines): Promise<string> => write(changed).then(() => ok(users)),
    /** Whether the holder of a folder may read a key. */
    mayRead: async (folder: string, key: string): Promise<boolean> => {
      await using own = connectAs(folder);
      return await own.get(key).then(
        () => true,
        (error) => (assert.equal(error.code, "permission-denied"), false),
      );
    },
    /** The present tokens and policies. */
    acls: async (): Promise<AclRows> => {
      if (rows.generation === 0) rows.start();
      await rows.sync();
      return rows;
    },
    [Symbol.asyncDispose]: () => stack.disposeAsync(),
  };
}

test("rights end with their line, and those that were given by hand stay", async () => {
  const two = { address: "127.0.0.2", roles: ["agent"] };
  const own = (name: string) => ({ write: [`${name}/`] });
  const clients = { shop: { write: ["a/", "b/", "c/"] }, gone: own("gone"), lent: own("lent") };
  await using cluster = await startCluster({ hosts: { two }, clients });
  const { ok, mayRead, root } = cluster;
  await ok(cluster.users);
  await ok(`app add cart --cluster=${cluster.list} --write cart/`);
  for (const line of [
    "role grant-permission shop read --prefix=true extra/",
    "role add audit",
    "role grant-permission audit read --prefix=true audit/",
    "user grant-role lent audit",
    "user add ann --no-password",
    "role add ann",
    "user grant-role ann ann",
    "user grant-role ann lent",
    "user add agent@own --no-password",
    "user grant-role agent@own quorate-agent",
  ])
    await ok(line);
  const rights = [
    ["clients/shop", "a/1", true],
    ["clients/shop", "b/1", true],
    ["clients/shop", "c/1", false],
    ["clients/shop", "extra/1", true],
    ["clients/gone", "gone/1", false],
    ["clients/lent", "lent/1", false],
    ["clients/lent", "audit/1", true],
    ["clients/cart", "cart/1", false],
    ["hosts/two/agent", "/quorate/catalog/1", false],
    ["hosts/one/agent", "/quorate/catalog/1", true],
  ] as const;
  for (const [folder, key] of rights) assert.ok(await mayRead(folder, key), `${folder} ${key}`);

  const printed = await cluster.apply({ clients: { shop: { write: ["a/"], read: ["b/"] } } });
  for (const [folder, key, isKept] of rights)
    assert.equal(await mayRead(folder, key), isKept, `${folder} ${key}`);
  assert.match(printed, /Took back the right of the role "shop" to write "b\/"/);
  assert.match(printed, /Took back the user "gone"/);
  assert.match(printed, /"lent" has left the list, but keeps .* by hand: audit\./);
  const { users } = await root.auth.userList({});
  assert.deepEqual(
    users.filter((name) => !name.startsWith("token:")),
    ["agent@one", "agent@own", "ann", "lent", "root", "shop"],
  );
  assert.deepEqual((await root.auth.userGet({ name: "ann" })).roles, ["ann", "lent"]);
  assert.equal((await root.auth.roleGet({ role: "lent" })).perm.length, 1);
  assert.doesNotMatch(await ok("role list"), /gone|cart/);
  assert.doesNotMatch(await ok(cluster.users), /Took back/);
});

test("a token ends with its line or its secret, and one that was deleted does not come back", async () => {
  await using cluster = await startCluster();
  const { ok, read, path, users } = cluster;
  const tokenOf = async (secret: string) => (await cluster.acls()).tokenOf(secret);
  await ok(users);
  assert.ok(!(await cluster.acls()).isBootstrapped, "consul acl bootstrap still works");
  assert.match((await cluster.run("token delete dns --yes")).stderr, /cannot be deleted/);
  const byHand = (await ok("token create --policy quorate-discovery")).trim();
  const [prometheus, traefik] = [read("prometheus/agent-token"), read("tokens/traefik")];
  assert.ok((await tokenOf(prometheus)) && (await tokenOf(traefik)));
  assert.deepEqual((await cluster.acls()).get("tokens", anonymousId)?.policies, []);

  assert.match(await cluster.apply({ tokens: ["prometheus"] }), /Took back the token "traefik"/);
  assert.ok(!(await tokenOf(traefik)) && !existsSync(path("tokens/traefik")));
  assert.ok((await tokenOf(prometheus)) && (await tokenOf(byHand)));

  await ok(`token delete ${(await tokenOf(prometheus))?.id} --yes`);
  assert.match(await ok(users), /"prometheus" has been deleted, and stays so/);
  assert.ok(!(await tokenOf(prometheus)));

  rmSync(path("tokens/prometheus"));
  assert.match((await cluster.run(users)).stderr, /Cannot find ".*tokens\/prometheus": run /);
  writeFileSync(path("tokens/prometheus"), "short");
  assert.match((await cluster.run(users)).stderr, /expected 32 to 200 random letters/);
  const secrets = ["a", "b"].map((letter) => letter.repeat(40));
  for (const secret of secrets) {
    writeFileSync(path("tokens/prometheus"), secret);
    await ok(users);
    for (const each of secrets) assert.equal(Boolean(await tokenOf(each)), each === secret);
  }

  await ok(`init ${cluster.list} --replace-authority`);
  assert.ok(!secrets.includes(read("prometheus/agent-token")));
});

test("what 0.6.0 gave is taken back where the folder shows it, and DNS keeps its right", async () => {
  await using cluster = await startCluster({ clients: { gone: {}, shop: {} } });
  const { ok, root, users } = cluster;
  for (const name of ["gone", "shop", "unknown"]) {
    await ok(`user add ${name} --no-password`);
    await ok(`role add ${name}`);
    await ok(`role grant-permission ${name} read --prefix=true old/`);
    await ok(`user grant-role ${name} ${name}`);
  }
  const rows = await cluster.acls();
  const id = `${initIdPrefix}000000000053`;
  const record = { id, name: "quorate-dns", description: "", rules: "", datacenters: [] };
  const writer = new AclWriter(rows, "/quorate/consul/");
  await writer.change({ store: root, user: "" }, () => ({ kind: "policies", id, record }));
  await ok("token update anonymous --policy quorate-dns --service own");
  const policiesOf = async (token: string) => (await cluster.acls()).get("tokens", token)?.policies;

  await cluster.write({ clients: { shop: { read: ["new/"] } } });
  const printed = await ok(`${users} --keep-anonymous`);
  assert.match(printed, /Took back the user "gone"[^]*by hand.*user delete unknown/);
  assert.ok(!(await cluster.mayRead("clients/shop", "old/1")));
  assert.deepEqual((await root.auth.userGet({ name: "unknown" })).roles, ["unknown"]);
  assert.deepEqual([await policiesOf(anonymousId), await policiesOf(dnsId)], [[id], [id]]);

  const report = { node: "late", address: "", hasDataDirectory: true, problems: [] };
  const program = { version: "0.6.0 (commit 0)", nodeVersion: "", settings: {}, certificates: [] };
  await root.put("/quorate/history/agents/late/1", JSON.stringify({ ...report, ...program }));
  const refused = await cluster.run(users);
  assert.match(`${refused.code} ${refused.stderr}`, /^1 .*agents of an earlier release: late\./s);
  assert.deepEqual(await policiesOf(anonymousId), [id]);

  await root.delete("/quorate/history/agents/late/1");
  assert.match(await ok(users), /Took back the right of callers without a token/);
  assert.deepEqual([await policiesOf(anonymousId), await policiesOf(dnsId)], [[], [id]]);
  assert.equal(rows.get("tokens", anonymousId)?.services[0]?.name, "own");

  await ok("token update anonymous --policy quorate-dns");
  await ok(users);
  assert.deepEqual(await policiesOf(anonymousId), [id], "given by hand");
});
