/**
 * Which rule and which shard set each window of each result had, according to the revisions of the
 * store.
 */
import { type Placement, shardOf } from "@quorate/placement";
import { decodeRuleSet } from "@quorate/rules";
import { encodeLabels } from "@quorate/samples";

import { shardKeyOf } from "../../../packages/aggregator/src/model/ownership.ts";
import { layoutAt } from "../../../packages/placement/src/layout.ts";
import { decodePlacement } from "../../../packages/placement/src/stored-form.ts";
import { metricTypes } from "../../support/traffic/pod.ts";
import { storedKeys } from "../workloads/aggregator-settings.ts";
import { fromLatin1 } from "../workloads/pacing.ts";
import type { AggregatorTiming } from "./aggregator-history.ts";
import type { Truth } from "./truth.ts";

/** A version of a rule, which merges the series of a metric by `service`. */
export interface RuleVersion {
  readonly metric: string;
  /** The name of the result. */
  readonly name: string;
  /** What the result is; `Total` is the `Sum` of counters. */
  readonly is: "Sum" | "Max" | "Total";
  /** Whether it has `gaps: keep-total`. */
  readonly keepsTotal: boolean;
  readonly cutoverMillis: number;
}

/** The terms of one window of a result. */
export interface Terms {
  readonly endMillis: number;
  /** The rule in force; undefined if none makes the result. */
  readonly rule: RuleVersion | undefined;
  /** Whether the rule or the owner of the shard is another one than in the window before. */
  readonly isCutover: boolean;
  /** Whether only the version of its rule changes there, so that a total goes on. @default false */
  readonly goesOn?: boolean;
  /** The owner has been sent the samples from this time on, and perhaps not those before. */
  readonly knownMillis: number;
  /** The latest time at which the owner may have had its very first sample. */
  readonly ownerBeganMillis: number;
  /** The latest cut-over at which series that have vanished leave the result. */
  readonly sweptMillis: number;
}

/** An output series. */
export interface Result {
  readonly metric: string;
  readonly name: string;
  readonly service: string;
  readonly windows: readonly Terms[];
  /**
   * When a first placement took it from running replicas to another shard set; Infinity if none
   * did.
   */
  readonly dividedMillis: number;
}

/** A value of a key, and when it was written. */
interface Written<Value> {
  readonly atMillis: number;
  readonly value: Value;
}

/** All values that the rules and the placement have had. */
export interface Changes {
  readonly rules: readonly Written<readonly RuleVersion[]>[];
  readonly placements: readonly Written<Placement>[];
}

/**
 * A router that has lost the store goes on for 7.5 s with what it knows, and its requests take a
 * moment.
 */
const routerLagMillis = 8_000;

/**
 * @param epochMillis - The wall clock at the virtual time 0.
 * @param keptTotals - The metrics whose rules have `gaps: keep-total`.
 */
export function changesOf(
  { revisions }: Truth,
  epochMillis: number,
  keptTotals: readonly string[],
): Changes {
  const valuesOf = <Value>(wanted: string, decode: (text: string) => Value): Written<Value>[] =>
    revisions.flatMap(({ events, atMillis }) =>
      events
        .filter(({ key }) => key === wanted)
        .map(({ value }) => ({ atMillis: epochMillis + atMillis, value: decode(value) })),
    );
  return {
    rules: valuesOf(storedKeys.rules, (text) => versionsOf(text, keptTotals)),
    placements: valuesOf(storedKeys.placement, (text) => decodePlacement(text)),
  };
}

/** Every result that the rules make of some services, from the first whole window on. */
export function resultsOf(
  changes: Changes,
  services: readonly string[],
  timing: AggregatorTiming,
  isRouted: boolean,
): readonly Result[] {
  const names = new Map(changes.rules.at(-1)?.value.map(({ name, metric }) => [name, metric]));
  const [first] = changes.placements;
  return [...names].flatMap(([name, metric]) =>
    services.map((service) => {
      const shard = shardOfResult(name, service, first?.value.shardCount ?? 1);
      const isDivided = first && !isRouted && layoutAt(first.value, 0).owners[shard] !== 0;
      const windows = termsOf(changes, { metric, name, shard, isRouted }, timing);
      const dividedMillis = isDivided === true ? first.atMillis : Infinity;
      return { metric, name, service, windows, dividedMillis };
    }),
  );
}

