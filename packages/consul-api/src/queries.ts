/**
 * Reads from memory, and such reads that wait for a change.
 *
 * Requests for the same thing by callers with the same permissions share everything: the result is
 * evaluated and encoded once for each change, and they wake only if it differs from what they have.
 */
import { createHash } from "node:crypto";
import type { ServerResponse } from "node:http";
import { type Call, HttpError, PreparedResponse } from "@quorate/http";
import { onAbort, type Timer, type Timers } from "@quorate/platform";
import { filteredHeader, noteFiltering } from "./acl/caller.ts";
import type { View } from "./reads/store-queries.ts";
import { ageHeaders, clientLeft, type WaitingRoom, wishOf } from "./reads/waiting.ts";
import type { Caller, Tokens } from "./tokens.ts";

/** What a request reads. */
export interface Query {
  /** The query's index: at least 1, and different whenever the result may have changed. */
  index(): number;
  /** Calls back whenever the result may have changed. @returns A function that ends this. */
  subscribe(listener: () => void): () => void;
  /** JSON, or bytes to send as they are; undefined for 404. @throws HttpError */
  evaluate(caller: Caller): string | Uint8Array | undefined;
  /** How long ago a quorum confirmed what it reads. */
  ageMillis(): number;
  /** How long a quorum takes to do so. @default 0 */
  readonly responseMillis?: number;
  /** Whether clients use it as a signal, so that a new index alone wakes them. @default false */
  readonly isSignal?: boolean;
  /** Whether the client has asked for Consul's cache, which memory is. @default false */
  readonly isCached?: boolean;
}

interface Result {
  readonly index: number;
  readonly status: number;
  readonly body: Uint8Array;
  readonly prepared: PreparedResponse;
}

interface Group {
  readonly query: Query;
  readonly key: string;
  readonly token: string;
  /** What all of them have. */
  readonly known: Result;
  /** The waiting responses, each with the function that ends its wait. */
  readonly waiters: Map<ServerResponse, () => void>;
  readonly unsubscribe: () => void;
  isScheduled: boolean;
}

const maxCachedBytes = 32 * 1024 * 1024;
/** Results that nobody asks for again must go: a short one keeps a whole slab of buffers alive. */
const cacheMillis = 2 * 60_000;

/** Serves {@link Query}s. */
export class Queries {
  readonly #tokens: Tokens;
  readonly #timers: Timers;
  readonly #room: WaitingRoom;
  readonly #results = new Map<string, Result>();
  readonly #groups = new Map<string, Group>();
  #cachedBytes = 0;
  #isClosed = false;
  #cacheTimer: Timer | undefined;

  constructor(tokens: Tokens, timers: Timers, room: WaitingRoom) {
    this.#tokens = tokens;
    this.#timers = timers;
    this.#room = room;
  }

  /** Responds at once, or when the result has changed since `?index=` or `?wait=` is over. */
  serve(call: Call, caller: Caller, query: Query): void {
    const { response } = call;
    const wish = wishOf(call);
    const result = this.#evaluate(wish.key, query, caller);
    if (result.index > wish.known) {
      result.prepared.send(response, ageHeadersOf(query));
      return;
    }
    const { millis, leave } = this.#room.enter(call, wish);
    const group = this.#join(wish.key, query, caller, result);
    const timer = this.#timers.setTimer(millis, () => void this.#respond(group, [response]));
    const stopListening = onAbort(clientLeft(call), () => this.#leave(group, response));
    group.waiters.set(response, () => {
      timer.cancel();
      stopListening();
      leave();
    });
  }

  /** The present result, for a query that has just brought the memory up to date. */
  viewOf(call: Call, caller: Caller, query: Query): View {
    const { index, status, body, prepared } = this.#evaluate(wishOf(call).key, query, caller);
    const hash = createHash("sha256").update(body).digest("base64");
    return {
      digest: `${status} ${query.isSignal === true ? index : ""} ${hash}`,
      showsLock: false,
      indexFor: () => index,
      indexAfter: () => index,
      follow: (listener, signal) => {
        onAbort(signal, query.subscribe(listener));
        if (query.index() !== index) listener();
      },
      send: ({ response }, _index, headers) => prepared.send(response, headers),
    };
  }

  /** Responds to all that wait, so that they ask again elsewhere or later. */
  close(): void {
    for (const group of this.#groups.values())
      this.#release(group, [...group.waiters.keys()], group.known);
    this.#isClosed = true;
    this.clear();
  }

  #join(key: string, query: Query, caller: Caller, known: Result): Group {
    const name = `${caller.identity}\n${key}`;
    const present = this.#groups.get(name);
    if (present !== undefined && isSame(present.known, known, query)) return present;
    const onChange = (): void => {
      if (group.isScheduled) return;
      group.isScheduled = true;
      this.#timers.setImmediate(() => {
        group.isScheduled = false;
        void this.#respond(group);
      });
    };
    const end = query.subscribe(onChange);
    const unsubscribe = (): void => {
      end();
      if (this.#groups.get(name) === group) this.#groups.delete(name);
    };
    const group: Group = {
      query,
      key,
      token: caller.token,
      known,
      waiters: new Map(),
      unsubscribe,
      isScheduled: false,
    };
    this.#groups.set(name, group);
    return group;
  }

