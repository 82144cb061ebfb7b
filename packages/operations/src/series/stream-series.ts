import type { Cadence, FamilyTypes } from "@quorate/rule-tools";
import { parseSelector, RuleTextError, type SeriesSelector } from "@quorate/rules";
import { tlsOf } from "../aggregator/instance-status.ts";
import type { Context } from "../program/context.ts";
import { Failure } from "../program/failure.ts";
import { readText } from "../program/text-file.ts";
import { readArrivals } from "../series/aggregator.ts";
import { readPrometheus } from "../series/prometheus.ts";
import { readSeries } from "../series/read-series.ts";
import { checkSourceUrl, type RemoteSource } from "../series/remote-source.ts";
import { SeriesIntake, type SeriesVisitor } from "../series/series-intake.ts";

/** Flags that say where series come from. */
export interface SourceFlags {
  readonly series: readonly string[];
  readonly prometheus: string | undefined;
  readonly aggregator: string | undefined;
  readonly "listen-remote-write": string | undefined;
  readonly match: readonly string[];
  /** In milliseconds. */
  readonly for: number | undefined;
  readonly limit: number | undefined;
  readonly tenant: string | undefined;
  readonly "token-file": string | undefined;
}

/** What {@link streamSeries} has found, beside the series. */
export interface SeriesSummary {
  readonly count: number;
  /** All metadata, also what came after the series that it describes. */
  readonly types: FamilyTypes;
  /** Why series are missing, as sentences that are on standard error already. Empty if none are. */
  readonly gaps: readonly string[];
  /** Asks `--prometheus` when the samples of some metrics come. Other sources do not tell. */
  cadencesOf(names: Iterable<string>): Promise<ReadonlyMap<string, readonly Cadence[]>>;
}

/** Prometheus scrapes at least once a minute by default, and sends its metadata as often. */
const defaultListenMillis = 70_000;
const progressMillis = 2_000;

/**
 * Passes on each distinct series of all sources that are given, and keeps none. Progress goes to
 * standard error.
 *
 * @throws {@link Failure} if there are no sources, or no series.
 */
export async function streamSeries(
  context: Context,
  flags: SourceFlags,
  visit: SeriesVisitor,
): Promise<SeriesSummary> {
  const { output } = context;
  const options = { limit: flags.limit ?? 2_000_000, selector: selectorOf(flags.match) };
  const series = new SeriesIntake(options, visit);
  let shown = 0;
  const progress = setInterval(() => {
    if (series.count > shown) output.note(`${series.count} series so far`);
    shown = series.count;
  }, progressMillis);
  try {
    await readSources(context, flags, series);
  } finally {
    clearInterval(progress);
  }
  const gaps = [...series.gaps];
  for (const gap of gaps) output.note(gap);
  if (series.count === 0) throw new Failure("invalidInput", "There are no series: none came");
  const cadencesOf: SeriesSummary["cadencesOf"] = async (names) => {
    let read = 0;
    const timer = setInterval(
      () => output.note(`The scrapes of ${read} metrics so far`),
      progressMillis,
    );
    try {
      return (await series.cadences?.of(names, () => (read += 1))) ?? new Map();
    } finally {
      clearInterval(timer);
    }
  };
  return { count: series.count, types: series.types, gaps, cadencesOf };
}

/** A server with the credentials that the flags give. */
export async function remoteSource(
  { input, signal }: Context,
  { tenant, "token-file": tokenFile }: SourceFlags,
  url: string,
): Promise<RemoteSource> {
  const token =
    tokenFile === undefined ? undefined : (await readText(tokenFile, input)).text.trim();
  if (token !== undefined && !/^[!-~]+$/.test(token))
    throw new Failure("invalidInput", `Cannot use "${tokenFile}": expected one token in it`);
  return { url, tenant, token, signal };
}

async function readSources(
  context: Context,
  flags: SourceFlags,
  series: SeriesIntake,
): Promise<void> {
  const { output, signal } = context;
  const { prometheus, aggregator, "listen-remote-write": address } = flags;
  if (flags.series.length === 0 && (prometheus ?? aggregator ?? address) === undefined) {
    throw new Failure(
      "badArguments",
      "There are no series to try it on: expected --series FILE, --prometheus URL, --aggregator URL or " +
        "--listen-remote-write URL",
    );
  }
  if (prometheus !== undefined) checkSourceUrl("prometheus", prometheus, 9090);
  if (aggregator !== undefined) checkSourceUrl("aggregator", aggregator, 7206);
  const listenMillis = flags.for ?? defaultListenMillis;
  for (const path of flags.series) await readSeries(path, context.input, series);
  if (prometheus !== undefined)
    await readPrometheus(await remoteSource(context, flags, prometheus), series);
  if (aggregator !== undefined) {
    const tls = /^https:/i.test(aggregator) ? await tlsOf(context.globals) : undefined;
    const source = { ...(await remoteSource(context, flags, aggregator)), tls };
    output.note(`Listing the series that arrive within ${listenMillis / 1_000} s.`);
    await readArrivals(source, listenMillis, series);
  }
  if (address !== undefined) {
    const { receiveRemoteWrite } = await import("../series/remote-write.ts");
    const onListening = (url: string): void => {
      output.note(`Receiving on ${url}. Ctrl-C ends it and shows the result.`);
    };
    await receiveRemoteWrite({ url: address, listenMillis, signal, onListening }, series);
  }
}

/** What `--match` selects; undefined for all series. */
export function selectorOf(selectors: readonly string[]): SeriesSelector | undefined {
  try {
    return selectors.length === 0 ? undefined : parseSelector(selectors.join("\nor "));
  } catch (error) {
    if (!(error instanceof RuleTextError)) throw error;
    throw new Failure("badArguments", `--match: ${error.message}`, error);
  }
}
