/** The host names to which a member responds over plain HTTP, against DNS rebinding. */
import { type GuardOptions, pageGuardOf } from "@quorate/http";
import type { MemberOptions } from "./config/options.ts";
import { isOpenToNetwork } from "./config/url-reach.ts";

/** The guards of the ports for clients, and of those for metrics. */
export type ApiGuards = Readonly<Record<"clients" | "metrics", GuardOptions>>;

/** The guards of everything but the console. */
export function apiGuardsOf(member: MemberOptions): ApiGuards {
  const { listenClientUrls, listenClientHttpUrls = [], listenMetricsUrls } = member;
  const httpUrls = listenClientHttpUrls.length > 0 ? listenClientHttpUrls : listenClientUrls;
  return { clients: guardAt(httpUrls, member), metrics: guardAt(listenMetricsUrls, member) };
}

/**
 * The rule is that of the agent: IP addresses, the member's own names and those listed count. On a
 * network and without a list, it cannot know all its names, and accepts any except from pages.
 */
function guardAt(urls: readonly string[], member: MemberOptions): GuardOptions {
  const { hostAllowList, corsOrigins } = member;
  const guard = pageGuardOf({ hostAllowList, corsOrigins }, ownNamesOf(member));
  // No browser reaches a unix socket, whose callers make a name up.
  const hasOtherNames = urls.some((url) => isOpenToNetwork(url) || url.startsWith("unix:"));
  return hostAllowList === undefined && hasOtherNames ? { ...guard, allowedHosts: ["*"] } : guard;
}

/** The guard of the console, which never accepts an unknown name. */
export function consoleGuardOf(member: MemberOptions): GuardOptions {
  const { consoleHosts = member.hostAllowList, corsOrigins } = member;
  return pageGuardOf({ hostAllowList: consoleHosts, corsOrigins }, ownNamesOf(member));
}

/** A member's own names are its `--name` and the hosts of all its URLs. */
function ownNamesOf(member: MemberOptions): readonly string[] {
  const { advertiseClientUrls, advertisePeerUrls, listenClientUrls } = member;
  const urls = [advertiseClientUrls, advertisePeerUrls, listenClientUrls];
  return [member.name, ...urls.flat(), ...(member.listenClientHttpUrls ?? [])];
}
