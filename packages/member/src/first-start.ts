import { parseInitialCluster } from "@quorate/state-machine";
import type { Bootstrap } from "./storage.ts";

/** The settings that identify a member at its first start. */
export interface FirstStart {
  readonly cluster: {
    /** Peer URLs by member name. */
    readonly initialCluster: ReadonlyMap<string, readonly string[]>;
    readonly initialClusterToken: string;
  };
  readonly member: { readonly name: string; readonly advertisePeerUrls: readonly string[] };
}

/** The process may not start as this member. The message is for the operator. */
export class JoinError extends Error {
  override readonly name = "JoinError";
  readonly code = "join";
}

/**
 * Checks that the URLs of the cluster can be dialled, and that the settings agree on those of this
 * member.
 *
 * @throws {@link JoinError}
 */
export function checkInitialCluster({ cluster, member }: FirstStart): void {
  for (const [name, urls] of cluster.initialCluster) {
    for (const url of urls) {
      const problem = urlShapeProblem(url);
      if (problem === undefined) continue;
      throw new JoinError(
        `Cannot start as a new member: "--initial-cluster" has "${name}=${url}": ${problem}`,
      );
    }
  }
  const own = cluster.initialCluster.get(member.name);
  if (own === undefined) {
    throw new JoinError(
      `Cannot start as a new member: "--initial-cluster" has no member "${member.name}", ` +
        'the "--name" of this one',
    );
  }
  if ([...own].sort().join() === [...member.advertisePeerUrls].sort().join()) return;
  throw new JoinError(
    `Cannot start as a new member: "--initial-cluster" has ${member.name}=${own.join(",")} but ` +
      `"--initial-advertise-peer-urls" is ${member.advertisePeerUrls.join(",")}`,
  );
}

/** The ids of a member of a new cluster. Call {@link checkInitialCluster} first. */
export function bootstrapOf({ cluster, member }: FirstStart): Bootstrap {
  const setting = [...cluster.initialCluster]
    .flatMap(([name, urls]) => urls.map((url) => `${name}=${url}`))
    .join(",");
  const initialCluster = parseInitialCluster(setting, cluster.initialClusterToken);
  const own = initialCluster.members.find(({ name }) => name === member.name);
  if (own === undefined) throw new Error(`Cannot find "${member.name}" in the initial cluster`);
  return { memberId: own.id, clusterId: initialCluster.clusterId, initialCluster };
}

/**
 * Parses `--initial-cluster`: `name=url` pairs, where a name with several URLs is repeated.
 * Superfluous commas, such as a loop in a script leaves at the end, are ignored.
 *
 * @returns URLs by name, or a sentence that says what is wrong.
 */
export function splitInitialCluster(text: string): ReadonlyMap<string, readonly string[]> | string {
  const urlsByName = new Map<string, string[]>();
  for (const part of text.split(",").filter((each) => each !== "")) {
    const separator = part.indexOf("=");
    const name = part.slice(0, separator).trim();
    const url = part.slice(separator + 1).trim();
    if (separator < 1 || name === "") {
      return `--initial-cluster has "${part}": expected name=url`;
    }
    const urls = urlsByName.get(name) ?? [];
    urls.push(url);
    urlsByName.set(name, urls);
  }
  return urlsByName;
}

/** Why a URL is not that of a member, as the end of a sentence; undefined if it is. */
export function urlShapeProblem(url: string): string | undefined {
  if (/^unix:\/\/./.test(url)) return undefined;
  if (!URL.canParse(url)) return "expected http://host:port";
  const { protocol, pathname, port } = new URL(url);
  if (protocol !== "http:" && protocol !== "https:") return "expected http://host:port";
  if (pathname !== "/" && pathname !== "") return "a URL must not have a path";
  if (port === "" && !/:(80|443)\/?$/.test(url)) return "expected a port";
  return undefined;
}
