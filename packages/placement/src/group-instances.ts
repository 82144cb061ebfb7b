import type { Instance } from "./placement.ts";

/**
 * Forms shard sets of instances with the same weight and different isolation groups.
 *
 * Neighbours in the list are put together if that is valid. Otherwise the instances are sorted by
 * isolation group and dealt out in turn. Then no set gets two of one group, unless that group has
 * more instances than there are sets:
 *
 *   rack 1: a, b    rack 2: c, d    becomes a + c, b + d
 *
 * @returns The sets, and any problems that make them invalid.
 */
export function groupInstances<Member extends Pick<Instance, "id" | "isolationGroup" | "weight">>(
  instances: readonly Member[],
  replicas: number,
): { readonly groups: ReadonlyArray<readonly Member[]>; readonly problems: readonly string[] } {
  const groups: Member[][] = [];
  const problems: string[] = [];
  for (const [weight, alike] of Map.groupBy(instances, (each) => each.weight)) {
    const names = alike.map(({ id }) => `"${id}"`).join(", ");
    const sets = Array.from({ length: Math.ceil(alike.length / replicas) }, (): Member[] => []);
    if (alike.length % replicas !== 0) {
      problems.push(
        `${alike.length} instances have weight ${weight} (${names}), expected a multiple of ` +
          `${replicas}, the number of replicas`,
      );
    }
    const isolated = Map.groupBy(alike, (each) => each.isolationGroup);
    for (const [name, together] of isolated) {
      if (together.length <= sets.length) continue;
      problems.push(
        `${together.length} of the instances ${names} are in isolation group "${name}", expected ` +
          `at most ${sets.length}: replicas must not fail together`,
      );
    }
    const neighbours = sets.map((_, at) => alike.slice(at * replicas, (at + 1) * replicas));
    if (
      neighbours.every((set) => Map.groupBy(set, (each) => each.isolationGroup).size === set.length)
    ) {
      groups.push(...neighbours);
      continue;
    }
    for (const [at, instance] of [...isolated.values()].flat().entries()) {
      sets[at % sets.length]?.push(instance);
    }
    groups.push(...sets);
  }
  return { groups, problems };
}
