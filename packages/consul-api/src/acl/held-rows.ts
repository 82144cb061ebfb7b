/**
 * A copy of those rows below a prefix that have been asked for.
 *
 * One watch covers the whole prefix, and the events of other rows are dropped. So changes arrive in
 * the order in which they were made: a watch for each row could show a policy's new rules together
 * with a token that had lost the policy before.
 *
 * Rows have names without the prefix. A name that ends at its first slash stands for all rows of
 * that folder, and the empty name for all rows. Every change writes the row `version`, which shows
 * whether the copy is current.
 */
import type { Client, KeyValue, Watcher } from "@quorate/client";
import { HttpError } from "@quorate/http";
import { Backoff, Deadline, LinkedSignal, onAbort, sleep } from "@quorate/platform";

/** A row that has been read or written, or is gone. */
export interface RowChange {
  readonly name: string;
  readonly row: KeyValue | undefined;
}

/** What {@link HeldRows.start} calls. Neither may throw. */
interface Listener {
  readonly onChanges: (changes: readonly RowChange[]) => void;
  /** The watch has ended or a read has failed, and will be tried again. */
  readonly onError: () => void;
}

/** Thrown for a row that is not held, which must never be taken for one that does not exist. */
export class NotHeld extends Error {
  readonly row: string;

  constructor(row: string) {
    super(`Cannot read the row "${row}": it has not been fetched`);
    this.row = row;
  }
}

/** The copy. */
export class HeldRows implements Disposable {
  readonly #client: Client;
  readonly #root: string;
  readonly #always: readonly string[];
  readonly #closer = new AbortController();
  readonly #rows = new Map<string, KeyValue>();
  readonly #fetches = new Map<string, Promise<void>>();
  /** Called after each change, with the events if it came from the watch. */
  readonly #waiters = new Set<(events: readonly KeyValue[]) => void>();
  #held: Set<string>;
  #used = new Set<string>();
  #listener: Listener | undefined;
  #watcher: Watcher | undefined;
  #reloads = 0;
  #revision = 0;

  /** @param always - The names that are held without being asked for, besides `version`. */
  constructor(client: Client, root: string, always: readonly string[]) {
    this.#client = client;
    this.#root = root;
    this.#always = always.includes("") ? [""] : ["version", ...always];
    this.#held = new Set(this.#always);
  }

  /** The revision of the last change; 0 if there was none. */
  get version(): number {
    return this.#rows.get("version")?.modRevision ?? 0;
  }

  /** @throws {@link NotHeld} */
  get(name: string): KeyValue | undefined {
    this.require(name);
    return this.#rows.get(name);
  }

