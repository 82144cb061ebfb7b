/** Compares the replicas of a shard set: those that have applied the same entry have the same state (R12). */
import type { Log } from "../../../packages/aggregator/src/pipeline/log.ts";
import type { StateMachine } from "../../../packages/aggregator/src/pipeline/state-machine.ts";
import { SeriesState } from "../../../packages/aggregator/src/series/series-state.ts";
import type { Entry } from "../../../packages/aggregator/src/storage/entry.ts";
import { CheckFailure } from "./check-failure.ts";

interface World {
  readonly coverage: { checked(promise: "R12"): void };
  fail(failure: CheckFailure): void;
}

export class StateChecker {
  readonly #world: World;
  /** The first replica that has had each position, and its state there. */
  readonly #seen = new Map<string, readonly [name: string, state: string]>();

  constructor(world: World) {
    this.#world = world;
  }

  /** Looks at the state of a replica after each entry, once it has opened its log. */
  watch(name: string, replica: { log: Log | undefined }): void {
    let opened: Log | undefined;
    const set = (log: Log): void => {
      const [append, accept] = [log.append.bind(log), log.accept.bind(log)];
      log.append = (term, entry) => void (append(term, entry), this.#compare(name, log, entry));
      log.accept = (encoded) => this.#compare(name, log, accept(encoded));
      opened = log;
    };
    Object.defineProperty(replica, "log", { get: () => opened, set });
  }

  #compare(name: string, { state, term, index, isIdle }: Log, entry: Entry): Entry {
    // A checkpoint defers entries, and a leader has ingested a request before it appends its admissions.
    if (!isIdle || entry.kind === "admissions" || state.shardSet === undefined) return entry;
    if (entry.kind === "request" && entry.batch === undefined) return entry;
    const [position, own] = [`${state.shardSet}/${term}/${index}`, describe(state)];
    const [other, known] = this.#seen.get(position) ?? [name, own];
    this.#seen.set(position, [other, known]);
    if (other !== name) this.#world.coverage.checked("R12");
    if (known !== own) {
      const text = `after the ${entry.kind} at ${position}, ${name} has ${own}, and ${other} ${known}`;
      this.#world.fail(new CheckFailure("R12", text));
    }
    return entry;
  }
}

/** The input series, the windows, the receivers' progress, and the results of a window that has just been closed. */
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
