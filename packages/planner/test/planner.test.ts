/**
 * Runs the files in `testdata`, which have these commands:
 *
 * - `rules [at=DURATION]` replaces the rules by the rule file below it, with a cut-over at that
 *   time.
 * - `aggregator [originals=drop] [lateness=DURATION] [policies=(…)]` sets the aggregator's options.
 * - `plan [stream=ID] [tenant=ID] [cutover=DURATION waited=DURATION]` prints the plans of each
 *   series below it.
 * - `predict [at=DURATION] [namespace=NAME]` prints what receivers get for each series below it.
 *
 * A series may be followed by the types to try it as. `plan` prints one line for each plan, with
 * its stages joined by `->`. A stage is an output kind with its statistics and transformations.
 */
import assert from "node:assert/strict";
import { randomUUID } from "node:crypto";
import { test } from "node:test";
import { fileURLToPath } from "node:url";
import { type DataDrivenCommand, testDataDirectory } from "../../../test/support/platform/index.ts";
import {
  applyChanges,
  CompiledRules,
  createNamespace,
  formatMillis,
  type Metric,
  parseMetric,
  parseMillis,
  parseRules,
  planChanges,
  prometheusMetric,
  type RuleSet,
} from "@quorate/rules";
import { decodeLabels, encodeLabels } from "@quorate/samples";
import {
  dropsSamples,
  fedPlanOf,
  isAlike,
  isSamePlan,
  lastKeyOf,
  matchSeries,
  nameOfKey,
  nextPlanOf,
  type Plan,
  planFor,
  type PlanOptions,
  predict,
  resultKeysOf,
  type SeriesType,
  seriesTypes,
} from "../src/index.ts";

class Scenario {
  readonly #ruleSets = new Map<string, RuleSet>();
  readonly #namespaces = new Map<string, CompiledRules>();
  #options: PlanOptions = { passesOriginals: true, latenessMillis: 15_000 };

