import type { Tracer } from "@opentelemetry/api";
import { connect } from "@quorate/client";
import type { Placement } from "@quorate/placement";
import type { FileSystem } from "@quorate/platform";
import {
  SeededRandom,
  SimClock,
  SimScheduler,
  SimTimers,
} from "../../../test/support/sim/index.ts";
import { RecordingLogger } from "../../../test/support/platform/index.ts";
import type { CompiledRules } from "@quorate/rules";
import type { SeriesBatch } from "@quorate/samples";
import { compressedOf, type Use } from "../src/model/routed-part.ts";
import { configOf } from "../src/pipeline/config.ts";
import { Log } from "../src/pipeline/log.ts";
import { Senders } from "../src/pipeline/senders.ts";
import { SteadyClock } from "../src/pipeline/steady-clock.ts";
import { Leadership } from "../src/replication/leadership.ts";
import type { Peers } from "../src/replication/peers.ts";
import type { StoreWatch } from "../src/replication/store-watch.ts";
import type { Settings } from "../src/storage/entry.ts";

interface BedOptions extends Partial<Settings> {
  readonly rules: CompiledRules;
  readonly wallMillis: number;
  readonly placement?: Placement;
  readonly shardSet?: number;
  readonly tracer?: Tracer;
}

/**
 * Logs and their leaders on a simulated clock. There is no store and no receiver, so results stay
 * in the queue.
 */
export function createBed({ rules, wallMillis, placement, tracer, ...given }: BedOptions) {
  const scheduler = new SimScheduler();
  const clock = new SimClock(scheduler, { wallMillis });
  const runtime = { clock, timers: new SimTimers(scheduler), random: new SeededRandom(1n) };
  const client = connect({ endpoints: "127.0.0.1:1", runtime, ...(tracer && { tracer }) });
  const logger = new RecordingLogger();
  const options = {
    ...{ id: "a", prefix: "a/", dataDirectory: "/data", shardSet: 0, passesOriginals: false },
    ...{ latenessMillis: 1_000, maxSeries: 100, seriesTtlMillis: 3_600_000, settlingMillis: 1_000 },
    ...given,
  };
  const rest = { rules: new Map([["default", rules]]), placement, receivers: ["r"] };
  const config = () => configOf(options, { ...rest, shardSet: options.shardSet });

  /** Lets time pass until the work is done. */
  const settle = async <Result>(work: Promise<Result>): Promise<Result> => {
    let isOver = false;
    const end = () => (isOver = true);
    work.then(end, end);
    await scheduler.drainUntil(() => isOver);
    return await work;
  };
  const open = (files: FileSystem): Promise<Log> =>
    settle(Log.open(options, { ...runtime, files, logger, currentConfig: config }));
  const lead = async (log: Log) => {
    const senders = new Senders(options.latenessMillis, new SteadyClock(clock));
    const set = { term: log.term + 1, leader: log.replica, url: "", members: [log.replica] };
    const leadership = new Leadership(options, { set, previous: undefined }, undefined, {
      ...{ client, logger, log, senders, config, receivers: [], peers: {} as Peers },
      watch: {} as StoreWatch,
      hasCurrentRules: () => true,
      watermark: () => ({ entrance: "a/1", sentMillis: clock.monotonicMillis(), heldMillis: 0 }),
    });
    await settle(log.idle());
    void leadership.run();
    await scheduler.drainUntil(() => leadership.sequencer !== undefined);
    const samples = {
      use: "all",
      source: "p",
      tenant: "",
      canRepeat: true,
      isPlain: true,
    } as const;
    /** Ingests at once, and resolves when the batch is committed. */
    const writePart = async (batch: SeriesBatch, use: Use) => {
      const part = { shardSet: 0, samples: { ...samples, use }, compressed: compressedOf(batch) };
      return (await leadership.sequencer?.write(part, batch))?.counts;
    };
    const write = (batch: SeriesBatch) => writePart(batch, "all");
    return { senders, write, writePart, end: () => leadership.leader.end() };
  };
  return { scheduler, clock, logger, settle, open, lead };
}
