/**
 * Fetches dashboards, library panels, alert rules and the rules of data sources through Grafana's
 * HTTP API. The role Viewer is enough.
 */
import { parseFields, toFields } from "@quorate/platform";
import { ExpressionFinder } from "@quorate/rule-tools";
import { OperationError } from "../io/operation-error.ts";
import { request } from "../io/http-request.ts";
import { listOf } from "../series/prometheus-forms.ts";
import { publicUrl, type RemoteSource, requestTo } from "../series/remote-source.ts";
import { readSourceRules } from "./grafana-sources.ts";
import {
  type FoundExpressions,
  type MayLack,
  skippedNote,
  unfetchedError,
} from "./read-expressions.ts";

const timeoutMillis = 60_000;
const requestsAtOnce = 4;
const progressStep = 500;
/** Reading ends once this many pages have failed, since Grafana itself then seems to be away. */
const missingMax = 8;
const optionalPaths = /^api\/(?:dashboards|library-elements|ruler)\b/;
const maxPages = 1_000;
/** The lists, each with the name and the value of its parameter for the size of a page. */
const lists = {
  dashboards: { path: "api/search", filter: { type: "dash-db" }, size: ["limit", 5_000] },
  panels: { path: "api/library-elements", filter: { kind: "1" }, size: ["perPage", 100] },
} as const;

/**
 * Reads all that the token may see. The `file` of an expression is the URL of its page in Grafana.
 * A page that Grafana does not have, or that may be lacking, becomes a problem that begins with its
 * URL.
 *
 * @param scraper - The URL of a Prometheus whose rules are read directly, and not as a data source's.
 * @throws {@link OperationError} if any other page cannot be fetched in spite of retries.
 */
export async function readGrafana(
  source: RemoteSource,
  mayLack?: MayLack,
  scraper?: string,
): Promise<FoundExpressions> {
  const base = publicUrl(source.url);
  const uids = [...(await list(source, lists.dashboards)).keys()].map(encodeURIComponent);
  // Older versions of Grafana do not show the data sources to a Viewer.
  const dataSources = listOf(await get(source, "api/datasources").catch(() => [])).map(toFields);
  const finder = new ExpressionFinder(undefined, typesOf(dataSources));
  const missing: string[] = [];
  const failures = new Map<string, OperationError>();
  /** Fetches the contents of one page, and returns a function that reads them. */
  const fetchPage = async (
    page: string,
    fetchAll: () => Promise<readonly unknown[]>,
  ): Promise<() => void> => {
    const values = await fetchAll().catch((error: unknown) => {
      if (!(error instanceof OperationError) || source.signal.aborted) throw error;
      if (error.code !== "not-found" && !mayLack?.(`${base}/${page}`))
        missing.push(`${base}/${page}: ${error.message}`);
      if (missing.length >= missingMax) throw unfetchedError(error.code, missing);
      failures.set(page, error);
      return [];
    });
    return () => values.forEach((value) => finder.readValue(`${base}/${page}`, value));
  };
  for (let first = 0; first < uids.length; first += requestsAtOnce) {
    const batch = uids
      .slice(first, first + requestsAtOnce)
      .map((uid) => fetchPage(`d/${uid}`, async () => [await dashboardOf(source, uid)]));
    for (const read of await Promise.all(batch)) read();
    if (first > 0 && first % progressStep === 0)
      source.onProgress?.(`${first} of ${uids.length} dashboards so far`);
  }
  // A Grafana that has none of its listed dashboards has not just deleted them.
  const gone = [...failures].filter(([page]) => !mayLack?.(`${base}/${page}`));
  if (missing.length === 0 && gone.length === uids.length)
    missing.push(...gone.slice(0, 1).map(([, { message }]) => message));
  const panels = async (): Promise<unknown[]> =>
    Array.from(await list(source, lists.panels), ([uid, { model }]) => ({ uid, model }));
  (await fetchPage("library-panels", panels))();
  (await fetchPage("alerting/list", () => ruleGroupsOf(source)))();
  if (missing.length > 0) throw unfetchedError("bad-response", missing);
  const problems = [
    ...Array.from(failures, ([page, { message }]) => `${base}/${page}: ${message}`),
    ...finder.problems.map((problem) =>
      problem
        .replace(":0: ", ": ")
        .replace(/in none of the files.*$/, "deleted, or hidden from the token"),
    ),
  ];
  const { expressions: rules, receivers } = await readSourceRules(source, dataSources, scraper);
  const expressions = [...finder.expressions, ...finder.fragments, ...rules];
  return { expressions, problems, warnings: [], receivers, ...skippedNote(finder, "Grafana") };
}

