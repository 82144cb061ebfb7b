/**
 * What can be learned about the members of a cluster, as plain data.
 *
 * The member list gives names and URLs; all else comes from each member's `/metrics`, which needs
 * neither a quorum nor a user. Without the list, as when nobody can sign in for want of a quorum, the
 * client's endpoints are asked, and their metrics name the ids of the others.
 */
import type { Client } from "@quorate/client";
import { redactUrl } from "@quorate/platform";
import { type MemberMetrics, toMemberMetrics } from "./member-metrics.ts";
import { MetricsPage } from "./metrics-page.ts";
import { askAny, callOf, get, type Reach, whyNot } from "./reach.ts";

/** A member, and what it says or why it says nothing. */
export interface MemberFacts {
  /** In hex. */
  readonly id: string;
  /** Empty if it has never started, or if there is no member list. */
  readonly name: string;
  readonly clientUrls: readonly string[];
  readonly peerUrls: readonly string[];
  readonly isLearner: boolean;
  readonly isLeader: boolean;
  /** Whether its metrics could be read from here. */
  readonly isReachable: boolean;
  /** Why they could not. */
  readonly error?: string;
  /** Whether it is known to run: it has responded, or one that has is connected to it. */
  readonly isRunning: boolean;
  /** Where its metrics were read. */
  readonly url?: string;
  readonly metrics?: MemberMetrics;
  /** Entries that another member knows to be committed, and this one has not applied. */
  readonly lagEntries?: number;
  /** How far its clock is ahead of this host's, give or take `errorMillis`. */
  readonly clock?: { readonly offsetMillis: number; readonly errorMillis: number };
}

/** The members of a cluster. */
export interface ClusterFacts {
  /** In the order of their names. Empty if no endpoint responds. */
  readonly members: readonly MemberFacts[];
  /** Why the member list could not be read. */
  readonly listError?: string;
  /** Endpoints of the client whose metrics could not be read. */
  readonly silentEndpoints: readonly { readonly url: string; readonly error: string }[];
  /** Endpoints whose members know none of the listed ones. @default none */
  readonly foreignEndpoints?: readonly string[];
}

type Listed = Pick<MemberFacts, "id" | "name" | "clientUrls" | "peerUrls" | "isLearner">;

interface Scrape extends Pick<MemberFacts, "metrics" | "clock" | "error"> {
  readonly url: string;
}

interface MemberList {
  readonly members: readonly Listed[];
  /** The member that has sent it. */
  readonly senderId?: string;
  readonly error?: string;
}

/** Of those that a member advertises; further ones are not tried. */
const maxUrlsOfMember = 4;

/**
 * Asks all members. With `timeoutMillis`, it takes at most twice that.
 *
 * @param metricsUrls - Further places where members serve `/metrics`.
 * @throws Only the reason of `reach.signal`.
 */
export async function readMemberFacts(
  client: Client,
  reach: Reach = {},
  metricsUrls: readonly string[] = [],
): Promise<ClusterFacts> {
  const isSecure = reach.tls !== undefined || client.hasCertificate;
  const endpoints = client.endpoints.map((endpoint) => toUrl(endpoint, isSecure));
  const list = await readList(client, reach);
  const advertised = list.members.flatMap(({ clientUrls }) => clientUrls.slice(0, maxUrlsOfMember));
  // All at the same moment, so that their indexes can be compared.
  const urls = [...new Set([...endpoints, ...advertised, ...metricsUrls])];
  const scrapes = await Promise.all(urls.map((url) => scrape(url, reach)));
  reach.signal?.throwIfAborted();
  const listed = list.error === undefined ? list.members : membersKnownTo(scrapes);
  const isListed = (id: string): boolean => listed.some((member) => member.id === id);
  const foreignEndpoints = scrapes.flatMap(({ url, metrics }) =>
    metrics && endpoints.includes(url) && ![metrics.id, ...metrics.knownMemberIds].some(isListed)
      ? redactUrl(url)
      : [],
  );
  return {
    ...(foreignEndpoints.length > 0 && { foreignEndpoints }),
    members: listed
      .map((member) => toFacts(member, listed, scrapes, list.senderId))
      .sort((one, other) => one.name.localeCompare(other.name) || one.id.localeCompare(other.id)),
    ...(list.error !== undefined && { listError: list.error }),
    silentEndpoints: scrapes.flatMap(({ url, error }) =>
      error !== undefined && endpoints.includes(url) ? [{ url: redactUrl(url), error }] : [],
    ),
  };
}

