import { FingerprintSet } from "@quorate/encoding";
import { FamilyTypes } from "@quorate/rule-tools";
import type { Metric, SeriesSelector } from "@quorate/rules";
import type { StatedType } from "@quorate/samples";
import type { Cadences } from "./cadences.ts";

/**
 * Receives one series. Its strings may be slices that keep a large buffer alive: copy them before
 * keeping many.
 *
 * @param type - Undefined unless the source, or metadata that came before the series, says it.
 */
export type SeriesVisitor = (metric: Metric, type: StatedType | undefined) => void;

/** Options of a {@link SeriesCollector}. */
export interface CollectorOptions {
  readonly limit: number;
  /** How a user can raise the limit, such as `see --limit`, for the message that it was reached. */
  readonly limitAdvice?: string | undefined;
  /** Series that do not match are skipped. @default all series */
  readonly selector?: SeriesSelector | undefined;
}

/**
 * Collects the series of all sources, and hands each distinct series to a visitor, up to a limit.
 */
export class SeriesCollector {
  readonly types: FamilyTypes = new FamilyTypes();
  /** Why series are missing. */
  readonly gaps: Set<string> = new Set();
  readonly selector: SeriesSelector | undefined;
  /** Measures scrape intervals. Only a Prometheus source sets it. */
  cadences: Cadences | undefined;
  /** The names of the external labels. Only a Prometheus source sets them. */
  externalLabels: readonly string[] = [];
  readonly #limit: number;
  readonly #limitAdvice: string;
  readonly #visit: SeriesVisitor;
  readonly #seen = new FingerprintSet();
  #count = 0;
  #isFull = false;

  constructor({ limit, limitAdvice, selector }: CollectorOptions, visit: SeriesVisitor) {
    this.#limit = limit;
    this.#limitAdvice = limitAdvice === undefined ? "" : `: ${limitAdvice}`;
    this.selector = selector;
    this.#visit = visit;
  }

  get count(): number {
    return this.#count;
  }

  /** Whether a series was skipped because the limit was reached. */
  get isFull(): boolean {
    return this.#isFull;
  }

  /** @param among - The series that this one may repeat. @default all that came without a set */
  add(metric: Metric, stated?: StatedType, among: FingerprintSet = this.#seen): void {
    if (this.#isFull || this.selector?.matches(metric) === false) return;
    const seen = among.begin().text(metric.scheme.kind).text(metric.name);
    for (const { name, value } of metric.labels) seen.text(name).text(value);
    if (this.#count < this.#limit) {
      if (!seen.add()) return;
      this.#count += 1;
      this.#visit(metric, stated ?? this.types.typeOf(metric.name));
    } else if (!seen.has()) {
      this.#isFull = true;
      this.gaps.add(`Only the first ${this.#limit} series are looked at${this.#limitAdvice}.`);
    }
  }
}
