import { type Client, FirstRead } from "@quorate/client";
import { predict, type Prediction, type SeriesType } from "@quorate/planner";
import {
  CompiledRules,
  defaultLatenessMillis,
  defaultNamespace,
  type MatchResult,
  type Metric,
  namespaceOf,
  parseMetric,
} from "@quorate/rules";

import { m3Keys, type RuleKeys } from "./keys.ts";
import type { LostRules } from "./lost-rules.ts";
import { RecentMap } from "./recent-map.ts";
import { RuleCounts, type RuleCount, type Tally } from "./rule-counts.ts";
import type { MirroredRuleSet, RuleView, UnreadableKey } from "./rule-mirror.ts";
import { RuleWatch, type ViewListener } from "./rule-watch.ts";

/** Options of {@link Matcher}. */
export interface MatcherOptions {
  /** Where the rules are. @default m3Keys(), those of M3's `default_env` */
  readonly keys?: Partial<RuleKeys>;
  /** Most results that are kept, for all namespaces together; 0 for none. @default 200000 */
  readonly maxCachedMatches?: number;
  /**
   * The propagation delay that changes are made with: rules that may be older are reported.
   * @default 60000
   */
  readonly propagationDelayMillis?: number;
  /** Runs whenever rules have changed, and when they are there. Must not throw. @default nothing */
  readonly onChange?: (view: RuleView) => void;
}

/** The result of matching a metric against the rules. */
export interface Match extends MatchResult {
  /**
   * The names of the matching aggregation rules, if any. {@link Matcher.predict} tells which of
   * them apply, and returns their outputs.
   */
  readonly aggregationRules?: readonly string[];
}

/** Options of {@link Matcher.predict}. */
export interface PredictionOptions {
  /** The time of a sample, since 1970. @default now */
  readonly atMillis?: number;
  /**
   * The type that the sender declares.
   * @default by the label `__type__` or the suffix `_total` or `_bucket`, else unknown
   */
  readonly type?: SeriesType;
  /** Whether aggregators run with `--originals send`. @default true */
  readonly passesOriginals?: boolean;
  /** The aggregators' `--lateness`. @default 15000 */
  readonly latenessMillis?: number;
}

/**
 * A change that arrived after its cut-over, so that this reader used outdated rules for a while.
 */
export interface LateChange {
  readonly namespace: string;
  readonly version: number;
  /** How long after its cut-over the change arrived, by this process's clock. */
  readonly lateMillis: number;
}

/** Whether a {@link Matcher} has the rules that it should have. */
export interface MatcherStatus {
  /** The store's revision at the last change of the rules. */
  readonly revision: number;
  /**
   * How long ago the rules were last known to be current, in milliseconds. A few seconds are
   * normal. Beyond the propagation delay, a change may be in force that this matcher has missed.
   */
  readonly silentMillis: number;
  /** Whether {@link MatcherStatus.silentMillis} exceeds the propagation delay. */
  readonly isBehind: boolean;
  /** Keys whose last good rules are still in use. */
  readonly unreadable: readonly UnreadableKey[];
  /** Set while rules stay in use that a wiped or restored store no longer has. */
  readonly lost: LostRules | undefined;
  /** How many changes arrived after their cut-over, and the last of them. */
  readonly lateChanges: number;
  readonly lastLateChange: LateChange | undefined;
  readonly cachedMatches: number;
}

/** The rules of a namespace, until they change. */
interface ActiveRules {
  readonly rules: CompiledRules;
  readonly counts: RuleCounts;
}

interface CachedMatch {
  readonly namespace: string;
  readonly active: ActiveRules;
  /**
   * The generation of the set of namespaces, which decides the namespace that a metric belongs to.
   */
  readonly generation: number;
  readonly fromMillis: number;
  /** When other aggregation rules may match. */
  readonly untilMillis: number;
  readonly result: Match;
  readonly tallies: readonly Tally[];
}

const nothing: ActiveRules = {
  counts: new RuleCounts(),
  rules: new CompiledRules({
    uuid: "",
    namespace: "",
    tombstoned: false,
    mappingRules: [],
    rollupRules: [],
    createdAtNanos: 0n,
    lastUpdatedAtNanos: 0n,
    lastUpdatedBy: "",
    cutoverNanos: 0n,
  }),
};

