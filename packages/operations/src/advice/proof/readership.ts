import { NameIndex } from "@quorate/rule-tools";
import type { Reader } from "./readers.ts";
import type { Subject } from "./subject.ts";

/**
 * Pairs the subjects with the readers that they may concern, so that nobody tries each with each.
 * All lists keep the given order.
 */
export class Readership {
  readonly #byMetric = new Map<string, Reader[]>();
  readonly #readers = new Map<Subject, readonly Reader[]>();
  readonly #subjects = new Map<Reader, Subject[]>();
  readonly #places: ReadonlyMap<Reader, number>;

  constructor(subjects: readonly Subject[], readers: readonly Reader[]) {
    this.#places = new Map(readers.map((reader, place) => [reader, place]));
    const bySelector = new NameIndex<Reader>();
    for (const reader of readers) {
      for (const name of reader.metrics) this.#byMetric.getOrInsert(name, []).push(reader);
      for (const use of reader.uses ?? []) bySelector.add(use, reader);
    }
    for (const subject of subjects) {
      const found = new Set([
        ...[...subject.metrics].flatMap((name) => this.#byMetric.get(name) ?? []),
        ...subject.scope.flatMap((matchers) => bySelector.meeting({ matchers })),
      ]);
      this.#readers.set(
        subject,
        [...found].sort((one, other) => this.#compare(one, other)),
      );
      for (const reader of found) this.#subjects.getOrInsert(reader, []).push(subject);
    }
  }

  readersOf(subject: Subject): readonly Reader[] {
    return this.#readers.get(subject) ?? [];
  }

  subjectsOf(reader: Reader): readonly Subject[] {
    return this.#subjects.get(reader) ?? [];
  }

  /**
   * The readers of what some recording rules record, also through further ones. Recorded series
   * reach both servers as the raw one has made them, so comparing these readers would show nothing.
   */
  through(records: readonly Reader[]): readonly Reader[] {
    const sources = new Set(records);
    // The iterator of a set also visits what is added meanwhile.
    for (const { expression } of sources)
      if (expression.rule?.kind === "record")
        for (const reader of this.#byMetric.get(expression.rule.name) ?? []) sources.add(reader);
    return [...sources].slice(records.length);
  }

  #compare(one: Reader, other: Reader): number {
    return (this.#places.get(one) ?? 0) - (this.#places.get(other) ?? 0);
  }
}
