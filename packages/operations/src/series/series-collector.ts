import { FingerprintSet } from "@quorate/encoding";
import { FamilyTypes } from "@quorate/rule-tools";
import type { Metric, SeriesSelector } from "@quorate/rules";
import type { StatedType } from "@quorate/samples";
import type { Cadences } from "./cadences.ts";

/**
 * Takes one series. Its texts may be parts of much longer ones: copy what is kept of many series.
 *
 * @param type - Undefined unless the source, or metadata that came before the series, says it.
 */
export type SeriesVisitor = (metric: Metric, type: StatedType | undefined) => void;

/** Options of a {@link SeriesIntake}. */
export interface IntakeOptions {
  readonly limit: number;
  /** Others are passed over. @default all series */
  readonly selector?: SeriesSelector | undefined;
}

/** Where all sources deliver. It passes each series on once, up to a limit. */
export class SeriesIntake {
  readonly types: FamilyTypes = new FamilyTypes();
  /** Why series are missing. */
  readonly gaps: Set<string> = new Set();
  readonly selector: SeriesSelector | undefined;
  /** Only a server that stores samples knows them. */
  cadences: Cadences | undefined;
  readonly #limit: number;
  readonly #visit: SeriesVisitor;
  readonly #seen = new FingerprintSet();
  #isFull = false;

  constructor({ limit, selector }: IntakeOptions, visit: SeriesVisitor) {
    this.#limit = limit;
    this.selector = selector;
    this.#visit = visit;
  }

  get count(): number {
    return this.#seen.size;
  }

  /** Whether a series has come that there was no room for. */
  get isFull(): boolean {
    return this.#isFull;
  }

  add(metric: Metric, stated?: StatedType): void {
    if (this.#isFull || this.selector?.matches(metric) === false) return;
    const seen = this.#seen.begin().text(metric.scheme.kind).text(metric.name);
    for (const { name, value } of metric.labels) seen.text(name).text(value);
    if (seen.size < this.#limit) {
      if (seen.add()) this.#visit(metric, stated ?? this.types.typeOf(metric.name));
    } else if (!seen.has()) {
      this.#isFull = true;
      this.gaps.add(`Only the first ${this.#limit} series are looked at: see --limit.`);
    }
  }
}