/**
 * Matches metrics with the rules of all namespaces, and follows every change of them.
 *
 * Rules that are stored but cannot be read do not end those before them: see
 * {@link MatcherStatus.unreadable}. Nor does a store that has lost all its rules: see
 * {@link MatcherStatus.lost}. As long as there are no rules, every metric is treated as if no rule
 * matched.
 *
 * @example
 * ```ts
 * import { connect } from "@quorate/client";
 * import { Matcher } from "@quorate/rule-store";
 *
 * await using client = connect({ endpoints: "127.0.0.1:2379" });
 * await using matcher = new Matcher(client);
 * await matcher.ready;
 * const { existing, newMetrics } = matcher.match('http_requests{service="web",pod="a"}');
 * console.log(existing.at(-1)?.pipelines, newMetrics.map(({ id }) => id));
 * ```
 */
export class Matcher implements AsyncDisposable {
  /**
   * Resolves when the rules have been read for the first time, and rejects if the store refuses the
   * client.
   */
  readonly ready: Promise<void>;
  /** Works like {@link Matcher.ready}, but waits while the store refuses the client. @internal */
  readonly whenRead: Promise<void>;
  readonly #client: Client;
  readonly #delayMillis: number;
  readonly #watch: RuleWatch;
  readonly #listener: ViewListener;
  readonly #cache: RecentMap<CachedMatch>;
  #view: RuleView | undefined;
  #active: ReadonlyMap<string, ActiveRules> = new Map();
  #generation = 0;
  #lateChanges = 0;
  #lastLateChange: LateChange | undefined;

