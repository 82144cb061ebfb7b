/** The routes of the page "Rules". The editor holds a whole namespace, so every change prunes. */
import {
  aggregatorSettings,
  type AggregatorSettings,
  applyFile,
  changedRules,
  type ChangeRequest,
  checkNamespaceRules,
  compileFiles,
  cutOverEffects,
  describeMetric,
  diffVersions,
  dryRun,
  type DryRunRequest,
  type DryRunResult,
  explainSeries,
  findInstances,
  findNamespace,
  findReaders,
  type FoundExpressions,
  foundOf,
  lastCutover,
  listNamespaces,
  loadReaders,
  parseExpressions,
  parseNamespaceRules,
  planRollback,
  type ReaderTiming,
  readInstanceStatus,
  readRouters,
  readStoredRules,
  rollBack,
  type RuleFile,
  ruleHistory,
  ruleText,
  saveReaderTiming,
  type SeriesExplanation,
  suggest,
  summarizeRouter,
  type TextSource,
  textSource,
  toMillis,
  topMetrics,
  withAllKinds,
} from "@quorate/operations";
import { hash } from "node:crypto";
import type { ConnectionOptions } from "node:tls";
import { HttpError, type Route } from "@quorate/http";
import { codeOf } from "@quorate/platform";
import { RuleStore } from "@quorate/rule-store";
import { MetricError, parseMetric } from "@quorate/rules";
import { z } from "zod";
import type {
  AdviceView,
  Costs,
  MetricLabels,
  PreviewedRules,
  ReviewedRules,
  RuleProblem,
  RuleText,
} from "../api.ts";
import { listAggregators } from "./aggregators.ts";
import { ArrivalSampler, type SamplingState } from "./arrival-sampler.ts";
import { type Endpoints, wholeNumber } from "./endpoint.ts";
import { adviceNamespace, adviceViewOf, withRules } from "./savings.ts";
import { userOf, type Visitor } from "./visitor.ts";

/** Options of {@link RuleRoutes}. */
export interface RuleRouteOptions {
  /**
   * The CAs for requests to aggregators. A visitor must not get to use the console's own
   * certificate.
   */
  readonly tls: () => Promise<ConnectionOptions | undefined>;
  /** The current Unix time in milliseconds. */
  readonly now: () => number;
  /** Fires when the console closes. */
  readonly signal: AbortSignal;
}

const edited = z.object({ namespace: z.string().min(1), text: z.string() });
const change = { version: z.int().min(0), reason: z.string() };
const explained = edited.extend({ series: z.string() });
const seconds = {
  queryOffsetSeconds: z.int().min(0).max(86_400).optional(),
  scrapeIntervalSeconds: z.int().min(1).max(86_400).optional(),
};
const readers = z.object({
  dashboards: z.array(z.object({ name: z.string(), text: z.string() })).max(200),
  ...seconds,
});
const tried = explained.extend(readers.shape);
const suggested = readers.extend({ unread: z.enum(["keep", "aggregate", "drop"]).default("keep") });
const reviewed = readers.extend({ rules: z.array(z.string()).min(1).max(5_000) });
const described = readers.extend({ names: z.array(z.string().min(1)).min(1).max(10) });
const applied = edited.extend({
  ...change,
  ...seconds,
  readersHash: z.string().optional(),
});
const rollback = z.object({ namespace: z.string(), to: z.int(), ...change });

type Figures = Omit<Costs, keyof SamplingState>;

const noFigures: Figures = { series: 0, stored: 0, metrics: [], rules: [] };
const emptyText: RuleProblem = {
  severity: "error",
  message: 'The text is empty. To delete all rules, write "rules: []". To get them back, discard.',
};
const defaultScrapeSeconds = 15;
const shownMetrics = 15;
const shownIds = 20;
const maxExplainedSeries = 100;

export class RuleRoutes {
  readonly #options: RuleRouteOptions;
  readonly #sampler: ArrivalSampler;
  /** The figures computed last, under a key that identifies their series and rule versions. */
  #cached: { readonly key: string; readonly figures: Figures } | undefined;

  constructor(options: RuleRouteOptions) {
    this.#options = options;
    this.#sampler = new ArrivalSampler(options);
  }

