import assert from "node:assert/strict";
import { test } from "node:test";
import { assertAsBefore, isUnknown, takeCensus } from "../scenarios/soak/census.ts";
import { lives, rareLives, ways } from "../scenarios/soak/churn.ts";
import { owners, rules } from "../scenarios/soak/owners.ts";
import { Platform } from "../scenarios/soak/platform.ts";

test("on a cluster from init, whatever is deleted, expires or loses its owner leaves nothing", async () => {
  await using platform = new Platform();
  await platform.found(1);
  const { client } = platform;
  const seen = new Set<string>();
  await using watch = client.watch({ prefix: "/quorate/" });
  const watching = (async () => {
    for await (const { kv } of watch) seen.add(kv.keyText());
  })();
  const agents = await Promise.all([platform.startAgent("one"), platform.startAgent("two")]);
  const before = await takeCensus(client);

  const living = Object.entries({ ...owners, rules }).map(([kind, live]) => live(platform, kind));
  for (const [at, agent] of agents.entries())
    for (const [kind, live] of Object.entries({ ...lives, ...rareLives }))
      for (let count = 0; count < ways; count++)
        living.push(live(agent, `${kind}-${at}-${count}`, count));
  const ends = await Promise.allSettled(living);
  assert.deepEqual(
    ends.flatMap((end) => (end.status === "rejected" ? String(end.reason) : [])),
    [],
  );

  await assertAsBefore(client, before);
  await watch[Symbol.asyncDispose]();
  await watching;
  assert.deepEqual([...before.keys, ...seen].filter(isUnknown), [], "unknown kinds of rows");
});
