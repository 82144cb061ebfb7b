/** The leases of registrations that come together. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { services } from "@quorate/api";
import { type Client, connect, LeaseBatches } from "@quorate/client";
import { Catalog, LocalNode } from "@quorate/registry";
import { startMemberInProcess } from "../../../test/support/member-in-process.ts";
import { connectTo, ScriptedServer } from "../../client/test/scripted-server.ts";
import { checkOf, serviceOf } from "./definitions.ts";

const patient = { defaultDeadlineMillis: 60_000 };

async function ttlOf({ lease }: Client, id = 0n): Promise<number> {
  return (await lease.timeToLive(id)).grantedTtlSeconds;
}

test("registrations that come together get a lease each, without a call each", async (t) => {
  await using cluster = await startMemberInProcess([]);
  await using client = connect({ endpoints: cluster.endpoints, ...patient });
  const catalog = new Catalog(client);
  const node = new LocalNode(catalog, { name: "host", address: "127.0.0.1", ttlSeconds: 600 });
  try {
    await catalog.start().then(() => node.start());
    const { mock } = t.mock.method(client.lease, "grant");
    const ttls = [600, 700, 800];
    const register = async (ttl: number): Promise<number> => {
      const id = String(ttl);
      const service = serviceOf(id, { checks: [checkOf(id, { intervalMillis: 1_000 * ttl })] });
      await node.register(service, { by: "test", statuses: new Map([[id, "passing"]]) });
      await catalog.sync(60_000);
      return await ttlOf(client, catalog.check("host", id)?.check.lease);
    };
    await catalog.sync(60_000);
    assert.deepEqual(await Promise.all(ttls.map(register)), ttls);
    assert.equal(mock.callCount(), 0);
  } finally {
    await node.close();
    catalog.close();
  }
});

test("of more leases than a call takes, only the one that the member refuses fails", async () => {
  await using cluster = await startMemberInProcess([]);
  await using client = connect({ endpoints: cluster.endpoints, ...patient });
  const batches = new LeaseBatches(client);
  const ttls = Array.from({ length: 130 }, (_, at) => 600 + at);
  const refused = assert.rejects(batches.grant(1e12), { code: "lease-ttl-too-large" });
  const granted = ttls.map(async (ttl) => ttlOf(client, await batches.grant(ttl)));
  assert.deepEqual(await Promise.all(granted), ttls);
  await refused;
  const send = (all: number[]) =>
    client.wire.transport.unary(services.catalog.grant, { ttls: all }, {});
  await assert.rejects(send(ttls), { code: "request-too-large" });
  await assert.rejects(send([1e12, 1e12]), { code: "lease-ttl-too-large" });
  assert.equal((await client.lease.list()).length, ttls.length);
});

test("a store without the method is asked for it once, and grants each lease by itself", async (t) => {
  await using server = await new ScriptedServer()
    .on(services.lease.leaseGrant, ({ ttl }) => ({ id: BigInt(ttl), ttl }))
    .start();
  await using client = connectTo([server], patient);
  const { mock } = t.mock.method(client.wire.transport, "unary");
  const batches = new LeaseBatches(client);
  for (const calls of [3, 5]) {
    assert.deepEqual(await Promise.all([batches.grant(7), batches.grant(8)]), [7n, 8n]);
    assert.equal(mock.callCount(), calls);
  }
});
