import assert from "node:assert/strict";
import { once } from "node:events";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { json } from "node:stream/consumers";
import { test, type TestContext } from "node:test";
import { connect } from "@quorate/client";
import { decodeEntry } from "@quorate/consul-api";
import { startAgent } from "../../../../test/support/agent-process.ts";
import { startMemberInProcess } from "../../../../test/support/member-in-process.ts";
import { atStore } from "../at-store.ts";

const id = (last: number): string => `00000000-0000-0000-0000-${String(last).padStart(12, "0")}`;
const flags = "18446744073709551615";

/** What Consul responds, by path. The key `gone` is deleted after it has been listed. */
function consulWith(keys: readonly string[]): Record<string, unknown> {
  const policies = [
    { ID: id(101), Name: "shop", Rules: 'key_prefix "shop/" { policy = "read" }' },
    { ID: id(102), Name: "broken", Rules: 'key "a" {' },
  ];
  const tokens = [
    { AccessorID: id(201), SecretID: "secret-1", Policies: [{ ID: id(1) }] },
    { AccessorID: id(202), SecretID: "secret-2", Roles: [{ ID: id(301) }] },
    {
      AccessorID: id(203),
      SecretID: "secret-3",
      Policies: policies.map(({ ID, Name }) => ({ ID, Name })),
    },
  ];
  const role = { ID: id(301), Name: "shops", Policies: [{ ID: id(101) }] };
  return {
    "agent/self": { Config: { Datacenter: "dc1" } },
    "acl/token/self": tokens[0],
    "acl/policies": policies,
    "acl/roles": [role],
    "acl/tokens": [...tokens, { AccessorID: "", Legacy: true }],
    "acl/token/": 400,
    [`acl/role/${role.ID}`]: role,
    ...Object.fromEntries(policies.map((each) => [`acl/policy/${each.ID}`, each])),
    ...Object.fromEntries(tokens.map((each) => [`acl/token/${each.AccessorID}`, each])),
    "catalog/nodes": ["ext", "living"].map((Node) => ({ ID: "", Node, Address: "127.0.0.9" })),
    "health/state/any": [
      { Node: "living", CheckID: "serfHealth", Status: "passing" },
      { Node: "ext", CheckID: "ping", ServiceID: "db", Status: "warning", Output: "slow" },
    ],
    "catalog/node/ext": { Services: { db: { ID: "db", Service: "db", Port: 5432 } } },
    "kv/?keys": [...keys, "gone"],
  };
}

/** Serves Consul's API beside an empty store. `line` is the command line that imports it. */
async function startBoth(
  context: TestContext,
  responses: () => Record<string, unknown>,
  pairOf: (key: string) => object | undefined,
) {
  const consul = createServer(async (request, response) => {
    const path = request.url?.slice("/v1/".length) ?? "";
    const found = responses()[path];
    if (typeof found === "number") return response.writeHead(found).end();
    if (path !== "txn") return response.writeHead(found ? 200 : 404).end(JSON.stringify(found));
    const keys = ((await json(request)) as { KV: { Key: string } }[]).map(({ KV }) => KV.Key);
    const OpIndex = keys.findIndex((key) => pairOf(key) === undefined);
    if (OpIndex >= 0)
      return response
        .writeHead(409)
        .end(JSON.stringify({ Errors: [{ OpIndex, What: "key doesn't exist" }] }));
    const Results = keys.map((Key) => ({ KV: { Key, Flags: 0, Value: "eA==", ...pairOf(Key) } }));
    return response.end(JSON.stringify({ Results }).replaceAll('"Flags":0', `"Flags":${flags}`));
  });
  await once(consul.listen(0, "127.0.0.1"), "listening");
  context.after(() => consul.close().closeAllConnections());
  const cluster = await startMemberInProcess(["--bcrypt-cost=4"]);
  const { endpoints } = cluster;
  const client = connect({ endpoints, defaultDeadlineMillis: 60_000 });
  context.after(() => client[Symbol.asyncDispose]());
  context.after(() => cluster[Symbol.asyncDispose]());
  const line = `consul import 127.0.0.1:${(consul.address() as AddressInfo).port}`;
  return { line, endpoints, client, ...atStore(() => endpoints.join()) };
}

