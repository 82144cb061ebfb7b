import type { InputCounts, SeriesBatch, SkipReason } from "@quorate/samples";
import type { IngestResult } from "../aggregate/ingester.ts";
import type { Rejection } from "../model/sample.ts";

/** The counters for one sender. */
interface SourceCounts {
  samples: number;
  /** The number of series that this sender added to the series table. */
  newSeries: number;
}

/** How many senders get counters of their own. Further ones are counted as "other". */
const maxSources = 1_000;

/**
 * Counts ingested and rejected samples, for `/metrics` and `/status`. The counters never decrease.
 */
export class InputTally {
  /** Accepted samples, whether or not a rule aggregated them. */
  samples = 0;
  readonly rejected: Record<Rejection, number> = {
    repeated: 0,
    late: 0,
    future: 0,
    duplicate: 0,
    outOfOrder: 0,
    otherType: 0,
    tooManySeries: 0,
    overBudget: 0,
    labelsTooLong: 0,
    notSummed: 0,
  };
  /** When a sample was last rejected for each cause, in Unix milliseconds. */
  readonly lastRejectedMillis: Partial<Record<Rejection, number>> = {};
  /** Parts of requests that could not be parsed, counted by reason. */
  readonly skipped: Map<SkipReason, number> = new Map();
  readonly sources: Map<string, SourceCounts> = new Map();

  /**
   * Counts a batch, apart from what could not be parsed.
   *
   * @returns The counts for the sender's response, in which repeated samples count as written.
   */
  add(source: string, batch: SeriesBatch, ingested: IngestResult, atMillis: number): InputCounts {
    const { rejected, rejectedExemplars, newSeries } = ingested;
    const counts = this.#countsOf(source);
    counts.samples += batch.sampleCount;
    counts.newSeries += newSeries;
    const skipped: InputCounts["skipped"][number][] = [];
    let all = batch.sampleCount;
    let histograms = batch.histograms.size;
    this.samples += all;
    for (const [cause, each] of rejected) {
      this.rejected[cause] += each.samples;
      this.lastRejectedMillis[cause] = atMillis;
      this.samples -= each.samples;
      if (cause === "repeated") continue;
      all -= each.samples;
      histograms -= each.histograms;
      skipped.push({ reason: "rejected", count: each.samples, example: each.example });
    }
    const exemplars = batch.exemplarCount - rejectedExemplars;
    // A sample counts twice if both a rule and a budget have rejected it.
    histograms = Math.max(0, histograms);
    return { samples: Math.max(0, all - histograms), histograms, exemplars, skipped };
  }

  /** Counts what could not be parsed of a batch. */
  addSkipped({ skipped }: SeriesBatch): void {
    for (const { reason, count } of skipped)
      this.skipped.set(reason, (this.skipped.get(reason) ?? 0) + count);
  }

  /** Recounts accepted samples that turned out to be duplicates as repeated. */
  addRepeated(samples: number): void {
    this.samples -= samples;
    this.rejected.repeated += samples;
  }

  /** Counts samples that the leader has accepted. */
  addReplayed(source: string, samples: number): void {
    this.samples += samples;
    if (samples > 0) this.#countsOf(source).samples += samples;
  }

  #countsOf(source: string): SourceCounts {
    const name = this.sources.has(source) || this.sources.size < maxSources ? source : "other";
    const counts = this.sources.get(name) ?? { samples: 0, newSeries: 0 };
    this.sources.set(name, counts);
    return counts;
  }
}
