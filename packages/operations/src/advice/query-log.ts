/**
 * Reads query logs: Prometheus' `query_log_file`, and the log of a query frontend of Mimir or Thanos.
 *
 * ```text
 * {"params":{"query":"sum(up)"},"ts":"…"}                                   Prometheus
 * ts=… caller=handler.go:430 msg="query stats" param_query="sum(up) > 0"    Mimir, Thanos; also as JSON
 * ```
 */
import { createInterface } from "node:readline";
import type { Readable } from "node:stream";
import { parseFields, toFields } from "@quorate/platform";
import type { PlacedExpression } from "@quorate/rule-tools";
import { listingComment } from "../series/prometheus.ts";
import { counted } from "../text/index.ts";

/** The `place` of the expressions from a query log. */
export const loggedPlace = "query log";
/** The end of the problem which says that rare queries were left out. */
export const tooManyQueries = "different queries; the rarest are left out";

const maxQueries = 200_000;
const logfmtField = /(?:^|\s)([^\s=]+)=("[^"\\]*(?:\\.[^"\\]*)*"|\S*)/g;

/** Counts the different queries of several logs. */
export class LoggedQueries {
  #queries = new Map<string, { readonly first: PlacedExpression; count: number }>();
  #isComplete = true;

  get size(): number {
    return this.#queries.size;
  }

  /** The first occurrence of each query, ordered by frequency. */
  get expressions(): readonly PlacedExpression[] {
    return this.#byFrequency().map(([, { first }]) => first);
  }

  get problems(): readonly string[] {
    return this.#isComplete ? [] : [`${loggedPlace}: more than ${maxQueries} ${tooManyQueries}`];
  }

  /** @returns Why a part cannot be read, if so. The last line may be incomplete while it is written. */
  async read(file: string, input: Readable): Promise<string | undefined> {
    let [line, firstWrong, lastWrong, wrongCount, queryCount] = [0, 0, 0, 0, 0];
    for await (const record of createInterface({ input, crlfDelay: Infinity })) {
      line += 1;
      const text = queryOf(record);
      if (text === undefined && record.trim() !== "")
        [firstWrong, lastWrong, wrongCount] = [firstWrong || line, line, wrongCount + 1];
      if (!text) continue;
      queryCount += 1;
      if (!text.startsWith(listingComment)) this.#add({ file, line, place: loggedPlace, text });
    }
    if (queryCount === 0) return `${file}: a log without queries`;
    if (lastWrong === line) wrongCount -= 1;
    if (wrongCount <= 0) return undefined;
    return `${file}:${firstWrong}: no entry of a query log (${counted(wrongCount, "such line")})`;
  }

  #add(first: PlacedExpression): void {
    const known = this.#queries.get(first.text);
    if (known === undefined && this.size >= maxQueries) {
      this.#queries = new Map(this.#byFrequency().slice(0, maxQueries / 2));
      this.#isComplete = false;
    }
    if (known === undefined) this.#queries.set(first.text, { first, count: 1 });
    else known.count += 1;
  }

  #byFrequency(): [string, { readonly first: PlacedExpression; count: number }][] {
    return [...this.#queries].sort(([, one], [, other]) => other.count - one.count);
  }
}

/** Whether a text begins like a query log. The first line of a rotated log may be incomplete. */
export function isQueryLog(beginning: string): boolean {
  return beginning.split("\n", 2).some((line) => queryOf(line) !== undefined);
}

/** The query of a line; empty for another line of a frontend's log, and undefined for no line of a log. */
function queryOf(line: string): string | undefined {
  const fields = fieldsOf(line);
  const { query } = toFields(fields["params"]);
  if (typeof query === "string") return query;
  const { ts, caller, param_query: logged = "", status_code: status } = fields;
  if (!/^\d{4}-/.test(String(ts)) || caller === undefined) return undefined;
  // A query that the frontend has rejected as malformed has read nothing.
  if (Number(status) === 400) return "";
  return typeof logged === "string" ? logged : undefined;
}

/** The fields of a line in JSON or logfmt, also as a container runtime stores it. A value that is cut off is null. */
function fieldsOf(stored: string): ReturnType<typeof toFields> {
  const line = stored.replace(/^\S+ std(?:out|err) [FP] /, "");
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
