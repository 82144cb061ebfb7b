/** The deletions below a prefix since a restore's source, as far as the store's history shows. */
import { type Client, WatchCompactedError, type WatchEvent } from "@quorate/client";
import { codeOf, within } from "@quorate/platform";
import type { Context } from "../program/context.ts";
import { Failure } from "../program/failure.ts";
import { type Export, idOf } from "./export-file.ts";

/** A store ignores a request for progress while a watch catches up, so it is asked again. */
const progressIntervalMillis = 250;
/** The default of `--command-timeout`. */
const defaultSilenceMillis = 10_000;

/** Memory grows with the number of deleted keys, and not with values. */
export class KeyHistory {
  /** For each key that was deleted, the last revision that did so. */
  readonly lastDeletions: Map<string, number> = new Map();
  /** The deleted keys that exist again. */
  readonly recreated: Set<string> = new Set();
  /** How many keys below the prefix each revision deleted, oldest first. */
  readonly sizes: Map<number, number> = new Map();
  /** The first revision that wrote or deleted a key below the prefix. */
  firstChange: number | undefined;
  /** Whether the history reaches back to the source. */
  isWhole = true;
  readonly #context: Context;
  readonly #source: Export;
  #nextRevision: number | undefined;

  constructor(context: Context, source: Export) {
    this.#context = context;
    this.#source = source;
  }

  /**
   * Reads on to the present.
   *
   * @param onPut - Called with each write, in order.
   * @returns The store's revision.
   * @throws {@link Failure} if the store does not deliver its history.
   */
  async catchUp(onPut?: (event: WatchEvent) => void): Promise<number> {
    const client = await this.#context.client();
    const { revision } = await client.range("\0", { countOnly: true });
    if (this.#nextRevision === undefined) {
      this.isWhole = await this.#hasSource(client);
      this.#nextRevision = this.isWhole ? this.#source.revision + 1 : 2;
    }
    while (this.#nextRevision <= revision) {
      try {
        await this.#read(client, this.#nextRevision, revision, onPut);
      } catch (error) {
        if (!(error instanceof WatchCompactedError)) throw error;
        this.isWhole = false;
        this.#nextRevision = error.compactRevision + 1;
      }
    }
    return revision;
  }

  /** False if the source's revision is compacted, or belongs to another cluster. */
  async #hasSource(client: Client): Promise<boolean> {
    const { prefix, pairs, revision } = this.#source;
    if (revision === 0) return false;
    try {
      const { count } = await client.range({ prefix }, { revision, countOnly: true });
      return count === pairs.size;
    } catch (error) {
      if (codeOf(error) === "compacted" || codeOf(error) === "future-revision") return false;
      throw error;
    }
  }

  async #read(
    client: Client,
    startRevision: number,
    lastRevision: number,
    onPut: ((event: WatchEvent) => void) | undefined,
  ): Promise<void> {
    const { signal, globals } = this.#context;
    const options = { startRevision, progress: true, signal };
    await using watcher = client.watch({ prefix: this.#source.prefix }, options);
    const batches = watcher.batches();
    let next = batches.next();
    let silentMillis = 0;
    while (silentMillis < (globals["command-timeout"] ?? defaultSilenceMillis)) {
      const batch = (await within(client.runtime.timers, progressIntervalMillis, next))?.value;
      if (batch === undefined) {
        silentMillis += progressIntervalMillis;
        watcher.requestProgress();
        continue;
      }
      for (const event of batch.kind === "events" ? batch.events : []) {
        this.#add(event);
        if (event.type === "put") onPut?.(event);
      }
      if (batch.revision >= lastRevision) {
        this.#nextRevision = batch.revision + 1;
        return;
      }
      if (batch.kind === "events") silentMillis = 0;
      next = batches.next();
    }
    throw new Failure(
      "error",
      "Cannot tell which keys were deleted: the store has not sent its history in time. " +
        "Nothing was changed. Raise --command-timeout.",
    );
  }

  #add({ type, kv: { key, modRevision } }: WatchEvent): void {
    const id = idOf(key);
    this.firstChange ??= modRevision;
    if (type === "delete") {
      this.lastDeletions.set(id, modRevision);
      this.recreated.delete(id);
      this.sizes.set(modRevision, (this.sizes.get(modRevision) ?? 0) + 1);
    } else if (this.lastDeletions.has(id)) {
      this.recreated.add(id);
    }
  }
}
