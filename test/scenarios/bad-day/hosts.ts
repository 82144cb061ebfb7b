/** The names of the hosts. Each is a network namespace, and the last digit is its site. */
export interface Hosts {
  readonly members: readonly string[];
  /** Each has an agent, a service and witnesses. */
  readonly clients: readonly string[];
  readonly aggregators: readonly string[];
  /** If there are any, the aggregators form shard sets of two. */
  readonly routers: readonly string[];
  /** The hosts behind the load balancer. If there are any, senders write only to that. */
  readonly balanced: readonly string[];
  readonly all: readonly string[];
}

/** The host of the rig itself. No trouble touches its links. */
export const operator = "op1";

export function hostsOf(memberCount: number): Hosts {
  const members = Array.from({ length: memberCount }, (_, index) => `m${index + 1}`);
  const clients = ["h1", "h2", "h3"];
  const aggregators = ["a1", "a2"];
  return {
    members,
    clients,
    aggregators,
    routers: [],
    balanced: [],
    all: [...members, ...clients, ...aggregators],
  };
}

/** The host of the Prometheus that scrapes. */
export const scraper = "p1";
/** The host of a replica that is added during the day. */
export const spareAggregator = "a3";

/** The hosts of a day without agents, on which only metrics are judged. */
export function metricHosts(): Hosts {
  const { members, aggregators } = hostsOf(1);
  const all = [...members, ...aggregators, spareAggregator, scraper];
  return { members, clients: [], aggregators, routers: [], balanced: [], all };
}

/** The host of the Prometheus that receives, on a day on which that is far away. */
export const storage = "s1";

/** The hosts of a day on which a pair sends to a receiver on another host. */
export function pairHosts({ isBalanced }: { readonly isBalanced: boolean }): Hosts {
  const { members, aggregators } = hostsOf(1);
  const all = [...members, ...aggregators, scraper, storage];
  const balanced = isBalanced ? aggregators : [];
  return { members, clients: [], aggregators, routers: [], balanced, all };
}

/** The hosts of a shard set that is added during the day. */
export const spareShardSet = ["a5", "a6"];

/** The hosts of a day on which two routers stand in front of two shard sets. */
export function routedHosts(): Hosts {
  const { members } = hostsOf(1);
  const aggregators = ["a1", "a2", "a3", "a4"];
  const routers = ["r1", "r2"];
  const all = [...members, ...aggregators, ...spareShardSet, ...routers, scraper];
  return { members, clients: [], aggregators, routers, balanced: routers, all };
}

/** The hosts of a day on which two routers stand in front of one pair. */
export function routedPairHosts(): Hosts {
  const { members, aggregators } = hostsOf(1);
  const routed = routedHosts();
  return { ...routed, aggregators, all: [...members, ...aggregators, ...routed.routers, scraper] };
}

export function siteOf(host: string): string {
  return host.slice(-1);
}

/** An address in 198.18.0.0/15, which is set aside for tests (RFC 2544). */
export function addressOf(host: string): string {
  return `198.18.${host.charCodeAt(0)}.${siteOf(host)}`;
}

export function clientUrlOf(member: string): string {
  return `https://${addressOf(member)}:2379`;
}

export function aggregatorUrlOf(host: string): string {
  return `https://${addressOf(host)}:7206`;
}

/** An aggregator as an operand of `quoratectl aggregator placement`. */
export function instanceOf(host: string): string {
  return `${host}=${aggregatorUrlOf(host)}`;
}

export function peerUrlOf(member: string): string {
  return `https://${addressOf(member)}:2380`;
}
