/**
 * Compares the replicas of a shard set: those that have applied the same entry have the same state
 * (R12). So has a twin, which is restored from a replica's checkpoint at a random entry, and
 * follows it for a few windows.
 */
import { noopLogger, type Runtime } from "@quorate/platform";
import { type SeededRandom, SimFileSystem } from "../../support/sim/index.ts";

import { closingOf } from "../../../packages/aggregator/src/decide/closing.ts";
import { Log } from "../../../packages/aggregator/src/pipeline/log.ts";
import type { StateMachine } from "../../../packages/aggregator/src/pipeline/state-machine.ts";
import { SeriesState } from "../../../packages/aggregator/src/series/series-state.ts";
import type { Entry } from "../../../packages/aggregator/src/storage/entry.ts";
import {
  decodeState,
  encodeRecord,
  encodeState,
} from "../../../packages/aggregator/src/storage/state-format.ts";
import { placesOf } from "../../../packages/aggregator/test/places-of.ts";
import { CheckFailure } from "./check-failure.ts";

interface World {
  readonly coverage: { checked(promise: "R12" | "R12 restored"): void };
  fail(failure: unknown): void;
}

interface Twin {
  /** The state that it was restored from. */
  readonly origin: StateMachine;
  /** The restored log; undefined until it is ready. */
  log?: Log;
  readonly entries: Uint8Array[];
  /** How many more windows it follows. */
  closings: number;
}

type Machine = Pick<Runtime, "clock" | "timers"> & { readonly random: SeededRandom };

export class StateChecker {
  readonly #world: World;
  /** The first replica that has had each position, and its state there. */
  readonly #seen = new Map<string, readonly [name: string, state: string]>();

  readonly #twins = new WeakMap<Log, Twin>();

  constructor(world: World) {
    this.#world = world;
  }

  /** Looks at the state of a replica after each entry, once it has opened its log. */
  watch(name: string, replica: { log: Log | undefined }, machine: Machine): void {
    let opened: Log | undefined;
    const set = (log: Log): void => {
      const append = log.append.bind(log);
      const accept = log.accept.bind(log);
      const look = (entry: Entry): Entry => {
        this.#compare(name, log, entry);
        this.#compareTwin(name, log, entry, machine);
        return entry;
      };
      log.append = (term, entry) => void (append(term, entry), look(entry));
      log.accept = (encoded) => look(accept(encoded));
      opened = log;
    };
    Object.defineProperty(replica, "log", { get: () => opened, set });
  }

  #compareTwin(name: string, log: Log, entry: Entry, machine: Machine): void {
    const { state, term, index } = log;
    const twin = this.#twins.get(log);
    const isSettled = log.isIdle && !state.isBusy && ["request", "done"].includes(entry.kind);
    if (twin?.origin !== state) {
      if (!isSettled || !machine.random.chance(0.005)) return;
      const made: Twin = { origin: state, entries: [], closings: machine.random.nextInt(4) };
      this.#twins.set(log, made);
      restore(log, machine).then(
        (restored) => (made.log = restored),
        (error: unknown) => this.#world.fail(error),
      );
      return;
    }
    twin.entries.push(encodeRecord({ term, index, entry }));
    if (twin.log === undefined) return;
    for (const encoded of twin.entries.splice(0))
      this.#compare(`the restored ${name}`, twin.log, twin.log.accept(encoded));
    if (entry.kind === "done") twin.closings -= 1;
    if (twin.closings > 0 || !isSettled) return;
    this.#twins.delete(log);
    this.#world.coverage.checked("R12 restored");
    const restored = new Map(Object.entries(knowledgeOf(twin.log)));
    for (const [what, own] of Object.entries(knowledgeOf(log))) {
      const kept = JSON.stringify(own);
      const other = JSON.stringify(restored.get(what));
      const text = `${name} has the ${what} ${kept}, and after a restart ${other}`;
      if (kept !== other) this.#world.fail(new CheckFailure("R12", text));
    }
  }

  #compare(name: string, { state, term, index, isIdle }: Log, entry: Entry): void {
    // A checkpoint defers entries, and a leader has ingested a request before it appends its
    // admissions.
    if (!isIdle || entry.kind === "admissions" || state.shardSet === undefined) return;
    if (entry.kind === "request" && entry.batch === undefined) return;
    const position = `${state.shardSet}/${term}/${index}`;
    const own = describe(state);
    const [other, known] = this.#seen.get(position) ?? [name, own];
    this.#seen.set(position, [other, known]);
    if (other !== name) this.#world.coverage.checked("R12");
    if (known !== own) {
      const text = `after the ${entry.kind} at ${position}, ${name} has ${own}, and ${other} ${known}`;
      this.#world.fail(new CheckFailure("R12", text));
    }
  }
}