  routes({ get, post }: Endpoints): readonly Route[] {
    return [
      get("/rules", (visitor) => listNamespaces(storeOf(visitor))),
      get("/rules/text", (visitor, query) => textOf(visitor, query("namespace"))),
      get("/rules/history", (visitor, query) => ruleHistory(storeOf(visitor), query("namespace"))),
      get("/rules/difference", async (visitor, query) => {
        const versions = { from: wholeNumber(query("from")), to: wholeNumber(query("to")) };
        return changedRules(await diffVersions(storeOf(visitor), query("namespace"), versions));
      }),
      get("/rules/rollback-effects", async (visitor, query) => {
        const to = wholeNumber(query("to"));
        const plan = await planRollback(storeOf(visitor), query("namespace"), { to });
        return [...plan.sideEffects, ...cutOverEffects(plan.differences)];
      }),
      get("/rules/costs", (visitor, query) =>
        this.#costs(visitor, query("namespace"), query("metrics") !== "none"),
      ),
      get("/rules/metrics", async ({ client }): Promise<MetricLabels> => {
        const { labels = [] } = (await this.#sampler.sample(client)) ?? {};
        return Object.fromEntries([...labels].map(([name, own]) => [name, [...own]]));
      }),
      post("/rules/suggest", suggested, (visitor, body) => this.#suggest(visitor, body)),
      post("/rules/metric", described, async (visitor, { names, dashboards }) => {
        const sources = { texts: [await this.#series(visitor)] };
        const found = await expressionsOf(visitor, dashboards);
        const known = await findReaders(found);
        return await describeMetric(sources, names, known.readers);
      }),
      post("/rules/review", reviewed, (visitor, body) => this.#review(visitor, body)),
      post("/rules/listen", z.object({}), async ({ client }) => {
        await this.#sampler.sample(client, { restarts: true });
      }),
      post("/rules/validate", edited, (_visitor, { namespace, text }) =>
        Promise.resolve(
          text.trim() === "" ? [emptyText] : checkNamespaceRules(namespace, text).problems,
        ),
      ),
      post("/rules/explain", explained, (_visitor, body) => this.#explain(body)),
      post("/rules/dry-run", tried, (visitor, body) => this.#try(visitor, body)),
      post("/rules/preview", edited, (visitor, body) => this.#preview(visitor, body)),
      post(
        "/rules/apply",
        applied,
        async (visitor, { namespace, text, version, reason, readersHash, ...stated }) => {
          if (readersHash !== undefined && readersHash !== (await readersHashOf(visitor)))
            throw new HttpError(
              409,
              "The stored readers have changed, so nothing was written. Read the new review above.",
            );
          const options = {
            ...(await this.#change(visitor, reason)),
            prune: true,
            ifVersion: version,
            timing: await timingOf(visitor, stated),
          };
          const result = await applyFile(storeOf(visitor), fileOf(namespace, text), options);
          // Later checks must judge the readers as this one did.
          await saveReaderTiming(visitor.client, options.timing).catch(ignoreDenial);
          if (result.changes.length > 0 || text === (await textOf(visitor, namespace)).text)
            return result;
          // Only comments or the layout differ. That makes no new version of the rules.
          await storeOf(visitor).change(namespace, (ruleSet) => ruleSet, {
            author: options.author,
            reason,
            version: result.version,
            document: text,
          });
          return { ...result, isWritten: true };
        },
      ),
      post("/rules/rollback", rollback, async (visitor, { namespace, to, version, reason }) => {
        const store = storeOf(visitor);
        const plan = await planRollback(store, namespace, { to, ifVersion: version });
        return await rollBack(store, plan, await this.#change(visitor, reason));
      }),
      get("/routers", async ({ client }) => {
        const options = { tls: await this.#options.tls(), signal: this.#options.signal };
        return (await readRouters(client, undefined, options)).map(summarizeRouter);
      }),
      get("/aggregators", async ({ client }) => {
        const options = { tls: await this.#options.tls(), signal: this.#options.signal };
        return await listAggregators(client, options);
      }),
    ];
  }

  async #change(visitor: Visitor, reason: string): Promise<ChangeRequest> {
    const author = (await userOf(visitor))?.name ?? "console";
    return { author, reason: reason || undefined, nowMillis: this.#options.now() };
  }

  async #preview(
    visitor: Visitor,
    { namespace, text }: z.infer<typeof edited>,
    ifVersion?: number,
    timing?: ReaderTiming,
  ): Promise<PreviewedRules> {
    const readersHash = await readersHashOf(visitor);
    const options = {
      ...(await this.#change(visitor, "")),
      prune: true,
      isPreview: true,
      ifVersion,
      timing,
    };
    const file = fileOf(namespace, text);
    return { ...(await applyFile(storeOf(visitor), file, options)), readersHash };
  }

  async #explain({
    namespace,
    text,
    series,
  }: z.infer<typeof explained>): Promise<readonly SeriesExplanation[]> {
    const lines = series.split("\n").filter((line) => !/^\s*(#|$)/.test(line));
    if (lines.length === 0 || lines.length > maxExplainedSeries)
      throw new HttpError(400, `Expected 1 to ${maxExplainedSeries} series, such as up{job="web"}`);
    const source = compileFiles([parseNamespaceRules(namespace, text)]);
    const settings = await aggregatorSettings({});
    const atMillis = this.#options.now();
    try {
      return lines.map((line) => {
        const metric = parseMetric(line);
        // The aggregator does not ingest M3's ids.
        const isForM3 = metric.scheme.kind === "m3";
        return explainSeries(source, {
          metric,
          namespace,
          atMillis,
          ...(!isForM3 && { settings }),
        });
      });
    } catch (error) {
      throw error instanceof MetricError ? new HttpError(400, error.message) : error;
    }
  }

  /** The figures of the page "Savings", for one namespace or all; null if no aggregator runs. */
  async #costs(visitor: Visitor, namespace: string, hasMetrics: boolean): Promise<Costs | null> {
    const sample = await this.#sampler.sample(visitor.client);
    if (sample === undefined) return null;
    const { series, state } = sample;
    if (series === undefined) return { ...state, ...noFigures };
    const namespaces = await listNamespaces(storeOf(visitor));
    const key = JSON.stringify([series.id, namespace, hasMetrics, namespaces]);
    if (this.#cached?.key === key) return { ...state, ...this.#cached.figures };
    const top = hasMetrics ? await topMetrics({ texts: [series] }, shownMetrics) : undefined;
    // A dry run of no change counts the series of each stored rule.
    const wanted = namespace === "" ? namespaces : [{ namespace }];
    const files = wanted.map((each) => ({ namespace: each.namespace, rules: {}, text: undefined }));
    const { series: counts, rules } = await this.#dryRun(visitor, series, { files, prune: false });
    const stored = [...(await readStoredRules(storeOf(visitor))).values()];
    const figures = {
      cutoverMillis: Math.max(0, ...stored.map(({ ruleSet }) => toMillis(lastCutover(ruleSet)))),
      series: counts.sampled,
      metrics: top?.metrics ?? [],
      stored: counts.after,
      rules,
    };
    this.#cached = { key, figures };
    return { ...state, ...figures };
  }

  async #series({ client }: Visitor): Promise<TextSource> {
    const { series } = (await this.#sampler.sample(client)) ?? {};
    if (series === undefined) throw new HttpError(409, "No series has arrived yet");
    return series;
  }

  /**
   * Without readers, only counters and histograms get a rule, and they lose only labels such as
   * `instance`.
   */
  async #suggest(visitor: Visitor, body: z.infer<typeof suggested>): Promise<AdviceView> {
    const series = await this.#series(visitor);
    const found = await expressionsOf(visitor, body.dashboards);
    const known = await findReaders(found);
    const isBlind = known.readers.count === 0;
    const scrapeIntervalMillis = 1_000 * (body.scrapeIntervalSeconds ?? defaultScrapeSeconds);
    const advice = await suggest({
      readers: found === undefined ? { ...known, warnings: [] } : known,
      stored: await readStoredRules(storeOf(visitor)),
      settings: await this.#settings(visitor),
      sources: { texts: [series] },
      options: {
        intervalMillis: Math.max(60_000, scrapeIntervalMillis),
        scrapeIntervalMillis,
        queryOffsetMillis: 1_000 * (body.queryOffsetSeconds ?? 0),
        keptLabels: ["job"],
        leastSaving: 10,
        aggregatesUnread: isBlind || body.unread === "aggregate",
        dropsUnread: body.unread === "drop",
      },
    });
    return adviceViewOf(advice);
  }

  async #review(visitor: Visitor, body: z.infer<typeof reviewed>): Promise<ReviewedRules> {
    const stored = await findNamespace(storeOf(visitor), adviceNamespace);
    const text = withRules(stored, body.rules);
    // The text must be of the version that the preview names, or applying it would undo a change.
    const version = stored === undefined || stored.ruleSet.tombstoned ? 0 : stored.version;
    const preview = await this.#preview(
      visitor,
      { namespace: adviceNamespace, text },
      version,
      await timingOf(visitor, body),
    );
    const dryRun = await this.#try(visitor, {
      ...body,
      namespace: adviceNamespace,
      text,
      series: "",
    });
    return { text, preview, dryRun };
  }

  /**
   * A dry run of the editor's rules, on the typed series or else on those that arrive at an
   * aggregator.
   */
  async #try(visitor: Visitor, body: z.infer<typeof tried>): Promise<DryRunResult> {
    const files = [fileOf(body.namespace, body.text)];
    const isTyped = body.series.trim() !== "";
    const sample = isTyped ? undefined : await this.#sampler.sample(visitor.client);
    const series = isTyped ? textSource("series", body.series) : sample?.series;
    if (series === undefined) {
      const why =
        sample === undefined
          ? "No aggregator runs"
          : (sample.state.problem ?? "No series has arrived yet");
      throw new HttpError(409, `${why}. Paste some series, or a page of /metrics.`);
    }
    const result = await this.#dryRun(visitor, series, {
      files,
      prune: true,
      expressions: await expressionsOf(visitor, body.dashboards),
      ...(await timingOf(visitor, body)),
    });
    const gap =
      sample?.state.isListening === true
        ? "series that are yet to arrive, as the console is still listening."
        : sample?.state.problem;
    const missing = gap === undefined ? [] : [{ kind: "missing-series" as const, message: gap }];
    return { ...result, unchecked: [...missing, ...result.unchecked] };
  }

  async #dryRun(
    visitor: Visitor,
    series: TextSource,
    request: Pick<
      DryRunRequest,
      "files" | "prune" | "expressions" | "queryOffsetMillis" | "scrapeIntervalMillis"
    >,
  ): Promise<DryRunResult> {
    const store = storeOf(visitor);
    return await dryRun({
      ...request,
      stored: await readStoredRules(store),
      validation: store.validation,
      settings: await this.#settings(visitor),
      sources: { texts: [series] },
      maxIds: shownIds,
      nowMillis: this.#options.now(),
    });
  }

  async #settings({ client }: Visitor): Promise<AggregatorSettings> {
    const { tls, signal } = this.#options;
    return await aggregatorSettings(
      {},
      {
        urls: async () => (await findInstances(client)).instances.map(({ url }) => url),
        statusOf: async (url) => await readInstanceStatus(url, { tls: await tls(), signal }),
        signal,
      },
    );
  }
}

/** The stored readers and those in some files; undefined if there are neither. */
async function expressionsOf(
  { client }: Visitor,
  files: z.infer<typeof readers>["dashboards"],
): Promise<FoundExpressions | undefined> {
  const stored = await loadReaders(client).catch(ignoreDenial);
  if (files.length === 0 && stored?.sources.length === 0) return undefined;
  const given = await parseExpressions(files);
  if (stored !== undefined) return foundOf(stored, given);
  return { ...given, problems: [...given.problems, "the stored readers, which you may not read"] };
}

/** A refresh that finds the same expressions leaves the hash as it is. */
async function readersHashOf(visitor: Visitor): Promise<string> {
  return hash("sha256", JSON.stringify((await expressionsOf(visitor, [])) ?? null));
}

/** A role may be limited to the keys of its own namespaces. */
function ignoreDenial(error: unknown): undefined {
  if (codeOf(error) !== "permission-denied") throw error;
}

/** The editor holds a whole namespace, so a section that is missing has no rules. */
function fileOf(namespace: string, text: string): RuleFile {
  return withAllKinds(parseNamespaceRules(namespace, text));
}

/** The settings that differ from those with which the page begins. For the others, the stored ones count. */
async function timingOf(
  { client }: Visitor,
  stated: Pick<z.infer<typeof readers>, keyof typeof seconds>,
): Promise<ReaderTiming> {
  const { timing = {} } = (await loadReaders(client).catch(ignoreDenial)) ?? {};
  const { scrapeIntervalMillis = 1_000 * defaultScrapeSeconds, queryOffsetMillis = 0 } = timing;
  const { scrapeIntervalSeconds: scrape, queryOffsetSeconds: offset } = stated;
  const differs = (given: number | undefined, millis: number): given is number =>
    given !== undefined && given !== Math.ceil(millis / 1_000);
  return {
    ...(differs(scrape, scrapeIntervalMillis) && { scrapeIntervalMillis: 1_000 * scrape }),
    ...(differs(offset, queryOffsetMillis) && { queryOffsetMillis: 1_000 * offset }),
  };
}

function storeOf({ client }: Visitor): RuleStore {
  return new RuleStore(client);
}

async function textOf(visitor: Visitor, namespace: string): Promise<RuleText> {
  const stored = await findNamespace(storeOf(visitor), namespace);
  if (stored === undefined || stored.ruleSet.tombstoned) return { text: "", version: 0 };
  return { text: ruleText(stored), version: stored.version };
}
