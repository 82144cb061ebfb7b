import { reasonOf } from "@quorate/operations/io";
import type { PlanOptions } from "@quorate/planner";
import { formatMillis } from "@quorate/rules";
import { findInstances } from "../aggregator/find-instances.ts";
import { readStatus, type InstanceStatus } from "../aggregator/instance-status.ts";
import type { Context } from "../program/context.ts";

/** Flags that stand in for the settings of the aggregator, or say where it is. */
export interface SettingFlags {
  readonly originals: "drop" | "send" | undefined;
  /** In milliseconds. */
  readonly lateness: number | undefined;
  readonly prefix: string | undefined;
  readonly aggregator?: string | undefined;
}

/** The settings that decide what the aggregator sends. */
export interface AggregatorSettings extends PlanOptions {
  /** Whether {@link PlanOptions.passesOriginals} is neither a flag's word nor that of all instances. */
  readonly isAssumed: boolean;
}

const defaultLatenessMillis = 15_000;

/**
 * Takes what the flags say, else what the running instances say. Failing that it assumes
 * `--originals send`, with which rules can break the most, and says so.
 *
 * @param hasStore - Whether instances may be looked for there.
 */
export async function aggregatorSettings(
  context: Context,
  flags: SettingFlags,
  hasStore = true,
): Promise<AggregatorSettings> {
  const { said, problem } = hasStore
    ? await askInstances(context, flags)
    : { said: [], problem: "No aggregator is asked" };
  const originals = new Set(said.map((each) => each.originals));
  const latenesses = said.map(({ latenessSeconds }) => latenessSeconds * 1_000);
  const latenessMillis =
    flags.lateness ?? (said.length > 0 ? Math.max(...latenesses) : defaultLatenessMillis);
  const isAssumed = flags.originals === undefined && originals.size !== 1;
  if (isAssumed) {
    const why = originals.size > 1 ? "The aggregators differ in --originals" : problem;
    context.output.note(
      `${why}. Assuming --originals send and --lateness ${formatMillis(latenessMillis)}; ` +
        "with --originals drop, its default, only results arrive.",
    );
  }
  return {
    passesOriginals:
      flags.originals === undefined
        ? isAssumed || originals.has("send")
        : flags.originals === "send",
    latenessMillis,
    storagePolicies: [...new Set(said.flatMap(({ storagePolicies }) => storagePolicies))],
    isAssumed,
  };
}

async function askInstances(
  context: Context,
  { aggregator, prefix }: SettingFlags,
): Promise<{ said: readonly NonNullable<InstanceStatus["settings"]>[]; problem: string }> {
  let problem = "No aggregator runs";
  const fail = (error: unknown): [] => {
    context.signal.throwIfAborted();
    problem = `No aggregator can be asked (${reasonOf(error)})`;
    return [];
  };
  const urls =
    aggregator === undefined
      ? await findInstances(context, prefix).then(
          ({ instances }) => instances.map(({ url }) => url),
          fail,
        )
      : [aggregator];
  const ask = async (url: string): Promise<NonNullable<InstanceStatus["settings"]>> => {
    const { id, settings } = await readStatus(context, url);
    if (settings === undefined) throw new Error(`"${id}" is too old to tell its settings`);
    return settings;
  };
  const said = (await Promise.all(urls.map((url) => ask(url).catch(fail)))).flat();
  return { said, problem };
}
