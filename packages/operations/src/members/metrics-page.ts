import { MetricError, parsePrometheusMetric } from "@quorate/rules";

/** One line of a page of metrics. */
export interface Sample {
  readonly labels: Readonly<Record<string, string>>;
  readonly value: number;
}

/** A page `/metrics` in Prometheus' text format. Lines that cannot be read count as absent. */
export class MetricsPage {
  readonly #lines = new Map<string, string[]>();

  constructor(text: string) {
    for (const line of text.split("\n")) {
      const name = /^[a-zA-Z_:][\w:]*/.exec(line)?.[0];
      if (name === undefined) continue;
      const lines = this.#lines.get(name) ?? [];
      lines.push(line);
      this.#lines.set(name, lines);
    }
  }

  /** All samples of a metric that have a finite value. */
  samples(name: string): readonly Sample[] {
    return (this.#lines.get(name) ?? []).flatMap((line) => {
      const end = Math.max(name.length, line.lastIndexOf("}") + 1);
      const value = Number(/\S+/.exec(line.slice(end))?.[0]);
      if (!Number.isFinite(value)) return [];
      try {
        const { labels } = parsePrometheusMetric(line.slice(0, end));
        return [{ labels: Object.fromEntries(labels.map((tag) => [tag.name, tag.value])), value }];
      } catch (error) {
        if (error instanceof MetricError) return [];
        throw error;
      }
    });
  }

  /** The value of the first sample that has these labels. */
  value(name: string, labels: Sample["labels"] = {}): number | undefined {
    const wanted = Object.entries(labels);
    return this.samples(name).find((sample) =>
      wanted.every(([label, value]) => sample.labels[label] === value),
    )?.value;
  }

  /** The values of a label in the samples that are not 0. */
  labels(name: string, label: string): readonly string[] {
    return this.samples(name).flatMap(({ labels, value }) =>
      value === 0 ? [] : (labels[label] ?? []),
    );
  }
}
