/**
 * An outline of a member's log that outlives compaction, like Kafka's leader epoch checkpoint:
 * which committed entries belong to which term, and a checksum of one entry of each term.
 *
 * As long as no majority forgets, all outlines describe one log. Here A and B were put back to
 * entry 4 and have gone on, while C was away:
 *
 * ```
 *   index     1 2 3 4 5 6 7 8
 *   C         1 2 2 2 2 2          entry 5 is of term 2
 *   A, B      1 2 2 2 3 3 3 3      entry 5 is of term 3: they diverge
 * ```
 *
 * A and B may also use a term again that C has seen begin at the same index. Then the checksums
 * differ.
 *
 * An outline holds only facts, and may lack any of them. So a gap can hide a divergence, but never
 * reports a false one.
 */
import { createHash } from "node:crypto";
import { parseFields, toFields } from "@quorate/platform";
import type { Entry } from "@quorate/raft";

/** The entries `first` to `last` are committed and of this term; the term may have more. */
interface Span {
  readonly term: number;
  first: number;
  last: number;
}

/**
 * The first entry with data that was seen of a term. Term and index name one entry, committed or
 * not.
 */
interface Sample {
  readonly term: number;
  readonly index: number;
  readonly checksum: number;
}

/** The maximum number of terms that are kept. */
const termsMax = 256;
/** No leader has this term: first members and restores write its entries, each in its own way. */
const firstTerm = 1;

/** The outline of one log. */
export class TermHistory {
  /** The spans, by ascending term. */
  #spans: Span[] = [];
  #samples: Sample[] = [];

  /**
   * Reads what {@link TermHistory.encode} wrote; undefined if it is damaged or of another format.
   */
  static decode(text: string): TermHistory | undefined {
    const [json = "", checksum] = text.split("\n");
    if (Number(checksum) !== checksumOf(json)) return undefined;
    const { format, spans, samples } = parseFields(json);
    if (format !== 1 || !Array.isArray(spans) || !Array.isArray(samples)) return undefined;
    const history = new TermHistory();
    for (const { term, first, last } of spans.slice(-termsMax).map(toFields)) {
      history.#spans.push({ term: Number(term), first: Number(first), last: Number(last) });
    }
    for (const { term, index, checksum } of samples.slice(-termsMax).map(toFields)) {
      history.#samples.push({
        term: Number(term),
        index: Number(index),
        checksum: Number(checksum),
      });
    }
    return history;
  }

  /**
   * A line of JSON, and a line with its checksum. @param terms - How many of the last terms it has.
   */
  encode(terms: number = termsMax): string {
    const spans = this.#spans.slice(-terms);
    const samples = this.#samples.slice(-terms);
    const json = JSON.stringify({ format: 1, spans, samples });
    return `${json}\n${checksumOf(json)}\n`;
  }

  /** The last entry of a term that is known to be committed; 0 for none. */
  lastOf(term: number): number {
    return this.#spans.find((span) => span.term === term)?.last ?? 0;
  }

  /** Notes the next committed entries. @returns Whether a term has begun. */
  // Hot: within a term, only the last entry is looked at.
  addCommitted(entries: readonly Pick<Entry, "term" | "index">[]): boolean {
    const last = entries.at(-1);
    if (last === undefined) return false;
    let span = this.#spans.at(-1);
    if (span !== undefined && last.term <= span.term) {
      if (last.term === span.term && last.index > span.last) span.last = last.index;
      return false;
    }
    for (const { term, index } of entries) {
      if (span === undefined || term > span.term) {
        this.#spans.push((span = { term, first: index, last: index }));
      } else if (term === span.term && index > span.last) span.last = index;
    }
    this.#spans = this.#spans.slice(-termsMax);
    return true;
  }

  /** Notes entries that were appended to the log. @returns Whether a checksum was taken. */
  // Hot: one comparison for each entry.
  addAppended(entries: readonly Entry[]): boolean {
    let isTaken = false;
    for (const { term, index, data } of entries) {
      if (term === this.#samples.at(-1)?.term || term === firstTerm || data.length === 0) continue;
      if (this.#samples.some((sample) => sample.term === term)) continue;
      // A later term's entries have been replaced.
      const earlier = this.#samples.filter((sample) => sample.term < term);
      this.#samples = [...earlier, { term, index, checksum: checksumOf(data) }].slice(-termsMax);
      isTaken = true;
    }
    return isTaken;
  }

  /** Prepends the older part of another outline, unless the two diverge. */
  prepend(other: TermHistory): void {
    const [oldest] = this.#spans;
    if (oldest === undefined || this.divergesFrom(other)) return;
    const same = other.#spans.find(({ term }) => term === oldest.term);
    oldest.first = Math.min(oldest.first, same?.first ?? Infinity);
    const spans = other.#spans.filter(({ term }) => term < oldest.term);
    this.#spans = [...spans, ...this.#spans].slice(-termsMax);
    const samples = other.#samples.filter(({ term }) => term <= oldest.term);
    const newest = samples.at(-1)?.term ?? 0;
    this.#samples = [...samples, ...this.#samples.filter(({ term }) => term > newest)].slice(
      -termsMax,
    );
  }

  /**
   * An index up to which both logs have the same entries; undefined if the outlines share no term.
   */
  sharedIndex(other: TermHistory): number | undefined {
    const checksumIn = (history: TermHistory, term: number): number | undefined =>
      history.#samples.find((each) => each.term === term)?.checksum;
    const shared = this.#spans.flatMap(({ term, first, last }) => {
      const same = other.#spans.find((each) => each.term === term && each.first === first);
      const isReused = checksumIn(this, term) !== checksumIn(other, term);
      return same === undefined || isReused ? [] : Math.min(last, same.last);
    });
    return shared.at(-1);
  }

  /** Whether the two cannot describe the same log. O(terms²). */
  divergesFrom(other: TermHistory): boolean {
    // A member that was restored a moment ago holds nothing that a leader has committed.
    const hasBeenLed = (history: TermHistory): boolean =>
      history.#spans.some(({ term }) => term > firstTerm);
    const isOutOfOrder = (one: Span, next: Span): boolean =>
      one.term < next.term && one.last >= next.first;
    return (
      this.#samples.some(({ term, index, checksum }) =>
        other.#samples.some(
          (each) => each.term === term && each.index === index && each.checksum !== checksum,
        ),
      ) ||
      (hasBeenLed(this) &&
        hasBeenLed(other) &&
        this.#spans.some((own) =>
          other.#spans.some((each) => isOutOfOrder(own, each) || isOutOfOrder(each, own)),
        ))
    );
  }
}

function checksumOf(data: Uint8Array | string): number {
  return createHash("sha256").update(data).digest().readUIntBE(0, 6);
}
