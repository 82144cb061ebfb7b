/**
 * Logs the changes of checks, and writes them to the history in the background.
 *
 * Callers only hand over views, and never wait or fail. Changes gather in memory and are written
 * once a second, many rows in one transaction. A row that keeps changing is written once a minute,
 * so a flapping check adds little to the store's revisions.
 */
import { type Client, compare, op } from "@quorate/client";
import { FailureLog, sleep, within } from "@quorate/platform";
import { isDenied } from "../errors.ts";
import { wholeInstance } from "../states.ts";
import type { Check, Instance, Node } from "../views.ts";
import { changesBetween, type CheckChange, statesOf, withChanges } from "./changes.ts";
import {
  defaultHistoryRoot,
  expireRows,
  HistoryKeys,
  parseHistory,
  readRows,
  rowsPerTransaction,
  trimRows,
} from "./history-rows.ts";

/** The changes of one history row that wait to be written. */
interface Unsaved {
  /**
   * The prefix within which rows are counted and trimmed: that of the service, or that of all
   * nodes.
   */
  readonly group: string;
  readonly changes: readonly CheckChange[];
}

const tickMillis = 1_000;
const rowsPerTick = 200;
const retryMillis = 10_000;
const closeMillis = 2_000;
const maxUnsavedRows = 10_000;
/** The rate limit of one row: this many writes at once, and then one for each `rowMillis`. */
const burstWrites = 10;
const rowMillis = 60_000;
const trimMillis = 10_000;
const maxRowsOfService = 2_000;
const maxRows = 20_000;
const keptMillis = 7 * 24 * 3_600_000;

/** Records the changes of instances and nodes. Several recorders may be told the same change. */
export class HistoryRecorder implements AsyncDisposable {
  readonly #client: Client;
  readonly #keys: HistoryKeys;
  readonly #failures: FailureLog;
  readonly #closed = new AbortController();
  readonly #unsaved = new Map<string, Unsaved>();
  /**
   * The monotonic time at which each recently written row may have a full burst of writes again.
   */
  readonly #restedMillis = new Map<string, number>();
  /** Groups that have got new rows since they were trimmed. */
  readonly #grown = new Set<string>();
  #trimmedMillis = -Infinity;
  #isWriting = false;
  #droppedCount = 0;

