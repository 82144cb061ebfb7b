/**
 * Reads that ask the store for each response, also for the one that ends a wait.
 *
 * Requests for the same thing by callers with the same permissions share their reads, and while
 * they wait, one watch. A silent watch proves nothing, so a result that shows a lock is also read
 * again every two seconds, and any other as soon as the agent lacks news from a quorum. If that
 * read fails, so do the requests: see `patience.ts`.
 */
import { type Call, HttpError } from "@quorate/http";
import { onAbort, sleep, within } from "@quorate/platform";
import type { Catalog } from "@quorate/registry";
import type { Caller } from "../acl/caller.ts";
import type { Tokens } from "../tokens.ts";
import { noQuorum, type Patience, withPatience } from "./patience.ts";
import { ageHeaders, clientLeft, type WaitingRoom, type Wish, wishOf } from "./waiting.ts";

/** The result of a read. */
export interface View {
  /** Equal for equal results. */
  readonly digest: string;
  /** Whether somebody may hold a lock by it. */
  readonly showsLock: boolean;
  /** Whether clients use it as a signal, so that a call of the listener alone wakes them. */
  readonly isSignal?: boolean;
  /** The index for a client that has this one, or 0: a higher one if its result differs. */
  indexFor(known: number): Promise<number> | number;
  /** The index for a client that is known to have another result. */
  indexAfter(known: number): number;
  /** Calls back when the result may have changed since it was read, until the signal aborts. */
  follow(listener: () => void, signal: AbortSignal, known: number): void;
  /** @param headers - Names and values in turn. */
  send(call: Call, index: number, headers: readonly string[]): Promise<void> | void;
}

/** What a request reads. */
export interface StoreQuery {
  /** Whether any member may respond. */
  readonly isStale: boolean;
  /**
   * @param name - The same for all reads of this result. @throws HttpError, errors of the store.
   */
  read(caller: Caller, patience: Patience, name: string): Promise<View>;
}

interface Request {
  readonly query: StoreQuery;
  readonly wish: Wish;
  readonly token: string;
}

/** Blocking queries that wait for the same result to change. */
interface Group {
  readonly digest: string;
  readonly waiters: Set<PromiseWithResolvers<View>>;
  readonly ended: AbortController;
}

const checkMillis = 2_000;
/** The least time between two reads for changes that leave a result as it was. */
const restMillis = 100;
/** Most different results that are being read, and most that are waited for. */
const maxResults = 10_000;
/** Why a wait ends. Without a reason, each `abort` would make an exception with a stack. */
const over = "over";

/** Serves {@link StoreQuery}s. */
export class StoreQueries {
  readonly #tokens: Tokens;
  readonly #catalog: Catalog;
  readonly #room: WaitingRoom;
  /** For each read that is under way, the next one, which all who come meanwhile share. */
  readonly #reads = new Map<string, { next?: PromiseWithResolvers<View> | undefined }>();
  readonly #groups = new Map<string, Group>();

  constructor(tokens: Tokens, catalog: Catalog, room: WaitingRoom) {
    this.#tokens = tokens;
    this.#catalog = catalog;
    this.#room = room;
  }

