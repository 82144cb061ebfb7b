/**
 * Reads query logs: Prometheus' `query_log_file`, and the log of a query frontend of Mimir or
 * Thanos.
 *
 * ```text
 * {"params":{"query":"sum(up)"},"ts":"…"}                                   Prometheus
 * ts=… caller=handler.go:430 msg="query stats" param_query="sum(up) > 0"    Mimir, Thanos; also as JSON
 * ```
 *
 * Prometheus logs only PromQL. A frontend logs every request, with each parameter as `param_NAME`
 * and repeated ones joined by commas (`formatQueryString` in their `transport/handler.go`).
 */
import { unescape } from "node:querystring";
import { createInterface } from "node:readline";
import type { Readable } from "node:stream";
import { parseFields, toFields } from "@quorate/platform";
import { loggedPlace, type PlacedExpression } from "@quorate/rule-tools";
import { listingComment } from "../series/prometheus.ts";
import { counted } from "../text/counted.ts";

const maxQueries = 200_000;
const maxKinds = 4;
const quoted = /"(?:\\.|[^"\\])*"|'(?:\\.|[^'\\])*'|`[^`]*`/.source;
const logfmtField = /(?:^|\s)([^\s=]+)=("[^"\\]*(?:\\.[^"\\]*)*"|\S*)/g;

/** What a container runtime, `docker compose logs` and `kubectl logs` put before a line. */
const containerPrefix =
  /^(?:[\w.-]+ +\| |\[pod\/\S+\] )?(?:\d{4}-\d\d-\d\dT\S+ (?:std(?:out|err) [FP] )?)?/;
/** A runtime stores a line of over 16 KiB in parts, and marks all but the last with `P`. */
const runtimePart = /^\S+ (std(?:out|err)) ([FP]) (.*)/s;

interface Counted {
  readonly first: PlacedExpression;
  /** The kinds of log entry that had the query. */
  readonly kinds: string[];
  count: number;
}

/** Counts the different queries of several logs. */
export class LoggedQueries {
  #queries = new Map<string, Counted>();
  #isComplete = true;

  /** The number of queries that were read, including repeated ones. */
  count = 0;

  /**
   * The first occurrence of each query, ordered by frequency.
   *
   * A query recurs if two entries of one kind have it, even with other label values or ranges, as a
   * dashboard's variables give. One look can cause entries of two kinds, such as an instant and a
   * range query.
   */
  get expressions(): readonly PlacedExpression[] {
    const seen = new Set<string>();
    const recurring = new Set<string>();
    const all = this.#byFrequency().map(([text, each]) => ({ ...each, shape: shapeOf(text) }));
    for (const { shape, kinds, count } of all) {
      const keys = kinds.map((kind) => `${kind} ${shape}`);
      if (count > kinds.length || keys.some((key) => seen.has(key))) recurring.add(shape);
      for (const key of keys) seen.add(key);
    }
    return all.map(({ first, shape }) =>
      recurring.has(shape) ? first : { ...first, isLoggedOnce: true },
    );
  }

  get problems(): readonly string[] {
    return this.#isComplete
      ? []
      : [`${loggedPlace}: more than ${maxQueries} different queries; the rarest are left out`];
  }

  /**
   * @returns Why a part cannot be read, if so. The last line may be incomplete while it is written.
   */
  async read(file: string, input: Readable): Promise<string | undefined> {
    let line = 0;
    let firstWrong = 0;
    let lastWrong = 0;
    let wrongCount = 0;
    let queryCount = 0;
    const begun = new Map<string, string>();
    for await (const stored of createInterface({ input, crlfDelay: Infinity })) {
      line += 1;
      const [, stream = "", mark, part = stored] = runtimePart.exec(stored) ?? [];
      const record = (begun.get(stream) ?? "") + part;
      begun.set(stream, mark === "P" ? record : "");
      if (mark === "P") continue;
      const entry = entryOf(record);
      if (entry === undefined && record.trim() !== "") {
        firstWrong = firstWrong || line;
        lastWrong = line;
        wrongCount = wrongCount + 1;
      }
      for (const text of entry?.queries ?? []) {
        queryCount += 1;
        if (!text.startsWith(listingComment))
          this.#add({ file, line, place: loggedPlace, text }, entry?.kind ?? "");
      }
    }
    if (queryCount === 0) return `${file}: a log without queries`;
    if (lastWrong === line) wrongCount -= 1;
    if (wrongCount <= 0) return undefined;
    return `${file}:${firstWrong}: no entry of a query log (${counted(wrongCount, "such line")})`;
  }

  #add(first: PlacedExpression, kind: string): void {
    const known = this.#queries.get(first.text);
    if (known === undefined && this.#queries.size >= maxQueries) {
      this.#queries = new Map(this.#byFrequency().slice(0, maxQueries / 2));
      this.#isComplete = false;
    }
    const own = known ?? { first, kinds: [], count: 0 };
    this.#queries.set(first.text, own);
    own.count += 1;
    this.count += 1;
    if (!own.kinds.includes(kind) && own.kinds.length < maxKinds) own.kinds.push(kind);
  }

  #byFrequency(): [string, Counted][] {
    return [...this.#queries].sort(([, one], [, other]) => other.count - one.count);
  }
}

