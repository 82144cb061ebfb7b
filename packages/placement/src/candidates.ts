/**
 * Keeps a placement readable for the instances that run. Instances of earlier releases cannot read
 * one that keeps histograms whole, and would go on with the shards that they had. Each running
 * instance is a candidate in its shard set's election, and marks the value of its key if it can
 * read such a placement.
 */
import type { KeyValue } from "@quorate/client";
import { parseFields } from "@quorate/platform";
import { InvalidPlacementError } from "./errors.ts";
import type { Placement } from "./placement.ts";
import { otherWorkersProblem } from "./workers.ts";

/**
 * The value of an instance's key in the election of its shard set.
 * @param replica - The name of its log.
 */
export function encodeCandidate(id: string, url: string, replica?: string): string {
  return JSON.stringify({ id, url, wholeHistograms: true, replica });
}

/**
 * Checks a placement that begins to keep histograms whole against the running instances.
 *
 * @param keys - The keys of all shard sets.
 * @param isNew - Whether the placement is being created.
 * @returns The placement; a new one is sharded by series while an instance of an earlier release
 *   runs.
 * @throws {@link InvalidPlacementError} if an existing placement has an instance that may be of an
 *   earlier release.
 */
export function fitToCandidates(
  placement: Placement,
  keys: readonly KeyValue[],
  isNew: boolean,
): Placement {
  const candidates = keys
    .filter((kv) => /\/leader\/[^/]+$/.test(kv.keyText()))
    .map((kv) => parseFields(kv.text()));
  const earlier = candidates.filter((each) => each["wholeHistograms"] !== true);
  if (isNew) {
    const problem = otherWorkersProblem(keys, 1);
    if (problem !== undefined) throw new InvalidPlacementError("create a placement", [problem]);
    const { wholeHistogramsMillis: _, ...bySeries } = placement;
    return earlier.length === 0 ? placement : bySeries;
  }
  const absent = placement.instances.filter(
    ({ id, shards }) =>
      shards.some(({ cutoffMillis }) => cutoffMillis === undefined) &&
      !candidates.some((each) => each["id"] === id),
  );
  const problems = [
    ...earlier.map(({ id }) => `"${String(id)}" runs an earlier release, upgrade it first`),
    ...absent.map(({ id }) => `"${id}" is not running, so its release is unknown: start it first`),
  ];
  if (problems.length > 0) throw new InvalidPlacementError("upgrade the placement", problems);
  return placement;
}

/**
 * Checks that each shard set of a first placement inherits the open windows and unsent results,
 * unless none of its instances runs yet.
 *
 * @param keys - The keys of shard set 0, which all instances form until then.
 * @throws {@link InvalidPlacementError}
 */
export function checkHeirs({ instances }: Placement, keys: readonly KeyValue[]): void {
  const valuesOf = (pattern: RegExp): readonly Readonly<Record<string, unknown>>[] =>
    keys.filter((kv) => pattern.test(kv.keyText())).map((kv) => parseFields(kv.text()));
  const members: unknown = valuesOf(/\/in-sync$/)[0]?.["members"];
  if (!Array.isArray(members) || !keys.some((kv) => kv.keyText().includes("/sent/"))) return;
  const running = valuesOf(/\/leader\/[^/]+$/).map((each) => each["id"]);
  const heirs = instances.filter(({ id }) =>
    members.some((each) => String(each).startsWith(`${id}/`)),
  );
  const problems = instances
    .filter(
      ({ id, shardSet }) =>
        running.includes(id) && !heirs.some((heir) => heir.shardSet === shardSet),
    )
    .map(
      ({ id }) => `"${id}" is not in sync, so its shard set would lose results: wait until it is`,
    );
  if (problems.length > 0) throw new InvalidPlacementError("create a placement", problems);
}
