/** The client and the recipes as a program without a compiler calls them. */
import assert from "node:assert/strict";
import { after, test } from "node:test";
import { services } from "@quorate/api";
import * as typedClient from "@quorate/client";
import * as typedRecipes from "@quorate/recipes";
import { toRequest } from "../../packages/client/src/calls/request-fields.ts";
import { ClusterProcesses } from "../support/cluster-processes.ts";

const { compare, connect, Mirror, op } = Object(typedClient);
const { Election, Mutex, openSession, ReadWriteLock, Registry, Semaphore } = Object(typedRecipes);

const cluster = await ClusterProcesses.start(1);
const { endpoints } = cluster;
const client = connect({ endpoints, defaultDeadlineMillis: 120_000 });
const session = await openSession(client, { ttlSeconds: 600 });
const registry = new Registry(client);
const web = { service: "web", id: "a", address: "10.0.0.1:80" };
after(() => {
  client.close();
  return cluster.close();
});

test("a mistake is an error that says what would be right, and nothing is written", async () => {
  const before = (await client.range("a")).revision;
  const cases: readonly (readonly [() => unknown, RegExp])[] = [
    [() => connect({ endpoint: endpoints }), /"endpoint"; did you mean "endpoints"/],
    [() => connect({ endpoints, auth: { username: "a", password: "b" } }), /mean "auth.user"/],
    [() => connect({ endpoints, tls: { cacert: "" } }), /unknown option "tls.cacert"/],
    [() => client.put("a", "1", { ttl: 5 }), /"ttl"; a key expires with its lease/],
    [() => client.put("a", "1", 5), /options: expected an object/],
    [() => client.put("a", "1", { lease: Promise.resolve(1n) }), /without await/],
    [() => client.get("a", { prefix: true }), /pass \{ prefix \} in place of the key/],
    [() => client.get("a", { timeout: 5 }), /mean "deadlineMillis"/],
    [() => client.range({ prefx: "a" }), /mean "prefix"/],
    [() => client.range("a", { sort: { by: "key", order: "desc" } }), /expected "ascending"/],
    [() => client.getAll("a", { pagesize: 1 }), /mean "pageSize"/],
    [() => client.delete({ prefix: "", from: "a" }), /expected a key, \{ prefix \}/],
    [() => client.delete("a", { prevKv: true }), /mean "previous"/],
    [() => client.compact(1, { physicall: true }), /mean "physical"/],
    [() => client.watch("a", { revision: 1 }), /mean "startRevision"/],
    [() => client.watch("a", { only: "put" }), /expected "puts", "deletes"/],
    [() => client.snapshot({ endpoints }).next(), /mean "endpoint"/],
    [
      () =>
        client
          .txn()
          .then(op.put("a", "1", { ttl: 5 }))
          .commit(),
      /"ttl"/,
    ],
    [() => client.txn().else([op.get("a")]), /in each argument/],
    [() => compare.version("a", ">=", 1), /the operator is ">="/],
    [() => client.lease.hold(5, { margin: 1 }), /mean "marginMillis"/],
    [
      () => client.auth.userAdd({ name: "a", options: { nopassword: true } }),
      /"options.noPassword"/,
    ],
    [() => new Mirror(client, "a", { parse: String, maxrows: 1 }), /mean "maxRows"/],
    [() => openSession(client, { ttl: 5 }), /mean "ttlSeconds"/],
    [() => new Mutex(client, "a"), /its name is of type object/],
    [() => new Mutex("a").lock(client), /await openSession/],
    [() => new Mutex("a").lock(session, { timeout: 5 }), /mean "signal"/],
    [() => new ReadWriteLock("a").read(session, { wait: false }), /expected one of signal/],
    [() => new Semaphore("a", 3), /an object with some of limit/],
    [() => new Election(client, "a").campaign(session, "me", { ttl: 5 }), /"ttl"/],
    [() => new Registry(client, { prefix: "a/" }), /expected one of root/],
    [() => registry.register({ ...web, port: 80 }), /"port"; pass \{ address: "host:port" \}/],
    [() => registry.register({ ...web, id: undefined }), /id: expected/],
    [() => registry.register(web, { ttl: 5 }), /mean "ttlSeconds"/],
    [() => registry.register(web, { onConflict: "error" }), /expected "replace", "fail"/],
  ];
  for (const [call, message] of cases) await assert.rejects(async () => call(), message);
  assert.equal((await client.range("a")).revision, before);
});

test("every field of a bare RPC is accepted under the name that its codec has", () => {
  for (const service of Object.values(services))
    for (const { requestType, decodeRequest, kind } of Object.values(service)) {
      if (kind === "bidi-stream" || service === services.kv) continue;
      const request = decodeRequest(new Uint8Array());
      assert.deepEqual(toRequest("call", requestType, request), request, requestType);
    }
});

test("a lease is named by whatever has one, also after a round trip through JSON", async () => {
  const held = await client.lease.hold(600);
  const grant = await client.lease.grant(600);
  for (const [lease, id] of [
    [held, held.id],
    [grant, grant.id],
    [session, session.leaseId],
  ])
    for (const form of [lease, JSON.parse(JSON.stringify(lease))]) {
      await client.put("leased", "1", { lease: form, previous: undefined });
      assert.equal((await client.get("leased")).lease, id);
      assert.equal((await client.lease.timeToLive(form)).id, id);
    }
});

test("JSON.stringify takes pairs and responses", async () => {
  const { revision } = await client.put("json/a", "\u00e4", { lease: session });
  await client.put("json/b", Uint8Array.of(255));
  const { kvs, header } = JSON.parse(JSON.stringify(await client.range({ prefix: "json/" })));
  const stamps = { createRevision: revision, modRevision: revision, version: 1 };
  assert.deepEqual(kvs[0], {
    key: "json/a",
    value: "\u00e4",
    ...stamps,
    lease: `${session.leaseId}`,
  });
  assert.equal(kvs[1].valueBase64, "/w==");
  const { members } = JSON.parse(JSON.stringify(await client.cluster.memberList()));
  assert.equal(members[0].id, header.memberId);
  await using registration = await registry.register(web, { ttlSeconds: 600 });
  const { instances } = JSON.parse(JSON.stringify(await registry.resolve("web")));
  assert.equal(instances[0].leaseId, `${registration.leaseId}`);
  const guarded = await client.txn().if(registration.guard()).then(op.get("json/a")).commit();
  assert.match(JSON.stringify(guarded), /"succeeded":true.*"key":"json\/a"/);
});
