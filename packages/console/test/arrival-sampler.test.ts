import assert from "node:assert/strict";
import { test } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { connect } from "@quorate/client";
import { HttpListener } from "@quorate/http";
import { ClusterProcesses } from "../../../test/support/cluster-processes.ts";
import { ArrivalSampler } from "../src/server/arrival-sampler.ts";

test("a failed sample is taken again from a live replica, while the dead leader still has its key", async (t) => {
  await using cluster = await ClusterProcesses.start(1);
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
