/**
 * Lists series through Prometheus' HTTP API, which Thanos, Mimir and VictoriaMetrics have as well.
 *
 * `/api/v1/series` lists every series of the last hours, whatever time it is asked for. So this
 * file runs instant queries instead, all for the same timestamp. There is one query per metric
 * name, and a large metric is read in parts, which bounds the server's memory. Only a server that
 * counts queries lists the metrics that no known reader has by `/api/v1/series`.
 */
import { FingerprintSet } from "@quorate/encoding";
import { parseFields, toFields } from "@quorate/platform";
import { type LabelMatcher, prometheusMetric, type Tag } from "@quorate/rules";
import { parseDocument } from "yaml";
import { openRequest, request, type ResponseHead } from "../io/http-request.ts";
import { OperationError } from "../io/operation-error.ts";
import { Cadences } from "./cadences.ts";
import { JsonItems } from "./json-items.ts";
import { largeMetricsOf, type Part, partsOf } from "./metric-parts.ts";
import { listOf, selectorOfName } from "./prometheus-forms.ts";
import { countsQueries } from "./query-statistics.ts";
import { type RemoteSource, requestTo } from "./remote-source.ts";
import type { SeriesCollector } from "./series-collector.ts";

type Fields = ReturnType<typeof toFields>;
type Parameters = readonly (readonly [string, string])[];

/**
 * A comment that marks our own queries. In a query log they would otherwise seem to need every
 * label.
 */
export const listingComment = "# quoratectl lists series\n";

/** The request timeout is longer than Prometheus' own query timeout of two minutes. */
export const timeoutMillis = 150_000;
/** Has VictoriaMetrics' `status/tsdb` list as many metrics as it allows by default. */
export const mostMetrics = ["topN", "1000"] as const;
const queriesAtOnce = 3;
const failuresMax = 20;
/** How far back metric names are listed: longer than any lookback delta in use. */
const recentSeconds = 3_600;
const lookbackSeconds = 300;
const heldCharactersMax = 64 * 1024 * 1024;

/**
 * Reads the series that are live now, with the labels that remote write would send, and their
 * types.
 *
 * @param isOnlySource - Whether no other source can repeat a series. Repetitions are then looked
 *   for within each metric, and its fingerprints are forgotten once it is read.
 * @throws {@link OperationError} with the server's error message.
 */
export async function readPrometheus(
  source: RemoteSource,
  series: SeriesCollector,
  isOnlySource: boolean = false,
): Promise<void> {
  const seconds = source.atMillis === undefined ? await timeOf(source) : source.atMillis / 1_000;
  const metadata = toFields((await askIfServed(source, "metadata"))["data"]);
  for (const [family, entries] of Object.entries(metadata))
    for (const entry of Array.isArray(entries) ? entries : [])
      series.types.declare(family, String(toFields(entry)["type"]));
  // A server may warn of a missing `end`, and a warning could mean that the list is partial.
  const bounds = { start: String(seconds - recentSeconds), end: String(seconds) };
  const listed = await ask(source, "label/__name__/values", Object.entries(bounds));
  const names = Array.isArray(listed["data"]) ? listed["data"].map(String) : [];
  const external = await externalLabelsOf(source);
  series.externalLabels = external.map(({ name }) => name);
  const isCounted = await countsQueries(source).catch(() => false);
  // Without these counts, each metric is read by one query.
  const status = await statusOf(source, "tsdb", isCounted ? [mostMetrics] : []).catch(() =>
    toFields({}),
  );
  const large = largeMetricsOf(status);
  series.cadences = new Cadences(async (query) => {
    const { data } = await ask(source, "query", parametersOf(query, seconds));
    return toFields(data)["result"];
  });
  // Queries cannot select by external labels, so the collector applies those matchers.
  const alternatives = (series.selector?.alternatives ?? [[]]).map((matchers) =>
    matchers.filter(({ label }) => external.every(({ name }) => name !== label)),
  );
  const failed = new AbortController();
  const shared = { ...source, signal: AbortSignal.any([source.signal, failed.signal]) };
  const queue = names.values();
  let failures = 0;
  const readMetric = async (name: string): Promise<void> => {
    const selection = Object.entries({ "match[]": selectorOfName(name, []), ...bounds });
    const list = async (path: string): Promise<readonly string[]> =>
      listOf((await ask(shared, path, selection))["data"]).map(String);
    const isSpared = isCounted && name !== "up" && source.hasReader?.(name) !== true;
    // Only VictoriaMetrics has `totalSeries`. It streams the response to a query, and silently cuts
    // a long list of values, whose other series no part would have. But it limits `series`.
    const count = isSpared || status["totalSeries"] === undefined ? large.get(name) : undefined;
    const among = isOnlySource ? new FingerprintSet() : undefined;
    for (const part of count === undefined ? [[]] : await partsOf(count, list)) {
      if (series.isFull) return;
      const selectors = selectorsOf(name, alternatives, part);
      const listing = { seconds, external, part, among };
      if (isSpared) await readIndex(shared, selectors, listing, series);
      else await readVector(shared, selectors.join(" or "), listing, series);
    }
  };
  const work = async (): Promise<void> => {
    for (const name of queue) {
      if (selectorsOf(name, alternatives, []).length === 0 || series.isFull) continue;
      await readMetric(name).catch((error: unknown) => {
        // A server refuses the query for a very large metric, for example. Many failures are the
        // server's own.
        const isOwn = error instanceof OperationError && error.code === "bad-response";
        if (!isOwn || (failures += 1) > Math.min(failuresMax, names.length / 2)) throw error;
        series.gaps.add(`The series of ${name} are missing. ${error.message}`);
      });
    }
  };
  try {
    await Promise.all(Array.from({ length: queriesAtOnce }, work));
  } finally {
    failed.abort();
  }
}

