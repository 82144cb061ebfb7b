/**
 * Chooses among the plans of several members. Each has heard only the peers that it can reach, so one that is cut off
 * reports a lost majority while the others serve. A plan is carried out only if it has heard every member that runs.
 */
import type { Plan } from "@quorate/snapshot/internal";

/** What one member has found. */
export interface View {
  readonly plan: Plan;
}

const repair =
  "Repair the network or the certificates between the members; the errors are above. To give up a member's data instead, stop that member, and run this again.";

/**
 * Returns the view to act on. Its plan has no order if it has missed a member that runs. Does no I/O.
 *
 * @param views - At least one, in any order.
 * @param runningUrls - The best plan's `silentUrls` at which a process has responded, but not with a plan.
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
  const members = [
    ...best.plan.members,
    ...missed.map(([, line]) => `${line}; it is cut off from ${[...heard.keys()].join(", ")}`),
    ...runningUrls.map((url) => `${url} responds to this command, so that member runs`),
  ].toSorted();
  const isRival = ({ plan }: View): boolean =>
    hasLeader(plan) && missed.some(([name]) => heardBy(plan).has(name));
  if (best.plan.kind === "well" && hasLeader(best.plan) && !views.some(isRival)) {
    const advice = ["Repair the network or the certificates of the members that are cut off."];
    return { ...best, plan: { ...best.plan, members, advice } };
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
    action: `Cannot recover while members run that the plan has not heard: their writes would be lost. ${repair}`,
  };
  return { ...best, plan };
}

/** The plan that has heard a leader comes first, then that with the most members. */
function compare(one: Plan, other: Plan): number {
  return (
    Number(hasLeader(other)) - Number(hasLeader(one)) ||
    other.progress.responding - one.progress.responding ||
    (one.members.join() < other.members.join() ? -1 : 1)
  );
}

function hasLeader({ progress }: Plan): boolean {
  return progress.servingGeneration >= 0;
}

/** The line of each process that has responded, by the quoted name with which the line begins. */
function heardBy({ members, progress }: Plan): ReadonlyMap<string, string> {
  const lines = members.slice(0, progress.responding);
  return new Map(lines.map((line) => [/^"(?:[^"\\]|\\.)*"/.exec(line)?.[0] ?? line, line]));
}
