/** Whole instances on a simulated clock: what a receiver gets of totals whose shards move. */
import assert from "node:assert/strict";
import { test } from "node:test";
import {
  addInstances,
  type PlacementEdit,
  PlacementStore,
  removeInstances,
} from "@quorate/placement";
import { sleep } from "@quorate/platform";
import { observe } from "../../samples/test/observe.ts";
import type { Peers } from "../src/replication/peers.ts";
import type { Given } from "./aggregate/harness.ts";
import { type Instance, Replicas } from "./replicas.ts";

const windowMillis = 10_000;
const rules = `
rules:
  - { match: 'steady_total', without: [pod], interval: 10s }
  - { match: 'idle_total', without: [pod], interval: 10s }
  - { match: 'rare_total', without: [pod], interval: 10s }
  - { match: 'native', without: [pod], interval: 10s }
  - { match: 'late_total', without: [pod], interval: 10s, lateness: 25s }`;
const shops = Array.from({ length: 8 }, (_, shop) => shop);

test("a total that moves begins with a 0 only where its reset would not show, or the former owner is silent", async () => {
  const world = new Replicas();
  const { client, received } = world;
  const { clock } = client.runtime;
  await world.setRules(rules);
  const placements = new PlacementStore(client, { leadMillis: 25_000 });
  const instanceOf = (id: string) => ({ id, url: `http://${id}:1`, isolationGroup: id });
  await world.settle(placements.create([instanceOf("a")], { replicas: 1 }));

  let isSilent = false;
  const instances = new Map<string, Instance>();
  const fetch: Peers["fetch"] = async function* ({ url }, query, signal) {
    if (isSilent) await sleep(client.runtime.timers, 3_600_000, signal);
    signal.throwIfAborted();
    yield* (instances.get(url) ?? assert.fail(url)).replica.serve(query);
  };
  for (const { id, url } of ["a", "b"].map(instanceOf))
    instances.set(url, await world.start(id, { peers: { fetch } }));

  let scrapes = 0;
  let rare = 0;
  let moveMillis = Infinity;
  /**
   * Scrapes once in the middle of each window. The rare counter rises only in the first window
   * after a move.
   */
  const run = async (windows: number) => {
    for (const end = scrapes + windows; scrapes < end; scrapes++) {
      await world.scheduler.advanceAndDrain(
        windowMillis - ((clock.wallMillis() + 5_000) % windowMillis),
      );
      const receivedMillis = clock.wallMillis();
      if (receivedMillis - 5_000 === moveMillis) rare += 1;
      const native = observe(
        Array.from({ length: 100 + scrapes }, () => 3),
        { schema: 0 },
      );
      const counters = { steady: scrapes, late: scrapes, idle: 0, rare };
      const samples = shops.flatMap((shop): Given[] => [
        ...Object.entries(counters).map(([name, value]): Given => {
          return [`${name}_total{pod="1",shop="${shop}"}`, receivedMillis / 1_000, 100 + value];
        }),
        [`native{pod="1",shop="${shop}"}`, receivedMillis / 1_000, native],
      ]);
      await world.settle(Promise.all([...instances.values()].map((each) => each.write(samples))));
    }
  };
  /**
   * Moves shards.
   * @returns Each different course of a metric's totals, from the cut-over to one window later.
   */
  const move = async (edit: PlacementEdit) => {
    const { placement } = await world.settle(placements.change(edit));
    const shards = placement.instances.flatMap((instance) => instance.shards);
    moveMillis = Math.max(...shards.map(({ cutoverMillis }) => cutoverMillis));
    await run(12);
    const courses = [...received].map(([id, samples]) => {
      const values = [0, 1, windowMillis].flatMap(
        (millis) => samples.get(moveMillis + millis) ?? [],
      );
      return `${id.replace(/\W.*/, "")} ${values.join(" ")}`;
    });
    return new Set(courses);
  };

  await run(3);
  const add: PlacementEdit = (placement, times) =>
    addInstances(placement, [instanceOf("b")], times);
  const rising = (...courses: string[]) =>
    ["late_total", "native", "steady_total"].flatMap((name) =>
      courses.map((each) => `${name} ${each}`),
    );
  assert.deepEqual(
    await move(add),
    new Set([...rising("5 6", "5 1"), "idle_total 0 0", "rare_total 0 1"]),
  );
  // The shards return to the set that has lost them. The rare total would stay at 1 without its 0.
  assert.deepEqual(
    await move((placement, times) => removeInstances(placement, ["b"], times)),
    new Set([...rising("17 18", "12 1"), "idle_total 0 0", "rare_total 1 2", "rare_total 1 0 1"]),
  );
  isSilent = true;
  const others = ["idle_total 0 0", "idle_total 0 0 0", "rare_total 2 3", "rare_total 1 0 1"];
  assert.deepEqual(await move(add), new Set([...rising("29 30", "12 0 1"), ...others]));

  await world.settle(Promise.all([...instances.values()].map(({ replica }) => replica.close())));
});