/**
 * The response for a path below `/api/v1`; empty if the server does not have the path, or if the
 * credentials allow queries and not this path.
 *
 * @throws {@link OperationError}
 */
async function askIfServed(source: RemoteSource, path: string): Promise<Fields> {
  return (await askIfAllowed(source, path, [])) ?? {};
}

/**
 * The same response as {@link askIfServed}, but undefined if the credentials allow queries and not
 * this path.
 *
 * @throws {@link OperationError}
 */
export async function askIfAllowed(
  source: RemoteSource,
  path: string,
  parameters: Parameters,
): Promise<Fields | undefined> {
  const sent = requestTo(source, `api/v1/${path}`, parameters, timeoutMillis);
  const { body, ...head } = await request(sent);
  if (head.status === 404 || head.status === 501) return {};
  if (head.status !== 401 && head.status !== 403) return checked(source, head, body);
  // Credentials that are simply wrong fail here.
  await timeOf(source);
  return undefined;
}

/** The response for a path below `/api/v1`. @throws {@link OperationError} */
export async function ask(
  source: RemoteSource,
  path: string,
  parameters: Parameters,
): Promise<Fields> {
  await source.waitForTurn?.();
  const sent = requestTo(source, `api/v1/${path}`, parameters, timeoutMillis);
  const { body, ...head } = await request(sent);
  return checked(source, head, body);
}

/** The server's current time, in Unix seconds. */
async function timeOf(source: RemoteSource): Promise<number> {
  const { result } = toFields((await ask(source, "query", [["query", "vector(1)"]]))["data"]);
  const { value } = toFields(Array.isArray(result) ? result[0] : undefined);
  if (Array.isArray(value) && typeof value[0] === "number") return value[0];
  throw failure(source, "it does not evaluate vector(1), expected the API of Prometheus");
}

/**
 * Prometheus' external labels, which remote write adds but queries do not show. Empty for other
 * servers.
 */
export async function externalLabelsOf(source: RemoteSource): Promise<readonly Tag[]> {
  return Object.entries(toFields((await globalSettingsOf(source))["external_labels"]))
    .map(([name, value]) => ({ name, value: String(value) }))
    .filter(({ value }) => value !== "");
}

/**
 * The section `global` of Prometheus' configuration, with strings as values. Empty for other
 * servers.
 */
export async function globalSettingsOf(source: RemoteSource): Promise<Fields> {
  return toFields((await settingsOf(source))["global"]);
}

/** Prometheus' configuration, with strings as values. Empty for other servers. */
export async function settingsOf(source: RemoteSource): Promise<Fields> {
  const { yaml } = await statusOf(source, "config");
  return typeof yaml === "string"
    ? toFields(parseDocument(yaml, { schema: "failsafe" }).toJS())
    : {};
}

/** The data of a page of Prometheus' status. Empty if the server does not show that page. */
export async function statusOf(
  source: RemoteSource,
  page: string,
  parameters: Parameters = [],
): Promise<Fields> {
  const { body } = await request(
    requestTo(source, `api/v1/status/${page}`, parameters, timeoutMillis),
  );
  return toFields(parseFields(body)["data"]);
}

function parametersOf(query: string, seconds: number): Parameters {
  return Object.entries({ query: listingComment + query, time: String(seconds) });
}

