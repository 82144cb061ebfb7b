import type { Client } from "@quorate/client";
import { checkWatches } from "../checkers/watch-checker.ts";
import type { WatchWish } from "../history/watch-history.ts";
import { plainPlan, type Plan } from "../plan/plan.ts";
import { WatchLog } from "../workloads/watch-log.ts";
import { WatchStream } from "../workloads/watch-stream.ts";
import type { ClientMachine } from "../world/client-machine.ts";
import type { Machine } from "../world/machine.ts";
import { shortLog, type Schedule } from "./schedule.ts";
import type { Stage } from "./stage.ts";

/** Tiny batches: watchers that are behind stay so for a while. */
const tinyBatches: Partial<Plan> = {
  workloads: [],
  machine: {
    ...plainPlan.machine,
    ...{ maxWatchBatchRevisions: 1, maxCatchUpWatchers: 1, maxLiveWatchers: 5 },
  },
};

/** Watchers of members that lag, of streams that lag, and of history that goes. */
export const watchSchedules: readonly Schedule[] = [
  {
    name: "watchers of a follower that is cut off until it gets a state",
    rows: ["C38"],
    plan: shortLog,
    script: async (stage) => {
      for (let round = 0; round < 3; round += 1) {
        const { leader, helper, away: follower } = await stage.cast();
        const { client: others } = stage.client(leader, helper);
        const revision = await change(others, 5);
        const watchers = await Watchers.open(stage, follower);
        // One is synced, one was long ago, one is not yet due.
        for (const startRevision of [0, 1, revision + 40])
          await watchers.created({ startRevision });
        const compacted = (): number => follower.running?.status().log.compactedIndex ?? 0;
        const before = compacted();
        stage.isolate(follower);
        await change(others, 60);
        stage.healLinks();
        await stage.until("a state is there", () => compacted() > before);
        await watchers.cover(await change(others, 60));
      }
    },
  },
  {
    name: "progress is asked of a stream whose watchers are behind",
    rows: ["C39"],
    plan: tinyBatches,
    script: async (stage) => {
      await change(stage.anyone, 80);
      const watchers = await Watchers.open(stage, await stage.leader());
      for (let i = 0; i < 30; i += 1) watchers.watch({ startRevision: 1 + i });
      watchers.watch();
      for (let asked = 0; asked < 100; asked += 1) {
        watchers.stream.requestProgress();
        await stage.wait(1);
      }
      await watchers.cover(await change(stage.anyone, 5));
    },
  },
  {
    name: "compaction overtakes watchers whose client does not read",
    rows: ["C40"],
    plan: tinyBatches,
    script: async (stage) => {
      const machine = await stage.leader();
      const slow = await Watchers.open(stage, machine);
      const fast = await Watchers.open(stage, machine);
      await slow.created();
      await slow.created({ startRevision: 1 });
      await fast.created();
      const mend = slow.cutOff();
      let last = 0;
      for (let round = 0; round < 10; round += 1) {
        last = await change(stage.anyone, 20, 4_000);
        await stage.anyone.compact(last - 1);
      }
      // Others are not held up by it.
      await fast.cover(last);
      const late = await fast.created({ startRevision: 3 });
      await stage.until("the late one is told so", () => late.isCancelled, 30_000, "W9");
      mend();
      await slow.cover(last);
    },
  },
  {
    name: "a stream takes nothing for a while, again and again, and misses nothing",
    rows: ["C40"],
    plan: {
      workloads: [],
      machine: { ...plainPlan.machine, watchBufferBytes: 500, writeBufferBytes: 2_000 },
    },
    script: async (stage) => {
      const slow = await Watchers.open(stage, await stage.leader());
      await slow.created();
      await slow.created({ key: "watched/3", rangeEnd: "" });
      for (let round = 0; round < 3; round += 1) {
        const mend = slow.cutOff();
        // More than a connection takes, and than a member may hold for it (W11).
        const last = await change(stage.anyone, 20 + stage.random.nextInt(20), 64_000);
        mend();
        // Nothing is written meanwhile that could wake them.
        await slow.cover(last);
      }
    },
  },
  {
    name: "a deletion is compacted at, and watched from, after a restart",
    rows: ["C41"],
    plan: { workloads: [] },
    script: async (stage) => {
      await change(stage.anyone, 10);
      const { revision } = await stage.anyone.delete("watched/0");
      await stage.anyone.compact(revision, { physical: true });
      await change(stage.anyone, 3);
      for (const machine of stage.world.present) {
        stage.powerOff(machine);
        stage.up(machine);
      }
      await stage.settled();
      for (const machine of stage.world.present) {
        const watchers = await Watchers.open(stage, machine);
        watchers.watch({ startRevision: revision });
        await watchers.cover(revision);
      }
    },
  },
  {
    name: "a watcher waits on a lagging member for revisions to come",
    rows: ["C42"],
    plan: { workloads: [] },
    script: async (stage) => {
      const { leader, helper, away: follower } = await stage.cast();
      const { client: others } = stage.client(leader, helper);
      const revision = await change(others, 1);
      stage.isolate(follower);
      await change(others, 30);
      const watchers = await Watchers.open(stage, follower);
      for (const ahead of [50, 51, 100]) {
        await watchers.created({ startRevision: revision + ahead });
      }
      stage.healLinks();
      await watchers.cover(await change(others, 100));
    },
  },
];