/** Whether a text begins like a query log. The first line of a rotated log may be incomplete. */
export function isQueryLog(beginning: string): boolean {
  return beginning.split("\n", 2).some((line) => entryOf(line) !== undefined);
}

/**
 * The queries of a line: none for another line of a frontend's log, and undefined for no line of a
 * log.
 */
function entryOf(
  line: string,
): { readonly kind: string; readonly queries: readonly string[] } | undefined {
  const fields = fieldsOf(line);
  const { query } = toFields(fields["params"]);
  if (typeof query === "string")
    return { kind: String(toFields(fields["httpRequest"])["path"]), queries: query ? [query] : [] };
  // Prometheus 3 writes `time` and `source`, into the same stream if it runs in a container.
  const { time, source, ts = time, caller = source, msg, path, status_code: status } = fields;
  const given = Object.entries(fields).filter(([name]) => selectingParameter.test(name));
  // A log store may have taken the time and the caller out of a line.
  const isOfFrontend = given.length > 0 && msg !== undefined;
  if (!isOfFrontend && (!/^\d{4}-/.test(String(ts)) || caller === undefined)) return undefined;
  const kind = `${String(msg)} ${String(path)}`;
  // A query that the frontend has rejected as malformed has read nothing.
  if (Number(status) === 400) return { kind, queries: [] };
  if (given.some(([, value]) => typeof value !== "string")) return undefined;
  const queries = given.flatMap(([name, value]) => queriesOf(name, String(value), fields));
  return { kind, queries: [...new Set(queries.filter(Boolean))] };
}

/**
 * The parameters of queries and exemplars, of series and labels, and of Mimir's cardinality API and
 * remote read.
 */
const selectingParameter = /^param_(?:query|match(?:\[\]|%5B%5D)?|selector|matchers_\d+)$/;

/** Translates a parameter into PromQL that needs the same of the series as its request does. */
function queriesOf(
  name: string,
  value: string,
  fields: ReturnType<typeof toFields>,
): readonly string[] {
  if (name === "param_query" || value === "") return [value];
  if (name.startsWith("param_matchers")) return [value.startsWith("{") ? value : `{${value}}`];
  const path = String(fields["path"]);
  const label = /\/label\/([^/]+)\/values$/.exec(path)?.[1];
  const listed = label === undefined ? fields["param_label_names[]"] : unescape(label);
  // A list of label names shows whatever labels there are, and so needs none of them.
  const names =
    typeof listed === "string"
      ? listed.split(",")
      : /\/label(?:s|_names)$/.test(path)
        ? []
        : undefined;
  const by = names?.map((each) => (/^\w+$/.test(each) ? each : JSON.stringify(each))).join(", ");
  const selectors = value.match(new RegExp(`(?:\\{(?:${quoted}|[^{}"'\`])*\\}|[^,{])+`, "g")) ?? [];
  return selectors.map((each) =>
    by === undefined ? `group without () (${each})` : `group by (${by}) (${each})`,
  );
}

/** A query without the values of its matchers and without its numbers. Metric names stay. */
function shapeOf(query: string): string {
  const values = new RegExp(
    `(__name__\\s*[=!]+~?\\s*(?:${quoted}))|([=~])\\s*(?:${quoted})|\\b\\d[\\w.]*|\\s+`,
    "g",
  );
  return query.replace(values, "$1$2");
}

/**
 * The fields of a line in JSON or logfmt, also as a container runtime stores it. A value that is
 * cut off is null.
 */
function fieldsOf(stored: string): ReturnType<typeof toFields> {
  const line = stored.replace(containerPrefix, "");
  if (line.trimStart().startsWith("{")) {
    const fields = parseFields(line);
    return typeof fields["log"] === "string" ? fieldsOf(fields["log"]) : fields;
  }
  return Object.fromEntries(
    [...line.matchAll(logfmtField)].map(([, name = "", value = ""]) => [
      name,
      value.startsWith('"') ? (parseFields(`{"text":${value}}`)["text"] ?? null) : value,
    ]),
  );
}
