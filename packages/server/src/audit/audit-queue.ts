import { type Counter, messageOf, type Runtime, sleep, within } from "@quorate/platform";
import type { AuditFile } from "./audit-file.ts";
import {
  type Action,
  type ChangeRecord,
  changeLine,
  gapLine,
  type GapRecord,
} from "./audit-lines.ts";

/** What an {@link AuditQueue} works with. */
export interface AuditQueueDependencies extends Pick<Runtime, "clock" | "timers" | "logger"> {
  readonly file: Pick<AuditFile, "add" | "flush" | "close">;
  readonly droppedLines: Counter;
}

/** The memory that a change takes besides its keys. */
const overheadBytes = 200;
/** The approximate amount of text that is made in one turn of the event loop. */
const sliceBytes = 256 * 1024;
const retryMillis = 250;
const closeMillis = 2_000;
const warningMillis = 60_000;

/**
 * Records on their way to the audit log. Adding one never waits, and makes no text: that is done in
 * slices, between writes. While the file takes nothing the queue fills up. Then the newest changes
 * are dropped, and a gap stands in their place.
 */
export class AuditQueue {
  readonly #dependencies: AuditQueueDependencies;
  readonly #closed = new AbortController();
  #freeBytes: number;
  #waiting: (ChangeRecord | GapRecord)[] = [];
  /** Lines that were added and are neither written nor dropped. */
  #unwrittenLines = 0;
  #writing: Promise<void> | undefined;
  readonly #warnedAtMillis = new Map<string, number>();

  /** @param maxBytes - Bound of the memory that waiting changes take. */
  constructor(dependencies: AuditQueueDependencies, maxBytes: number = 64 * 1024 * 1024) {
    this.#dependencies = dependencies;
    this.#freeBytes = maxBytes;
  }

  /** O(changes). */
  add(record: ChangeRecord): void {
    const { changes, atMillis } = record;
    let kept = 0;
    for (const change of changes) {
      if (sizeOf(change) > this.#freeBytes) break;
      this.#freeBytes -= sizeOf(change);
      kept += 1;
    }
    this.#unwrittenLines += kept;
    if (kept === changes.length) return this.#push(record);
    if (kept > 0) this.#push({ ...record, changes: changes.slice(0, kept) });
    const lines = changes.length - kept;
    const lastRevision = changes.at(-1)?.revision ?? 0;
    const last = this.#waiting.at(-1);
    if (last !== undefined && "reason" in last && last.lines !== undefined) {
      last.lines += lines;
      last.lastRevision = lastRevision;
    } else {
      const firstRevision = changes[kept]?.revision ?? 0;
      this.#push({ atMillis, reason: "dropped", firstRevision, lastRevision, lines });
    }
    this.#dependencies.droppedLines.add(lines);
    this.#warn("the audit log drops lines: its file takes them too slowly, or not at all", {
      revision: lastRevision,
    });
  }

  addGap(gap: GapRecord): void {
    this.#push(gap);
  }

  /** Writes what waits, for two seconds at most, and closes the file. */
  async close(): Promise<void> {
    const { timers, file, logger } = this.#dependencies;
    await within(timers, closeMillis, this.#writing ?? Promise.resolve());
    this.#closed.abort();
    if (this.#writing === undefined) return await file.close();
    logger.warn("the audit log lacks its last lines", { lines: this.#unwrittenLines });
    // Closing waits for a write, and that may hang.
    void file.close();
  }

  #push(record: ChangeRecord | GapRecord): void {
    if (this.#closed.signal.aborted) return;
    this.#waiting.push(record);
    this.#writing ??= this.#writeAll();
  }

  async #writeAll(): Promise<void> {
    // The entry that is being applied comes first, and all changes of a turn share a write.
    await Promise.resolve();
    while (this.#waiting.length > 0) {
      const records = this.#waiting;
      this.#waiting = [];
      for (const { text, lines, bytes } of slicesOf(records)) {
        if (!(await this.#write(text))) return;
        this.#unwrittenLines -= lines;
        this.#freeBytes += bytes;
      }
    }
    this.#writing = undefined;
  }

  /** Tries until the text is written. @returns False if the queue was closed before. */
  async #write(text: string): Promise<boolean> {
    const { file, timers } = this.#dependencies;
    const { signal } = this.#closed;
    file.add(text);
    while (!signal.aborted) {
      try {
        await file.flush();
        return true;
      } catch (error) {
        const isPipeFull = error instanceof Error && "code" in error && error.code === "EAGAIN";
        if (!isPipeFull)
          this.#warn("cannot write the audit log; its lines wait", { error: messageOf(error) });
        await sleep(timers, isPipeFull ? 5 : retryMillis, signal);
      }
    }
    return false;
  }

  /** Each message at most once a minute. */
  #warn(message: string, fields: Readonly<Record<string, string | number>>): void {
    const { clock, logger } = this.#dependencies;
    const nowMillis = clock.monotonicMillis();
    if (nowMillis < (this.#warnedAtMillis.get(message) ?? -Infinity) + warningMillis) return;
    this.#warnedAtMillis.set(message, nowMillis);
    logger.warn(message, fields);
  }
}

/** The text of some records, with the number and the size in memory of its changes. */
interface Slice {
  text: string;
  lines: number;
  bytes: number;
}

function* slicesOf(records: readonly (ChangeRecord | GapRecord)[]): Generator<Slice> {
  let slice: Slice = { text: "", lines: 0, bytes: 0 };
  for (const record of records) {
    if ("reason" in record) {
      slice.text += gapLine(record);
      continue;
    }
    for (const change of record.changes) {
      slice.text += changeLine(record, change);
      slice.lines += 1;
      slice.bytes += sizeOf(change);
      if (slice.text.length < sliceBytes) continue;
      yield slice;
      slice = { text: "", lines: 0, bytes: 0 };
    }
  }
  if (slice.text !== "") yield slice;
}

function sizeOf({ key = "", rangeEnd = "", name = "", role = "" }: Action): number {
  return overheadBytes + key.length + rangeEnd.length + name.length + role.length;
}