  /** Notes that a name is in use. @throws {@link NotHeld} */
  require(name: string): void {
    if (!this.#holds(name)) throw new NotHeld(name);
    this.#used.add(name);
  }

  /** Evaluates, and again after fetching each row that was missing. @throws As {@link HeldRows.sync}. */
  async read<Result>(evaluate: () => Result): Promise<Result> {
    for (;;) {
      try {
        return evaluate();
      } catch (error) {
        if (!(error instanceof NotHeld)) throw error;
        const { row } = error;
        if (!this.#fetches.has(row))
          this.#fetches.set(
            row,
            this.#fetch(row).finally(() => this.#fetches.delete(row)),
          );
        await this.#fetches.get(row);
      }
    }
  }

  /** Drops what has not been in use since the last call. */
  forgetUnused(): void {
    this.#held = new Set([...this.#always, ...[...this.#used].filter((name) => this.#holds(name))]);
    this.#used = new Set();
    const unused = [...this.#rows.keys()].filter((name) => !this.#holds(name));
    this.#apply(unused.map((name) => ({ name, row: undefined })));
  }

  /** Follows the store until it is closed. */
  start(listener: Listener): void {
    this.#listener = listener;
    const { runtime, closed } = this.#client;
    const backoff = new Backoff({ firstMillis: 250, lastMillis: 2_000 }, runtime.random);
    void (async () => {
      using ended = new LinkedSignal(this.#closer.signal, closed);
      while (!ended.aborted) {
        const reloads = this.#reloads;
        try {
          await this.#follow(ended.signal);
        } catch {
          if (reloads !== this.#reloads) backoff.reset();
          listener.onError();
          await sleep(runtime.timers, backoff.next(), ended.signal);
        }
      }
    })();
  }

  /**
   * Waits until the copy has every change so far. A watch that does not bring them is replaced.
   *
   * @param revision - Of a change that has not written the row `version`.
   * @throws Errors of the store; HttpError 503 if it responds, but the copy does not follow it.
   */
  async sync(revision: number = 1): Promise<void> {
    const { runtime, responseMillis } = this.#client;
    const [known, reloads] = [this.version, this.#reloads];
    const version = (await this.#client.get(`${this.#root}version`))?.modRevision ?? 0;
    const isRestored = (): boolean => version < known && this.#reloads === reloads;
    const isCurrent = (): boolean =>
      !isRestored() && this.version >= version && this.#revision >= revision;
    for (const millis of [isRestored() ? 0 : 2_000, 5_000]) {
      using deadline = new Deadline(runtime.timers, millis + 4 * responseMillis);
      if (await this.until(isCurrent, deadline.signal)) return;
      this.#watcher?.close();
    }
    throw new HttpError(503, "The copy of the tokens does not follow the store");
  }

  /** Waits until the copy meets a condition. @returns False if the signal aborted or it was closed first. */
  async until(isSo: () => boolean, signal: AbortSignal): Promise<boolean> {
    if (isSo()) return true;
    using ended = new LinkedSignal(signal, this.#closer.signal);
    let check = (): void => undefined;
    return await new Promise<boolean>((resolve) => {
      this.#waiters.add((check = () => void (isSo() && resolve(true))));
      onAbort(ended.signal, () => resolve(false));
    }).finally(() => this.#waiters.delete(check));
  }

  /** Stops following. The rows stay as they are. Idempotent. */
  close(): void {
    this.#closer.abort();
  }

  [Symbol.dispose](): void {
    this.close();
  }

  #holds(name: string): boolean {
    return this.#held.has(name) || this.#held.has(folderOf(name)) || this.#held.has("");
  }

  /** Reads what is held at one revision, and watches from the next. Ends if that must be done again. */
  async #follow(signal: AbortSignal): Promise<void> {
    const client = this.#client;
    const names = [...this.#held];
    const { revision } = await client.range(`${this.#root}version`, { signal });
    const { epoch } = client.clusterChoice;
    const found: RowChange[] = [];
    for (let at = 0; at < names.length; at += 100) {
      const reads = names.slice(at, at + 100).map((name) => this.#load(name, { revision, signal }));
      for (const { kvs } of await Promise.all(reads))
        for (const kv of kvs) found.push(this.#changeOf(kv));
    }
    // The client has changed over to a cluster in which this revision means something else.
    if (epoch !== client.clusterChoice.epoch) return;
    this.#held = new Set(names);
    this.#reloads += 1;
    this.#revision = revision;
    this.#apply([...Array.from(this.#rows.keys(), (name) => ({ name, row: undefined })), ...found]);
    const watching = { startRevision: revision + 1, signal };
    await using watcher = client.watch({ prefix: this.#root }, watching);
    this.#watcher = watcher;
    for await (const batch of watcher.batches()) {
      if (batch.kind !== "events") continue;
      const events = batch.events.map(({ kv }) => kv);
      const changes = events.map((kv) => this.#changeOf(kv));
      // A store that was restored can pass its former revision unnoticed, but counts its changes anew.
      const next = changes.find(({ name }) => name === "version")?.row;
      if (next !== undefined && next.version !== (this.#rows.get("version")?.version ?? 0) + 1)
        return;
      this.#revision = batch.revision;
      this.#apply(
        changes.filter(({ name }) => this.#holds(name)),
        events,
      );
    }
  }

  /** Adds a name when the watch has reached the read, with what the watch has brought beyond it. */
  async #fetch(wanted: string): Promise<void> {
    const reloads = this.#reloads;
    const seen: (readonly KeyValue[])[] = [];
    const note = (events: readonly KeyValue[]): unknown => seen.push(events);
    this.#waiters.add(note);
    try {
      const { kvs, revision } = await this.#load(wanted, {});
      await this.sync();
      if (reloads !== this.#reloads) return;
      const changes = [...kvs, ...seen.flat().filter((kv) => kv.modRevision > revision)]
        .map((kv) => this.#changeOf(kv))
        .filter(({ name }) => [name, folderOf(name)].includes(wanted) && !this.#holds(name));
      this.#held.add(wanted);
      this.#used.add(wanted);
      this.#apply(changes);
    } finally {
      this.#waiters.delete(note);
    }
  }

  #load(name: string, options: { readonly revision?: number; readonly signal?: AbortSignal }) {
    const key = this.#root + name;
    return name === folderOf(name)
      ? this.#client.getAll({ prefix: key }, options)
      : this.#client.range(key, options);
  }

  /** The pair of a deletion has the version 0. */
  #changeOf(kv: KeyValue): RowChange {
    return { name: kv.keyText().slice(this.#root.length), row: kv.version === 0 ? undefined : kv };
  }

  #apply(changes: readonly RowChange[], events: readonly KeyValue[] = []): void {
    for (const { name, row } of changes) {
      if (row === undefined) this.#rows.delete(name);
      else this.#rows.set(name, row);
    }
    this.#listener?.onChanges(changes);
    for (const waiter of this.#waiters) waiter(events);
  }
}

function folderOf(name: string): string {
  return name.slice(0, name.indexOf("/") + 1);
}
