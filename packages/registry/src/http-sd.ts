import { unescape } from "node:querystring";
import type { Instance } from "@quorate/client";

/** One entry in the response for `http_sd` of Prometheus. */
export interface TargetGroup {
  readonly targets: readonly string[];
  readonly labels: Readonly<Record<string, string>>;
}

/** Selects instances. */
export interface TargetQuery {
  /** The services to select; all if the list is empty. */
  readonly services: readonly string[];
  /** An instance must have all of these tags. */
  readonly tags: readonly string[];
}

/** A query, or a problem with it. */
export type ParsedQuery =
  | { readonly kind: "query"; readonly query: TargetQuery }
  | { readonly kind: "invalid"; readonly problem: string };

const parameterNames = new Set(["service", "tag"]);

/**
 * Reads the parameters of `/sd`. An unknown parameter is an error: a misspelt filter would
 * otherwise return every service.
 */
export function parseTargetQuery(parameters: URLSearchParams): ParsedQuery {
  for (const name of parameters.keys()) {
    if (parameterNames.has(name)) continue;
    const problem = `parameter "${name}" is not known, expected service or tag`;
    return { kind: "invalid", problem };
  }
  return {
    kind: "query",
    query: {
      services: parameters.getAll("service"),
      tags: parameters.getAll("tag"),
    },
  };
}

/**
 * Turns registered instances into target groups, one each, sorted by service and instance.
 *
 * Omits instances that cannot be scraped: see {@link scrapeTarget}.
 * Labels: `__meta_quorate_service`, `_instance`, `_tags` (`,a,b,`, so that
 * `.*,a,.*` matches whole tags) and `__meta_quorate_metadata_<name>`.
 */
export function targetGroups(
  records: Iterable<Instance & { readonly labels?: TargetGroup["labels"] }>,
  query: TargetQuery,
): readonly TargetGroup[] {
  const wanted = [...records].filter((record) => matches(record, query));
  wanted.sort((one, other) => compare(one.service, other.service) || compare(one.id, other.id));
  return wanted.flatMap((record) => {
    const group = scrapeTarget(record.address);
    if ("problem" in group) return [];
    const labels = {
      ...group.labels,
      ...record.labels,
      __meta_quorate_service: record.service,
      __meta_quorate_instance: record.id,
      __meta_quorate_tags: record.tags.length === 0 ? "" : `,${record.tags.join(",")},`,
      ...metadataLabels(record.metadata),
    };
    return { targets: group.targets, labels };
  });
}

/**
 * Turns an address into a target. Prometheus takes only `host:port`, so the other parts of a URL
 * become labels. A problem never quotes the address, which may hold a password.
 */
export function scrapeTarget(address: string): TargetGroup | { readonly problem: string } {
  if (/^(\[[^\s/\]]+\]|[^\s/:@?#[]+)(:\d+)?$/.test(address))
    return { targets: [address], labels: {} };
  if (!/^https?:\/\//i.test(address) || !URL.canParse(address))
    return { problem: "address: expected host:port, or a URL with http or https" };
  const { protocol, username, password, hostname, port, pathname, searchParams } = new URL(address);
  if (username + password !== "") return { problem: "address: expected a URL without credentials" };
  const labels: Record<string, string> = { __scheme__: protocol.slice(0, -1) };
  // Prometheus encodes the path itself.
  if (pathname !== "/") labels["__metrics_path__"] = unescape(pathname);
  for (const [name, value] of searchParams) {
    if (!/^\w+$/.test(name) || `__param_${name}` in labels)
      return {
        problem: "address: expected each query parameter once, named by letters, digits, _",
      };
    labels[`__param_${name}`] = value;
  }
  return { targets: [`${hostname}:${port || (protocol === "https:" ? 443 : 80)}`], labels };
}

function matches(record: Instance, query: TargetQuery): boolean {
  if (query.services.length > 0 && !query.services.includes(record.service)) return false;
  return query.tags.every((tag) => record.tags.includes(tag));
}

function metadataLabels(metadata: Readonly<Record<string, string>>): Record<string, string> {
  const labels = Object.entries(metadata).map(
    ([name, value]) =>
      [`__meta_quorate_metadata_${name.replaceAll(/[^A-Za-z0-9_]/g, "_")}`, value] as const,
  );
  return Object.fromEntries(labels);
}

function compare(one: string, other: string): number {
  if (one === other) return 0;
  return one < other ? -1 : 1;
}