  /** @param root - Prefix of the history's rows. */
  constructor(client: Client, root: string = defaultHistoryRoot) {
    this.#client = client;
    this.#keys = new HistoryKeys(root);
    this.#failures = new FailureLog((error) =>
      client.runtime.logger?.warn("cannot write the history of checks", { prefix: root, error }),
    );
  }

  /** How many instances and nodes have changes that the store lacks. */
  get unsavedCount(): number {
    return this.#unsaved.size;
  }

  /** How many changes were only logged, because too many were waiting. */
  get droppedCount(): number {
    return this.#droppedCount;
  }

  /**
   * Records the changes between two views of an instance; `next` is undefined if it was removed.
   */
  // Hot: once for every registration.
  recordInstance(previous: Instance | undefined, next: Instance | undefined): void {
    if (previous === undefined || previous.origin?.kind === "witness") return;
    const atMillis = this.#client.runtime.clock.wallMillis();
    const removal = {
      check: wholeInstance,
      status: "removed",
      output: "",
      atMillis,
      by: "",
    } as const;
    const changes =
      next?.key === previous.key
        ? changesBetween(previous.checks, next.checks, { revision: next.modRevision, atMillis })
        : [{ ...removal, revision: previous.createRevision }];
    if (changes.length === 0) return;
    const { service, id } = previous.definition;
    this.#log({ service, id, node: previous.node.name }, changes);
    this.#add(this.#keys.of(previous), this.#keys.service(service), previous.checks, changes);
  }

  /** Records the changes between two views of a node. */
  recordNode(previous: Node, next: Node): void {
    const atMillis = this.#client.runtime.clock.wallMillis();
    const revision = next.modRevision;
    const changes = changesBetween(previous.checks, next.checks, { revision, atMillis });
    if (changes.length === 0) return;
    this.#log({ node: next.name }, changes);
    this.#add(this.#keys.node(next.name), this.#keys.node(""), previous.checks, changes);
  }

  /** Deletes the histories that have not changed for a week. It never throws. */
  async expire(): Promise<void> {
    const beforeMillis = this.#client.runtime.clock.wallMillis() - keptMillis;
    const { signal } = this.#closed;
    await this.#attempt(signal, () =>
      expireRows(this.#client, { prefix: this.#keys.root, beforeMillis }, { signal }),
    );
  }

  /** Writes the waiting changes, for up to two seconds, and stops. It never throws. Idempotent. */
  async close(): Promise<void> {
    if (this.#closed.signal.aborted) return;
    this.#closed.abort();
    const over = new AbortController();
    const { signal } = over;
    const flushing = this.#attempt(signal, async () => {
      while (this.#unsaved.size > 0) await this.#save([...this.#unsaved.keys()], signal);
      await this.#trim(signal);
    });
    await within(this.#client.runtime.timers, closeMillis, flushing);
    over.abort();
  }

  /** Calls {@link HistoryRecorder.close}. */
  async [Symbol.asyncDispose](): Promise<void> {
    await this.close();
  }

  #log(owner: Readonly<Record<string, string>>, changes: readonly CheckChange[]): void {
    const { logger } = this.#client.runtime;
    for (const { check, status, output, by } of changes)
      if (check === wholeInstance) logger?.info("an instance was removed", owner);
      else logger?.info("a check has changed", { ...owner, check, status, output, by });
  }

  #add(
    key: string,
    group: string,
    before: readonly Check[],
    changes: readonly CheckChange[],
  ): void {
    const waiting = this.#unsaved.get(key)?.changes;
    if (waiting === undefined && this.#unsaved.size >= maxUnsavedRows) {
      this.#droppedCount += changes.length;
      return;
    }
    // The previous states may be unrecorded: first results, or changes that nobody saw.
    const all = withChanges(waiting ?? [], [...statesOf(before), ...changes]);
    this.#unsaved.set(key, { group, changes: all });
    if (!this.#isWriting) void this.#write();
  }

  async #write(): Promise<void> {
    const { signal } = this.#closed;
    this.#isWriting = true;
    let delayMillis = tickMillis;
    while (
      this.#unsaved.size + this.#grown.size > 0 &&
      (await sleep(this.#client.runtime.timers, delayMillis, signal)) &&
      !this.#client.closed.aborted
    ) {
      const isDone = await this.#attempt(signal, async () => {
        if (this.#grown.size > 0 && this.#now() - this.#trimmedMillis >= trimMillis)
          await this.#trim(signal);
        await this.#save(this.#dueKeys(), signal);
      });
      delayMillis = isDone ? tickMillis : retryMillis;
    }
    this.#isWriting = false;
  }

  async #attempt(signal: AbortSignal, task: () => Promise<void>): Promise<boolean> {
    try {
      await task();
      this.#failures.succeeded();
      return true;
    } catch (error) {
      if (!signal.aborted) this.#failures.failed(error);
      return false;
    }
  }

  #dueKeys(): readonly string[] {
    const now = this.#now();
    for (const [key, millis] of this.#restedMillis)
      if (millis <= now) this.#restedMillis.delete(key);
    const isDue = (key: string): boolean =>
      (this.#restedMillis.get(key) ?? now) - now <= (burstWrites - 1) * rowMillis;
    return [...this.#unsaved.keys()].filter(isDue).slice(0, rowsPerTick);
  }

  async #save(keys: readonly string[], signal: AbortSignal): Promise<void> {
    for (let first = 0; first < keys.length; first += rowsPerTransaction)
      await this.#saveBatch(keys.slice(first, first + rowsPerTransaction), signal);
  }

  /**
   * Writes rows in one transaction. After a conflict with another writer, their changes keep
   * waiting.
   */
  async #saveBatch(keys: readonly string[], signal: AbortSignal): Promise<void> {
    const stored = await readRows(this.#client, keys, { signal });
    const rows = keys.map((key, at) => {
      const unsaved = this.#unsaved.get(key);
      const present = parseHistory(stored[at]);
      const changes = withChanges(present, unsaved?.changes ?? []);
      const revision = stored[at]?.modRevision ?? 0;
      return { key, unsaved, changes, revision, isChanged: changes !== present };
    });
    const changed = rows.filter(({ isChanged }) => isChanged);
    if (changed.length > 0) {
      const { succeeded } = await this.#client
        .txn()
        .if(...changed.map(({ key, revision }) => compare.modRevision(key, "==", revision)))
        .then(...changed.map(({ key, changes }) => op.put(key, JSON.stringify({ changes }))))
        .commit({ signal });
      if (!succeeded) return;
    }
    const now = this.#now();
    for (const { key, unsaved, revision } of rows) {
      if (this.#unsaved.get(key) === unsaved) this.#unsaved.delete(key);
      this.#restedMillis.set(key, (this.#restedMillis.get(key) ?? now) + rowMillis);
      if (revision === 0 && unsaved !== undefined) this.#grown.add(unsaved.group);
    }
  }

  async #trim(signal: AbortSignal): Promise<void> {
    const groups = [...this.#grown];
    if (groups.length === 0) return;
    this.#grown.clear();
    this.#trimmedMillis = this.#now();
    for (const prefix of groups)
      await trimRows(this.#client, { prefix, maxRows: maxRowsOfService }, { signal });
    await trimRows(this.#client, { prefix: this.#keys.root, maxRows }, { signal }).catch(
      (error: unknown) => {
        // A user who may write only one service's history leaves the total limit to others.
        if (!isDenied(error)) throw error;
      },
    );
  }

  #now(): number {
    return this.#client.runtime.clock.monotonicMillis();
  }
}