  #leave(group: Group, response: ServerResponse): void {
    const end = group.waiters.get(response);
    if (end === undefined) return;
    end();
    group.waiters.delete(response);
    if (group.waiters.size === 0) group.unsubscribe();
  }

  /**
   * @param late - Those whose time is over. Without them, all respond if the result has changed.
   */
  async #respond(group: Group, late?: readonly ServerResponse[]): Promise<void> {
    let result: Result;
    try {
      // The caller may have lost a permission while it waited.
      result = this.#evaluate(group.key, group.query, await this.#tokens.callerOf(group.token));
    } catch (error) {
      const { status, message } =
        error instanceof HttpError ? error : { status: 500, message: "Cannot evaluate the query" };
      const type = "text/plain; charset=utf-8";
      // No holder of a lock waits here, so an unavailable agent responds as Consul does.
      const head = { index: group.known.index, status: status === 503 ? 500 : status };
      result = toResult(head, type, Buffer.from(message));
    }
    if (late === undefined && isSame(result, group.known, group.query)) return;
    this.#release(group, late ?? [...group.waiters.keys()], result);
  }

  // Hot: all responses leave before anything else is done for one of them.
  #release(group: Group, responses: readonly ServerResponse[], { prepared }: Result): void {
    const age = ageHeadersOf(group.query);
    for (const response of responses) if (group.waiters.has(response)) prepared.send(response, age);
    for (const response of responses) this.#leave(group, response);
  }

  #evaluate(key: string, query: Query, caller: Caller): Result {
    const name = `${caller.identity}\n${key}`;
    const index = query.index();
    const cached = this.#results.get(name);
    if (cached?.index === index) return cached;
    const { value, isFiltered } = noteFiltering(caller, (each) => query.evaluate(each));
    const isJson = typeof value === "string";
    const body = isJson ? Buffer.from(value) : (value ?? new Uint8Array(0));
    const type = isJson ? "application/json" : "text/plain";
    const result = toResult(
      { index, status: value === undefined ? 404 : 200 },
      type,
      body,
      isFiltered,
    );
    this.#forget(name);
    this.#results.set(name, result);
    if (!this.#isClosed)
      this.#cacheTimer ??= this.#timers.setTimer(cacheMillis, () => this.clear());
    this.#cachedBytes += sizeOf(name, result);
    for (const oldest of this.#results.keys()) {
      if (this.#cachedBytes <= maxCachedBytes) break;
      this.#forget(oldest);
    }
    return result;
  }

  /** Drops all results. After a restore of the store, an index can come again with another one. */
  clear(): void {
    this.#cacheTimer?.cancel();
    this.#cacheTimer = undefined;
    this.#results.clear();
    this.#cachedBytes = 0;
  }

  #forget(name: string): void {
    const result = this.#results.get(name);
    if (result !== undefined) this.#cachedBytes -= sizeOf(name, result);
    this.#results.delete(name);
  }
}

function toResult(
  { index, status }: Pick<Result, "index" | "status">,
  type: string,
  body: Uint8Array,
  isFiltered = false,
): Result {
  const headers = {
    "Content-Type": type,
    "X-Consul-Index": String(index),
    ...(isFiltered && { [filteredHeader]: "true" }),
  };
  return { index, status, body, prepared: new PreparedResponse(status, headers, body) };
}

/**
 * The bytes that a result takes in the cache, without the compressed body, which is at most as
 * large.
 */
function sizeOf(name: string, { body }: Result): number {
  return 800 + name.length + body.length;
}

function isSame(a: Result, b: Result, { isSignal = false }: Query): boolean {
  if (a === b) return true;
  return (
    a.status === b.status &&
    (!isSignal || a.index === b.index) &&
    Buffer.compare(a.body, b.body) === 0
  );
}

function ageHeadersOf(query: Query): readonly string[] {
  const headers = ageHeaders(query.ageMillis(), query.responseMillis ?? 0);
  if (query.isCached !== true) return headers;
  return [...headers, "X-Cache", "HIT", "Age", String(Math.floor(Number(headers.at(-1)) / 1_000))];
}