  /** Begins to follow the rules. */
  constructor(client: Client, options: MatcherOptions = {}) {
    this.#client = client;
    this.#delayMillis = options.propagationDelayMillis ?? 60_000;
    this.#cache = new RecentMap(options.maxCachedMatches ?? 200_000);
    const { promise, resolve: settle } = Promise.withResolvers<void>();
    const keys = { ...m3Keys(), ...options.keys };
    const prefix = commonPrefix(keys.namespaces, keys.ruleSetPrefix);
    const [prefixes, flag] = prefix.startsWith("_kv/") ? [["_kv/"], ["--rules"]] : [[prefix]];
    const first = new FirstRead(client, {
      doing: "read the rules",
      access: "read",
      prefixes,
      flag,
    });
    this.ready = first.promise;
    this.whenRead = promise;
    this.#listener = {
      onView: (view) => {
        this.#replace(view);
        settle();
        first.succeed();
        options.onChange?.(view);
      },
      onError: (error) => first.fail(error),
    };
    this.#watch = RuleWatch.of(client, keys);
    this.#watch.listen(this.#listener);
  }

  /** All rules as of one revision; undefined until {@link Matcher.ready}. */
  get view(): RuleView | undefined {
    return this.#view;
  }

  /** The rules that metrics are matched with now, by namespace. */
  get rules(): ReadonlyMap<string, CompiledRules> {
    return new Map([...this.#active].map(([name, { rules }]) => [name, rules]));
  }

  /**
   * Matches M3's rules against the samples of a metric that arrive between two instants. For
   * aggregation rules, only the names are returned.
   *
   * @param metric - `name{tag="value"}`, `m3+name+tag=value`, or one that was parsed before.
   * @param fromMillis - Since 1970. @default now
   * @param toMillis - Exclusive. @default fromMillis, for that instant alone
   * @throws {@link MetricError} if the text is not a metric.
   */
  match(
    metric: string | Metric,
    fromMillis: number = this.#client.runtime.clock.wallMillis(),
    toMillis: number = fromMillis,
  ): Match {
    const id = typeof metric === "string" ? metric : metric.id;
    const known = this.#cache.get(id);
    const match =
      known !== undefined && this.#isValid(known, fromMillis, toMillis)
        ? known
        : this.#match(
            typeof metric === "string" ? parseMetric(metric) : metric,
            fromMillis,
            toMillis,
          );
    if (match !== known) this.#cache.set(id, match);
    for (const tally of match.tallies) tally.matched += 1;
    return match.result;
  }

  /**
   * Predicts what an aggregator sends for a series under all kinds of rules, using the aggregator's
   * own plans.
   *
   * @param series - `name{label="value"}`, or one that was parsed before.
   * @throws {@link MetricError} if the text is not a series.
   */
  predict(series: string | Metric, options: PredictionOptions = {}): Prediction {
    const { atMillis = this.#client.runtime.clock.wallMillis(), type } = options;
    const { passesOriginals = true, latenessMillis = defaultLatenessMillis } = options;
    const metric = typeof series === "string" ? parseMetric(series) : series;
    return predict(this.rules, metric, { atMillis, passesOriginals, latenessMillis }, type);
  }

  /** How often each rule of a namespace has matched here, those that never did included. */
  ruleCounts(namespace: string): readonly RuleCount[] {
    const { rules, counts } = this.#active.get(namespace) ?? nothing;
    return counts.list(rules.ruleSet);
  }

  /** How long ago the rules were last known to be current, in milliseconds. */
  get silentMillis(): number {
    return this.#watch.ageMillis;
  }

  get status(): MatcherStatus {
    const { unreadable, lost } = this.#watch;
    const silentMillis = this.silentMillis;
    return {
      revision: this.#view?.revision ?? 0,
      silentMillis,
      isBehind: silentMillis > this.#delayMillis,
      unreadable,
      lost,
      lateChanges: this.#lateChanges,
      lastLateChange: this.#lastLateChange,
      cachedMatches: this.#cache.size,
    };
  }

  /** Stops following. Idempotent. */
  close(): void {
    this.#watch.leave(this.#listener);
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.close();
  }

  #isValid(match: CachedMatch, fromMillis: number, toMillis: number): boolean {
    const { namespace, active, generation, result } = match;
    const { expiresMillis = Infinity } = result;
    return (
      fromMillis >= match.fromMillis &&
      fromMillis < expiresMillis &&
      fromMillis < match.untilMillis &&
      toMillis <= expiresMillis &&
      generation === this.#generation &&
      active === (this.#active.get(namespace) ?? nothing)
    );
  }

  #match(metric: Metric, fromMillis: number, toMillis: number): CachedMatch {
    const namespace = namespaceOf(metric, (name) => this.#active.has(name));
    const active = this.#active.get(namespace) ?? nothing;
    const { rules, counts } = active;
    let tallies = counts.talliesOf(rules.matchingRules(metric, fromMillis));
    let untilMillis = Infinity;
    const aggregationRules: string[] = [];
    for (const each of new Set([active, this.#active.get(defaultNamespace) ?? nothing])) {
      for (const version of each.rules.aggregations.candidates(metric.name)) {
        if (version.untilMillis <= fromMillis || !version.selector.matches(metric)) continue;
        const isInForce = version.fromMillis <= fromMillis;
        if (isInForce) tallies = [...tallies, each.counts.tallyOf(version.uuid)];
        if (isInForce) aggregationRules.push(version.snapshot.name);
        untilMillis = Math.min(untilMillis, isInForce ? version.untilMillis : version.fromMillis);
      }
    }
    const result = rules.match(metric, fromMillis, toMillis);
    return {
      namespace,
      active,
      generation: this.#generation,
      fromMillis,
      untilMillis,
      result: aggregationRules.length === 0 ? result : { ...result, aggregationRules },
      tallies,
    };
  }

  #replace(view: RuleView): void {
    const seen = this.#view;
    const before = this.#active;
    const active = new Map<string, ActiveRules>();
    for (const { name } of view.namespaces.namespaces) {
      const stored = view.ruleSets.get(name);
      if (stored === undefined) continue;
      const known = before.get(name);
      if (known?.rules === stored.rules) {
        active.set(name, known);
        continue;
      }
      const counts = known?.counts ?? new RuleCounts();
      counts.retain(stored.rules.ruleSet);
      active.set(name, { rules: stored.rules, counts });
      const { unsupported } = stored.rules.ruleSet;
      if (unsupported !== undefined) {
        const fields = { namespace: name, ignored: unsupported.slice(0, 10).join("; ") };
        this.#client.runtime.logger?.warn("Rules have parts that this version ignores", fields);
      }
      const isNew = seen !== undefined && seen.ruleSets.get(name)?.revision !== stored.revision;
      if (isNew) this.#noteDelay(name, stored);
    }
    const isSame =
      active.size === before.size && [...active.keys()].every((name) => before.has(name));
    // The aggregation rules of `default` apply to the metrics of all namespaces.
    const [common, commonBefore] = [active, before].map(
      (each) => each.get(defaultNamespace)?.rules.ruleSet.aggregationRules,
    );
    if (!isSame || common !== commonBefore) this.#generation += 1;
    this.#view = view;
    this.#active = active;
  }

  /**
   * Counts and logs a change that arrives after its cut-over, since outdated rules were used until
   * now.
   */
  #noteDelay(namespace: string, { version, rules }: MirroredRuleSet): void {
    const cutoverMillis = Number(rules.ruleSet.cutoverNanos / 1_000_000n);
    const lateMillis = this.#client.runtime.clock.wallMillis() - cutoverMillis;
    if (lateMillis <= 0) return;
    const change = { namespace, version, lateMillis };
    this.#lateChanges += 1;
    this.#lastLateChange = change;
    this.#client.runtime.logger?.warn("Rules arrived after their cut-over", change);
  }
}

function commonPrefix(one: string, other: string): string {
  let length = 0;
  while (length < one.length && one[length] === other[length]) length += 1;
  return one.slice(0, length);
}
