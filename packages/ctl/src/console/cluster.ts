/** The page "Cluster". */
import type { ClusterView, Diagnosis, MemberView } from "@quorate/console";
import type { Route } from "@quorate/http";
import { type MemberFacts, readMemberFacts, toleranceOfMembers } from "@quorate/operations/members";
import type { Context } from "../program/context.ts";
import { tlsOf } from "../program/tls.ts";
import type { Endpoints } from "./endpoint.ts";
import { readAccess } from "./users.ts";

/** Metrics over TLS take three round trips, which may be a second each. */
const timeoutMillis = 4_000;

/** Its routes. The members' metrics are public, and are read with the certificate of the console. */
export function clusterRoutes({ get }: Endpoints, { globals }: Context): readonly Route[] {
  return [
    get("/cluster", async ({ client }): Promise<ClusterView> => {
      const facts = await readMemberFacts(client, { tls: await tlsOf(globals), timeoutMillis });
      const hasWitness = facts.members.some(({ isReachable }) => isReachable);
      return {
        members: facts.members.map((each) => viewOf(each, hasWitness)),
        tolerance: toleranceOfMembers(facts.members),
        problem: facts.listError,
      };
    }),
    get("/doctor", async ({ client }): Promise<Diagnosis> => {
      // It needs much that would delay the first page.
      const { diagnose } = await import("@quorate/operations/doctor");
      return await diagnose(client, { tls: await tlsOf(globals) });
    }),
    get("/users", readAccess),
  ];
}

/** @param hasWitness - Whether the metrics of any member were read. Only those tell that another is down. */
function viewOf(facts: MemberFacts, hasWitness: boolean): MemberView {
  const { id, name, clientUrls, error, lagEntries, metrics, isLeader, isLearner } = facts;
  const role = isLeader ? "leader" : isLearner ? "learner" : "follower";
  const silent = facts.isRunning || !hasWitness ? "not reached" : "down";
  const state = metrics === undefined ? silent : metrics.hasLeader ? role : "no leader";
  return { id, name, clientUrls, state, error, lagEntries, metrics };
}
