import assert from "node:assert/strict";
import { once } from "node:events";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { json } from "node:stream/consumers";
import { test } from "node:test";
import { connect } from "@quorate/client";
import { startTestCluster } from "@quorate/server/testing";
import { startAgent } from "../../../test/support/agent-process.ts";
import { atStore } from "./at-store.ts";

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
    "acl/tokens": tokens,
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

test("consul import copies what it can, says what it cannot, and can be repeated", async (context) => {
  let responses = consulWith(["shop//a", ...Array.from({ length: 300 }, (_, at) => `k${at}`)]);
  const consul = createServer(async (request, response) => {
    const path = request.url?.slice("/v1/".length) ?? "";
    if (path !== "txn")
      return response.writeHead(path in responses ? 200 : 404).end(JSON.stringify(responses[path]));
    const keys = ((await json(request)) as { KV: { Key: string } }[]).map(({ KV }) => KV.Key);
    const OpIndex = keys.indexOf("gone");
    if (OpIndex >= 0)
      return response
        .writeHead(409)
        .end(JSON.stringify({ Errors: [{ OpIndex, What: "key doesn't exist" }] }));
    return response.end(
      `{"Results":[${keys.map((key) => `{"KV":{"Key":"${key}","Flags":${flags},"Value":"eA=="}}`).join()}]}`,
    );
  });
  await once(consul.listen(0, "127.0.0.1"), "listening");
  context.after(() => consul.close().closeAllConnections());
  await using cluster = await startTestCluster({ flags: ["--bcrypt-cost=4"] });
  await using client = connect({ endpoints: cluster.endpoints, defaultDeadlineMillis: 60_000 });
  const { ok } = atStore(() => cluster.endpoints.join());
  const line = `consul import 127.0.0.1:${(consul.address() as AddressInfo).port}`;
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
  assert.doesNotMatch(first, /secret-/);
  const before = await revision();
  assert.match(await ok(line), /^keys +0 +0 +301 +0$/m);
  assert.equal(await revision(), before);

  await using agent = await startAgent(cluster.endpoints, "--acl-default-policy=deny");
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
  assert.match(
    await ok(`${line} --prune`),
    /removal of policy \S+101: something here still has it/,
  );
  assert.match(await get("secret-1", "acl/policy/name/shop"), /103"/);

  const put = (path: string) =>
    fetch(`${agent.url}/v1/${path}`, { method: "PUT", headers: { "x-consul-token": "secret-1" } });
  const { ID } = JSON.parse(await (await put("session/create")).text());
  await put(`kv/held?acquire=${ID}`);
  assert.match(await ok(`${line} --prune`), /key "held": a session here has locked it/);
});