  /** Responds at once, or when the result has changed since `?index=` or `?wait=` is over. */
  async serve(call: Call, caller: Caller, query: StoreQuery): Promise<void> {
    const request = { query, wish: wishOf(call), token: caller.token };
    const { known } = request.wish;
    let view = await this.#read(request, caller);
    let index = await view.indexFor(known);
    if (index <= known) {
      const { digest } = view;
      const woken = await this.#wait(call, request, caller, view);
      if (clientLeft(call).aborted) return;
      view = woken ?? (await this.#readAgain(request));
      const isNews = woken !== undefined || view.digest !== digest || view.isSignal === true;
      if (isNews) index = view.indexAfter(known);
    }
    const { ageMillis, client } = this.#catalog;
    await view.send(call, index, ageHeaders(query.isStale ? ageMillis : 0, client.responseMillis));
  }

  /**
   * Fails all that wait, with the status on which Go's client tries again: the agent may be back
   * soon.
   */
  close(): void {
    const error = new HttpError(500, "The agent is stopping", { isFailure: false });
    for (const { waiters } of this.#groups.values()) for (const each of waiters) each.reject(error);
  }

  /** @returns The new result; undefined if the time is over or the client has left. */
  async #wait(call: Call, request: Request, caller: Caller, view: View): Promise<View | undefined> {
    const since = view.isSignal === true ? request.wish.known : "";
    const name = `${view.digest} ${since} ${nameOf(request, caller)}`;
    let group = this.#groups.get(name);
    if (group === undefined && this.#groups.size >= maxResults) throw tooMany();
    const { millis, leave } = this.#room.enter(call, request.wish);
    if (group === undefined) {
      group = { digest: view.digest, waiters: new Set(), ended: new AbortController() };
      this.#groups.set(name, group);
      void this.#serveGroup(name, group, request, view);
    }
    const waiter = Promise.withResolvers<View>();
    group.waiters.add(waiter);
    try {
      const { timers } = this.#catalog.client.runtime;
      return await within(timers, millis, waiter.promise, clientLeft(call));
    } finally {
      leave();
      group.waiters.delete(waiter);
      if (group.waiters.size === 0) this.#end(name, group);
    }
  }

  async #serveGroup(name: string, group: Group, request: Request, first: View): Promise<void> {
    try {
      const view = await this.#follow(request, first, group.ended.signal);
      for (const waiter of group.waiters) waiter.resolve(view);
    } catch (error) {
      for (const waiter of group.waiters) waiter.reject(error);
    }
    this.#end(name, group);
  }

  #end(name: string, group: Group): void {
    if (this.#groups.get(name) === group) this.#groups.delete(name);
    group.ended.abort(over);
  }

  /** Resolves with the first result that differs, or when the signal aborts. */
  async #follow(request: Request, first: View, ended: AbortSignal): Promise<View> {
    const { client } = this.#catalog;
    const { timers } = client.runtime;
    for (let view = first; !ended.aborted; await sleep(timers, restMillis, ended)) {
      const round = new AbortController();
      const stopListening = onAbort(ended, () => round.abort(over));
      try {
        view.follow(() => round.abort(over), round.signal, request.wish.known);
        for (let isQuiet = true; isQuiet;) {
          isQuiet = await sleep(timers, checkMillis, round.signal);
          const isDoubtful =
            view.showsLock || this.#catalog.ageMillis > 2 * (checkMillis + client.responseMillis);
          if (ended.aborted || (isQuiet && (request.query.isStale || !isDoubtful))) continue;
          view = await this.#readAgain(request);
          if (view.digest !== first.digest || (!isQuiet && view.isSignal === true)) return view;
        }
      } finally {
        stopListening();
        round.abort(over);
      }
    }
    return first;
  }

  /** The caller may have lost a permission while it waited. */
  async #readAgain(request: Request): Promise<View> {
    const caller = await withPatience(this.#catalog, undefined, async ({ call }) => {
      const { timers } = this.#catalog.client.runtime;
      const asked = this.#tokens.callerOf(request.token);
      const found = await within(timers, 2 * call.deadlineMillis, asked, call.signal);
      if (found === undefined) throw noQuorum();
      return found;
    });
    return await this.#read(request, caller);
  }

  /** A read that began before the request came could miss a write that its client knows of. */
  #read(request: Request, caller: Caller): Promise<View> {
    const name = nameOf(request, caller);
    const present = this.#reads.get(name);
    if (present !== undefined) return (present.next ??= Promise.withResolvers()).promise;
    if (this.#reads.size >= maxResults) throw tooMany();
    const first = Promise.withResolvers<View>();
    const reads: { next?: PromiseWithResolvers<View> | undefined } = { next: first };
    this.#reads.set(name, reads);
    const read = (patience: Patience): Promise<View> => request.query.read(caller, patience, name);
    void (async () => {
      while (reads.next !== undefined) {
        const { resolve, reject } = reads.next;
        reads.next = undefined;
        await withPatience(this.#catalog, undefined, read).then(resolve, (error: unknown) => {
          reject(error);
          // They have waited for the same store.
          reads.next?.reject(error);
          reads.next = undefined;
        });
      }
      this.#reads.delete(name);
    })();
    return first.promise;
  }
}

function nameOf({ query, wish }: Request, { identity }: Caller): string {
  return `${identity} ${query.isStale}\n${wish.key}`;
}

function tooMany(): HttpError {
  return new HttpError(429, `More than ${maxResults} different queries are under way`);
}
