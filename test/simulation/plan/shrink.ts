/** Makes a failing plan smaller while it fails alike (D11). */
import { plainPlan, type Plan } from "./plan.ts";

/** Plays a plan: when it fails alike, in virtual milliseconds; undefined when it does not. */
export type FailsAlike = (plan: Plan) => Promise<number | undefined>;

/**
 * Looks for the smallest plan that fails alike: with fewer workloads, faults, members and clients,
 * plainer settings, and in less time. Over again until nothing helps.
 *
 * @param fails - Plays a plan; tells that none fails alike to end the search.
 * @param onSmaller - Gets each smaller plan at once.
 */
export async function shrink(
  plan: Plan,
  fails: FailsAlike,
  onSmaller: (plan: Plan) => void,
): Promise<Plan> {
  let best = plan;
  let failedAtMillis = 0;
  const attempt = async (change: Partial<Plan>): Promise<boolean> => {
    const smaller = { ...best, ...change };
    if (JSON.stringify(smaller) === JSON.stringify(best)) return false;
    const atMillis = await fails(smaller);
    if (atMillis === undefined) return false;
    failedAtMillis = atMillis;
    best = endingAt(smaller, Math.ceil(atMillis) + 1);
    onSmaller(best);
    return true;
  };
  for (let before: Plan | undefined; before !== best;) {
    before = best;
    await dropParts(best.workloads, (workloads) => attempt({ workloads }));
    await dropParts(best.faults, (faults) => attempt({ faults }));
    const { fleet } = best;
    if (fleet) await dropParts(fleet.rounds, (rounds) => attempt({ fleet: { ...fleet, rounds } }));
    for (const members of [1, 2, 3, 5]) {
      if (members >= best.members || (await attempt({ members }))) break;
    }
    for (const clientsMax of [1, 2]) {
      if (clientsMax >= best.clientsMax || (await attempt({ clientsMax }))) break;
    }
    const { probeMillis, isCoreHealedAlone } = plainPlan;
    await attempt({ probeMillis, isCoreHealedAlone });
    for (const group of ["network", "machine", "timing"] as const) {
      if (await attempt({ [group]: plainPlan[group] })) continue;
      for (const [name, value] of Object.entries(plainPlan[group])) {
        await attempt({ [group]: { ...best[group], [name]: value as unknown } });
      }
    }
    for (let place = 0; place < best.faults.length; place += 1) {
      await attempt({
        faults: best.faults.map((fault, own) => (own === place ? half(fault) : fault)),
      });
    }
    // What fails after the healing may do so with an earlier one.
    if (failedAtMillis > best.faultyMillis) await attempt(endingAt(best, best.faultyMillis >> 1));
  }
  return best;
}

/** Nothing that comes after a failure has a part in it. */
function endingAt(plan: Plan, millis: number): Plan {
  const faultyMillis = Math.min(millis, plan.faultyMillis);
  const faults = plan.faults.filter(({ atMillis }) => atMillis < faultyMillis);
  return { ...plan, faultyMillis, faults };
}

function half(fault: Plan["faults"][number]): Plan["faults"][number] {
  return { ...fault, forMillis: fault.forMillis >> 1 };
}

/** Delta debugging: all of a list is left out, or ever smaller parts of it. */
async function dropParts<Item>(
  items: readonly Item[],
  attempt: (items: readonly Item[]) => Promise<boolean>,
): Promise<void> {
  let best = items;
  for (let size = best.length; size >= 1; size >>= 1) {
    for (let begin = 0; begin < best.length;) {
      const rest = best.filter((_, place) => place < begin || place >= begin + size);
      if (await attempt(rest)) best = rest;
      else begin += size;
    }
  }
}
