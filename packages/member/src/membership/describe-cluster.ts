import type { MemberContext } from "../member-context.ts";
import type { ClusterDescription } from "../peer-transport.ts";
import { ListenedRead } from "../reads/read-queue.ts";

/**
 * A quorum has two election timeouts to confirm who the members are, within these bounds. The
 * listener closes the connection after 5 s.
 */
const confirmationMinMillis = 2_000;
const confirmationMaxMillis = 4_000;

/**
 * Describes the cluster to a process that may want to join it.
 *
 * @param isFreshWanted - Whether to ask a quorum first. If it does not answer in time, the
 *   description is what this member knows, and says so.
 */
export function describeCluster(
  context: Pick<MemberContext, "storage" | "state" | "timers" | "timing" | "read">,
  isFreshWanted: boolean,
): Promise<ClusterDescription> {
  const { storage, state, timers, timing, read } = context;
  const describe = (isFresh: boolean): ClusterDescription => ({
    clusterId: storage.clusterId,
    isFresh,
    appliedIndex: state.appliedIndex,
    members: state.members.members,
    removedIds: state.members.removedIds,
  });
  if (!isFreshWanted) return Promise.resolve(describe(false));
  const wantedMillis = Math.max(
    2 * timing.electionTicks * timing.tickMillis,
    confirmationMinMillis,
  );
  const confirmationMillis = Math.min(wantedMillis, confirmationMaxMillis);
  return new Promise((resolve) => {
    const timer = timers.setTimer(confirmationMillis, () => resolve(describe(false)));
    const confirm = new ListenedRead((failure) => {
      timer.cancel();
      resolve(describe(failure === undefined));
    });
    read(confirm);
  });
}
