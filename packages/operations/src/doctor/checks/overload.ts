/** Checks for members that have more work than processor time, and for clients that cause it. */
import { acceptsConnections } from "../../members/listening-check.ts";
import type { Facts } from "../facts/gather.ts";
import { type Finding, findingIfAny, step } from "../finding.ts";
import { roughDuration } from "../wording.ts";
import { scrapedMembers } from "./scraped-members.ts";

/** One standstill leaves a member saturated for up to ten seconds. */
const lastingMillis = 20_000;

/** Findings about overload. */
export function checkOverload(facts: Facts): readonly Finding[] {
  const members = scrapedMembers(facts);
  const saturated = members
    .filter(({ saturatedMillis }) => saturatedMillis >= lastingMillis)
    .map(({ name, saturatedMillis }) => `${name}, for ${roughDuration(saturatedMillis)}`);
  const silent = facts.cluster.unreachableEndpoints
    .filter(({ error }) => error.endsWith(acceptsConnections))
    .map(
      ({ url }) =>
        `${url} accepts connections but does not respond in time; it may also be paused or hang`,
    );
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
        "Members are overloaded, so requests are slow, and dead instances and locks expire late.",
      steps: [
        step(
          "They recover by themselves when the load ends. See whether they get " +
            "too little processor time, from a limit or because of other programs. On their hosts:",
          "top -b -n 1",
          "cat /proc/pressure/cpu",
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