/** Takes a checkpoint at once, and restores a log from its bytes. */
async function restore({ state, replica, term, index }: Log, machine: Machine): Promise<Log> {
  const { config, work } = state;
  if (config === undefined) throw new Error("A term begins with its config");
  const saved = Array.from(state.snapshot({ replica, term, index }), encodeState);
  state.work = work;
  const log = await Log.open(
    { ...config.settings, id: "twin", dataDirectory: undefined },
    { ...machine, files: new SimFileSystem(), logger: noopLogger, currentConfig: () => config },
  );
  await log.replace(
    (async function* () {
      yield* saved.map(decodeState);
    })(),
  );
  return log;
}

/** What the replica would go by as a leader. */
function knowledgeOf(log: Log) {
  const { deliveries, order, closedMillis, aggregation } = log.state;
  const { latenessMillis } = aggregation.options;
  const closings = [0, 1, 10].map((latenesses) => {
    const now = deliveries.momentAt(deliveries.known.at.wallMillis + latenesses * latenessMillis);
    const ours = { blockedAgoMillis: Infinity, overloadedAgoMillis: Infinity };
    const senders = deliveries.view(now, closedMillis, ours);
    const view = { clockMillis: now.wallMillis, latenessMillis, entrances: [], senders };
    return [closingOf(view), closingOf(view, deliveries.delayMillis(now))];
  });
  // Of the eight words of a series, the last four hold the timestamps by which its repeated samples
  // are known.
  const runs = [...order.save()].flatMap(({ entries }) => {
    const hex = Buffer.from(entries).toString("hex");
    return (hex.match(/.{64}/g) ?? []).map((each) => each.slice(32));
  });
  const { entrances = [], outage } = deliveries.known.watermarks ?? {};
  return {
    "closing times": closings,
    watermarks: [...entrances, outage ?? {}].map((each) =>
      Object.values(each).filter(Boolean).sort(),
    ),
    "repeated samples": runs.sort(),
    "admitted series": placesOf(log),
  };
}

/**
 * The input series, the windows, the receivers' progress, and the results of a window that has just
 * been closed.
 */
function describe(state: StateMachine): string {
  const { index, states } = state.aggregation.table;
  const series = new SeriesState();
  // Replicas may have a series in different rows.
  let sum = 0;
  for (let row = 0; row < index.end; row++) {
    if (!index.has(row)) continue;
    const { lastMillis, lastValue, baseline, flags, intervalMillis } = states.read(row, series);
    for (const [place, each] of [lastMillis, lastValue, baseline, flags, intervalMillis].entries())
      sum = (sum + Math.imul((1_024 * each) % 2 ** 31, 2 * place + 1)) | 0;
  }
  const results: string[] = [];
  if (state.isBusy && !state.hasSteps)
    Array.from(state.results((...result) => results.push(result.slice(0, 3).join())));
  const sorted = [[...state.sent], [...state.aggregation.closed], results].map((each) =>
    each.sort(),
  );
  return `${index.size} series (${sum}), ${sorted.join("; ")}`;
}
