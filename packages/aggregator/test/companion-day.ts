/**
 * Whole instances on a simulated clock: pods have gaps while leaders change, states are copied and
 * shards move.
 */
import assert from "node:assert/strict";
import { addInstances, PlacementStore, removeInstances } from "@quorate/placement";
import { sleep } from "@quorate/platform";
import { SeededRandom, SimFileSystem } from "../../../test/support/sim/index.ts";
import { prometheusMetric } from "@quorate/rules";
import { decodeLabels, isStaleMarker, readInput } from "@quorate/samples";
import { StateChecker } from "../../../test/simulation/checkers/aggregator-state-checker.ts";
import { observe } from "../../samples/test/observe.ts";
import type { Flush } from "../src/model/flush.ts";
import { decodeQueued, plainBody } from "../src/model/queued-request.ts";
import type { Given } from "./aggregate/harness.ts";
import { type Instance, Replicas } from "./replicas.ts";

const rules = `
rules:
  - { match: [plain_total, native], without: [pod], interval: 2s }
  - { match: paired_total, without: [pod], interval: 2s, dedupInterval: 500ms }`;
const totals = ["plain_total", "paired_total", "native"].flatMap((name) =>
  [1, 2, 3, 4].map((shop) => `${name}{shop="${shop}"}`),
);
const gapSecondsMax = 8;

type Point = readonly [atMillis: number, value: number | "stale"];

/**
 * Two pods for each total, a sender that writes to every instance, and a receiver that keeps all it
 * gets.
 */
