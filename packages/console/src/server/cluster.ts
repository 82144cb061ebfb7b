/** The API of the page "Cluster". */
import type { ConnectionOptions } from "node:tls";
import type { Route } from "@quorate/http";
import { type MemberFacts, readMemberFacts, toleranceOfMembers } from "@quorate/operations/members";
import type { ClusterView, Diagnosis, MemberView } from "../api.ts";
import type { Endpoints } from "./endpoint.ts";
import { readAccess } from "./users.ts";

/** Time limit for scraping a member. Metrics over TLS take three round trips, which may be a second each. */
const timeoutMillis = 4_000;

/** The routes of the page "Cluster". The members' metrics are public, and are read with the console's certificate. */
export function clusterRoutes(
  { get }: Endpoints,
  tls: () => Promise<ConnectionOptions | undefined>,
): readonly Route[] {
  return [
    get("/cluster", async ({ client }): Promise<ClusterView> => {
      const facts = await readMemberFacts(client, { tls: await tls(), timeoutMillis });
      const hasWitness = facts.members.some(({ isReachable }) => isReachable);
      return {
        members: facts.members.map((each) => viewOf(each, hasWitness)),
        tolerance: toleranceOfMembers(facts.members),
        problem: facts.listError,
      };
    }),
    get("/doctor", async ({ client }): Promise<Diagnosis> => {
      // The doctor loads on first use, since its imports would delay the first page.
      const { diagnose } = await import("@quorate/operations/doctor");
      return await diagnose(client, { tls: await tls() });
    }),
    get("/users", readAccess),
  ];
}

/** A member as the page shows it. It counts as down only if `hasWitness`: some other member's metrics were read. */
function viewOf(facts: MemberFacts, hasWitness: boolean): MemberView {
  const { id, name, clientUrls, error, lagEntries, metrics, isLeader, isLearner } = facts;
  const role = isLeader ? "leader" : isLearner ? "learner" : "follower";
  const silent = facts.isRunning || !hasWitness ? "not reached" : "down";
  const state = metrics === undefined ? silent : metrics.hasLeader ? role : "no leader";
  return { id, name, clientUrls, state, error, lagEntries, metrics };
}
