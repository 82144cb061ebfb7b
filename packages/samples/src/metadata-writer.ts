import type { BatchWriter } from "./batch-writer.ts";
import { MessageBuffer } from "./message-buffer.ts";
import type { Text } from "./text.ts";

/** The numbers of Prometheus' `MetricType`, which are the same in remote write 1.0 and 2.0. */
export const metricTypes = {
  unknown: 0,
  counter: 1,
  gauge: 2,
  histogram: 3,
  gaugeHistogram: 4,
  summary: 5,
  info: 6,
  stateSet: 7,
} as const;

/** Writes remote write 1.0 metadata, once for each metric family in a request. */
export class MetadataWriter {
  readonly #writer: BatchWriter;
  readonly #message = new MessageBuffer();
  readonly #families = new Set<string>();

  constructor(writer: BatchWriter) {
    this.#writer = writer;
  }

  /**
   * Writes a metric family's metadata, omitting a help or unit that is not UTF-8. Do not call it
   * between the batch writer's `beginSeries` and `endSeries`: it would be read as an exemplar.
   */
  describe(family: string, type: number, help: Text | undefined, unit: Text | undefined): void {
    if (this.#families.has(family)) return;
    const { budget } = this.#writer;
    budget.spend("entries of metadata");
    budget.spend("bytes of metadata", family.length + (help?.length ?? 0) + (unit?.length ?? 0));
    this.#families.add(family);
    const message = this.#message;
    message.length = 0;
    if (type !== metricTypes.unknown) message.integer(0x08, type);
    message.string(0x12, family);
    if (help !== undefined && help.length > 0 && help.isUtf8()) message.text(0x22, help);
    if (unit !== undefined && unit.length > 0 && unit.isUtf8()) message.text(0x2a, unit);
    this.#writer.field(0x1a, message.bytes());
  }
}
