import { counted } from "@quorate/operations";
import {
  groupShards,
  shardsAt,
  splitHistogramsWarning,
  type StoredPlacement,
} from "@quorate/placement";
import { CommandLineError } from "@quorate/program";
import type { Context } from "../program/context.ts";
import { formatTable } from "../program/table.ts";
import { movesOf, moveTable } from "./moves.ts";
import { openPlacement, type PlacementFlags } from "./placement-access.ts";

/** Prints the placement: its instances, their shards and the pending moves. */
export async function show(
  context: Context,
  flags: PlacementFlags,
  [version]: readonly string[],
): Promise<void> {
  if (version !== undefined && !/^[1-9]\d{0,14}$/.test(version)) {
    throw new CommandLineError([`"${version}" is not a version: expected a number from 1`]);
  }
  const store = await openPlacement(context, flags);
  const stored = await (version === undefined ? store.get() : store.getVersion(Number(version)));
  if (stored === undefined) {
    context.output.note("There is no placement: all instances work on all shards.");
    await context.output.print(null, () => "");
    return;
  }
  const { placement } = stored;
  const instances = placement.instances.map((instance) => {
    return { ...instance, shards: groupShards(instance.shards) };
  });
  await context.output.print({ version: stored.version, ...placement, instances }, () =>
    describe(stored, context.now()),
  );
  const warning = splitHistogramsWarning(placement);
  if (warning !== undefined) context.output.note(`${warning}.`);
  const { wholeHistogramsMillis = 0 } = placement;
  if (wholeHistogramsMillis > context.now())
    context.output.note(
      `Each histogram is in one shard from ${new Date(wholeHistogramsMillis).toISOString()}.`,
    );
}

function describe({ placement, version }: StoredPlacement, nowMillis: number): string {
  const countAt = (id: string, atMillis: number): number =>
    shardsAt(placement, id, atMillis)?.size ?? 0;
  const rows = placement.instances
    .map((instance) => ({ ...instance, count: countAt(instance.id, nowMillis) }))
    .filter(({ count, shards }) => count > 0 || shards.some(({ state }) => state !== "leaving"))
    .sort((one, other) => one.shardSet - other.shardSet)
    .map(({ shardSet, id, url, isolationGroup, weight, count }) => {
      return [String(shardSet), id, url, isolationGroup, String(weight), String(count)];
    });
  const moves = moveTable(movesOf(placement));
  return (
    `Version ${version}: ${counted(placement.shardCount, "shard")}, ${counted(placement.replicas, "replica")} of each\n\n` +
    formatTable(["shard set", "instance", "url", "isolation group", "weight", "shards"], rows) +
    (moves === "" ? "" : `\n${moves}`)
  );
}