test("consul import copies what it can, says what it cannot, and can be repeated", async (context) => {
  let responses = consulWith(["shop//a", ...Array.from({ length: 300 }, (_, at) => `k${at}`)]);
  const { line, endpoints, client, ok } = await startBoth(
    context,
    () => responses,
    (key) => (key === "gone" ? undefined : {}),
  );
  const revision = async () => (await client.range("a")).revision;

  const dry = await ok(`${line} --dry-run`);
  assert.equal(await revision(), 1);
  const first = await ok(line);
  assert.ok(dry.startsWith(first));
  assert.match(first, /^keys +301 +0 +0 +0$/m);
  assert.match(
    first,
    /Left out: policy "broken": line 1.*\nLeft out: token \S+203: its policy "broken" was left out\nLeft out: 1 node with an agent/,
  );
  assert.match(first, /^Left out: a token of the legacy API/m);
  assert.doesNotMatch(first, /secret-/);
  const before = await revision();
  assert.match(await ok(line), /^keys +0 +0 +301 +0$/m);
  assert.equal(await revision(), before);

  await using agent = await startAgent(endpoints, "--acl-default-policy=deny");
  const get = async (token: string, path: string) =>
    await (await fetch(`${agent.url}/v1/${path}`, { headers: { "x-consul-token": token } })).text();
  assert.match(
    await get("secret-2", "kv/?recurse"),
    new RegExp(`^\\[{"Flags":${flags},"Key":"shop//a","Value":"eA=="[^}]*}]$`),
  );
  assert.match(await get("secret-1", "health/service/db"), /"Port":5432.*"Status":"warning"/);
  assert.match(await get("secret-3", "kv/shop//a"), /ACL not found/);

  responses = { ...consulWith(["k1"]), "catalog/nodes": [], "acl/roles": [] };
  assert.match(await ok(line), /^keys +0 +0 +1 +300$/m);
  assert.match(
    await ok(`${line} --prune`),
    /^roles +0 +0 +0 +1\n[^]*^external nodes +0 +0 +0 +1$/m,
  );
  assert.equal(await get("secret-1", "kv/?keys"), '["k1"]');

  // The policy "shop" was recreated; the old one is pruned only once no role or token links to it.
  responses = JSON.parse(JSON.stringify(responses).replaceAll(id(101), id(103)));
  const planned = await ok(`${line} --prune --dry-run`);
  const pruned = await ok(`${line} --prune`);
  assert.match(pruned, /removal of policy \S+101: something here still has it/);
  assert.ok(planned.startsWith(pruned), planned);
  assert.match(await get("secret-1", "acl/policy/name/shop"), /103"/);

  const put = (path: string) =>
    fetch(`${agent.url}/v1/${path}`, { method: "PUT", headers: { "x-consul-token": "secret-1" } });
  const { ID } = JSON.parse(await (await put("session/create")).text());
  await put(`kv/held?acquire=${ID}`);
  assert.match(await ok(`${line} --prune`), /key "held": a session here has locked it/);
});

/** The responses of a Consul Enterprise 1.21 beside consul-esm, consul-k8s, Nomad and Patroni. */
function consulOfToday(): Record<string, unknown> {
  const policies = [
    'namespace_prefix "" { key_prefix "vault/" { policy = "deny" } }',
    'key "a" { policy = "write" sentinel { code = "main = false" } }',
    'namespace "team" { acl = "write" } service "sentinel" { policy = "read" }',
  ].map((Rules, at) => ({ ID: id(101 + at), Name: `p${at}`, Rules }));
  const use = (TemplateName: string, name?: string, Datacenters?: string[]) => ({
    TemplatedPolicies: [{ TemplateName, TemplateVariables: name && { name }, Datacenters }],
  });
  const role = { ID: id(301), Name: "gateways", ...use("builtin/api-gateway", "edge") };
  const tokens = [
    { Policies: [{ ID: id(1) }] },
    use("builtin/dns"),
    use("builtin/service", "web"),
    use("builtin/node", "host"),
    use("builtin/service", "web", ["dc2"]),
    { Roles: [{ ID: role.ID }] },
    use("builtin/unknown"),
    { AuthMethod: "k8s" },
    { AuthMethod: "nomad", ExpirationTime: "2999-01-01T00:00:00Z" },
  ].map((rest, at) => ({ AccessorID: id(200 + at), SecretID: `secret-${at}`, ...rest }));
  const nodes = {
    rds: { "external-node": "true" },
    pinged: { "external-node": "true", "external-probe": "true" },
    "k8s-sync": { "external-source": "kubernetes" },
    "worker-virtual": { "synthetic-node": "true" },
  };
  const Locality = { Region: "eu", Zone: "eu-1" };
  return {
    "agent/self": { Config: { Datacenter: "dc1" } },
    "acl/token/self": tokens[0],
    "acl/policies": policies,
    "acl/roles": [role],
    "acl/tokens": tokens,
    [`acl/role/${role.ID}`]: role,
    ...Object.fromEntries(policies.map((each) => [`acl/policy/${each.ID}`, each])),
    ...Object.fromEntries(tokens.map((each) => [`acl/token/${each.AccessorID}`, each])),
    "acl/templated-policy/name/builtin/api-gateway": {
      Template: 'service "{{.Name}}" { policy = "write" }',
    },
    "catalog/nodes": Object.entries(nodes).map(([Node, Meta]) => {
      return { ID: "", Node, Address: "127.0.0.9", Meta, Locality };
    }),
    "health/state/any": [
      { Node: "pinged", CheckID: "externalNodeHealth", Definition: {} },
      { Node: "rds", CheckID: "tcp", ServiceID: "db", Definition: { TCP: "127.0.0.9:5432" } },
      { Node: "rds", CheckID: "set", ServiceID: "mail", Definition: { Interval: "10s" } },
    ].map((check) => ({ ...check, Status: "passing" })),
    "catalog/node/rds": {
      Services: {
        db: { ID: "db", Service: "db" },
        mail: { ID: "mail", Service: "mail", Meta: { "external-source": "terraform" } },
      },
    },
    "kv/?keys": ["fits", "large", "leader", "lock", "orphan", "a\ufffd", "b\ufffd", "b\ufffd"],
    "session/list": [{ ID: "s1", Behavior: "delete" }],
    "session/info/s2": [{ ID: "s2", Behavior: "release" }],
    "catalog/datacenters": ["dc1", "dc2"],
    namespaces: [
      { Name: "default", ACLs: { PolicyDefaults: [{ ID: id(103) }] } },
      { Name: "team" },
    ],
    partitions: [{ Name: "default" }],
    peerings: 403,
    "config/service-resolver": [{ Kind: "service-resolver", Name: "web" }],
  };
}

test("consul import copies no state without what kept it true, and no token without its rights", async (context) => {
  const valueOf = (bytes: number) => ({ Value: Buffer.alloc(bytes).toString("base64") });
  const pairs: Record<string, object> = {
    fits: valueOf(524_288),
    large: valueOf(524_289),
    leader: { Session: "s1" },
    lock: { Session: "s2", LockIndex: 7 },
    orphan: { Session: "s3" },
    "b\ufffd": {},
  };
  let responses = { ...consulOfToday(), "kv/?keys": 403 } as Record<string, unknown>;
  const { line, endpoints, client, ok, run } = await startBoth(
    context,
    () => responses,
    (key) => pairs[key],
  );

  assert.match((await run(line)).stderr, /Cannot read \S+kv\S+ 403/);
  assert.equal((await client.range("a")).revision, 1, "all is read before anything is written");

  // Peerings are read last, so this Consul fails as soon as the writing of keys begins.
  responses = Object.defineProperty(consulOfToday(), "peerings", {
    get: () => (responses["txn"] = 403),
  });
  const interrupted = await run(`${line} --only keys`);
  assert.match(interrupted.stderr, /Cannot read \S+txn/);
  assert.match(interrupted.stdout, /^Left out: key "large"/m);

  responses = consulOfToday();
  const { leftOut } = JSON.parse(await ok(`${line} --output json`));
  const expected = [
    /^policy "p0": it has namespace_prefix "" of Consul Enterprise/,
    /^policy "p1": it has sentinel/,
    /^of policy "p2": "namespace"/,
    /^token \S+206: its templated policy "builtin\/unknown"/,
    /^token \S+207: it comes from a login/,
    /^instance "db" of node "rds": .* consul-esm runs its check "tcp"/,
    /^node "pinged" .*"externalNodeHealth"/,
    /^node "k8s-sync" .*consul-k8s/,
    /^node "worker-virtual" .*consul-k8s/,
    /^key "b\ufffd": its name is not UTF-8/,
    /^key "a\ufffd": its name is not UTF-8/,
    /^key "large": its value has 524289 bytes/,
    /^key "leader": Consul deletes it with its session/,
    /^key "orphan": its session has just ended/,
    /^the locks on 1 key/,
    /^other datacenters \(1: "dc2"\)/,
    /^the default policies and roles of namespace "default"/,
    /^other namespaces \(1: "team"\)/,
    /^peerings.*if there are any.*403/,
    /^config entries service-resolver \(1: "web"\)/,
  ];
  for (const [at, pattern] of expected.entries()) assert.match(leftOut[at], pattern);
  assert.equal(leftOut.length, expected.length);

  const lockIndex = async () =>
    (await client.range("/quorate/consul/kv/lock")).kvs.map((row) => decodeEntry(row).lockIndex);
  assert.deepEqual(await lockIndex(), [7]);
  for (const LockIndex of [8, 2]) {
    pairs["lock"] = { LockIndex };
    assert.match(await ok(`${line} --prune`), /^policies +0 +0 +3 +0$/m);
    assert.deepEqual(await lockIndex(), [8]);
  }

  await using agent = await startAgent(endpoints, "--acl-default-policy=deny");
  const call = (token: number, path: string, body?: object) =>
    fetch(`${agent.url}/v1/${path}`, {
      headers: { "x-consul-token": `secret-${token}` },
      ...(body && { method: "PUT", body: JSON.stringify(body) }),
    });
  assert.equal(await (await call(0, "kv/?keys")).text(), '["b\ufffd","fits","lock"]');
  assert.match(await (await call(1, "health/service/mail")).text(), /"eu-1".*"Status":"passing"/);
  assert.equal(await (await call(1, "health/service/db")).text(), "[]");
  for (const [token, Name, status] of [
    [1, "web", 403],
    [2, "web", 200],
    [2, "edge", 403],
    [4, "web", 403],
    [5, "edge", 200],
    [5, "web", 403],
  ] as const)
    assert.equal(
      (await call(token, "agent/service/register", { Name })).status,
      status,
      `${token} ${Name}`,
    );
  for (const [Node, status] of [
    ["host", 200],
    ["other", 403],
  ] as const)
    assert.equal(
      (await call(3, "catalog/register", { Node, Address: "127.0.0.9" })).status,
      status,
    );

  assert.match(await ok(`${line} --unchecked`), /^external instances +1 +0 +1 +0$/m);
  assert.match(
    await ok(`${line} --prune`),
    /^external instances +0 +0 +1 +1\nexternal nodes +0 +0 +1 +3$/m,
  );
});
