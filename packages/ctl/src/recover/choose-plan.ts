/**
 * Chooses among the plans of several members. Each plan covers only the peers that its member can
 * reach, so a partitioned member reports a lost majority while the others still serve. A plan is
 * carried out only if it covers every running member.
 */
import type { Plan } from "@quorate/snapshot";

/** What one member has found. */
export interface View {
  readonly plan: Plan;
}

const repair =
  "Repair the network between the members, or their peer certificates. A member that accepts connections and stays silent is paused or overloaded: resume it, or wait for it.";
const refusal = [
  "Cannot recover while members run that cannot reach each other: the others may still serve, or have newer data.",
  `${repair} "quoratectl doctor" with all endpoints names the broken connections.`,
  "If that is impossible, compare the revisions, stop the members whose data you give up (or their hosts, if they hang), and run this again.",
].join("\n");

/**
 * Returns the view to act on. Its plan has no order if it misses a running member. Does no I/O.
 *
 * @param views - At least one, in any order.
 * @param runningUrls - Where a process that the best plan has not heard accepts connections, but
 *   sends no plan.
 */
export function choosePlan<Chosen extends View>(
  views: readonly Chosen[],
  runningUrls: readonly string[],
): Chosen {
  const best = views.reduce((one, other) => (compare(one.plan, other.plan) <= 0 ? one : other));
  const heard = heardBy(best.plan);
  const lines = new Map(views.flatMap(({ plan }) => [...heardBy(plan)]));
  const missed = [...lines].filter(([name]) => !heard.has(name));
  if (missed.length === 0 && runningUrls.length === 0) return best;
  const names = [...heard.keys()].join(", ");
  const reached = missed.length > 0 ? missed.map(([name]) => name).toSorted() : runningUrls;
  const members = [
    ...[...heard.values(), ...missed.map(([, line]) => line)].toSorted(),
    ...best.plan.members.slice(heard.size).map((line) => `as seen from ${names}, ${line}`),
    `this command has reached ${reached.join(", ")}, which ${names} cannot`,
  ];
  const isRival = ({ plan }: View): boolean =>
    hasLeader(plan) && missed.some(([name]) => heardBy(plan).has(name));
  if (best.plan.kind === "well" && hasLeader(best.plan) && !views.some(isRival)) {
    return { ...best, plan: { ...best.plan, members, advice: [repair] } };
  }
  const cutOff = "Some members run, but cannot reach each other.";
  const plan: Plan = {
    ...best.plan,
    kind: "stuck",
    id: "stuck",
    order: undefined,
    targets: [],
    losses: [],
    advice: [],
    members,
    summary: hasLeader(best.plan) ? `${best.plan.summary} ${cutOff}` : cutOff,
    action: refusal,
  };
  return { ...best, plan };
}

/**
 * Sorts a plan that has found a leader first, then the plan to which the most members responded.
 * The order of the responses must not matter, because the choice is made again after the prompt and
 * has to be the same.
 */
function compare(one: Plan, other: Plan): number {
  return (
    Number(hasLeader(other)) - Number(hasLeader(one)) ||
    other.progress.responding - one.progress.responding ||
    ([...one.members, one.id].join() < [...other.members, other.id].join() ? -1 : 1)
  );
}

function hasLeader({ progress }: Plan): boolean {
  return progress.servingGeneration >= 0;
}

/** The plan's line for each process that responded, by its quoted name. */
function heardBy({ members, names }: Plan): ReadonlyMap<string, string> {
  return new Map(names.map((name, at) => [JSON.stringify(name), members[at] ?? ""]));
}
