/**
 * A copy of those rows below a prefix that have been asked for.
 *
 * The copy is always of one revision, or it could show a policy's new rules together with a token
 * that had lost the policy before. A few rows have a watch each. Those watches keep no order among
 * them, so an event only triggers a reload of all rows. Folders or many rows share one watch of the
 * whole prefix, whose events apply in order.
 *
 * Rows have names without the prefix. A name that ends at its first slash stands for all rows of
 * that folder, and the empty name for all rows. Every change writes the row `version`, which shows
 * whether the copy is current.
 *
 * While no quorum can be found, the copy is read from any member that is not behind the copy.
 */
import { type Client, type KeyValue, op } from "@quorate/client";
import { HttpError } from "@quorate/http";
import { Backoff, Deadline, onAbort, sleep } from "@quorate/platform";
import { noQuorum } from "../reads/patience.ts";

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

/**
 * Thrown for a row that is not held, which must never be mistaken for a row that does not exist.
 */
export class NotHeld extends Error {
  readonly row: string;

  constructor(row: string) {
    super(`Cannot read the row "${row}": it has not been fetched`);
    this.row = row;
  }
}

/** The maximum number of rows that get a watch each. */
const fewRows = 500;
/**
 * The most rows below `secrets/`, besides those being fetched. Anybody can ask for one, with any
 * secret.
 */
const maxSecrets = 32;

/** A local copy of the ACL rows that have been requested, always at one revision. */
export class HeldRows implements Disposable {
  readonly #client: Client;
  readonly #root: string;
  readonly #always: readonly string[];
  readonly #isStale: () => boolean;
  readonly #closer = new AbortController();
  readonly #rows = new Map<string, KeyValue>();
  readonly #fetches = new Map<string, Promise<void>>();
  /** Called after each change, with the events if it came from the watch. */
  readonly #waiters = new Set<(events: readonly KeyValue[]) => void>();
  /** The watches of single rows, each with the revision after which it began. */
  readonly #watches = new Map<
    string,
    { readonly since: number; readonly ended: AbortController }
  >();
  #held: Set<string>;
  #used = new Set<string>();
  #listener: Listener | undefined;
  /** Resolved to trigger a reload of all rows. */
  #outdated = Promise.withResolvers<void>();
  /** Whether the whole prefix is watched. */
  #isWide = false;
  /** How many wait for any change. */
  #followers = 0;
  #revocations = 0;
  #reloads = 0;
  #revision = 0;

  /** @param always - The names that are held without being asked for, besides `version`. */
  constructor(
    client: Client,
    root: string,
    always: readonly string[],
    isStale = (): boolean => false,
  ) {
    this.#isStale = isStale;
    this.#client = client;
    this.#root = root;
    this.#always = always.includes("") ? [""] : ["version", ...always];
    this.#held = new Set(this.#always);
  }

  /** The revision of the last change that the copy knows of; 0 if there was none. */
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