/** The type of each data source, by uid and by name. */
function typesOf(all: readonly ReturnType<typeof toFields>[]): ReadonlyMap<string, string> {
  return new Map(
    ["name", "uid"].flatMap((key) =>
      all.map((each) => [String(each[key]), String(each["type"])] as const),
    ),
  );
}

/**
 * For a dashboard in schema v2, Grafana 12 responds with 406, and names the path in its newer API.
 */
async function dashboardOf(source: RemoteSource, uid: string): Promise<unknown> {
  const path = `api/dashboards/uid/${uid}`;
  const { dashboard, message } = toFields(await get(source, path, {}, [200, 406]));
  if (dashboard) return dashboard;
  const [newer] =
    /apis\/dashboard\.grafana\.app\/\w+\/namespaces\/[\w-]+\/dashboards\//.exec(String(message)) ??
    [];
  const { spec } = toFields(newer && (await get(source, newer + uid)));
  if (spec) return spec;
  throw failure(source, path, "the response has no dashboard");
}

/** Unlike the provisioning API, this path is open to a Viewer. It has the rule groups by folder. */
async function ruleGroupsOf(source: RemoteSource): Promise<readonly unknown[]> {
  const path = "api/ruler/grafana/api/v1/rules";
  const folders = Object.values(toFields(await get(source, path)));
  if (folders.every(Array.isArray)) return folders;
  throw failure(source, path, "the response has no rule groups");
}

/** The items of all pages, by uid. */
async function list(
  source: RemoteSource,
  { path, filter, size: [sizeName, size] }: (typeof lists)[keyof typeof lists],
): Promise<ReadonlyMap<string, ReturnType<typeof toFields>>> {
  const found = new Map<string, ReturnType<typeof toFields>>();
  for (let page = 1; page <= maxPages; page += 1) {
    const body = await get(source, path, { ...filter, [sizeName]: `${size}`, page: `${page}` });
    const { elements = body, totalCount = 0 } = toFields(toFields(body)["result"]);
    if (!Array.isArray(elements)) throw failure(source, path, "the response is no list");
    // Permissions can empty a page that is not the last.
    if (elements.length === 0 && page * size >= Number(totalCount)) return found;
    const before = found.size;
    for (const item of elements.map(toFields)) found.set(String(item["uid"]), item);
    if (elements.length > 0 && found.size === before) break;
  }
  throw failure(source, path, "its pages repeat or do not end");
}

async function get(
  source: RemoteSource,
  path: string,
  parameters: Readonly<Record<string, string>> = {},
  statuses: readonly number[] = [200],
): Promise<unknown> {
  const sent = requestTo(source, path, Object.entries(parameters), timeoutMillis);
  const { status, body, redirection } = await request(sent);
  const isDenied = status === 401 || status === 403;
  const expected = isDenied ? "a token with the role Viewer" : "the API of Grafana";
  if (!statuses.includes(status))
    throw failure(
      source,
      path + redirection,
      `it responds with ${status}${status >= 429 ? "" : `, expected ${expected}`}`,
      // Grafana's own 404 is for a dashboard that was just deleted, or a feature that is off. A
      // proxy's is no JSON.
      status === 404 && optionalPaths.test(path) && "message" in parseFields(body)
        ? "not-found"
        : undefined,
    );
  try {
    return JSON.parse(body);
  } catch {
    throw failure(source, path + redirection, `the response is not JSON, expected ${expected}`);
  }
}

function failure(
  { url }: RemoteSource,
  path: string,
  problem: string,
  code: OperationError["code"] = "bad-response",
): OperationError {
  return new OperationError(code, `Cannot read ${publicUrl(url)}/${path}: ${problem}`);
}
