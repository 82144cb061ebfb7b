/**
 * Tells a slow member from one that cannot be reached. The page waits only a few seconds for a
 * member's metrics. If they are late, a second request goes on in the background with a long time
 * limit, and later responses show its outcome.
 */
import {
  type MemberFacts,
  type MemberMetrics,
  readMetrics,
  type RequestOptions,
} from "@quorate/operations";

/** A member, perhaps with the metrics of an earlier request. */
export interface Observed extends MemberFacts {
  /** When the metrics were read, if that was before this request. */
  readonly readAtMillis?: number;
  /** Whether there are no metrics yet, and the request in the background has not failed. */
  readonly isAwaited: boolean;
}

interface Known {
  /** The last metrics; undefined after the request in the background has failed. */
  metrics: MemberMetrics | undefined;
  atMillis: number;
  isReading: boolean;
}

const backgroundMillis = 30_000;
/** Older outcomes are ignored, as when the page was closed in the meantime. */
const keptMillis = 60_000;

/** The last outcome of reading each member's metrics. */
export class LateMetrics {
  readonly #now: () => number;
  readonly #known = new Map<string, Known>();

  constructor(now: () => number) {
    this.#now = now;
  }

  /**
   * Adds earlier metrics to the members whose own were late, unless a witness shows that they are
   * down.
   */
  complete(
    members: readonly MemberFacts[],
    hasWitness: boolean,
    options: RequestOptions,
  ): readonly Observed[] {
    for (const id of this.#known.keys())
      if (!members.some((member) => member.id === id)) this.#known.delete(id);
    return members.map((member) => {
      const known = this.#known.get(member.id) ?? {
        metrics: undefined,
        atMillis: 0,
        isReading: false,
      };
      this.#known.set(member.id, known);
      const isLate =
        ["slow", "late"].includes(member.errorCode ?? "") && (member.isRunning || !hasWitness);
      if (!isLate) {
        Object.assign(known, {
          metrics: member.metrics,
          atMillis: member.metrics ? this.#now() : 0,
        });
        return { ...member, isAwaited: false };
      }
      if (!known.isReading) void this.#read(member, known, options);
      const { metrics, atMillis: readAtMillis } = known;
      if (this.#now() - readAtMillis > keptMillis) return { ...member, isAwaited: true };
      if (metrics === undefined) return { ...member, isAwaited: false };
      const { isLeader } = metrics;
      return { ...member, metrics, isLeader, isRunning: true, readAtMillis, isAwaited: false };
    });
  }

  async #read(
    { id, clientUrls }: MemberFacts,
    known: Known,
    options: RequestOptions,
  ): Promise<void> {
    const beforeMillis = known.atMillis;
    known.isReading = true;
    const all = await readMetrics(clientUrls, { ...options, timeoutMillis: backgroundMillis });
    known.isReading = false;
    if (known.atMillis !== beforeMillis) return;
    known.metrics = all.find((metrics) => metrics.id === id);
    known.atMillis = this.#now();
  }
}
