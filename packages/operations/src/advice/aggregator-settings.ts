import type { PlanOptions } from "@quorate/planner";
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

const defaultLatenessMillis = 15_000;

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
  const originals = new Set(reported.map((each) => each.originals));
  const latenesses = reported.map(({ latenessSeconds }) => latenessSeconds * 1_000);
  const isAssumed = given.originals === undefined && originals.size !== 1;
  const why = originals.size > 1 ? "The aggregators differ in --originals" : problem;
  return {
    passesOriginals:
      given.originals === undefined
        ? isAssumed || originals.has("send")
        : given.originals === "send",
    latenessMillis:
      given.latenessMillis ??
      (reported.length > 0 ? Math.max(...latenesses) : defaultLatenessMillis),
    storagePolicies: [...new Set(reported.flatMap(({ storagePolicies }) => storagePolicies))],
    assumedBecause: isAssumed ? why : undefined,
  };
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
    if (settings === undefined) throw new Error(`"${id}" is too old to tell its settings`);
    return settings;
  };
  const urls = await running.urls().catch(fail);
  const reported = (await Promise.all(urls.map((url) => ask(url).catch(fail)))).flat();
  return { reported, problem };
}