/** The selectors of the chosen series in a part of a metric; none if its name is excluded. */
function selectorsOf(
  name: string,
  alternatives: readonly (readonly LabelMatcher[])[],
  part: Part,
): readonly string[] {
  return alternatives
    .filter((matchers) => matchers.every((each) => each.label !== "__name__" || each.matches(name)))
    .map((matchers) => selectorOfName(name, [...matchers, ...part]));
}

/** What {@link readVector} needs to know beside the query. */
interface Listing {
  readonly seconds: number;
  readonly external: readonly Tag[];
  readonly part: Part;
  readonly among: FingerprintSet | undefined;
}

/** Reads the series that VictoriaMetrics has had on a day, without touching their samples. */
async function readIndex(
  source: RemoteSource,
  selectors: readonly string[],
  { seconds, among }: Listing,
  series: SeriesCollector,
): Promise<void> {
  const { data } = await ask(source, "series", [
    ...selectors.map((selector) => ["match[]", selector] as const),
    ...Object.entries({ start: String(seconds - lookbackSeconds), end: String(seconds) }),
  ]);
  for (const each of listOf(data)) {
    if (series.isFull) return;
    series.add(prometheusMetric(labelsOf(toFields(each))), undefined, among);
  }
}

function labelsOf(metric: Fields): Tag[] {
  return Object.entries(metric).map(([name, value]) => ({ name, value: String(value) }));
}

async function readVector(
  source: RemoteSource,
  query: string,
  { seconds, external, part, among }: Listing,
  series: SeriesCollector,
): Promise<void> {
  await source.waitForTurn?.();
  const sent = requestTo(source, "api/v1/query", parametersOf(query, seconds), timeoutMillis);
  const { text, ...head } = await openRequest(sent);
  // {"data": {"result": [ITEM, …]}}
  const items = new JsonItems(3);
  for await (const piece of text) {
    for (const item of items.take(piece)) {
      const { metric, histogram } = parseFields(item);
      const own = toFields(metric);
      const labels = labelsOf(own);
      if (labels.length === 0) throw failure(source, `a result of ${query} has no labels`);
      series.cadences?.add(String(own["__name__"]), String(own["job"] ?? ""), labels, part);
      for (const label of external) if (own[label.name] === undefined) labels.push(label);
      series.add(
        prometheusMetric(labels),
        histogram === undefined ? undefined : "counter-histogram",
        among,
      );
    }
    if (series.isFull) return;
    if (items.size > heldCharactersMax) throw failure(source, `${query} gives no list of series`);
  }
  checked(source, head, items.rest);
}

/** The fields of a successful and whole response. @throws {@link OperationError} */
export function checked(
  source: RemoteSource,
  { status, redirection }: ResponseHead,
  body: string,
): Fields {
  const fields = parseFields(body);
  if (status === 200 && fields["status"] === "success") return whole(source, fields);
  const fail = (problem: string): OperationError => failure(source, problem, redirection);
  const { error, message } = fields;
  if (typeof error === "string") throw fail(error);
  if (status !== 401 && status !== 403)
    throw fail(`it responds with ${status}, expected the API of Prometheus`);
  const { sigv4, oauth2 } = source.reach ?? {};
  if ((sigv4 ?? oauth2) === undefined)
    throw fail(`it responds with ${status}, expected credentials`).withRemedy(
      source.remedy ?? "credentials",
    );
  const refused = sigv4 === undefined ? "the token of OAuth 2" : "the signature of SigV4";
  const told = (typeof message === "string" ? message : body).replace(/[\s\p{C}]+/gu, " ").trim();
  throw fail(`it responds with ${status} to ${refused}${told && `: ${told.slice(0, 500)}`}`);
}

/**
 * VictoriaMetrics marks a partial response. Prometheus, Thanos and Mimir warn of one in any words,
 * and only their remarks on the query itself begin with "PromQL". A Prometheus with `remote_read`
 * says "not implemented" whenever it lists labels. No parameter forbids a partial response, since
 * Google's API refuses those that it does not know.
 */
function whole({ url }: RemoteSource, fields: Fields): Fields {
  const warning = listOf(fields["warnings"]).find(
    (each) => !/^PromQL |^not implemented$/.test(String(each)),
  );
  if (warning === undefined && fields["isPartial"] !== true) return fields;
  const told = warning === undefined ? "" : ` (it warns: ${JSON.stringify(warning).slice(0, 300)})`;
  throw new OperationError(
    "unreachable",
    `Cannot read all data of ${new URL(url).origin}: its response is partial${told}; try again when all its stores respond`,
  );
}

function failure({ url }: RemoteSource, problem: string, redirection: string = ""): OperationError {
  return new OperationError(
    "bad-response",
    `Cannot read from ${new URL(url).origin}${redirection}: ${problem}`,
  );
}
