/**
 * Gathers the facts about the members of a cluster.
 *
 * The member list gives names and URLs. Everything else comes from each member's `/metrics`, which
 * needs neither a quorum nor a user. If the list cannot be read (without a quorum nobody can sign
 * in), the client's endpoints are scraped, and their metrics give the IDs of the other members.
 */
import { type Client, ServerError } from "@quorate/client";
import { redactUrl } from "@quorate/platform";
import { failureReason } from "../io/failure-reason.ts";
import {
  askAnyEndpoint,
  callOptionsOf,
  type RequestOptions,
  failureCode,
  requestPath,
  timeoutOf,
} from "../io/remote-calls.ts";
import { ListeningCheck } from "./listening-check.ts";
import { type MemberMetrics, toMemberMetrics } from "./member-metrics.ts";
import { MetricsPage } from "./metrics-page.ts";

/** A member with its metrics, or with the reason why they could not be read. */
export interface MemberFacts {
  /** The member ID in hexadecimal. */
  readonly id: string;
  /** The member's name; empty if it has never started, or if the member list could not be read. */
  readonly name: string;
  readonly clientUrls: readonly string[];
  readonly peerUrls: readonly string[];
  readonly isLearner: boolean;
  readonly isLeader: boolean;
  /** Whether the member's metrics could be read from this host. */
  readonly isReachable: boolean;
  /** Why the metrics could not be read. */
  readonly error?: string;
  /**
   * The kind of that error: `slow` if the member accepts connections but has not responded in time,
   * `late` if it has done neither, the reason of a process that stands by, or else Node's code,
   * such as `ECONNREFUSED`.
   */
  readonly errorCode?: string;
  /**
   * Whether the member is known to run: it has responded, or a member that responded is connected
   * to it.
   */
  readonly isRunning: boolean;
  /** The URL at which the metrics were read. */
  readonly url?: string;
  readonly metrics?: MemberMetrics;
  /** Number of entries that some member knows to be committed, and this one has not applied. */
  readonly lagEntries?: number;
  /** How far the member's clock is ahead of this host's, give or take `errorMillis`. */
  readonly clock?: { readonly offsetMillis: number; readonly errorMillis: number };
}

/** The members of a cluster. */
export interface ClusterFacts {
  /** The members, sorted by name. Empty if no endpoint responds. */
  readonly members: readonly MemberFacts[];
  /** Why the member list could not be read. */
  readonly listError?: string;
  /** Endpoints of the client whose metrics could not be read. */
  readonly unreachableEndpoints: readonly (Failure & { readonly url: string })[];
  /**
   * Endpoints that belong to another cluster: they know none of the listed members. @default none
   */
  readonly foreignEndpoints?: readonly string[];
  /** The processes that run no member, and wait. @default none */
  readonly standbys?: readonly StandbyFacts[];
}

/** A process with `--join` that runs no member. */
export interface StandbyFacts {
  readonly url: string;
  /** The label of `quorate_standing_by`. */
  readonly reason: string;
  /** Why, in the process' own words. */
  readonly message: string;
}

type Failure = Pick<MemberFacts, "errorCode"> & { readonly error: string };

type Listed = Pick<MemberFacts, "id" | "name" | "clientUrls" | "peerUrls" | "isLearner">;

interface Scrape extends Pick<MemberFacts, "metrics" | "clock"> {
  readonly url: string;
  readonly failure?: Failure;
  readonly standby?: StandbyFacts;
}

interface MemberList {
  readonly members: readonly Listed[];
  /** The ID of the member that sent the list. */
  readonly senderId?: string;
  readonly error?: string;
}

/** The limit on how many of a member's advertised client URLs are scraped. */
const maxUrlsOfMember = 4;

/**
 * Reads the member list, and scrapes every member. Takes at most twice `timeoutMillis`, if that is
 * given.
 *
 * @param metricsUrls - Further URLs at which members serve `/metrics`.
 * @throws Only the reason of `options.signal`.
 */
export async function readMemberFacts(
  client: Client,
  options: RequestOptions = {},
  metricsUrls: readonly string[] = [],
): Promise<ClusterFacts> {
  const isSecure = options.tls !== undefined || client.hasCertificate;
  const endpoints = client.endpoints.map((endpoint) => toUrl(endpoint, isSecure));
  const list = await readList(client, options);
  const advertised = list.members.flatMap(({ clientUrls }) => clientUrls.slice(0, maxUrlsOfMember));
  // All members are scraped at the same moment, so that their Raft indexes can be compared.
  const urls = [...new Set([...endpoints, ...advertised, ...metricsUrls])];
  const scrapes = await Promise.all(urls.map((url) => scrape(url, options)));
  options.signal?.throwIfAborted();
  const listed = list.error === undefined ? list.members : membersKnownTo(scrapes);
  const isListed = (id: string): boolean => listed.some((member) => member.id === id);
  const foreignEndpoints = scrapes.flatMap(({ url, metrics }) =>
    metrics && endpoints.includes(url) && ![metrics.id, ...metrics.knownMemberIds].some(isListed)
      ? redactUrl(url)
      : [],
  );
  const standbys = scrapes.flatMap(({ standby }) => standby ?? []);
  return {
    ...(standbys.length > 0 && { standbys }),
    ...(foreignEndpoints.length > 0 && { foreignEndpoints }),
    members: listed
      .map((member) => toFacts(member, listed, scrapes, list.senderId))
      .sort((one, other) => one.name.localeCompare(other.name) || one.id.localeCompare(other.id)),
    ...(list.error !== undefined && { listError: list.error }),
    unreachableEndpoints: scrapes.flatMap(({ url, failure }) =>
      failure !== undefined && endpoints.includes(url) ? [{ url: redactUrl(url), ...failure }] : [],
    ),
  };
}

