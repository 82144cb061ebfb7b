/** Reads the rules that Grafana's data sources evaluate themselves, through Grafana. */
import { parseFields, type toFields } from "@quorate/platform";
import type { PlacedExpression } from "@quorate/rule-tools";
import { request } from "../io/http-request.ts";
import { OperationError } from "../io/operation-error.ts";
import { checked } from "../series/prometheus.ts";
import { publicUrl, type RemoteSource, requestTo } from "../series/remote-source.ts";
import { expressionsOf, withoutAlerts } from "./loaded-rules.ts";
import type { Receiver } from "./read-expressions.ts";

/** The path below Grafana's address at which each data source has its page. */
export const dataSourcePages = "/connections/datasources/edit/";

const timeoutMillis = 60_000;
const requestsAtOnce = 4;
/** The statuses of a data source, or of a Grafana, that has no API for rules. */
const unserved: ReadonlySet<number> = new Set([404, 501]);

/** The rules of some data sources. */
interface SourceRules {
  readonly expressions: readonly PlacedExpression[];
  readonly receivers: readonly Receiver[];
}

/**
 * The `file` of an expression is its data source's page in Grafana. A data source that fails stops
 * nothing, since most Grafanas have a dead one: it becomes a receiver whose rules were not seen.
 *
 * @param all - The items of `api/datasources`.
 * @param scraper - The URL of a Prometheus whose rules are read directly.
 */
export async function readSourceRules(
  grafana: RemoteSource,
  all: readonly ReturnType<typeof toFields>[],
  scraper?: string,
): Promise<SourceRules> {
  const own = all.filter(
    ({ type, url }) =>
      /prometheus(?:-datasource)?$|^victoriametrics-(?:metrics-)?datasource$/.test(String(type)) &&
      (scraper === undefined || addressOf(url) !== publicUrl(scraper)),
  );
  const parts: SourceRules[] = [];
  for (let first = 0; first < own.length; first += requestsAtOnce) {
    const batch = own.slice(first, first + requestsAtOnce);
    parts.push(...(await Promise.all(batch.map((each) => rulesOf(grafana, each)))));
  }
  return {
    expressions: parts.flatMap(({ expressions }) => expressions),
    receivers: parts.flatMap(({ receivers }) => receivers),
  };
}

async function rulesOf(
  grafana: RemoteSource,
  { uid, name, type, url }: ReturnType<typeof toFields>,
): Promise<SourceRules> {
  const id = encodeURIComponent(String(uid));
  const page = `${publicUrl(grafana.url)}${dataSourcePages}${id}`;
  // Grafana's own route for rules knows only the types of Prometheus.
  const route = String(type).includes("prometheus") ? "prometheus" : "datasources/proxy/uid";
  const path = `api/${route}/${id}/api/v1/rules`;
  const { onRetry: _never, ...sent } = requestTo(grafana, path, withoutAlerts, timeoutMillis);
  try {
    const { body, ...head } = await request(sent);
    if (unserved.has(head.status)) return { expressions: [], receivers: [] };
    const { message = "no JSON" } = parseFields(body);
    if (head.status !== 200)
      throw new OperationError(
        "bad-response",
        `status ${head.status}, ${String(message).slice(0, 200)}`,
      );
    return {
      expressions: expressionsOf(checked(grafana, head, body), page),
      receivers: [{ url: addressOf(url) ?? page, isNamed: false }],
    };
  } catch (error) {
    if (!(error instanceof OperationError) || grafana.signal.aborted) throw error;
    const problem = `Grafana's data source ${JSON.stringify(name)} fails (${error.message})`;
    return { expressions: [], receivers: [{ url: page, isNamed: false, problem }] };
  }
}

function addressOf(url: unknown): string | undefined {
  return typeof url === "string" && /^https?:/.test(url) && URL.canParse(url)
    ? publicUrl(url)
    : undefined;
}
