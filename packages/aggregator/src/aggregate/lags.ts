/**
 * An output whose inputs are all silent has nothing to send. So it stops closing windows while the
 * rest of its group continues, and a sender that returns with a backlog finds those windows open.
 * Other outputs do not wait.
 *
 * ```text
 * the group closes      12:01    12:02   …   12:30    12:31    12:32    12:33
 * samples reach to      12:01    12:01       12:10    12:20    12:30    12:33
 * the output closes     12:01    -           -        12:09    12:19    12:33
 * ```
 *
 * The same applies to a sender that is only slow. While a slow sender may be its own, an output
 * that lacks a sample also waits if none of its inputs is on time. It then stays one lateness
 * behind its newest input.
 *
 * The output stays one round behind the backlog, because a sender delivers its series in parallel
 * at different speeds. A sample that is on time ends the lag at once. So does a cut-over after
 * which the series belong to another output.
 *
 * An output without results begins with a lag if its first sample is late. So a series that is
 * always late, as from an exporter of a cloud's metrics, has results at its own timestamps.
 *
 * OTLP deltas are silent in an outage and while nothing happens. Their output waits in both cases,
 * and its next delta shows whether the total was flat meanwhile.
 */
import type { Ownership } from "../model/ownership.ts";
import { acceptedMillis } from "../model/times.ts";
import { seriesFlags, SeriesState } from "../series/series-state.ts";
import type { SeriesTable } from "../series/series-table.ts";
import { lookbackMillis } from "./counter.ts";
import type { Binder } from "./matching/binder.ts";
import type { Binding, BindingTable } from "./matching/binding.ts";
import type { CatchUp, Output, WindowGroup } from "./output.ts";
import type { OutputSet } from "./output-set.ts";
import { deltaIdMin, rowsPerStep, type Tracker, wasSilentAt } from "./tracker.ts";

/** The parts of an aggregation that show which inputs are silent. */
interface Aggregation {
  readonly table: SeriesTable;
  readonly bindings: BindingTable;
  readonly binder: Binder;
  readonly tracker: Tracker;
  readonly outputs: OutputSet;
  readonly options: {
    readonly latenessMillis: number;
    readonly seriesTtlMillis: number;
    readonly ownership: Pick<Ownership, "owns" | "routedSince">;
  };
}

/**
 * A sender is on time if its samples reach this fraction of the lateness past the end of the
 * closing window.
 */
const onTimeShare = 2 / 3;

/**
 * Opens the closed window of a late sample in those outputs that have sent nothing since. Call it
 * before the sample is ingested.
 */
export function beginLags(
  { table, outputs, options }: Aggregation,
  row: number,
  binding: Binding,
  atMillis: number,
): void {
  for (const output of binding.outputs) {
    if (atMillis >= output.closedMillis || !output.canLag) continue;
    const { windowMillis, closedMillis } = output.group;
    const startMillis = Math.floor(atMillis / windowMillis) * windowMillis;
    if (!output.isBlankAfter(startMillis) || atMillis <= table.states.lastMillisAt(row)) continue;
    if (closedMillis - atMillis > maxAgeOf(options) || binding.untilMillis <= closedMillis)
      continue;
    const sender = output.feeder === undefined ? output : outputs.fedBy(output, 0);
    const writers = [sender, ...outputs.overlapping(sender)];
    if (!writers.every((each) => each.isBlankAfter(startMillis))) continue;
    output.reopen(startMillis);
    if (startMillis < sender.closedMillis) sender.reopen(startMillis);
  }
}

/**
 * How long an output waits for an input. The margin lets the last results be sent before their
 * series are forgotten or receivers reject them as too old.
 */
export function maxAgeOf({ seriesTtlMillis }: Aggregation["options"]): number {
  return 0.75 * Math.min(acceptedMillis, seriesTtlMillis);
}

/**
 * Finds the outputs that lag or begin to, when a group is about to close the window that ends at
 * `endMillis`.
 */
export function* findLags(
  aggregation: Aggregation,
  group: WindowGroup,
  endMillis: number,
  slowReachedMillis: number | undefined,
): Generator<undefined, ReadonlyMap<Output, CatchUp>> {
  const { silent, lacking, idle } = yield* countSilent(aggregation, group, endMillis);
  const slow = yield* findSlow(aggregation, lacking, endMillis, slowReachedMillis);
  const found = new Map<Output, CatchUp>();
  for (const output of group.levels[0] ?? []) {
    const { lag } = output;
    const count = silent.get(output) ?? 0;
    const slowMillis = slow.get(output);
    const isSilent = count > 0 && count === output.liveSeries;
    if (count > 0 && isCappedTotal(output)) output.windowAt(endMillis - 1).silentSeries = count;
    if (lag === undefined && !((isSilent || slowMillis !== undefined) && output.canLag)) continue;
    const { closedMillis: fromMillis, lastKey } = output;
    const frontMillis = Math.max(fromMillis, output.lastEndMillis);
    const isOwn = [endMillis - group.windowMillis, endMillis].every((millis) =>
      aggregation.options.ownership.owns(lastKey, millis),
    );
    if ((slowMillis !== undefined || (count > 0 && frontMillis < endMillis)) && isOwn) {
      const before = lag?.frontMillis ?? fromMillis;
      const wholeMillis =
        slowMillis === undefined
          ? before - (before === frontMillis ? 0 : group.windowMillis)
          : Math.floor(slowMillis / group.windowMillis) * group.windowMillis;
      const closedMillis = Math.max(fromMillis, wholeMillis);
      found.set(output, {
        fromMillis,
        untilMillis: closedMillis,
        lag: { closedMillis, frontMillis, mayBeIdle: lag?.mayBeIdle === true || idle.has(output) },
      });
    } else if (lag !== undefined)
      found.set(output, { fromMillis, untilMillis: endMillis, lag: undefined });
  }
  // An output that is fed closes no window before its feeders do.
  for (const [output, { untilMillis, lag }] of found) {
    if (output.feeder === undefined) continue;
    const fed = aggregation.outputs.fedBy(output, 0);
    const fromMillis = fed.lag?.closedMillis ?? endMillis - group.windowMillis;
    if (untilMillis < (found.get(fed)?.untilMillis ?? Infinity))
      found.set(fed, { fromMillis, untilMillis, lag });
  }
  return found;
}

