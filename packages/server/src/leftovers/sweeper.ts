/**
 * The leader removes what Consul's sessions and tokens leave in a store with users. There an agent
 * has no right to keys or roles, and the token that had it may be gone.
 */
import {
  aclRootOf,
  agentPrefixOfUser,
  AlarmType,
  defaultAgentPrefix,
  kvRootOf,
} from "@quorate/api";
import type { Member } from "@quorate/member";
import { type Runtime, sleep } from "@quorate/platform";
import { EndedKeys } from "./ended-keys.ts";
import { removeUnusedRoles } from "./unused-roles.ts";

/** Takes a small step every second, until the signal aborts. */
export async function sweepLeftovers(
  { member, timers, clock, logger }: Runtime & { readonly member: Member },
  signal: AbortSignal,
): Promise<void> {
  const { auth, alarms } = member.state;
  /** The keys by the `--prefix` of agents, which the names of their tokens' users contain. */
  const prefixes = new Map([
    [defaultAgentPrefix, new EndedKeys(member, kvRootOf(defaultAgentPrefix))],
  ]);
  const maySweep = (): boolean =>
    auth.isEnabled && member.isLeader && !member.isRestoring && !member.isQuarantined;
  /** An auth revision at which no role was unused. */
  let tidyRevision = 0;
  while (await sleep(timers, 1_000, signal)) {
    if (!maySweep()) continue;
    // A full store would refuse the change of the ACLs' version.
    const hasSpace = !alarms.isRaised(AlarmType.NOSPACE);
    const areRolesDue = tidyRevision !== auth.revision && hasSpace;
    if (areRolesDue) tidyRevision = auth.revision;
    for (const name of areRolesDue ? auth.users.keys() : []) {
      const prefix = agentPrefixOfUser(name);
      if (prefix !== undefined && !prefixes.has(prefix))
        prefixes.set(prefix, new EndedKeys(member, kvRootOf(prefix)));
    }
    try {
      for (const [prefix, keys] of prefixes) {
        if (areRolesDue && (!maySweep() || (await removeUnusedRoles(member, aclRootOf(prefix)))))
          tidyRevision = 0;
        if (maySweep()) await keys.step(clock.monotonicMillis());
      }
    } catch (error) {
      logger.warn("cannot remove what sessions and tokens have left", { error: String(error) });
    }
  }
}
