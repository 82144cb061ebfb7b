import {
  fedPlanOf,
  isSamePlan,
  isSameTiming,
  nameOfKey,
  nextPlanOf,
  type Plan,
} from "@quorate/planner";
import { decodeLabels, encodeLabels, type SeriesKey, withoutType } from "@quorate/samples";
import { Output, type WindowGroup } from "./output.ts";

/**
 * All windows of one length. Their results are flushed together, in the order of the windows' ends.
 * Groups with a longer lateness put their results into a later flush.
 */
export interface FlushSchedule {
  readonly windowMillis: number;
  closedMillis: number;
  groups: WindowGroup[];
}

/** All outputs, indexed by label set and grouped by when their windows close. */
export class OutputSet {
  /** The flush schedule for each window length. */
  readonly schedules: Map<number, FlushSchedule> = new Map();
  /** The number of output series for each metric name. */
  readonly counts: Map<string, number> = new Map();
  /** The most labels that an output series of each metric name has had. */
  readonly maxLabels: Map<string, number> = new Map();
  /**
   * Outputs by tenant, label set and stream. Outputs under one key differ only in how they are
   * computed.
   */
  readonly #byPlace = new Map<string, Output[]>();
  /** Interned metric names, so that outputs of the same name share one string. */
  readonly #names = new Map<string, string>();

  get groups(): readonly WindowGroup[] {
    return [...this.schedules.values()].flatMap(({ groups }) => groups);
  }

  scheduleOf(windowMillis: number): FlushSchedule {
    let schedule = this.schedules.get(windowMillis);
    if (schedule === undefined) {
      // Windows of a new length count as closed up to the newest closed window of any other length,
      // so that a sample that is late there does not open an old window here.
      const latest = Math.max(
        ...[...this.schedules.values()].map(({ closedMillis }) => closedMillis),
      );
      const closedMillis = Math.floor(latest / windowMillis) * windowMillis;
      schedule = { windowMillis, closedMillis, groups: [] };
      this.schedules.set(windowMillis, schedule);
    }
    return schedule;
  }

  groupOf(plan: Plan): WindowGroup {
    const { windowMillis, delayMillis, hold } = plan;
    const { groups, closedMillis } = this.scheduleOf(windowMillis);
    let group = groups.find((each) => isSameTiming(each, plan));
    if (group === undefined) {
      group = {
        windowMillis,
        delayMillis,
        hold,
        closedMillis: endWith(plan, closedMillis),
        levels: [],
        lastPeriod: undefined,
      };
      groups.push(group);
    }
    return group;
  }

  /** Returns the output of a plan, and creates it if there is none. */
  obtain(plan: Plan, level: number): Output {
    const group = this.groupOf(plan);
    while (group.levels.length < level) group.levels.push(new Set());
    const outputs = (group.levels[level] ??= new Set());
    const place = placeOf(plan);
    const alike = this.#byPlace.get(place) ?? [];
    const known = alike.find((each) => outputs.has(each) && isSamePlan(each.plan, plan));
    if (known !== undefined) return known;
    const name = nameOfKey(plan.key);
    const output = new Output(plan, group, this.#names.get(name) ?? name);
    this.#byPlace.set(place, alike.concat(output));
    outputs.add(output);
    this.#count(output, 1);
    return output;
  }

  /** Returns the output itself, or a new one with the same plan if it has been removed as idle. */
  revive(output: Output): Output {
    if (!output.isForgotten) return output;
    const revived = this.obtain(output.plan, 0);
    revived.isRenamed ||= output.isRenamed;
    return revived;
  }

  /** The output of the next rollup in the M3 pipeline of `output`. */
  nextOf(output: Output, level: number): Output {
    if (output.next?.isForgotten === false) return output.next;
    output.next = this.obtain(nextPlanOf(output.plan) ?? output.plan, level + 1);
    output.next.isRenamed = true;
    return output.next;
  }

  /**
   * The output that `output` feeds. @param key - Its label set, if that differs from the feeding
   * output's.
   */
  fedBy(output: Output, level: number, key?: SeriesKey): Output {
    if (key === undefined && output.next?.isForgotten === false) return output.next;
    let fed = key === undefined ? undefined : output.nextByKey?.get(key);
    if (fed?.isForgotten !== false) {
      fed = this.obtain(fedPlanOf(output.plan, key) ?? output.plan, level + 1);
      if (key === undefined) output.next = fed;
      else (output.nextByKey ??= new Map()).set(key, fed);
    }
    fed.isRenamed ||= output.isRenamed;
    return fed;
  }

  /** The other outputs that write some of the same series to the same receivers as `output`. */
  overlapping(output: Output): readonly Output[] {
    const { tenant } = output.plan;
    const all = new Set(output.keys.flatMap((key) => this.sending(key, tenant)));
    all.delete(output);
    return [...all].filter(({ plan }) => sharesReceivers(plan, output.plan));
  }

  /**
   * The outputs that deduplicate samples for the same series and receivers as those of `output`.
   */
  feeding({ plan }: Output): readonly Output[] {
    return this.#at(plan.key, plan.tenant).filter(
      (other) => other.feeder !== undefined && other.canLag && sharesReceivers(other.plan, plan),
    );
  }

