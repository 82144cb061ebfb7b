/**
 * The checks write commands for a host with systemd. This rewrites them for the place where the
 * doctor runs.
 */
import { shellWord } from "../text/untrusted.ts";
import type { Facts } from "./facts/gather.ts";

/** The command that recovers a cluster, for whoever has root's certificate. */
export const recoverCommand = "quoratectl recover";
/** The command that makes programs follow the store as it is. */
export const acceptCommand = "quoratectl recover --accept";

/** The address of a member of the chart: the scheme, the pod, the release and the namespace. */
const podPattern = /(https?):\/\/([a-z\d-]+)\.([a-z\d-]+)-members\.([a-z\d-]+)\.svc\b/;

/** The name of the Helm release, if this is the address of one of its members. */
export function releaseOf(url: string): string | undefined {
  return podPattern.exec(url)?.[3];
}

/** The commands, if any, that do the work of `command` for this cluster and this caller. */
export function commandsFor(
  { cluster, isRoot, localDisk }: Facts,
  command: string,
): readonly string[] {
  const urls = [
    ...(cluster.standbys ?? []).map(({ url }) => url),
    ...cluster.members.flatMap(({ isReachable, clientUrls }) => (isReachable ? clientUrls : [])),
    ...cluster.unreachableEndpoints.map(({ url }) => url),
  ];
  const address = podPattern.exec(urls.join(" "));
  if (address !== null) return kubernetesCommands(address, command);
  const needsHost = command.startsWith(recoverCommand) && command !== acceptCommand;
  if (!needsHost || isRoot === true) return [command];
  const path = localDisk !== undefined && "path" in localDisk ? localDisk.path : "/var/lib/quorate";
  return [`sudo ${command} --data-dir ${shellWord(path, "DIR")}    # on a member's host`];
}

/**
 * Commands for the shell that has kubectl. A pod has none of its files, and can write only to /tmp.
 */
function kubernetesCommands(
  [, scheme, pod, release, namespace]: RegExpExecArray,
  command: string,
): readonly string[] {
  const kubectl = `kubectl -n ${namespace}`;
  // Only the admin pod has root's certificate. Without TLS there is none, and `recover` needs a
  // member's disk.
  const target = scheme === "https" ? `deploy/${release}-admin` : pod;
  const inPod = (line: string): string => `${kubectl} exec -it ${target} -- ${line}`;
  const withFile = (path: string): readonly string[] => [
    `${kubectl} exec -i ${target} -- sh -c 'cat >${path}' <FILE`,
    inPod(command.replace(/FILE$/, path)),
  ];
  // Without TLS, the chart has neither users nor certificates.
  if (command.startsWith("quoratectl init ") && scheme === "http") return [command];
  if (command.endsWith(" --backup FILE")) return withFile("/tmp/backup.db");
  switch (command) {
    case "quoratectl rules apply -f FILE":
      return withFile("/tmp/rules.yaml");
    case "quoratectl snapshot save backup.db":
      return [
        inPod("quoratectl snapshot save /tmp/backup.db"),
        `${kubectl} exec ${target} -- cat /tmp/backup.db >backup.db`,
      ];
    case "quoratectl init FILE --users":
    case "quoratectl init FILE --users --anew":
      return [inPod("quoratectl init /etc/quorate/admin/cluster.yaml --users --out /etc/quorate")];
    case "quoratectl init FILE --renew":
      return [
        `helm upgrade ${release} deploy/helm -n ${namespace} --reuse-values    # if Helm makes the secrets; for a dependency, upgrade its parent`,
      ];
  }
  if (command.startsWith("quoratectl "))
    return [inPod(command.replace(/deleted-\d+\.jsonl$/, "/tmp/$&"))];
  const [, tool, suffix = ""] =
    /^(systemctl|journalctl|df|sudo) .*quorate(-agent)?\b/.exec(command) ?? [];
  const pods = `-l app.kubernetes.io/name=${release}${suffix}`;
  if (tool === "journalctl") return [`${kubectl} logs ${pods} --prefix --tail 50`];
  if (tool !== "systemctl") return tool === undefined ? [command] : [];
  return [`${kubectl} ${suffix === "" ? "describe pods" : "rollout restart daemonset"} ${pods}`];
}
