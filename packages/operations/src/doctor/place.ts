/** The checks write commands for a host with systemd. This rewrites them for the place where the doctor runs. */
import { shellWord } from "../text/index.ts";
import type { Facts } from "./facts/gather.ts";

/** The command that recovers a cluster, for whoever has root's certificate. */
export const recoverCommand = "quoratectl recover";

/** The address of a member of the chart: the pod, the release and the namespace. */
const podPattern = /\/\/([a-z\d-]+)\.([a-z\d-]+)-members\.([a-z\d-]+)\.svc\b/;

/** The form of a command that works for this cluster and this caller; undefined if there is none. */
export function commandFor(
  { cluster, isRoot, localDisk }: Facts,
  command: string,
): string | undefined {
  const urls = [
    ...(cluster.standbys ?? []).map(({ url }) => url),
    ...cluster.members.flatMap(({ isReachable, clientUrls }) => (isReachable ? clientUrls : [])),
    ...cluster.unreachableEndpoints.map(({ url }) => url),
  ];
  const [, pod, release, namespace] = podPattern.exec(urls.join(" ")) ?? [];
  const kubectl = `kubectl -n ${namespace}`;
  if (command.startsWith(recoverCommand) && isRoot !== true) {
    if (pod !== undefined) return `${kubectl} exec -it ${pod} -- ${command}`;
    const path =
      localDisk !== undefined && "path" in localDisk ? localDisk.path : "/var/lib/quorate";
    return `sudo ${command} --data-dir ${shellWord(path, "DIR")}    # on a member's host`;
  }
  if (pod === undefined) return command;
  const [, tool, suffix = ""] =
    /^(systemctl|journalctl|df) .*quorate(-agent)?\b/.exec(command) ?? [];
  const pods = `-l app.kubernetes.io/name=${release}${suffix}`;
  if (tool === "journalctl") return `${kubectl} logs ${pods} --prefix --tail 50`;
  if (tool === "systemctl" && suffix !== "") return `${kubectl} rollout restart daemonset ${pods}`;
  if (tool === "systemctl") return `${kubectl} describe pods ${pods}`;
  return tool === "df" ? undefined : command;
}