export function shardOfResult(name: string, service: string, shardCount: number): number {
  const labels = [
    { name: "__name__", value: name },
    { name: "service", value: service },
  ];
  return shardOf(shardKeyOf(encodeLabels(labels)), shardCount);
}

function termsOf(
  { rules, placements }: Changes,
  result: { metric: string; name: string; shard: number; isRouted: boolean },
  { windowMillis, beganMillis, lastEndMillis }: AggregatorTiming,
): readonly Terms[] {
  const { metric, name, shard, isRouted } = result;
  const versions = rules.at(-1)?.value.filter((each) => each.metric === metric) ?? [];
  const windows: Terms[] = [];
  let knownMillis = -Infinity;
  let ownerBeganMillis = beganMillis;
  let sweptMillis = -Infinity;
  let start = Math.ceil(beganMillis / windowMillis) * windowMillis;
  for (; start < lastEndMillis; start += windowMillis) {
    const startMillis = start;
    const endMillis = start + windowMillis;
    const version = versions.findLast(({ cutoverMillis }) => cutoverMillis <= startMillis);
    const rule = version?.name === name ? version : undefined;
    const isChanged = windows.length > 0 && rule !== windows.at(-1)?.rule;
    const isRenamed = isChanged && windows.at(-1)?.rule === undefined;
    const written = placements.filter(({ atMillis }) => atMillis < endMillis);
    const ownerIn = (placement: Written<Placement> | undefined, millis = startMillis) =>
      placement && layoutAt(placement.value, millis).owners[shard];
    const owner = ownerIn(written.at(-1));
    const hasMoved = owner !== ownerIn(written.at(-1), startMillis - windowMillis);
    if (isRouted) {
      const changes = [
        hasMoved && written[written.findLastIndex((each) => ownerIn(each) !== owner) + 1],
        isRenamed && rules.find(({ value }) => value.some((each) => isSame(each, rule))),
      ];
      for (const change of changes)
        if (change) knownMillis = Math.max(knownMillis, change.atMillis + routerLagMillis);
      if (hasMoved) ownerBeganMillis = startMillis;
      const cutovers = (written.at(-1)?.value.instances ?? [])
        .filter(({ shardSet }) => shardSet === owner)
        .flatMap(({ shards }) => shards.map(({ cutoverMillis }) => cutoverMillis))
        .filter((millis) => millis <= startMillis);
      sweptMillis = Math.max(sweptMillis, rule?.cutoverMillis ?? 0, ...cutovers);
    }
    const isCutover = isChanged || hasMoved;
    const times = { knownMillis, ownerBeganMillis, sweptMillis };
    windows.push({
      endMillis,
      rule,
      isCutover,
      goesOn: isChanged && !isRenamed && !hasMoved,
      ...times,
    });
  }
  return windows;
}

function isSame(one: RuleVersion, other: RuleVersion | undefined): boolean {
  return one.name === other?.name && one.cutoverMillis === other.cutoverMillis;
}

/** The versions of each metric's rule, oldest first. A rule is named after its metric. */
function versionsOf(ruleSet: string, keptTotals: readonly string[]): readonly RuleVersion[] {
  return decodeRuleSet(fromLatin1(ruleSet)).rollupRules.flatMap(({ snapshots }) =>
    snapshots.map(({ name: metric, cutoverNanos, targets }): RuleVersion => {
      const rollup = targets[0]?.pipeline.find((step) => step.type === "rollup");
      const isCounter = Reflect.get(metricTypes, metric) === "counter";
      return {
        metric,
        name: rollup?.newName ?? "",
        is: rollup?.aggregations[0] === "Max" ? "Max" : isCounter ? "Total" : "Sum",
        keepsTotal: keptTotals.includes(metric),
        cutoverMillis: Number(cutoverNanos / 1_000_000n),
      };
    }),
  );
}
