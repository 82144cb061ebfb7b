/** Checks for members that have more work than processor time, and for clients that cause it. */
import type { Facts } from "../facts/gather.ts";
import { type Finding, findingIfAny, step } from "../finding.ts";
import { roughDuration } from "../wording.ts";
import { hungMillis } from "./hosts.ts";
import { scrapedMembers } from "./scraped-members.ts";

/** One standstill leaves a member saturated for up to ten seconds. */
const lastingMillis = 20_000;

/** Findings about overload. */
export function checkOverload(facts: Facts): readonly Finding[] {
  const members = scrapedMembers(facts);
  const saturated = members
    .filter(
      ({ saturatedMillis, syncingMillis }) =>
        saturatedMillis >= lastingMillis && syncingMillis < hungMillis,
    )
    .map(({ name, saturatedMillis }) => `${name}, for ${roughDuration(saturatedMillis)}`);
  // A frozen disk stops a member in the middle of a write, so it cannot say why it is silent.
  const silent = facts.cluster.unreachableEndpoints
    .filter(({ errorCode }) => errorCode === "slow")
    .map(({ url }) => `${url} accepts connections but does not respond in time`);
  const greedy = members.flatMap(({ name, greedyClients }) =>
    greedyClients.map(({ address, user, requests }) => {
      const client = user === "" ? address : `${address} as ${JSON.stringify(user)}`;
      return `${client} had ${requests} requests waiting at ${name}`;
    }),
  );
  return [
    ...findingIfAny([...saturated, ...silent], {
      code: "member-saturated",
      severity: "warning",
      summary:
        silent.length > 0
          ? "Members do not respond in time. A disk may hang, or they may be paused or short of processor time."
          : "Members are overloaded, so requests are slow, and dead instances and locks expire late.",
      steps: [
        step(
          "On their hosts, see what they wait for: the state D means a disk, T a pause, and R a processor. " +
            "A member that lacks processor time recovers by itself when the load ends:",
          "top -b -n 1",
          "grep some /proc/pressure/io /proc/pressure/cpu",
        ),
      ],
    }),
    ...findingIfAny(greedy, {
      code: "greedy-client",
      severity: "warning",
      summary:
        "Clients ask more than a member can do. Their requests wait or are refused, and other clients go first.",
      steps: [
        step(
          "Limit the requests that each of them keeps open, or let it watch keys instead of reading them again.",
        ),
      ],
    }),
  ];
}
