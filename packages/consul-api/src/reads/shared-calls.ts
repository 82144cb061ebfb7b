/**
 * A call of the store costs far more than a row or a lease in it, so the requests of one turn of
 * the event loop share one. It is sent after all of them were made, so none misses an earlier write.
 */
import { type Client, EtcdError } from "@quorate/client";
import { onAbort } from "@quorate/platform";
import { noQuorum, type Patience } from "./patience.ts";

/** A call of the store for many items. It must be safe to repeat. */
export interface SharedCall<Item, Response> {
  /** How many items a call may have, unless they are of one request. */
  readonly maxItems: number;
  send(client: Client, items: readonly Item[], call: Patience["call"]): Promise<Response>;
  /** The part of a response that is for the items from `begin` up to `end`. */
  slice(response: Response, begin: number, end: number): Response;
}

interface Request<Item, Response> extends PromiseWithResolvers<Response> {
  readonly items: readonly Item[];
  readonly call: Patience["call"];
}

interface Batch<Item, Response> {
  readonly requests: Request<Item, Response>[];
  size: number;
}

/** Joins the requests for one kind of call. */
export class SharedCalls<Item, Response> {
  readonly #kind: SharedCall<Item, Response>;
  /** The batch of each client that has not been sent yet. */
  readonly #batches = new WeakMap<Client, Batch<Item, Response>>();

  constructor(kind: SharedCall<Item, Response>) {
    this.#kind = kind;
  }

  /** @throws HttpError 503, errors of the store. */
  send(client: Client, items: readonly Item[], call: Patience["call"]): Promise<Response> {
    let batch = this.#batches.get(client);
    if (batch === undefined || batch.size + items.length > this.#kind.maxItems)
      batch = this.#open(client);
    const { promise, resolve, reject } = Promise.withResolvers<Response>();
    batch.requests.push({ items, call, promise, resolve, reject });
    batch.size += items.length;
    return promise;
  }

  #open(client: Client): Batch<Item, Response> {
    const batch: Batch<Item, Response> = { requests: [], size: 0 };
    this.#batches.set(client, batch);
    client.runtime.timers.setImmediate(() => {
      if (this.#batches.get(client) === batch) this.#batches.delete(client);
      const { requests } = batch;
      if (requests.length > 1) void this.#serveTogether(client, requests);
      else this.#serveEach(client, requests);
    });
    return batch;
  }

  #serveEach(client: Client, requests: readonly Request<Item, Response>[]): void {
    for (const { items, call, resolve, reject } of requests)
      this.#kind.send(client, items, call).then(resolve, reject);
  }

  /** Each request has its own patience, and the call ends with that of the last. */
  async #serveTogether(
    client: Client,
    requests: readonly Request<Item, Response>[],
  ): Promise<void> {
    const ender = new AbortController();
    let waiting = requests.length;
    const listeners = requests.map(({ call: { signal }, reject }) => {
      const leave = (): void => {
        reject(noQuorum());
        if (--waiting === 0) ender.abort();
      };
      if (signal.aborted) leave();
      return onAbort(signal, leave);
    });
    const deadlineMillis = Math.max(...requests.map(({ call }) => call.deadlineMillis));
    try {
      const all = requests.flatMap(({ items }) => items);
      const response = await this.#kind.send(client, all, { signal: ender.signal, deadlineMillis });
      let begin = 0;
      for (const { items, resolve } of requests)
        resolve(this.#kind.slice(response, begin, (begin += items.length)));
    } catch (error) {
      // A refusal may be due to one item, or to the size of all, so each request gets its own.
      if (error instanceof EtcdError) this.#serveEach(client, requests);
      else for (const { reject } of requests) reject(error);
    } finally {
      for (const stopListening of listeners) stopListening();
    }
  }
}
