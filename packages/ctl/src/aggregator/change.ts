import { findRecentInstances } from "@quorate/operations";
import {
  addInstances,
  type PlacementChangeOptions,
  type PlacementEdit,
  removeInstances,
  replaceInstances,
  type StoredPlacement,
  upgradePlacement,
} from "@quorate/placement";
import type { Context } from "../program/context.ts";
import { movesOf, moveTable } from "./moves.ts";
import { openPlacement, readInstances, type PlacementFlags } from "./placement-access.ts";

/** Flags of commands that change the placement. */
export interface ChangeFlags extends PlacementFlags {
  readonly "dry-run": boolean;
}

/** Creates the placement. */
export async function init(
  context: Context,
  flags: ChangeFlags & {
    readonly shards: number | undefined;
    readonly replicas: number | undefined;
  },
  words: readonly string[],
): Promise<void> {
  const instances = readInstances(words);
  const { shards, replicas } = flags;
  const store = await openPlacement(context, flags);
  const created = await store.create(instances, {
    ...toOptions(context, flags),
    ...(shards !== undefined && { shards }),
    ...(replicas !== undefined && { replicas }),
  });
  await report(context, flags, created);
}

/** Adds instances. */
export async function add(
  context: Context,
  flags: ChangeFlags,
  words: readonly string[],
): Promise<void> {
  const instances = readInstances(words);
  await change(context, flags, (present, times) => addInstances(present, instances, times));
}

/** Removes instances by their ids. */
export async function remove(
  context: Context,
  flags: ChangeFlags,
  ids: readonly string[],
): Promise<void> {
  await change(context, flags, (present, times) => removeInstances(present, ids, times));
}

/** Replaces instances: the first id by the first `--with`, and so on. */
export async function replace(
  context: Context,
  flags: ChangeFlags & { readonly with: readonly string[] },
  ids: readonly string[],
): Promise<void> {
  const instances = readInstances(flags.with);
  await change(context, flags, (present, times) =>
    replaceInstances(present, ids, instances, times),
  );
}

/** Makes a placement of an earlier release keep the series of each histogram in one shard. */
export async function upgrade(context: Context, flags: ChangeFlags): Promise<void> {
  const store = await openPlacement(context, flags);
  const { placement, version } = await store.change(upgradePlacement, toOptions(context, flags));
  const { wholeHistogramsMillis = 0 } = placement;
  const when =
    wholeHistogramsMillis === 0
      ? "already"
      : `from ${new Date(wholeHistogramsMillis).toISOString()}`;
  await context.output.print({ version, wholeHistogramsMillis }, () => "");
  context.output.note(
    flags["dry-run"]
      ? `Nothing was changed. Each histogram would be in one shard ${when}.`
      : `The placement is at version ${version}. Each histogram is in one shard ${when}.`,
  );
}

async function change(context: Context, flags: ChangeFlags, edit: PlacementEdit): Promise<void> {
  const store = await openPlacement(context, flags);
  const changed = await store.change(edit, toOptions(context, flags));
  await report(context, flags, changed);
  const running = await findRecentInstances(store.client, store.prefix, { signal: context.signal });
  const absent = changed.placement.instances.filter(
    ({ id, shards }) =>
      shards.some(({ state }) => state === "initializing") &&
      !running.some((each) => each.id === id),
  );
  if (running.length > 0 && absent.length > 0)
    context.output.note(
      `Not running: ${absent.map(({ id }) => `"${id}"`).join(", ")}. Start them before their shards move.`,
    );
}

function toOptions({ signal }: Context, flags: ChangeFlags): PlacementChangeOptions {
  return { signal, isDryRun: flags["dry-run"] };
}

async function report(
  { output }: Context,
  flags: ChangeFlags,
  { placement, version }: StoredPlacement,
): Promise<void> {
  const moves = movesOf(placement);
  await output.print({ version, moves }, () => moveTable(moves));
  const what = moves.length === 0 ? ", and no shard is going to move" : "";
  output.note(
    flags["dry-run"]
      ? `Nothing was changed. The placement would be at version ${version}${what}.`
      : `The placement is at version ${version}${what}.`,
  );
}