  /**
   * Evaluates, and again after fetching each row that was missing.
   * @throws As {@link HeldRows.sync}.
   */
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
    const kept = new Set([...this.#always, ...[...this.#used].filter((name) => this.#holds(name))]);
    this.#used = new Set();
    this.#holdOnly(kept);
  }

  /** Follows the store until it is closed. */
  start(listener: Listener): void {
    this.#listener = listener;
    const { runtime, closed } = this.#client;
    const backoff = new Backoff({ firstMillis: 250, lastMillis: 2_000 }, runtime.random);
    void (async () => {
      const ended = AbortSignal.any([this.#closer.signal, closed]);
      while (!ended.aborted) {
        const reloads = this.#reloads;
        try {
          await this.#follow(ended);
        } catch {
          if (reloads !== this.#reloads) backoff.reset();
          listener.onError();
          await sleep(runtime.timers, backoff.next(), ended);
        }
      }
    })();
  }

  /**
   * Waits until the copy has every change so far. A watch that does not deliver them is replaced.
   *
   * @param revision - Of a change that has not written the row `version`.
   * @throws Errors of the store; HttpError 503 if it responds, but the copy does not follow it.
   */
  async sync(revision: number = 1): Promise<void> {
    const { runtime, responseMillis } = this.#client;
    const known = this.version;
    const reloads = this.#reloads;
    const version = (await this.#client.get(`${this.#root}version`))?.modRevision ?? 0;
    const isRestored = (): boolean => version < known && this.#reloads === reloads;
    const isCurrent = (): boolean =>
      !isRestored() && this.version >= version && this.#revision >= revision;
    // Watches of single rows do not deliver `version`, so reload.
    if (!this.#needsAll() && !isCurrent()) this.#outdated.resolve();
    for (const millis of [isRestored() ? 0 : 2_000, 5_000]) {
      using deadline = new Deadline(runtime.timers, millis + 4 * responseMillis);
      if (await this.#until(isCurrent, deadline.signal)) return;
      // If the store has become unavailable meanwhile, this read throws the outage's own error.
      await this.#client.get(`${this.#root}version`);
      this.#outdated.resolve();
    }
    throw new HttpError(503, "The copy of the tokens does not follow the store");
  }

  /**
   * Waits until the rows have been read once, with or without a quorum.
   * @throws As {@link HeldRows.sync}.
   */
  async loadOnce(): Promise<void> {
    if (this.#reloads > 0) return;
    // This throws if the rows may not be read.
    await this.#client.get(`${this.#root}version`, { serializable: true });
    await this.#untilRead(() => this.#reloads > 0);
  }

  /** Waits until any row changes, held or not, or until the signal aborts. */
  async waitForChange(signal: AbortSignal): Promise<void> {
    const { version } = this;
    this.#followers += 1;
    if (!this.#isWide) this.#outdated.resolve();
    await this.#until(() => this.version !== version, signal);
    this.#followers -= 1;
  }

  /** Stops following. The rows stay as they are. Idempotent. */
  close(): void {
    this.#closer.abort();
    this.#outdated.resolve();
  }

  [Symbol.dispose](): void {
    this.close();
  }

  #holds(name: string): boolean {
    return this.#held.has(name) || this.#held.has(folderOf(name)) || this.#held.has("");
  }

  #holdOnly(names: Set<string>): void {
    this.#held = names;
    this.#unwatch((name) => !names.has(name));
    if (this.#isWide && !this.#needsAll()) this.#outdated.resolve();
    const unused = [...this.#rows.keys()].filter((name) => !this.#holds(name));
    this.#apply(unused.map((name) => ({ name, row: undefined })));
  }

  /** Whether the whole prefix should be watched. */
  #needsAll(): boolean {
    return this.#followers > 0 || this.#held.size > fewRows || [...this.#held].some(isFolder);
  }

  /** @returns False if the signal aborted or the copy was closed first. */
  async #until(isSo: () => boolean, signal: AbortSignal): Promise<boolean> {
    if (isSo()) return true;
    const ended = AbortSignal.any([signal, this.#closer.signal]);
    const { promise, resolve } = Promise.withResolvers<boolean>();
    const check = (): void => void (isSo() && resolve(true));
    const ignoreAbort = onAbort(ended, () => resolve(false));
    this.#waiters.add(check);
    return await promise.finally(() => {
      this.#waiters.delete(check);
      ignoreAbort();
    });
  }

  async #untilRead(isRead: () => boolean): Promise<void> {
    using deadline = new Deadline(this.#client.runtime.timers, 5_000);
    if (!(await this.#until(isRead, deadline.signal))) throw noQuorum();
  }

  /**
   * Reads what is held at one revision, and watches from the next. Ends if that must be done again.
   */
  async #follow(signal: AbortSignal): Promise<void> {
    const client = this.#client;
    const outdated = (this.#outdated = Promise.withResolvers());
    outdated.promise.catch(() => undefined);
    const fetching = new Set(this.#fetches.keys());
    const names = [...new Set([...this.#held, ...fetching])];
    const revocations = this.#revocations;
    const serializable = this.#isStale();
    const { revision } = await client.range(`${this.#root}version`, { signal, serializable });
    if (serializable && revision < this.#revision) throw noQuorum();
    const { epoch } = client.clusterChoice;
    const pages: { readonly kvs: readonly KeyValue[] }[] = [];
    for (const name of names.filter(isFolder))
      pages.push(await this.#load(name, { revision, signal, serializable }));
    const gets = names.flatMap((name) =>
      isFolder(name) ? [] : [op.get(this.#root + name, { revision, serializable })],
    );
    for (let at = 0; at < gets.length; at += 100) {
      const txn = client.txn().then(...gets.slice(at, at + 100));
      pages.push(...(await txn.commit({ signal })).results);
    }
    // The client has switched to a cluster in which this revision means something else.
    if (epoch !== client.clusterChoice.epoch) return;
    // The read could bring back a token that has been revoked since.
    if (revocations !== this.#revocations) return;
    // What has been forgotten during the read stays forgotten.
    this.#held = new Set(names.filter((name) => this.#held.has(name) || fetching.has(name)));
    this.#reloads += 1;
    this.#revision = revision;
    this.#isWide = this.#needsAll();
    this.#unwatch((name, since) => this.#isWide || since > revision || !this.#held.has(name));
    if (!this.#isWide) for (const name of this.#held) void this.#watchRow(name, revision);
    this.#apply([
      ...Array.from(this.#rows.keys(), (name) => ({ name, row: undefined })),
      ...pages
        .flatMap(({ kvs }) => kvs.map((kv) => this.#changeOf(kv)))
        .filter(({ name }) => this.#holds(name)),
    ]);
    if (!this.#isWide) return await outdated.promise;
    const watching = { startRevision: revision + 1, signal };
    await using watcher = client.watch({ prefix: this.#root }, watching);
    const close = (): void => watcher.close();
    outdated.promise.then(close, close);
    for await (const batch of watcher.batches()) {
      if (batch.kind !== "events") continue;
      const events = batch.events.map(({ kv }) => kv);
      const changes = events.map((kv) => this.#changeOf(kv));
      // A restored store can pass its former revision unnoticed, but this row's version then does
      // not follow ours.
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

  async #watchRow(name: string, since: number): Promise<void> {
    if (name === "version" || this.#watches.has(name)) return;
    const ended = new AbortController();
    this.#watches.set(name, { since, ended });
    const linked = AbortSignal.any([ended.signal, this.#closer.signal]);
    try {
      const watching = { startRevision: since + 1, signal: linked };
      for await (const { type } of this.#client.watch(this.#root + name, watching)) {
        // Deleting a token is safe in any order, so it is applied without waiting for a reload.
        if (type === "delete" && name.startsWith("tokens/")) {
          this.#revocations += 1;
          this.#apply([{ name, row: undefined }]);
        }
        this.#outdated.resolve();
      }
    } catch (error) {
      if (linked.aborted) return;
      this.#watches.delete(name);
      this.#outdated.reject(error);
    }
  }

  #unwatch(isOver: (name: string, since: number) => boolean): void {
    for (const [name, { since, ended }] of this.#watches)
      if (isOver(name, since) && this.#watches.delete(name)) ended.abort();
  }

  /** Adds a name when the watch has reached the read, with what the watch has brought beyond it. */
  async #fetch(wanted: string): Promise<void> {
    const secrets = isSecret(wanted) ? [...this.#held].filter(isSecret) : [];
    if (secrets.length > maxSecrets) {
      for (const name of secrets.slice(0, -maxSecrets / 2))
        for (const names of [this.#held, this.#used]) names.delete(name);
      this.#holdOnly(this.#held);
    }
    if (this.#isStale()) {
      // No watch is running, so reload all rows, including this one.
      this.#used.add(wanted);
      this.#outdated.resolve();
      return await this.#untilRead(() => this.#holds(wanted));
    }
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
      if (!this.#isWide && this.#needsAll()) this.#outdated.resolve();
      else if (!this.#isWide) void this.#watchRow(wanted, revision);
      this.#apply(changes);
    } finally {
      this.#waiters.delete(note);
    }
  }

  #load(
    name: string,
    options: {
      readonly revision?: number;
      readonly signal?: AbortSignal;
      readonly serializable?: boolean;
    },
  ) {
    const key = this.#root + name;
    return isFolder(name)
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

function isFolder(name: string): boolean {
  return name === folderOf(name);
}

function isSecret(name: string): boolean {
  return name.startsWith("secrets/");
}

function folderOf(name: string): string {
  return name.slice(0, name.indexOf("/") + 1);
}
