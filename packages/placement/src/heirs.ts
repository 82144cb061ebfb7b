import type { KeyValue } from "@quorate/client";
import { parseFields } from "@quorate/platform";
import { InvalidPlacementError } from "./errors.ts";
import type { Placement } from "./placement.ts";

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
