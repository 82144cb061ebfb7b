import { splitInitialCluster, urlShapeProblem } from "@quorate/member";
import { unexpandedProblem } from "@quorate/platform";
import type { RestoreOptions } from "./restore.ts";

const typedFlags = [
  "name",
  "data-dir",
  "wal-dir",
  "initial-cluster",
  "initial-advertise-peer-urls",
] as const;

/** The flags that describe the new member. They mean what they mean to the member itself. */
export type MemberFlag = (typeof typedFlags)[number] | "initial-cluster-token";

/** Completes flags with the defaults of a member, or returns a sentence that says what is wrong. */
export function newMemberOf(flags: { readonly [Flag in MemberFlag]?: string | undefined }):
  | RestoreOptions["server"]
  | string {
  for (const flag of typedFlags) {
    const problem = unexpandedProblem(flags[flag] ?? "");
    if (problem !== undefined) return `--${flag} is "${flags[flag]}": ${problem}`;
  }
  const { name = "default", "initial-cluster-token": initialClusterToken = "etcd-cluster" } = flags;
  if (/^$|[,=]/.test(name)) return `--name is "${name}": expected one without "," and "="`;
  const given = splitInitialCluster(flags["initial-cluster"] ?? "");
  if (typeof given === "string") return given;
  const urls = flags["initial-advertise-peer-urls"]?.split(",") ??
    given.get(name) ?? ["http://localhost:2380"];
  const advertisePeerUrls = [...new Set(urls.map((url) => url.trim()).filter((url) => url !== ""))];
  for (const url of advertisePeerUrls) {
    const problem = urlShapeProblem(url);
    if (problem !== undefined) return `--initial-advertise-peer-urls has "${url}": ${problem}`;
  }
  if (advertisePeerUrls.length === 0)
    return "--initial-advertise-peer-urls is empty: expected http://host:port";
  const initialCluster = flags["initial-cluster"] ? given : new Map([[name, advertisePeerUrls]]);
  const dataDirectory = flags["data-dir"] || `${name}.etcd`;
  return {
    cluster: { initialCluster, initialClusterToken },
    member: { name, advertisePeerUrls, dataDirectory, walDirectory: flags["wal-dir"] || undefined },
  };
}
