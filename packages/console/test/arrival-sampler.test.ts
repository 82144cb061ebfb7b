import assert from "node:assert/strict";
import { test } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { connect } from "@quorate/client";
import { HttpListener } from "@quorate/http";
import { workerShardSets } from "@quorate/placement";
import { startMemberInProcess } from "../../../test/support/member-in-process.ts";
import { SimulatedStore } from "../../rule-store/test/simulated-store.ts";
import { ArrivalSampler } from "../src/server/arrival-sampler.ts";

test("a failed sample is taken again from a live replica, while the dead leader still has its key", async (t) => {
  await using cluster = await startMemberInProcess();
  const client = connect({ endpoints: cluster.endpoints });
  t.after(() => client.close());
  const join = async (id: string, isAlive: boolean): Promise<void> => {
    const listener = new HttpListener((request, response) => {
      if (isAlive) response.end('up{job="web"}\n');
      else request.socket.destroy();
    });
    t.after(() => listener.close());
    const url = `http://127.0.0.1:${(await listener.listen("127.0.0.1", 0)).port}`;
    await client.put(`quorate-aggregator/shard-sets/0/leader/${id}`, JSON.stringify({ id, url }));
  };
  const tls = () => Promise.resolve(undefined);
  const sampler = new ArrivalSampler({ tls, now: Date.now, signal: t.signal });
  const outcome = async () => {
    let sample = await sampler.sample(client);
    for (; sample?.state.isListening === true; sample = await sampler.sample(client))
      await sleep(10, undefined, { signal: t.signal });
    return [sample?.state.problem !== undefined, [...(sample?.labels.keys() ?? [])]];
  };
  await join("a", false);
  assert.deepEqual(await outcome(), [true, []]);
  await join("b", true);
  assert.deepEqual(await outcome(), [false, ["up"]]);
});

test("senders are told of every replica, of the port that workers share, or of one router", async () => {
  const world = new SimulatedStore();
  const tls = () => Promise.reject(new Error("This test asks no aggregator"));
  const writeUrls = async (ports: Readonly<Record<string, number>>) => {
    await using client = world.connect();
    await client.delete({ prefix: "quorate-aggregator/" });
    for (const [id, port] of Object.entries(ports))
      await client.put(
        `quorate-aggregator/${id}`,
        JSON.stringify({ id, url: `http://127.0.0.1:${port}` }),
      );
    const sampler = new ArrivalSampler({ tls, now: Date.now, signal: AbortSignal.abort() });
    return (await sampler.sample(client))?.state.writeUrls;
  };
  const [first, second] = workerShardSets(2);
  const replicas = { "shard-sets/0/leader/a": 1, "shard-sets/0/leader/b": 2 };
  for (const [ports, expected] of [
    [replicas, [1, 2]],
    [{ [`shard-sets/${first}/leader/a`]: 2, [`shard-sets/${second}/leader/a`]: 3 }, [1]],
    [{ ...replicas, "routers/r": 3, "routers/s": 4 }, [3]],
  ] as const)
    assert.deepEqual(
      await world.settle(writeUrls(ports)),
      expected.map((port) => `http://127.0.0.1:${port}/api/v1/write`),
    );
});
