/**
 * An output whose inputs are all silent has nothing to send. So it stops closing windows, while its group goes on,
 * and a sender that returns with a backlog finds them open. No other output waits for that.
 *
 * ```text
 * the group closes      12:01    12:02   …   12:30    12:31    12:32    12:33
 * samples reach to      12:01    12:01       12:10    12:20    12:30    12:33
 * the output closes     12:01    -           -        12:09    12:19    12:33
 * ```
 *
 * It stays one round behind the backlog, because a sender delivers its series side by side at different speeds.
 * A sample that is on time ends the lag at once. So does a cut-over, after which another output may have the series.
 */
import type { Ownership } from "../model/ownership.ts";
import { isOverdue, seriesFlags, SeriesState } from "../series/series-state.ts";
import type { SeriesTable } from "../series/series-table.ts";
import { lookbackMillis } from "./counter.ts";
import type { Binder } from "./matching/binder.ts";
import type { BindingTable } from "./matching/binding.ts";
import type { CatchUp, Output, WindowGroup } from "./output.ts";

/** The parts of an aggregation that show which inputs are silent. */
interface Aggregation {
  readonly table: SeriesTable;
  readonly bindings: BindingTable;
  readonly binder: Binder;
  readonly options: {
    readonly seriesTtlMillis: number;
    readonly ownership: Pick<Ownership, "owns" | "routedSince">;
  };
}

/** Prometheus and Mimir accept samples that are up to an hour old. */
const acceptedMillis = 3_600_000;

/** Finds the outputs that lag or begin to, when a group is about to close the window that ends at `endMillis`. */
export function findLags(
  aggregation: Aggregation,
  group: WindowGroup,
  endMillis: number,
): ReadonlyMap<Output, CatchUp> {
  const silent = countSilent(aggregation, group, endMillis);
  const found = new Map<Output, CatchUp>();
  for (const output of group.levels[0] ?? []) {
    const [{ lag }, count] = [output, silent.get(output) ?? 0];
    if (lag === undefined && (count === 0 || count !== output.liveSeries || !output.canLag))
      continue;
    const { closedMillis: fromMillis, lastKey } = output;
    const frontMillis = Math.max(fromMillis, output.lastEndMillis);
    const isOwn = [endMillis - group.windowMillis, endMillis].every((millis) =>
      aggregation.options.ownership.owns(lastKey, millis),
    );
    if (count > 0 && frontMillis < endMillis && isOwn) {
      const before = lag?.frontMillis ?? fromMillis;
      const wholeMillis = before === frontMillis ? before : before - group.windowMillis;
      const closedMillis = Math.max(fromMillis, wholeMillis);
      found.set(output, {
        fromMillis,
        untilMillis: closedMillis,
        lag: { closedMillis, frontMillis },
      });
    } else if (lag !== undefined)
      found.set(output, { fromMillis, untilMillis: endMillis, lag: undefined });
  }
  return found;
}

/** Counts for each output the input series that it may wait for. */
function countSilent(
  { table: { index, states }, bindings, binder, options }: Aggregation,
  group: WindowGroup,
  endMillis: number,
): ReadonlyMap<Output, number> {
  const counts = new Map<Output, number>();
  if (options.ownership.routedSince(endMillis + 1) === endMillis) return counts;
  // The margin lets the last results go out before their series are forgotten, or they are too old.
  const maxAgeMillis = 0.75 * Math.min(acceptedMillis, options.seriesTtlMillis);
  const state = new SeriesState();
  for (let row = 0; row < index.end; row++) {
    const ageMillis = endMillis - states.lastMillisAt(row);
    if (ageMillis <= group.windowMillis || ageMillis > maxAgeMillis) continue;
    const binding = bindings.get(states.read(row, state).owner);
    if (binding === undefined || (state.flags & seriesFlags.hasEnded) !== 0) continue;
    if (!binder.revalidate(binding, endMillis - 1) || binding.untilMillis <= endMillis) continue;
    const isSilent = ageMillis <= lookbackMillis && isOverdue(state, state.lastMillis, endMillis);
    for (const output of binding.outputs)
      if (output.group === group && (isSilent || output.lag !== undefined))
        counts.set(output, (counts.get(output) ?? 0) + 1);
  }
  return counts;
}
