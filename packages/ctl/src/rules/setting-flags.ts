import {
  type AggregatorSettings,
  aggregatorSettings,
  findInstances,
  readInstanceStatus,
} from "@quorate/operations";
import { formatMillis } from "@quorate/rules";
import { requestOptionsOf } from "../aggregator/instance-flags.ts";
import type { Context } from "../program/context.ts";

/** Flags that stand in for the settings of the aggregator, or say where it is. */
export interface SettingFlags {
  readonly originals: "drop" | "send" | undefined;
  /** The aggregator's lateness, in milliseconds. */
  readonly lateness: number | undefined;
  readonly prefix: string | undefined;
  readonly aggregator?: string | undefined;
}

/**
 * The aggregator's settings, from the flags or the running instances. Prints a note if they are
 * assumed.
 *
 * @param hasStore - Whether to look for running instances in the store.
 */
export async function settingsOf(
  context: Context,
  flags: SettingFlags,
  hasStore = true,
): Promise<AggregatorSettings> {
  const running = {
    urls: async () =>
      flags.aggregator === undefined
        ? (await findInstances(await context.client(), flags.prefix)).instances.map(
            ({ url }) => url,
          )
        : [flags.aggregator],
    statusOf: async (url: string) =>
      await readInstanceStatus(url, await requestOptionsOf(context, [url])),
    signal: context.signal,
  };
  const given = { originals: flags.originals, latenessMillis: flags.lateness };
  const settings = await aggregatorSettings(given, hasStore ? running : undefined);
  if (settings.assumedBecause !== undefined) {
    context.output.note(
      `${settings.assumedBecause}. Assuming --originals send and --lateness ${formatMillis(settings.latenessMillis)}; ` +
        "with --originals drop, only results arrive.",
    );
  }
  return settings;
}
