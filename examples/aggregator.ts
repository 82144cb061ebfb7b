/**
 * An aggregator in outline: all candidates follow the rules, and only the leader writes.
 *
 *     node examples/aggregator.ts shard-7
 *     aggregator-1
 */
import { once } from "node:events";
import { setTimeout as sleep } from "node:timers/promises";
import { join, op } from "quorate-client";

const [shard = "shard-7", name = "aggregator-1"] = process.argv.slice(2);
const ttlSeconds = Number(process.env["TTL"] ?? "10");
const stopped = Promise.race([once(process, "SIGTERM"), once(process, "SIGINT")]);

await using app = await join({ ttlSeconds });
const rules = await app.followRules();
console.log(`${name} campaigns for ${shard}`);
const leading = app.lead(
  `aggregators/${shard}`,
  async ({ signal, token, txn }) => {
    console.log(`${name} leads ${shard} token=${token}`);
    signal.addEventListener("abort", () => console.log(`${name} leads ${shard} no more`));
    for (let window = 1; ; window += 1) {
      const { results } = rules.predict('connections_open{service="cart",pod="a"}');
      const flush = `${name} window ${window} token ${token} outputs ${results.length}`;
      // The store refuses this write if the leader was replaced while it slept.
      await txn()
        .then(op.put(`flushed/${shard}`, flush))
        .commit({ signal });
      await sleep(500, undefined, { signal });
    }
  },
  { value: name },
);
await Promise.race([stopped, leading]);
