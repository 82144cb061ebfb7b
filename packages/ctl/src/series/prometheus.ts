import { parseFields, redactUrl } from "@quorate/platform";
import { prometheusMetric } from "@quorate/rules";
import type { Labels } from "@quorate/rule-tools";
import { Failure } from "../program/failure.ts";
import { request } from "../program/http-request.ts";
import type { SeriesSet } from "./series-set.ts";

/** Which series of a Prometheus to read. */
export interface PrometheusQuery {
  /** Address as in a browser, with a path if there is one; `user:password@` before the host. */
  readonly url: string;
  /** Selectors such as `{job="web"}`. None: all series. */
  readonly selectors: readonly string[];
  readonly limit: number;
  /** Unix milliseconds: series with samples since then. */
  readonly sinceMillis: number;
  readonly signal: AbortSignal;
}

/**
 * Reads series by Prometheus' HTTP API, which Thanos, Mimir and VictoriaMetrics have as well.
 *
 * @throws {@link Failure} with what the server says.
 */
export async function readPrometheus(query: PrometheusQuery, series: SeriesSet): Promise<void> {
  if (!URL.canParse(query.url)) {
    const example = "http://127.0.0.1:9090";
    const shown = redactUrl(query.url);
    throw new Failure("badArguments", `--prometheus is "${shown}": expected a URL: ${example}`);
  }
  const url = new URL(query.url);
  const { username, password } = url;
  url.username = "";
  url.password = "";
  url.pathname = `${url.pathname.replace(/\/$/, "")}/api/v1/series`;
  const selectors = query.selectors.length === 0 ? ['{__name__!=""}'] : query.selectors;
  for (const selector of selectors) url.searchParams.append("match[]", selector);
  url.searchParams.set("start", String(query.sinceMillis / 1_000));
  url.searchParams.set("limit", String(query.limit));
  const login = [username, password].map(decodeURIComponent).join(":");
  const headers = username === "" ? {} : { authorization: `Basic ${btoa(login)}` };
  const { status, body } = await request({ url, headers, signal: query.signal });
  const { data, error } = parseFields(body);
  if (!Array.isArray(data) || !data.every(isLabels)) {
    const problem =
      typeof error === "string" ? error : `it answers ${status}, expected the API of Prometheus`;
    throw new Failure("serverError", `Cannot read series from ${url.origin}: ${problem}`);
  }
  for (const labels of data) {
    series.add(prometheusMetric(Object.entries(labels).map(([name, value]) => ({ name, value }))));
  }
}

function isLabels(value: unknown): value is Labels {
  return (
    typeof value === "object" &&
    value !== null &&
    Object.values(value).every((each) => typeof each === "string")
  );
}
