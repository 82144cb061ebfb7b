import type { BatchWriter } from "../batch-writer.ts";
import { inputLimits } from "../input-limits.ts";
import { field } from "../labels.ts";
import type { ReadyLabel } from "./mappings.ts";

/** Maps each StatsD kind to its number in Prometheus' `MetricType`. */
const metricTypes = { delta: 1, gauge: 2, set: 2, histogram: 3, timer: 5 } as const;

/**
 * Collects the help texts that mappings give to the metrics of one input, and writes them as
 * metadata.
 */
export class Families {
  readonly #seen = new Set<ReadyLabel>();
  /** The type and help text of each metric, keyed by metric name. */
  readonly #families = new Map<string, { readonly type: number; readonly help: string }>();

  /** Records a metric's type and help text. The first call for each name wins. */
  add(name: ReadyLabel, type: keyof typeof metricTypes, help: string): void {
    if (this.#seen.has(name) || this.#families.size >= inputLimits["entries of metadata"]) return;
    this.#seen.add(name);
    const text = name.value.bytes().toString("latin1");
    if (!this.#families.has(text)) this.#families.set(text, { type: metricTypes[type], help });
  }

  writeTo(writer: BatchWriter): void {
    for (const [name, { type, help }] of this.#families) {
      const texts = field(0x12, name) + field(0x22, Buffer.from(help).toString("latin1"));
      writer.raw(field(0x1a, String.fromCharCode(0x08, type) + texts));
    }
  }
}
