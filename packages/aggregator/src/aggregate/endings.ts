/**
 * A result that keeps its inputs' name must end exactly when something else begins to stand for
 * them, or `sum()` counts them twice or not at all.
 *
 * ```text
 * after a cut-over at 12:00, the inputs    last result    marker
 * pass through                             12:00          12:00:00.001, where they resume
 * count in a result with other labels      12:00          with that result's first sample
 * count in a result with the same labels   12:00          none
 * ```
 */
import type { CompiledRules } from "@quorate/rules";
import type { SeriesTable } from "../series/series-table.ts";
import { lookbackMillis } from "./counter.ts";
import type { Binder } from "./matching/binder.ts";
import type { Binding, BindingTable } from "./matching/binding.ts";
import type { Output, WindowGroup } from "./output.ts";
import type { OutputSet } from "./output-set.ts";

/** The parts of an aggregation that show where inputs go after a cut-over. */
interface Aggregation {
  readonly table: SeriesTable;
  readonly bindings: BindingTable;
  readonly binder: Binder;
  readonly outputs: OutputSet;
  readonly options: { rules(): ReadonlyMap<string, CompiledRules> };
}

/** The amount of work after which the event loop gets a turn. Looking at one row counts 1. */
const workPerSlice = 200_000;

/**
 * Finds the outputs whose series end with a cut-over at `endMillis`, each with the timestamp of its
 * staleness marker.
 */
export function* findEndings(
  aggregation: Aggregation,
  group: WindowGroup,
  endMillis: number,
): Generator<undefined, ReadonlyMap<Output, number>> {
  const { table, bindings, binder, outputs, options } = aggregation;
  const markers = new Map<Output, number>();
  if (!isCutover(options.rules(), endMillis)) return markers;
  const continued = new Set<Output>();
  const sendersOf = ({ plan }: Output): readonly Output[] => outputs.sending(plan.key, plan.tenant);
  for (let row = 0, work = 0; row < table.index.end; row++) {
    if (++work > workPerSlice) work = (yield) ?? 0;
    const binding = table.index.has(row) ? bindings.get(table.states.ownerAt(row)) : undefined;
    if (binding === undefined || endMillis - table.states.lastMillisAt(row) > lookbackMillis)
      continue;
    if (binder.revalidate(binding, endMillis - 1) && binding.untilMillis > endMillis) continue;
    work += 200;
    const before = bindingAt(aggregation, row, binding, endMillis - 1);
    const after = bindingAt(aggregation, row, binding, endMillis);
    const heirs = after.outputs.filter(keepsName);
    for (const sender of heirs.flatMap(sendersOf)) continued.add(sender);
    const millis = after.isPassedThrough ? 1 : heirs[0]?.plan.windowMillis;
    if (millis === undefined || before.isPassedThrough) continue;
    for (const sender of before.outputs.filter(keepsName).flatMap(sendersOf))
      if (sender.group === group)
        markers.set(sender, Math.max(markers.get(sender) ?? -Infinity, endMillis + millis));
  }
  for (const output of continued) markers.delete(output);
  return markers;
}

function keepsName({ isRenamed }: Output): boolean {
  return !isRenamed;
}

function isCutover(namespaces: ReadonlyMap<string, CompiledRules>, atMillis: number): boolean {
  return namespaces
    .values()
    .flatMap(({ versions, aggregations }) => [...versions, ...aggregations.versions])
    .some(({ fromMillis, untilMillis }) => fromMillis === atMillis || untilMillis === atMillis);
}

function bindingAt(
  { table, binder }: Aggregation,
  row: number,
  known: Binding,
  atMillis: number,
): Binding {
  if (binder.revalidate(known, atMillis)) return known;
  const { statedType, tenant } = known;
  const selection = binder.select(table.index.read(row), statedType, atMillis);
  return binder.bind(selection, row, tenant, statedType, atMillis);
}