  /** Finds the outputs in use whose series another one in use writes too. */
  *contested(): Generator<undefined, Set<Output>> {
    const found = new Set<Output>();
    let visited = 0;
    for (const alike of this.#byPlace.values()) {
      if (++visited % 10_000 === 0) yield;
      if (alike.length === 1) continue;
      for (const output of alike) {
        const overlaps = (other: Output): boolean =>
          other !== output && other.bindings > 0 && sharesReceivers(other.plan, output.plan);
        if (output.bindings > 0 && alike.some(overlaps)) found.add(output);
      }
    }
    return found;
  }

  /** The outputs that write the series with this label set and tenant. */
  sending(key: SeriesKey, tenant: string): readonly Output[] {
    let outputs = this.#at(key, tenant);
    for (const other of [withoutType(key), withoutQuantile(key)])
      if (other !== key) outputs = outputs.concat(this.#at(other, tenant));
    return outputs.length === 0 ? outputs : outputs.filter(({ keys }) => keys.includes(key));
  }

  /** Removes outputs that have been idle since `beforeMillis` and that no binding uses. */
  *forget(beforeMillis: number, ttlMillis: number): Generator<undefined> {
    let visited = 0;
    for (const outputs of this.groups.flatMap(({ levels }) => levels)) {
      for (const output of outputs) {
        if (++visited % 10_000 === 0) yield;
        // An output with totals is kept until it has been idle for the TTL, measured by its own
        // windows.
        const idleMillis = Math.min(beforeMillis, output.group.closedMillis - ttlMillis);
        if (
          output.bindings > 0 ||
          !output.isIdleSince(output.hasTotals ? idleMillis : beforeMillis)
        )
          continue;
        const place = placeOf(output.plan);
        const others = this.#byPlace.get(place)?.filter((each) => each !== output) ?? [];
        if (others.length > 0) this.#byPlace.set(place, others);
        else this.#byPlace.delete(place);
        outputs.delete(output);
        output.isForgotten = true;
        this.#count(output, -1);
      }
    }
    // Groups without outputs are removed too: each group costs a pass over all input series for
    // each window.
    for (const schedule of this.schedules.values())
      schedule.groups = schedule.groups.filter(({ levels }) => levels.some(({ size }) => size > 0));
  }

  #at(key: SeriesKey, tenant: string): readonly Output[] {
    return this.#byPlace.get(placeOf({ key, tenant })) ?? [];
  }

  #count({ name, keys }: Output, change: 1 | -1): void {
    const count = (this.counts.get(name) ?? 0) + change * keys.length;
    if (count > 0) {
      this.counts.set(name, count);
      this.#names.set(name, name);
      this.maxLabels.set(name, Math.max(this.maxLabels.get(name) ?? 0, ...keys.map(countLabels)));
    } else {
      this.counts.delete(name);
      this.#names.delete(name);
      this.maxLabels.delete(name);
    }
  }
}

/** The end of the newest window that a group contributes to the flush at `flushMillis`. */
export function endWith(
  { delayMillis, hold }: Pick<Plan, "delayMillis" | "hold">,
  flushMillis: number,
): number {
  const endMillis = flushMillis - delayMillis;
  return hold !== undefined && flushMillis < hold[1] ? Math.min(endMillis, hold[0]) : endMillis;
}

function sharesReceivers(one: Plan, other: Plan): boolean {
  return (
    (one.isFinest && other.isFinest) ||
    one.storagePolicies.some((policy) => other.storagePolicies.includes(policy))
  );
}

function countLabels(key: SeriesKey): number {
  let count = 0;
  for (let at = 1; at < key.length; count++) {
    let length = 0;
    for (let shift = 0, byte = 0x80; byte >= 0x80; shift += 7)
      length |= ((byte = key.charCodeAt(at++)) & 0x7f) << shift;
    at += length + 1;
  }
  return count;
}

function withoutQuantile(key: SeriesKey): SeriesKey {
  if (!key.includes("quantile")) return key;
  return encodeLabels(decodeLabels(key).filter(({ name }) => name !== "quantile"));
}

function placeOf(plan: Pick<Plan, "key" | "tenant"> & { readonly stream?: string }): string {
  const { key, tenant, stream = "" } = plan;
  return tenant === "" && stream === "" ? key : `${tenant} ${key}${stream}`;
}
