import type { Clock, Timer, Timers } from "@quorate/platform";
import type { Input } from "@quorate/samples";

export interface LineBatchesDependencies {
  readonly clock: Pick<Clock, "wallMillis">;
  readonly timers: Pick<Timers, "setTimer">;
  /** Ingests a batch of lines. If the promise rejects, the lines count as dropped. */
  readonly ingest: (input: Input) => Promise<void>;
}

/** A batch of StatsD lines is ingested early if more lines would take it over this size. */
const batchBytes = 256 * 1024;
/** A batch of StatsD lines is handed to ingestion at the latest this long after its first line. */
const batchMillis = 100;
/** The most bytes that may be waiting for ingestion. Beyond that, new lines are dropped. */
const waitingBytesMax = 16 * 1024 * 1024;
/**
 * After the clock steps back, batch timestamps keep increasing, unless the step is at least this
 * large. Then they follow the clock, or their samples would be rejected as too far in the future.
 */
const aheadMillisMax = 10 * 60_000;

/** Collects StatsD lines into batches, and hands each on when it is large or old enough. */
export class LineBatches {
  droppedLines = 0;
  readonly #dependencies: LineBatchesDependencies;
  #lines: Uint8Array[] = [];
  #size = 0;
  #timer: Timer | undefined;
  readonly #waiting = new Set<Promise<void>>();
  #waitingBytes = 0;
  #lastMillis = -Infinity;

  constructor(dependencies: LineBatchesDependencies) {
    this.#dependencies = dependencies;
  }

  /**
   * Adds one or more complete lines. The bytes are not copied, so the caller must not change them.
   */
  add(lines: Uint8Array): void {
    if (this.#waitingBytes >= waitingBytesMax) {
      this.droppedLines += countLines(lines);
      return;
    }
    if (this.#size + lines.length > batchBytes) this.#flush();
    this.#lines.push(lines, lineEnd);
    this.#size += lines.length + 1;
    this.#timer ??= this.#dependencies.timers.setTimer(batchMillis, () => this.#flush());
  }

  /** Resolves when there is room, so that `add` would not drop lines. */
  async room(): Promise<void> {
    while (this.#waitingBytes >= waitingBytesMax) await Promise.race(this.#waiting);
  }

  /** Hands on the last batch, and waits until all batches have been ingested. */
  async close(): Promise<void> {
    this.#flush();
    await Promise.all(this.#waiting);
  }

  #flush(): void {
    this.#timer?.cancel();
    this.#timer = undefined;
    if (this.#size === 0) return;
    const bytes = Buffer.concat(this.#lines, this.#size);
    this.#lines = [];
    this.#size = 0;
    const waiting = this.#pass(bytes).finally(() => {
      this.#waitingBytes -= bytes.length;
      this.#waiting.delete(waiting);
    });
    this.#waitingBytes += bytes.length;
    this.#waiting.add(waiting);
  }

  async #pass(bytes: Uint8Array): Promise<void> {
    const input: Input = {
      format: "statsd",
      // A batch mixes the lines of many senders, so it has no single address.
      source: "statsd",
      receivedMillis: this.#nextMillis(),
      bytes,
    };
    try {
      await this.#dependencies.ingest(input);
    } catch {
      this.droppedLines += countLines(bytes);
    }
  }

  /**
   * The timestamp for the next batch's lines. It increases strictly, so that it preserves their
   * order.
   */
  #nextMillis(): number {
    const nowMillis = this.#dependencies.clock.wallMillis();
    const isHeld = nowMillis <= this.#lastMillis && this.#lastMillis - nowMillis < aheadMillisMax;
    return (this.#lastMillis = isHeld ? this.#lastMillis + 1 : nowMillis);
  }
}

const lineEnd = Uint8Array.of(0x0a);

/** Counts the lines that are not empty. */
function countLines(bytes: Uint8Array): number {
  let count = 0;
  let before = 0x0a;
  for (const byte of bytes) {
    if (before === 0x0a && byte !== 0x0a) count++;
    before = byte;
  }
  return count;
}