/** A total under a cap cannot wait for its inputs, but has no result while all are silent. */
function isCappedTotal({ plan, consumes }: Output): boolean {
  return plan.feeds?.[0]?.type === "cap" && consumes === "increase" && plan.keepsTotal !== true;
}

interface Silence {
  /** The number of silent input series that each output may wait for. */
  readonly silent: ReadonlyMap<Output, number>;
  /** The outputs that lack a sample which was due, and those with silent deltas. */
  readonly lacking: ReadonlySet<Output>;
  readonly idle: ReadonlySet<Output>;
}

function* countSilent(
  { table: { index, states }, bindings, binder, tracker, options }: Aggregation,
  group: WindowGroup,
  endMillis: number,
): Generator<undefined, Silence> {
  const silent = new Map<Output, number>();
  const lacking = new Set<Output>();
  const idle = new Set<Output>();
  const notDue = new Map<Output, number>();
  if (options.ownership.routedSince(endMillis + 1) === endMillis) return { silent, lacking, idle };
  const routedMillis = options.ownership.routedSince(endMillis);
  const maxAgeMillis = maxAgeOf(options);
  const state = new SeriesState();
  for (let row = 0, work = 0; row < index.end; row++) {
    row = states.findBehind(row, index.end, endMillis, group.windowMillis, maxAgeMillis);
    if (row === index.end) break;
    const ageMillis = endMillis - states.lastMillisAt(row);
    const isLacking = !states.isOnTimeAt(row, endMillis);
    const isOld = ageMillis > group.windowMillis;
    if (++work % rowsPerStep === 0) yield;
    const binding = bindings.get(states.read(row, state).owner);
    if (binding === undefined || (state.flags & seriesFlags.hasEnded) !== 0) continue;
    const isUnchanged =
      binder.revalidate(binding, endMillis - 1) && binding.untilMillis > endMillis;
    const isDelta = state.baseline >= deltaIdMin;
    const hasLeft =
      routedMillis !== undefined &&
      wasSilentAt(state, Math.max(routedMillis, binding.fromMillis), group);
    for (const output of binding.outputs) {
      const counts =
        output.lag !== undefined || ((isLacking || isDelta) && ageMillis <= lookbackMillis);
      if (output.group !== group) continue;
      if (!counts && !isLacking && state.isRegular)
        notDue.set(output, (notDue.get(output) ?? 0) + 1);
      if (!counts) continue;
      // The rule that has changed may be one for other series of the metric.
      if (!isUnchanged && ![endMillis - 1, endMillis].every((at) => tracker.feeds(row, output, at)))
        continue;
      if (isDelta) idle.add(output);
      else if (!hasLeft) lacking.add(output);
      if (isOld) silent.set(output, (silent.get(output) ?? 0) + 1);
    }
  }
  // Under a rule that is faster than its scrapes, an outage shows before all series are due.
  for (const [output, count] of silent) silent.set(output, count + (notDue.get(output) ?? 0));
  return { silent, lacking, idle };
}

/**
 * Finds the outputs that have no input on time, each with the time up to which its lateness has
 * passed.
 */
function* findSlow(
  { table: { index, states }, bindings, options: { latenessMillis } }: Aggregation,
  outputs: ReadonlySet<Output>,
  endMillis: number,
  slowReachedMillis: number | undefined,
): Generator<undefined, ReadonlyMap<Output, number>> {
  if (slowReachedMillis === undefined) return new Map();
  const inputs = new Map<Output, { newest: number; readonly due: number[] }>();
  for (const output of outputs) inputs.set(output, { newest: 0, due: [] });
  const state = new SeriesState();
  for (let row = 0; row < index.end && inputs.size > 0; row++) {
    if ((row + 1) % rowsPerStep === 0) yield;
    if (!index.has(row)) continue;
    const { owner, lastMillis, intervalMillis } = states.read(row, state);
    for (const output of bindings.get(owner)?.outputs ?? []) {
      const found = inputs.get(output);
      if (found !== undefined) found.newest = Math.max(found.newest, lastMillis);
      if (state.isRegular && !states.hasEndedAt(row)) found?.due.push(lastMillis + intervalMillis);
    }
  }
  const slow = new Map<Output, number>();
  for (const [output, { newest, due }] of inputs) {
    // A sender that is far behind the output's newest sample has not delivered it.
    if (slowReachedMillis < newest - latenessMillis) continue;
    // The sender has not got past the first sample that is due after its newest one.
    const next = due.reduce((min, each) => (each > newest && each < min ? each : min), Infinity);
    const reachedMillis = next === Infinity ? newest : next;
    if (reachedMillis < endMillis + onTimeShare * latenessMillis)
      slow.set(output, Math.min(endMillis - 1, newest - latenessMillis));
  }
  return slow;
}
