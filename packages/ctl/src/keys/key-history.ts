/**
 * What has happened to the keys of a restore's source since, as far as the store's history shows.
 */
import { isMassDeletion } from "@quorate/api/internal";
import { type Client, WatchCompactedError, type WatchEvent } from "@quorate/client";
import { codeOf, within } from "@quorate/platform";
import type { Context } from "../program/context.ts";
import { Failure } from "../program/failure.ts";
import { type Export, idOf } from "./export-file.ts";

/** Stands for the revision of a deletion that the history does not show. */
export const unknownRevision = 0;

/** A store ignores a request for progress while a watch catches up, so it is asked again. */
const progressIntervalMillis = 250;
/** The default of `--command-timeout`. */
const defaultSilenceMillis = 10_000;

/** The deletions below a source's prefix. Memory grows with their number, and not with values. */
export class KeyHistory {
  /** For each key of the source that has changed, the revisions that deleted it, oldest first. */
  readonly deletions: Map<string, number[]> = new Map();
  /** How many keys below the prefix each revision deleted. Keys with a lease end by themselves. */
  readonly sizes: Map<number, number> = new Map();
  /** How many of those keys the source lacks, or has with an older value. */
  readonly newerSizes: Map<number, number> = new Map();
  /** The size of the smallest deletion that was a mass deletion among the keys below the prefix. */
  massSize: number = Infinity;
  /** The first revision that did nothing but put several deleted keys of the source back. */
  firstRestore: number = Infinity;
  readonly #context: Context;
  readonly #source: Export;
  readonly #leased = new Set<string>();
  /** The keys of the source that were last written with another value. */
  readonly #changed = new Set<string>();
  /** The number of keys below the prefix; an estimate if the history does not reach the source. */
  #count: number;
  #nextRevision: number | undefined;

  constructor(context: Context, source: Export) {
    this.#context = context;
    this.#source = source;
    this.#count = source.pairs.size;
    for (const [id, { lease }] of source.pairs) if (lease !== 0n) this.#leased.add(id);
  }

  /** Reads on to the present. @throws {@link Failure} if the store does not deliver its history. */
  async catchUp(): Promise<void> {
    const client = await this.#context.client();
    const { revision } = await client.range("\0", { countOnly: true });
    this.#nextRevision ??= (await this.#hasSource(client)) ? this.#source.revision + 1 : 2;
    while (this.#nextRevision <= revision) {
      try {
        await this.#read(client, this.#nextRevision, revision);
      } catch (error) {
        if (!(error instanceof WatchCompactedError)) throw error;
        // What was read so far may be followed by a gap.
        this.deletions.clear();
        this.sizes.clear();
        this.newerSizes.clear();
        this.#nextRevision = error.compactRevision + 1;
      }
    }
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

  async #read(client: Client, startRevision: number, lastRevision: number): Promise<void> {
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
      if (batch.kind === "events")
        for (const [revision, events] of byRevision(batch.events)) this.#add(revision, events);
      if (batch.revision >= lastRevision) {
        this.#nextRevision = batch.revision + 1;
        return;
      }
      if (batch.kind === "events") silentMillis = 0;
      next = batches.next();
    }
    throw new Failure(
      "error",
      "Cannot tell which keys were deleted since: the store has not sent its history in time. " +
        "Nothing was changed. Raise --command-timeout, or bring back all keys with --overwrite.",
    );
  }

  /** @param events - All that this revision has changed below the prefix. */
  #add(revision: number, events: readonly WatchEvent[]): void {
    let size = 0;
    let newerSize = 0;
    for (const { type, kv, isCreation } of events) {
      const id = idOf(kv.key);
      // A key of the source that is created must have been deleted before.
      if (this.#source.pairs.has(id) && !this.deletions.has(id))
        this.deletions.set(id, isCreation ? [unknownRevision] : []);
      const old = this.#source.pairs.get(id);
      if (type === "delete") {
        this.deletions.get(id)?.push(revision);
        if (!this.#leased.has(id)) {
          size += 1;
          if (old === undefined || this.#changed.has(id)) newerSize += 1;
        }
      } else if (old !== undefined && Buffer.compare(old.value, kv.value) !== 0) {
        this.#changed.add(id);
      } else {
        this.#changed.delete(id);
      }
      if (kv.lease === 0n) this.#leased.delete(id);
      else this.#leased.add(id);
    }
    if (size > 0) this.sizes.set(revision, size);
    if (newerSize > 0) this.newerSizes.set(revision, newerSize);
    if (isMassDeletion(size, this.#count)) this.massSize = Math.min(this.massSize, size);
    const creations = events.filter(({ isCreation }) => isCreation).length;
    this.#count += creations - events.filter(({ type }) => type === "delete").length;
    if (creations > 1 && events.every((event) => this.#isAsInSource(event)))
      this.firstRestore = Math.min(this.firstRestore, revision);
  }

  /** A key with a lease does not count: its owner writes it again after each restart. */
  #isAsInSource({ type, kv }: WatchEvent): boolean {
    const pair = this.#source.pairs.get(idOf(kv.key));
    if (pair === undefined || type === "delete" || kv.lease !== 0n) return false;
    return Buffer.compare(pair.value, kv.value) === 0;
  }
}

function byRevision(events: readonly WatchEvent[]): ReadonlyMap<number, readonly WatchEvent[]> {
  const groups = new Map<number, WatchEvent[]>();
  for (const event of events) {
    const group = groups.get(event.kv.modRevision) ?? [];
    group.push(event);
    groups.set(event.kv.modRevision, group);
  }
  return groups;
}
