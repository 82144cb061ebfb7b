/** The API for the members of the cluster, and for the doctor. */
import { diagnose, readMemberFacts, toleranceOfMembers } from "@quorate/operations";
import type { ConnectionOptions } from "node:tls";
import type { Route } from "@quorate/http";
import type { ClusterIdentity, ClusterView, Diagnosis, MemberView } from "../api.ts";
import type { Endpoints } from "./endpoint.ts";
import { LateMetrics, type Observed } from "./late-metrics.ts";

/**
 * How long the page waits for a member. Metrics over TLS take three round trips, which may be a
 * second each.
 */
const timeoutMillis = 4_000;
/** The time limit of calls whose failure would be reported as a fault of the cluster. */
const patientMillis = 12_000;

interface ClusterDependencies {
  readonly tls: () => Promise<ConnectionOptions | undefined>;
  readonly now: () => number;
  /** Aborted when the console closes. */
  readonly signal: AbortSignal;
}

/**
 * The routes for members and findings. The members' metrics are public, and are read with the
 * console's certificate.
 */
export function clusterRoutes(
  { get }: Endpoints,
  { tls, now, signal }: ClusterDependencies,
): readonly Route[] {
  const late = new LateMetrics(now);
  return [
    get("/cluster", async ({ client }): Promise<ClusterView> => {
      const options = { tls: await tls(), signal };
      let facts = await readMemberFacts(client, { ...options, timeoutMillis });
      // The member lists its cluster without a quorum, so it fails to only if its host is busy.
      if (facts.listError !== undefined)
        facts = await readMemberFacts(client, { ...options, timeoutMillis: patientMillis });
      // A member counts as down only if the metrics of another were read, and show no connection to
      // it.
      const hasWitness = facts.members.some(({ isReachable }) => isReachable);
      const members = late.complete(facts.members, hasWitness, options);
      const isKnown = members.every(({ isAwaited }) => !isAwaited);
      return {
        members: members.map((each) => viewOf(each, hasWitness)),
        tolerance: isKnown ? toleranceOfMembers(members) : { failures: null },
        problem: facts.listError,
      };
    }),
    get("/identity", async ({ client }): Promise<ClusterIdentity> => {
      const { header, members } = await client.cluster.memberList({ linearizable: false });
      const memberNames = members.flatMap(({ name }) => name || []).sort();
      return { id: header?.clusterId.toString(16) ?? "", memberNames };
    }),
    get("/doctor", async ({ client }): Promise<Diagnosis> => {
      const options = { tls: await tls(), timeoutMillis: patientMillis };
      const beganMillis = now();
      let lateCount = 0;
      const diagnosis = await diagnose(client, { ...options, onLate: () => (lateCount += 1) });
      // One late response may be this host's fault. It is reported if it happens again, time
      // permitting.
      const isDoubtful =
        lateCount > 0 && diagnosis.findings.length + diagnosis.unchecked.length > 0;
      return isDoubtful && now() - beganMillis < 2 * patientMillis
        ? await diagnose(client, options)
        : diagnosis;
    }),
  ];
}

function viewOf(member: Observed, hasWitness: boolean): MemberView {
  const { id, name, clientUrls, lagEntries, metrics, readAtMillis, isLeader, isLearner } = member;
  const view = { id, name, clientUrls };
  if (metrics !== undefined) {
    const role = isLeader ? "leader" : isLearner ? "learner" : "follower";
    const state = metrics.hasLeader ? role : "no leader";
    return { ...view, state, lagEntries, metrics, readAtMillis };
  }
  if (member.isAwaited) return { ...view, state: "slow to respond" };
  const state = member.isRunning || !hasWitness ? "not reached" : "down";
  return { ...view, state, error: member.error };
}