class Day {
  readonly world = new Replicas();
  // A new owner counts a series from the first sample that it gets, so no gap lasts as long as the
  // lead.
  readonly placements = new PlacementStore(this.world.client, {
    windowMillis: 2_000,
    leadMillis: 12_000,
  });
  readonly received = new Map<string, Point[]>();
  readonly instances = new Map<string, Instance>();
  /** The instances that cannot reach the receiver. */
  cutOff: readonly string[] = [];
  readonly #random: SeededRandom;
  readonly #queues = new Map<string, Given[][]>();
  readonly #flushes = new Set<string>();
  #comparisons = 0;
  #difference: unknown;
  readonly #states = new StateChecker({
    coverage: { checked: () => this.#comparisons++ },
    fail: (failure) => (this.#difference ??= failure),
  });
  readonly #pods = totals.flatMap((total) =>
    ["a", "b"].map((pod) => {
      const series = total.replace("{", `{pod="${pod}",`);
      return { total, series, count: 0, fate: "sent", left: 0, held: [] as Given[] };
    }),
  );

  constructor(seed: number) {
    this.#random = new SeededRandom(BigInt(seed));
  }

  /** The ids of a pair. */
  get roles(): { leader: string; follower: string } {
    const leads = this.instances.get("a")?.replica.shardSet?.isLeading === true;
    return leads ? { leader: "a", follower: "b" } : { leader: "b", follower: "a" };
  }

  launch(id: string, files = new SimFileSystem()): void {
    const instance: Instance = this.world.launch(id, {
      ...{ files, takesCompanions: true },
      send: async (flush, signal) => {
        const { timers } = instance.client.runtime;
        while (this.cutOff.includes(id) && (await sleep(timers, 1_000, signal)));
        signal.throwIfAborted();
        this.#receive(flush);
        // A leader that dies meanwhile leaves its successor to repeat the flush.
        await sleep(timers, 1_000, signal);
      },
    });
    this.instances.set(id, instance);
    const { runtime } = instance.client;
    const random = new SeededRandom(BigInt(Math.floor(runtime.clock.wallMillis()))).split(id);
    this.#states.watch(id, instance.replica, { ...runtime, random });
    const queue = this.#queues.get(id) ?? [];
    this.#queues.set(id, queue);
    void (async () => {
      while (await sleep(instance.client.runtime.timers, 500))
        try {
          for (; queue[0] !== undefined; queue.shift()) await instance.write(queue[0]);
        } catch {
          // The request is retried.
        }
    })();
  }

  kill(id: string): SimFileSystem {
    const instance = this.instances.get(id) ?? assert.fail(id);
    this.instances.delete(id);
    return instance.kill();
  }

  /** @param isCalm - Whether counters stand still and no gap begins. */
  async run(seconds: number, isCalm = false): Promise<void> {
    const random = this.#random;
    for (; seconds > 0; seconds--) {
      const at = Math.floor(this.world.client.runtime.clock.wallMillis() / 1_000);
      // A known limit: two owners close the last window before a move at slightly different times,
      // and a backlog that arrives in between counts twice or never. So none arrives as that
      // window's lateness ends.
      const isClosing = [...this.instances.values()].some(({ replica, options }) =>
        replica.log?.state.ownership.cutoffsMillis.includes(1_000 * at - options.latenessMillis),
      );
      const samples = this.#pods.flatMap((pod) => {
        if (--pod.left <= 0 && !(isClosing && pod.fate === "held")) {
          const trouble = random.chance(0.5) ? "missed" : "held";
          pod.fate = isCalm || pod.fate !== "sent" ? "sent" : trouble;
          pod.left = random.between(3, gapSecondsMax);
          if (pod.fate === "missed" && random.chance(0.5)) pod.held.push([pod.series, at, "stale"]);
        }
        if (!isCalm) pod.count += random.between(1, 5);
        const value = pod.series.startsWith("native")
          ? observe(Array<number>(100 + pod.count).fill(3), { schema: 0 })
          : 100 + pod.count;
        if (pod.fate !== "missed") pod.held.push([pod.series, at, value]);
        return pod.fate === "held" ? [] : pod.held.splice(0);
      });
      for (const queue of this.#queues.values()) queue.push(samples);
      await this.world.wait(1);
    }
  }

  judge(): void {
    assert.ifError(this.#difference);
    assert.ok(this.#comparisons > 0, "replicas were compared");
    const counted: Record<string, number> = {};
    const expected: Record<string, number> = {};
    for (const { total, count } of this.#pods) expected[total] = (expected[total] ?? 0) + count;
    for (const [id, points] of this.received) {
      const total = id.replace(/pod="quorate-late-\d",/, "");
      const hasMarkers = id !== total && !id.startsWith("native");
      let [lastMillis, last]: Point = [0, "stale"];
      for (const [at, value] of points) {
        assert.ok(at > lastMillis, `${id} has ${at} after ${lastMillis}`);
        if (last === "stale") assert.equal(value, 0, `the start of ${id} at ${at}`);
        else if (value !== "stale") {
          assert.ok(!hasMarkers || value >= last, `${id} falls at ${at}`);
          counted[total] = (counted[total] ?? 0) + (value < last ? value : value - last);
        }
        lastMillis = at;
        // A total goes on from its value before a marker.
        if (hasMarkers || value !== "stale") last = value;
      }
      if (hasMarkers) assert.equal(last, "stale", `the end of ${id}`);
    }
    assert.deepEqual(counted, expected);
    assert.ok(this.received.size > 1.5 * totals.length, "there are companions");
  }

  #receive({ requests }: Flush): void {
    // Only a repetition byte for byte is harmless.
    const text = Buffer.concat(requests).toString("latin1");
    if (this.#flushes.has(text)) return;
    this.#flushes.add(text);
    let points: Point[] = [];
    for (const bytes of requests.map((each) => plainBody(decodeQueued(each))))
      readInput(
        { format: "prometheus-1", source: "", receivedMillis: 0, bytes },
        {
          series: (key) => {
            const { id } = prometheusMetric(decodeLabels(key));
            this.received.set(id, (points = this.received.get(id) ?? []));
          },
          sample: (at, value) => points.push([at, isStaleMarker(value) ? "stale" : value]),
          histogram: (at, { count }) => points.push([at, count]),
        },
      );
  }
}

const placeOf = (id: string) => ({ id, url: `http://${id}:1`, isolationGroup: id });

const courses = {
  // Changes of leader, restarts and a copy of the state.
  failovers: async (day: Day) => {
    for (const keepsDisk of [false, true]) {
      const { leader } = day.roles;
      const disk = day.kill(leader);
      await day.run(15);
      assert.notEqual(day.roles.leader, leader);
      day.launch(leader, keepsDisk ? disk : undefined);
      await day.run(3);
    }
    for (const { replica } of day.instances.values()) await day.world.settle(replica.close());
    for (const id of ["a", "b"]) day.launch(id, day.kill(id));
  },
  // A first placement, while results wait for the receiver.
  "first placement": async (day: Day) => {
    day.cutOff = ["a", "b"];
    await day.run(10);
    await day.world.settle(day.placements.create(["a", "b"].map(placeOf), { replicas: 1 }));
    await day.run(3);
    day.cutOff = ["b"];
    await day.run(20);
    day.cutOff = [];
  },
  // Shards that move away and back.
  moves: async (day: Day) => {
    const { world, placements } = day;
    await world.settle(placements.create([placeOf("a")], { replicas: 1 }));
    await world.settle(placements.change((it, times) => addInstances(it, [placeOf("b")], times)));
    await day.run(16);
    await world.settle(placements.change((it, times) => removeInstances(it, ["b"], times)));
    await day.run(22);
    const falls = totals.map((id) => {
      const values = (day.received.get(id) ?? [])
        .map(([, value]) => value)
        .filter((each) => each !== "stale");
      return values.filter((value, at) => value < (values[at - 1] ?? 0)).length;
    });
    assert.equal(Math.max(...falls), 2, "totals restart at each move");
  },
};

/**
 * Checks that each increase counts once, that samples are in order, companions end, and replicas
 * agree.
 */
export async function playDay(course: keyof typeof courses, seed: number): Promise<void> {
  const day = new Day(seed);
  await day.world.setRules(rules);
  for (const id of ["a", "b"]) day.launch(id);
  await day.run(6, true);
  await day.run(12);
  await courses[course](day);
  await day.run(10);
  await day.run(22, true);
  day.judge();
}