/**
 * The metrics of the members that serve them at these endpoints or URLs.
 *
 * @param endpoints - Without a scheme, `reach.tls` decides about it.
 */
export async function readMetrics(
  endpoints: readonly string[],
  reach: Reach,
): Promise<readonly MemberMetrics[]> {
  const urls = new Set(endpoints.map((endpoint) => toUrl(endpoint, reach.tls !== undefined)));
  const scrapes = await Promise.all([...urls].map((url) => scrape(url, reach)));
  return scrapes.flatMap(({ metrics }) => metrics ?? []);
}

function toUrl(endpoint: string, isSecure: boolean): string {
  if (/^(https?|unixs?):/.test(endpoint)) return endpoint.replace(/\/$/, "");
  return `${isSecure ? "https" : "http"}://${endpoint}`;
}

async function readList(client: Client, reach: Reach): Promise<MemberList> {
  // As the first call, it also connects and logs in. The client's own limits allow for that.
  const asked = await askAny(client, reach, ({ deadlineMillis: _limit, ...call }) =>
    client.cluster.memberList(
      { linearizable: false },
      { ...(reach.timeoutMillis !== undefined && callOf(reach)), ...call },
    ),
  );
  if ("errors" in asked) {
    const refusal = asked.errors.find(
      (error) => error instanceof Error && error.name === "ServerError",
    );
    return { members: [], error: whyNot(refusal ?? asked.errors[0]) };
  }
  const { header, members } = asked.response;
  return {
    members: members.map(({ id, name, clientUrls, peerUrls, isLearner }) => {
      return { id: id.toString(16), name, clientUrls, peerUrls, isLearner };
    }),
    ...(header !== undefined && { senderId: header.memberId.toString(16) }),
  };
}

async function scrape(url: string, reach: Reach): Promise<Scrape> {
  if (!/^https?:/.test(url)) return { url, error: `Cannot read metrics at ${url}: not HTTP` };
  const { now = Date.now } = reach;
  try {
    const beginMillis = now();
    const { status, body } = await get(url, "metrics", reach);
    const endMillis = now();
    const metrics = status === 200 ? toMemberMetrics(new MetricsPage(body)) : undefined;
    if (metrics === undefined)
      return { url, error: `${redactUrl(url)}/metrics responds with ${status}, not as a member` };
    if (metrics.nowMillis === undefined) return { url, metrics };
    const errorMillis = Math.ceil((endMillis - beginMillis) / 2);
    const offsetMillis = metrics.nowMillis - beginMillis - errorMillis;
    return { url, metrics, clock: { offsetMillis, errorMillis } };
  } catch (error) {
    return { url, error: whyNot(error) };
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
  const heard = scrapes.flatMap(({ metrics }) =>
    metrics !== undefined && all.some(({ id }) => id === metrics.id) ? [metrics] : [],
  );
  const { url, metrics, clock } = scrapes.find((each) => each.metrics?.id === member.id) ?? {};
  if (url === undefined || metrics === undefined) {
    const isConnected = heard.some((other) => other.connectedMemberIds.includes(member.id));
    const isRunning = isConnected || senderId === member.id;
    const error = whySilent(member, scrapes);
    return { ...member, isLeader: false, isReachable: false, error, isRunning };
  }
  const commitIndex = Math.max(...heard.map((each) => each.commitIndex ?? 0));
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

function whySilent({ clientUrls, peerUrls }: Listed, scrapes: readonly Scrape[]): string {
  const tried = scrapes.find(({ url }) => clientUrls.includes(url));
  if (tried !== undefined)
    return tried.error ?? `Another member responds at ${redactUrl(tried.url)}`;
  return peerUrls.length === 0
    ? "No endpoint that responds is this member"
    : "It has never started";
}