/**
 * Scrapes members. Endpoints that fail are left out of the result.
 *
 * @param endpoints - URLs, or `host:port`, which means HTTPS if `options.tls` is set.
 */
export async function readMetrics(
  endpoints: readonly string[],
  options: RequestOptions,
): Promise<readonly MemberMetrics[]> {
  const urls = new Set(endpoints.map((endpoint) => toUrl(endpoint, options.tls !== undefined)));
  const scrapes = await Promise.all([...urls].map((url) => scrape(url, options)));
  return scrapes.flatMap(({ metrics }) => metrics ?? []);
}

function toUrl(endpoint: string, isSecure: boolean): string {
  if (/^(https?|unixs?):/.test(endpoint)) return endpoint.replace(/\/$/, "");
  return `${isSecure ? "https" : "http"}://${endpoint}`;
}

async function readList(client: Client, options: RequestOptions): Promise<MemberList> {
  // This first call also connects and signs in, so by default it keeps the client's own, longer
  // limits.
  const asked = await askAnyEndpoint(client, options, ({ deadlineMillis: _limit, ...call }) =>
    client.cluster.memberList(
      { linearizable: false },
      { ...(options.timeoutMillis !== undefined && callOptionsOf(options)), ...call },
    ),
  );
  if ("errors" in asked) {
    const rejection = asked.errors.find((error) => error instanceof ServerError);
    return { members: [], error: failureReason(rejection ?? asked.errors[0]) };
  }
  const { header, members } = asked.response;
  return {
    members: members.map(({ id, name, clientUrls, peerUrls, isLearner }) => {
      return { id: id.toString(16), name, clientUrls, peerUrls, isLearner };
    }),
    ...(header !== undefined && { senderId: header.memberId.toString(16) }),
  };
}

async function scrape(url: string, options: RequestOptions): Promise<Scrape> {
  const failed = (error: string, errorCode?: string): Scrape => {
    return { url, failure: { error, ...(errorCode !== undefined && { errorCode }) } };
  };
  if (!/^(https?|unix):/.test(url)) return failed(`Cannot read metrics at ${url}: not HTTP`);
  const { now = Date.now } = options;
  using listening = new ListeningCheck(url, timeoutOf(options) / 2);
  try {
    const beginMillis = now();
    const { status, body } = await requestPath(url, "metrics", options);
    const endMillis = now();
    const page = new MetricsPage(status === 200 ? body : "");
    const [reason] = page.labels("quorate_standing_by", "reason");
    if (reason !== undefined) {
      const message = (await requestPath(url, "readyz", options)).body.trim();
      const standby = { url: redactUrl(url), reason, message };
      return { ...failed(`${standby.url} stands by: ${message}`, reason), standby };
    }
    const metrics = toMemberMetrics(page);
    if (metrics === undefined)
      return failed(`${redactUrl(url)}/metrics responds with ${status}, not as a member`);
    if (metrics.nowMillis === undefined) return { url, metrics };
    const errorMillis = Math.ceil((endMillis - beginMillis) / 2);
    const offsetMillis = metrics.nowMillis - beginMillis - errorMillis;
    return { url, metrics, clock: { offsetMillis, errorMillis } };
  } catch (error) {
    const code = failureCode(error);
    if (code !== "late" || !listening.isAccepted) return failed(failureReason(error), code);
    const reason = "it accepts connections, but it has not responded in time";
    return failed(`Cannot reach ${new URL(url).origin}: ${reason}`, "slow");
  }
}

function membersKnownTo(scrapes: readonly Scrape[]): readonly Listed[] {
  const ids = scrapes.flatMap(({ metrics }) =>
    metrics === undefined ? [] : [metrics.id, ...metrics.knownMemberIds],
  );
  return [...new Set(ids)].map((id) => {
    const own = scrapes.filter(({ metrics }) => metrics?.id === id);
    const isLearner = own[0]?.metrics?.isLearner ?? false;
    return { id, name: "", clientUrls: own.map(({ url }) => url), peerUrls: [], isLearner };
  });
}

function toFacts(
  member: Listed,
  all: readonly Listed[],
  scrapes: readonly Scrape[],
  senderId: string | undefined,
): MemberFacts {
  const scraped = scrapes.flatMap(({ metrics }) =>
    metrics !== undefined && all.some(({ id }) => id === metrics.id) ? [metrics] : [],
  );
  const { url, metrics, clock } = scrapes.find((each) => each.metrics?.id === member.id) ?? {};
  if (url === undefined || metrics === undefined) {
    const isConnected = scraped.some((other) => other.connectedMemberIds.includes(member.id));
    const isRunning = isConnected || senderId === member.id;
    const failure = whyUnreachable(member, scrapes);
    return { ...member, isLeader: false, isReachable: false, ...failure, isRunning };
  }
  const commitIndex = Math.max(...scraped.map((each) => each.commitIndex ?? 0));
  const { appliedIndex, isLeader } = metrics;
  return {
    ...member,
    isLeader,
    isReachable: true,
    isRunning: true,
    url: redactUrl(url),
    metrics,
    ...(appliedIndex !== undefined && { lagEntries: Math.max(0, commitIndex - appliedIndex) }),
    ...(clock !== undefined && { clock }),
  };
}

function whyUnreachable({ clientUrls, peerUrls }: Listed, scrapes: readonly Scrape[]): Failure {
  const tried = scrapes.find(({ url }) => clientUrls.includes(url));
  if (tried !== undefined)
    return tried.failure ?? { error: `Another member responds at ${redactUrl(tried.url)}` };
  return peerUrls.length === 0
    ? { error: "No endpoint that responds is this member" }
    : { error: "It has never started" };
}
