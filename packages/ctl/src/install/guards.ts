/** The reasons for which a host refuses its folder. Each function returns one, or undefined. */
import { once } from "node:events";
import { createServer, isIP } from "node:net";
import { hostname } from "node:os";
import { connect } from "@quorate/client";
import { findObstacle } from "../init/handshake.ts";
import type { HostRecord } from "../init/install-script.ts";
import { failureText } from "../member/members.ts";
import { type Change, changesAuthority, type Files, sides } from "./change.ts";

const callMillis = 10_000;

/** Whether this machine has the listed address, or else the listed name, as one behind NAT does. */
export async function isThisMachine({ name, address }: HostRecord): Promise<boolean> {
  if (isIP(address) === 0 || `${hostname()}.`.startsWith(`${name}.`)) return true;
  const server = createServer().listen(0, address);
  return once(server, "listening")
    .then(() => true)
    .catch(() => false)
    .finally(() => server.close());
}

/** Why a role and the members would no longer accept each other after a change. */
export async function whyShutOut(
  host: HostRecord,
  change: Change,
  isForced: boolean,
): Promise<string | undefined> {
  for (const side of sides.filter((each) => changesAuthority(change, each))) {
    const all = host.members[side.port];
    // This host's member changes with the same installation, so it is tested only if it is the only
    // member.
    const members = all.filter((each) => all.length === 1 || each.host !== host.name);
    const obstacle = await findObstacle(members, credentialsOf(change.wanted, side));
    if (obstacle?.isDistrust === true) {
      return (
        `${obstacle.reason}, so they would shut each other out. An authority is replaced in steps, ` +
        'each on all hosts before the next: see "quoratectl init --help"'
      );
    }
    if (obstacle !== undefined && !isForced) return `${obstacle.reason}; start it, or give --force`;
  }
  return undefined;
}

/**
 * Why the host's member must not restart now. A cluster of one or two never has a voter to spare.
 */
export async function whyNeeded(host: HostRecord, files: Files): Promise<string | undefined> {
  const endpoints = host.members.client.map(({ url }) => url);
  const tls = credentialsOf(files, sides[0]);
  const ask = async (endpoint: string) => {
    await using client = connect({ endpoints: [endpoint], tls });
    const options = { signal: AbortSignal.timeout(callMillis) };
    const status = await client.maintenance.status({}, options);
    const { members } = await client.cluster.memberList({ linearizable: false }, options);
    return { status, members };
  };
  const results = await Promise.allSettled(endpoints.map(ask));
  const reports = results.flatMap((each) => (each.status === "fulfilled" ? [each.value] : []));
  const [newest] = reports.toSorted(
    (a, b) => b.status.raftAppliedIndex - a.status.raftAppliedIndex,
  );
  if (newest === undefined) {
    const reason = failureText(results.find((each) => each.status === "rejected")?.reason);
    return `cannot tell whether the majority needs this member: ${reason}`;
  }
  const voters = newest.members.filter(({ isLearner }) => !isLearner);
  const works = (id: bigint): boolean =>
    reports.some(({ status }) => status.header?.memberId === id && status.leader !== 0n);
  const others = voters.filter(({ id, name }) => name !== host.name && works(id)).length;
  if (voters.length < 3 || others > voters.length / 2) return undefined;
  return `restarting this member would stop the cluster: of its ${voters.length} voters, only ${others} beside it can be seen to work`;
}

function credentialsOf(files: Files, side: (typeof sides)[number]) {
  return { ca: files[side.ca] ?? "", cert: files[side.cert] ?? "", key: files[side.key] ?? "" };
}