/** Changes watched keys in turn; returns the last revision. */
async function change(client: Client, count: number, bytes: number = 0): Promise<number> {
  let revision = 0;
  for (let i = 0; i < count; i += 1) {
    ({ revision } = await client.put(`watched/${i % 8}`, `${i}`.padEnd(bytes, ".")));
  }
  return revision;
}

const everything: WatchWish = {
  ...{ key: "watched/", rangeEnd: "watched0", startRevision: 0 },
  ...{ previous: true, withoutPuts: false, withoutDeletes: false },
};

/** One raw stream of watchers to one member: no client hides what the member says. */
class Watchers {
  readonly stream: WatchStream;
  readonly #stage: Stage;
  readonly #client: ClientMachine;
  readonly #address: string;
  readonly #logs: WatchLog[] = [];

  private constructor(stage: Stage, client: ClientMachine, address: string, stream: WatchStream) {
    this.#stage = stage;
    this.#client = client;
    this.#address = address;
    this.stream = stream;
  }

  /** Opens a stream that goes on without a leader, so that a member may lag behind under it. */
  static async open(stage: Stage, { name, address }: Machine): Promise<Watchers> {
    const client = stage.client();
    const channel = client.openChannel(address);
    const isConnected = await channel.connect(5_000, undefined);
    stage.expect(isConnected, `V1: no connection to ${name}`);
    const stream = new WatchStream(channel, new Map(), () => stage.nowMillis);
    return new Watchers(stage, client, address, stream);
  }

  /** Lets the client hear nothing, until the returned function is called. */
  cutOff(): () => void {
    const only = { clientName: this.#client.name, way: "to-client" } as const;
    return this.#stage.world.clients.cut(this.#address, only);
  }

  /** Watches everything that scripts write for it, from the next revision on unless told. */
  watch(wish: Partial<WatchWish> = {}): WatchLog {
    const name = `${this.#client.name} watcher ${this.#logs.length}`;
    const log = new WatchLog(name, { ...everything, ...wish }, { mayFragment: true });
    this.#logs.push(log);
    this.stream.create(log);
    return log;
  }

  /** Watches and waits until the member says that it does. */
  async created(wish: Partial<WatchWish> = {}): Promise<WatchLog> {
    const log = this.watch(wish);
    await this.#stage.until("a watcher", () => log.steps.length > 0);
    return log;
  }

  /**
   * Waits until watchers that live know of everything up to a revision, and judges what they saw.
   */
  async cover(revision: number): Promise<void> {
    const { world } = this.#stage;
    let asked = 0;
    const isCovered = (): boolean => {
      asked += 1;
      if (asked % 100 === 0) this.stream.requestProgress();
      return this.#logs.every((log) => log.isCancelled || log.nextRevision > revision);
    };
    const what = `watchers at ${revision}`;
    await this.#stage.until(what, () => isCovered() || !this.stream.isOpen, 30_000, "W11");
    this.#stage.expect(this.stream.isOpen, "W3: the stream is broken off");
    const history = { records: this.#logs, catchUps: [] };
    checkWatches(history, world.truth, world.coverage);
  }
}
