import type { InputCounts, SeriesBatch, SkipReason } from "@quorate/samples";
import type { IngestResult } from "../aggregate/ingester.ts";
import type { Rejection } from "../model/sample.ts";

/** What has come from one sender. */
interface SourceCounts {
  samples: number;
  /** Series that were not known before. */
  newSeries: number;
}

/** Senders that are counted by themselves. */
const maxSources = 1_000;

/** Counts what has become of inputs. All numbers only grow. */
export class InputTally {
  /** Samples that were aggregated, or that no rule asks for. */
  samples = 0;
  readonly rejected: Record<Rejection, number> = {
    repeated: 0,
    late: 0,
    future: 0,
    duplicate: 0,
    outOfOrder: 0,
    otherType: 0,
    tooManySeries: 0,
    labelsTooLong: 0,
    notSummed: 0,
  };
  /** When a sample was last rejected for each cause, in Unix milliseconds. */
  readonly lastRejectedMillis: Partial<Record<Rejection, number>> = {};
  /** What could not be read. */
  readonly skipped: Map<SkipReason, number> = new Map();
  readonly sources: Map<string, SourceCounts> = new Map();

  /** @returns What the sender is told: a repetition counts as written, and nothing else that is rejected. */
  add(source: string, batch: SeriesBatch, ingested: IngestResult, atMillis: number): InputCounts {
    const { rejected, rejectedExemplars, newSeries } = ingested;
    const name = this.sources.has(source) || this.sources.size < maxSources ? source : "other";
    const counts = this.sources.get(name) ?? { samples: 0, newSeries: 0 };
    this.sources.set(name, counts);
    counts.samples += batch.sampleCount;
    counts.newSeries += newSeries;
    for (const { reason, count } of batch.skipped)
      this.skipped.set(reason, (this.skipped.get(reason) ?? 0) + count);
    const skipped = [...batch.skipped];
    let [all, histograms] = [batch.sampleCount, batch.histograms.size];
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
    return { samples: all - histograms, histograms, exemplars, skipped };
  }
}
