import type { PlanOptions } from "@quorate/planner";
import { upgradeAdvice } from "@quorate/program";
import { defaultLatenessMillis } from "@quorate/rules";
import { reasonOf } from "../io/files.ts";

/** The settings that decide what the aggregator sends. */
export interface AggregatorSettings extends PlanOptions {
  /** Why pass-through had to be assumed; absent if it was given, or all instances agree on it. */
  readonly assumedBecause?: string | undefined;
}

/** Settings that a caller gives instead of those of the running instances. */
export interface GivenSettings {
  readonly originals?: "drop" | "send" | undefined;
  readonly latenessMillis?: number | undefined;
}

/** The settings that an instance reports in its status. */
interface ReportedSettings {
  readonly originals: "drop" | "send";
  readonly latenessSeconds: number;
  readonly storagePolicies: readonly string[];
}

/** How to find the running instances and read their status. */
export interface RunningAggregators {
  urls(): Promise<readonly string[]>;
  statusOf(
    url: string,
  ): Promise<{ readonly id: string; readonly settings?: ReportedSettings | undefined }>;
  readonly signal: AbortSignal;
}

/**
 * Uses the given settings, else those of the running instances. Failing both, it assumes that input
 * series pass through, because rules can break the most queries then.
 */
export async function aggregatorSettings(
  given: GivenSettings,
  running?: RunningAggregators,
): Promise<AggregatorSettings> {
  const { reported, problem } = running
    ? await askInstances(running)
    : { reported: [], problem: "No aggregator is asked" };
  const latenesses = reported.map(({ latenessSeconds }) => latenessSeconds * 1_000);
  const longest = latenesses.length > 0 ? Math.max(...latenesses) : defaultLatenessMillis;
  const { originals, assumedBecause } = originalsOf(given, reported, problem);
  return {
    passesOriginals: originals === "send",
    latenessMillis: given.latenessMillis ?? longest,
    storagePolicies: [...new Set(reported.flatMap(({ storagePolicies }) => storagePolicies))],
    assumedBecause,
  };
}

/** @param problem - Why nothing is reported, if that is so. */
function originalsOf(
  given: GivenSettings,
  reported: readonly ReportedSettings[],
  problem: string,
): { readonly originals: "drop" | "send"; readonly assumedBecause?: string } {
  if (given.originals !== undefined) return { originals: given.originals };
  const [first, other] = new Set(reported.map(({ originals }) => originals));
  if (first === undefined) return { originals: "send", assumedBecause: problem };
  if (other === undefined) return { originals: first };
  return { originals: "send", assumedBecause: "The aggregators differ in --originals" };
}

async function askInstances(
  running: RunningAggregators,
): Promise<{ reported: readonly ReportedSettings[]; problem: string }> {
  let problem = "No aggregator runs";
  const fail = (error: unknown): [] => {
    running.signal.throwIfAborted();
    problem = `No aggregator can be asked (${reasonOf(error)})`;
    return [];
  };
  const ask = async (url: string): Promise<ReportedSettings> => {
    const { id, settings } = await running.statusOf(url);
    if (settings === undefined)
      throw new Error(`"${id}" runs an earlier release: ${upgradeAdvice}`);
    return settings;
  };
  const urls = await running.urls().catch(fail);
  const reported = (await Promise.all(urls.map((url) => ask(url).catch(fail)))).flat();
  return { reported, problem };
}