  run({ name, args, input }: DataDrivenCommand): string {
    if (name === "rules") this.apply(input, millisOf(args, "at") ?? 0);
    else if (name === "aggregator") {
      this.#options = {
        passesOriginals: args.get("originals") !== "drop",
        latenessMillis: millisOf(args, "lateness") ?? 15_000,
        storagePolicies: args.get("policies")?.split(" "),
      };
    } else if (name === "plan") return forEachSeries(input, (...each) => this.#plan(args, ...each));
    else if (name === "predict")
      return forEachSeries(input, (...each) => this.#predict(args, ...each));
    else throw new Error(`Unknown command "${name}"`);
    return "";
  }

  apply(text: string, atMillis = 0): this {
    const nanos = BigInt(atMillis) * 1_000_000n;
    const options = { nowNanos: nanos, cutoverNanos: nanos, author: "", newId: randomUUID };
    for (const document of parseRules(text)) {
      const { namespace = "default" } = document;
      const before =
        this.#ruleSets.get(namespace) ??
        createNamespace({ namespaces: [] }, namespace, undefined, options).ruleSet;
      const after = applyChanges(before, planChanges(before, document), options);
      this.#ruleSets.set(namespace, after);
      this.#namespaces.set(namespace, new CompiledRules(after));
    }
    return this;
  }

  planned(metric: Metric, type: SeriesType, args: Arguments = new Map()) {
    const matched = matchSeries(this.#namespaces, metric, laterMillis);
    const series = {
      metric,
      type,
      key: encodeLabels(metric.labels),
      stream: args.get("stream") ?? "",
      tenant: args.get("tenant") ?? "",
      scope: {
        fromMillis: millisOf(args, "cutover") ?? -Infinity,
        waitedMillis: millisOf(args, "waited") ?? -Infinity,
      },
    };
    return { ...planFor(matched, series, this.#options), isDropped: dropsSamples(matched) };
  }

  #plan(args: Arguments, metric: Metric, type: SeriesType = "gauge"): readonly string[] {
    const planned = this.planned(metric, type, args);
    const facts = [
      planned.isPassedOn ? "passes through" : "does not pass through",
      planned.isDropped && "a drop rule matches",
      planned.isUnfit && "no output fits its type",
      planned.isOwn && "has plans of its own",
    ];
    return [facts.filter(Boolean).join(", "), ...planned.plans.map(formatPlan)];
  }

  #predict(args: Arguments, metric: Metric, type?: SeriesType): readonly string[] {
    const namespace = args.get("namespace");
    const options = {
      ...this.#options,
      atMillis: millisOf(args, "at") ?? laterMillis,
      ...(namespace !== undefined && { namespace }),
    };
    const { isPassedOn, results, passedDespite } = predict(this.#namespaces, metric, options, type);
    const lines = results.map(({ metric: { id }, meaning: { text, simple }, cap, hasBuckets }) =>
      [
        `${id}: ${text}`,
        simple && `equals ${simple.output} over ${simple.type} ${simple.over}`,
        cap && `overflows into ${cap.overflow.id}, counted as ${formatKey(cap.unit)}`,
        hasBuckets && "one series per bucket",
      ]
        .filter(Boolean)
        .join("; "),
    );
    const causes = passedDespite.map(({ rule, cause }) => `left alone by ${rule}: ${cause}`);
    return [isPassedOn ? "passes through" : "does not pass through", ...causes, ...lines];
  }
}

type Arguments = DataDrivenCommand["args"];

/** A time after all cut-overs in the files. */
const laterMillis = 86_400_000;

testDataDirectory(fileURLToPath(new URL("testdata", import.meta.url)), () => {
  const scenario = new Scenario();
  return (command) => scenario.run(command);
});

test("isSamePlan ignores the order of stored fields, and isAlike also ignores the timing", () => {
  const scenario = new Scenario().apply("rules: [{ match: x, by: [job], over: rate(5m) }]");
  const planOf = (id: string): Plan =>
    scenario.planned(parseMetric(id), "counter").plans[0] ?? assert.fail(`${id} has no plan`);
  const plan = planOf('x{job="a",pod="1"}');
  const feeds = plan.feeds?.map((feed) => ({
    ...Object.fromEntries(Object.entries(feed).reverse()),
    ...feed,
  }));
  const cases: readonly (readonly [name: string, other: Plan, same: boolean, alike: boolean])[] = [
    ["another pod", planOf('x{job="a",pod="2"}'), true, true],
    ["reordered fields", { ...plan, feeds }, true, true],
    ["a delay", { ...plan, delayMillis: 60_000 }, false, true],
    ["a hold", { ...plan, hold: [0, 60_000] }, false, true],
    ["another window", { ...plan, windowMillis: 30_000 }, false, true],
    ["another receiver", { ...plan, storagePolicies: ["1m:40d"] }, false, false],
    ["no feeds", { ...plan, feeds: undefined }, false, false],
  ];
  for (const [name, other, same, alike] of cases)
    assert.deepEqual([isSamePlan(plan, other), isAlike(plan, other)], [same, alike], name);
});

test("nameOfKey finds the name when it is long, or not the first label", () => {
  const long = "x".repeat(200);
  for (const [id, name] of [
    ['up{job="a"}', "up"],
    ['up{A="1"}', "up"],
    [`${long}{job="a"}`, long],
  ] as const)
    assert.equal(nameOfKey(encodeLabels(parseMetric(id).labels)), name, id);
});

function millisOf(args: Arguments, name: string): number | undefined {
  const text = args.get(name);
  return text === undefined ? undefined : parseMillis(text);
}

function forEachSeries(
  input: string,
  describe: (metric: Metric, type: SeriesType | undefined) => readonly string[],
): string {
  return input
    .split("\n")
    .flatMap((line) => {
      const [id = "", ...names] = line.split(" ");
      const types = names.map(
        (name) => seriesTypes.find((each) => each === name) ?? assert.fail(`No type "${name}"`),
      );
      return (types.length > 0 ? types : [undefined]).map((type) => {
        const title = type === undefined ? id : `${id} as ${type}`;
        return `${title}: ${describe(parseMetric(id), type).join("\n  ")}`;
      });
    })
    .join("\n");
}

function formatPlan(first: Plan): string {
  const stages = [];
  let last = first;
  for (let plan: Plan | undefined = first; plan; plan = fedPlanOf(plan) ?? nextPlanOf(plan)) {
    stages.push(formatStage(plan));
    last = plan;
  }
  const { windowMillis, delayMillis, hold, storagePolicies, isFinest, stream, tenant } = first;
  const outputs = resultKeysOf(last);
  const details = [
    `every ${formatMillis(windowMillis)}`,
    delayMillis > 0 && `delayed by ${formatMillis(delayMillis)}`,
    hold && `held from ${hold.map((millis) => formatMillis(millis)).join(" until ")}`,
    storagePolicies.length > 0 && `for ${storagePolicies.join(" and ")}`,
    !isFinest && "not the finest",
    stream && `stream ${stream}`,
    tenant && `tenant ${tenant}`,
    lastKeyOf(first) !== last.key && `sharded by ${formatKey(lastKeyOf(first))}`,
  ];
  const names = outputs.map(formatKey).join(" ");
  return `${names} = ${stages.join(" -> ")}; ${details.filter(Boolean).join(", ")}`;
}

function formatStage({ kind, aggregations, steps, feeds }: Plan): string {
  const [feed] = feeds ?? [];
  const own = `${kind}(${aggregations.join(", ")})`;
  if (feed?.type === "cap") return `${own} capped at ${feed.maxSeries}`;
  if (feed?.type === "buckets") return own;
  if (feed?.type === "series") {
    const settings = [
      feed.quantity,
      feed.rangeMillis > 0 && formatMillis(feed.rangeMillis),
      feed.isDelta && "of deltas",
      feed.replicaLabel && `replicaLabel=${feed.replicaLabel}`,
      feed.dedupMillis > 0 && `dedup=${formatMillis(feed.dedupMillis)}`,
    ];
    return `${kind}(${settings.filter(Boolean).join(" ")})`;
  }
  const words = [own];
  for (const step of steps) {
    if (step.type === "rollup") break;
    words.push(step.transformation);
  }
  return words.join(" ");
}

function formatKey(key: string): string {
  return prometheusMetric(decodeLabels(key)).id;
}
