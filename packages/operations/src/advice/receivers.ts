/**
 * The receivers: the stores to which a scraper writes, and whose readers a saving must not harm.
 */
import { toFields } from "@quorate/platform";
import { listOf } from "../series/prometheus-forms.ts";
import { ask, askIfAllowed, listingComment, settingsOf } from "../series/prometheus.ts";
import { publicUrl, type RemoteSource } from "../series/remote-source.ts";
import { counted } from "../text/counted.ts";
import { expressionsOf, withoutAlerts } from "./loaded-rules.ts";
import type { FoundExpressions, Receiver } from "./read-expressions.ts";

/** What is known of the rules at the receivers. */
interface ReceiverSight {
  /** Whether some receiver has listed its rules, and none is known that has not. */
  readonly isComplete: boolean;
  /** One sentence for each receiver whose rules were not seen, with what to do. */
  readonly unseen: readonly string[];
}

/** The port on which an aggregator takes remote write by default. */
const aggregatorPort = "7206";

/**
 * Reads the alerts and recording rules of a Prometheus, Mimir, Thanos, vmalert, or of the vmalert
 * behind a VictoriaMetrics. A store that answers queries and lists no rules has a `problem`.
 *
 * @throws {@link OperationError} if it fails, refuses the credentials, or is no such store.
 */
export async function readReceiver(source: RemoteSource): Promise<FoundExpressions> {
  const url = publicUrl(source.url);
  const response = await askIfAllowed(source, "rules", withoutAlerts);
  const hasRules = response?.["data"] !== undefined;
  // A wrong path has no rules either.
  if (!hasRules) await ask(source, "query", [["query", "vector(1)"]]);
  const expressions = expressionsOf(response ?? {}, url);
  const problem = `it lists no rules${response === undefined ? " for these credentials" : ""}`;
  // Without `-vmalert.proxyURL`, VictoriaMetrics responds with an empty list of its own.
  const hint =
    expressions.length > 0 ? "" : " If a vmalert queries it, give that as a --receiver too.";
  return {
    expressions,
    notes: hasRules
      ? [`The receiver ${url} lists ${counted(expressions.length, "rule")}.${hint}`]
      : [],
    problems: [],
    warnings: [],
    receivers: [{ url, isNamed: true, ...(!hasRules && { problem }) }],
  };
}

/**
 * Compares the remote writes in a scraper's configuration with the receivers whose rules were read.
 * An aggregator of ours is no receiver, nor is one whose URL is set aside. No request goes to an
 * address of the configuration.
 */
export async function receiverSight(
  scraper: RemoteSource | undefined,
  found: Pick<FoundExpressions, "receivers" | "setAside" | "aggregators"> | undefined,
): Promise<ReceiverSight> {
  const { receivers = [], setAside = [], aggregators = [] } = found ?? {};
  const counts = (url: string): boolean =>
    !setAside.some((each) => each.replace(/\/$/, "") === url);
  const writes = scraper === undefined ? [] : await writesOf(scraper);
  const ours = scraper && writes.length > 0 ? await scrapedAggregators(scraper) : [];
  const hosts = [...ours, ...aggregators.map((url) => URL.parse(url)?.host)];
  const direct = writes.filter(
    ({ host, port }) => port !== aggregatorPort && !hosts.includes(host),
  );
  const { open, spare } = pair(
    direct.map(({ href }) => publicUrl(href)),
    receivers,
  );
  const lacking = open.filter(counts);
  // A cluster takes writes and queries at different hosts, so the user's word counts for those. One
  // of them may be the store behind an aggregator.
  const named = spare.filter(({ isNamed }) => isNamed).length;
  const elsewhere = Math.max(0, named - Number(direct.length < writes.length));
  const unmatched = lacking.length > elsewhere ? lacking : [];
  const silent = receivers.filter(({ url, problem }) => problem !== undefined && counts(url));
  const doubt = named > 0 ? "may not have been read" : "were not read";
  const unseen = [
    ...unmatched.map(
      (url) =>
        `The rules of the receiver ${url} ${doubt}, and its alerts may need what is saved here. ` +
        `Give its query API with --receiver, or if it has no rules: --set-aside ${url}`,
    ),
    ...silent.map(
      ({ url, problem = "" }) =>
        `The rules of ${url} were not read: ${problem}. ` +
        `If it has none, or if they are among the other readers: --set-aside ${url}`,
    ),
  ];
  const isAnyRead = receivers.some(
    (each) =>
      each.problem === undefined && (each.isNamed || spare.every(({ url }) => url !== each.url)),
  );
  return { isComplete: isAnyRead && unseen.length === 0, unseen };
}

/**
 * Gives each remote write a receiver on its host, first those whose path its own continues.
 *
 * @returns The writes and the receivers that are left over.
 */
function pair(
  writes: readonly string[],
  receivers: readonly Receiver[],
): { readonly open: readonly string[]; readonly spare: readonly Receiver[] } {
  const spare = receivers
    .toSorted((one, other) => Number(other.isNamed) - Number(one.isNamed))
    .filter(({ url }, at, all) => all.findIndex((each) => each.url === url) === at);
  const takes = (fits: (receiver: Receiver) => boolean): boolean => {
    const at = spare.findIndex(fits);
    if (at >= 0) spare.splice(at, 1);
    return at >= 0;
  };
  const open = writes
    .filter((write) => !takes(({ url }) => write.startsWith(`${url}/`)))
    .filter((write) => !takes(({ url }) => URL.parse(url)?.origin === new URL(write).origin));
  return { open, spare };
}

/** The URLs to which a Prometheus writes, once for each tenant. */
async function writesOf(scraper: RemoteSource): Promise<readonly URL[]> {
  const writes = new Map<string, URL>();
  for (const each of listOf((await settingsOf(scraper))["remote_write"]).map(toFields)) {
    const url = URL.parse(String(each["url"]));
    const tenant = [url?.href, each["headers"], toFields(each["basic_auth"])["username"]];
    if (url !== null) writes.set(JSON.stringify(tenant), url);
  }
  return [...writes.values()];
}

/** The addresses of the aggregators that a Prometheus scrapes. */
async function scrapedAggregators(scraper: RemoteSource): Promise<readonly string[]> {
  const query = `${listingComment}group by (instance) (quorate_aggregator_samples_total)`;
  // A Prometheus in agent mode answers no query.
  const { data } = await ask(scraper, "query", [["query", query]]).catch(() => toFields({}));
  return listOf(toFields(data)["result"]).map((each) =>
    String(toFields(toFields(each)["metric"])["instance"]),
  );
}
