/** How the members, agents and aggregators are started: the shipped settings, TLS and users. */
import type { Day } from "./day.ts";
import { addressOf, aggregatorUrlOf, clientUrlOf, operator, peerUrlOf, scraper } from "./hosts.ts";
import { currentRelease } from "./prepare.ts";

/** The shipped quota of 2 GiB would take minutes to fill. */
export const quotaBytes = 32 * 1024 * 1024;
/** Where the aggregators send their results. */
export const receiver = { host: addressOf(operator), port: 9090 };

export function memberCommand(day: Day, host: string): string[] {
  const file = (name: string): string => day.credentials.file(name);
  return [
    `${day.releaseOf(host)}/quorate`,
    `--name=${host}`,
    `--data-dir=${day.diskOf(host).path}/data`,
    `--listen-client-urls=${clientUrlOf(host)}`,
    `--advertise-client-urls=${clientUrlOf(host)}`,
    `--listen-peer-urls=${peerUrlOf(host)}`,
    `--initial-advertise-peer-urls=${peerUrlOf(host)}`,
    // The release before the upgrade has no `--join`. A member with data accepts either flag.
    day.releaseOf(host) === currentRelease
      ? `--join=${day.hosts.members.map(peerUrlOf).join()}`
      : initialCluster(day),
    `--quota-backend-bytes=${quotaBytes}`,
    ...["--auto-compaction-mode=periodic", "--auto-compaction-retention=1"],
    ...[`--cert-file=${file(`${host}.crt`)}`, `--key-file=${file(`${host}.key`)}`],
    ...["--client-cert-auth", `--trusted-ca-file=${file("client-ca.crt")}`],
    `--peer-cert-file=${file(`${host}-peer.crt`)}`,
    `--peer-key-file=${file(`${host}-peer.key`)}`,
    ...["--peer-client-cert-auth", `--peer-trusted-ca-file=${file("peer-ca.crt")}`],
  ];
}

export function initialCluster({ hosts }: Day): string {
  return `--initial-cluster=${hosts.members.map((host) => `${host}=${peerUrlOf(host)}`).join()}`;
}

export function agentCommand(day: Day, host: string): string[] {
  return [
    `${day.releaseOf(host)}/quorate-agent`,
    `--node=${host}`,
    `--advertise-address=${addressOf(host)}`,
    // The release before the upgrade has no such flag, and the last host does without.
    ...(day.releaseOf(host) === currentRelease && host !== day.hosts.clients.at(-1)
      ? [`--data-dir=${day.diskOf(host).path}/agent`]
      : []),
    `--endpoints=${day.endpoints.join()}`,
    `--default-token-file=${day.credentials.file("default-token")}`,
    ...day.credentials.flagsOf("agent"),
    ...["--user=agent", `--password-file=${day.credentials.file("password")}`],
  ];
}

export function aggregatorCommand(day: Day, host: string): string[] {
  return [
    ...aggregatorProgram(day, host),
    `--data-dir=${day.diskOf(host).path}/data`,
    `--remote-write-url=http://${receiver.host}:${receiver.port}/api/v1/write`,
    // The receiver of a scraping Prometheus needs the series that no rule names, too.
    ...(day.hosts.all.includes(scraper) ? ["--originals=send"] : []),
  ];
}

export function routerCommand(day: Day, host: string): string[] {
  return [...aggregatorProgram(day, host), "--role=router"];
}

/** The program `quorate-aggregator`, with the flags of both roles. */
function aggregatorProgram(day: Day, host: string): string[] {
  const file = (name: string): string => day.credentials.file(name);
  return [
    `${day.releaseOf(host)}/quorate-aggregator`,
    `--id=${host}`,
    `--listen-url=${aggregatorUrlOf(host)}`,
    ...(day.hosts.routers.length > 0 ? ["--explosions=apply"] : []),
    `--endpoints=${day.endpoints.join()}`,
    ...day.credentials.flagsOf("aggregator"),
    ...[`--tls-cert-file=${file(`${host}.crt`)}`, `--tls-key-file=${file(`${host}.key`)}`],
    `--tls-client-ca-file=${file("client-ca.crt")}`,
  ];
}
