import type { RpcCall } from "@quorate/grpc";

/** A request in a {@link Backlog}. */
export interface Waiting<Request> {
  readonly call: RpcCall;
  readonly request: Request;
  readonly sinceMillis: number;
  /** A quarter of the time that the caller had left. */
  readonly quarterMillis: number;
}

/**
 * The reads or the writes that wait on one connection. They go in the order of arrival. But once
 * the oldest has used a quarter of its deadline, the newest goes first; otherwise all would start
 * too late.
 */
export class Backlog<Request extends { readonly weight: number }> {
  /** The sum of the requests' weights, each of which counts as at least 1. */
  weight = 0;
  /** The requests in order of arrival. Those before `first` have been removed. */
  readonly #waiting: (Waiting<Request> | undefined)[] = [];
  #first = 0;

  get oldest(): Waiting<Request> | undefined {
    return this.#waiting[this.#first];
  }

  add(call: RpcCall, request: Request, sinceMillis: number): void {
    const quarterMillis = (call.remainingMillis() ?? Infinity) / 4;
    this.#waiting.push({ call, request, sinceMillis, quarterMillis });
    this.weight += Math.max(request.weight, 1);
  }

  /** The request to begin or to give up next. */
  next(nowMillis: number): Waiting<Request> | undefined {
    const { oldest } = this;
    if (oldest === undefined) return undefined;
    const isLate = nowMillis - oldest.sinceMillis > oldest.quarterMillis;
    return isLate && isWantedAt(nowMillis, oldest) ? this.#waiting.at(-1) : oldest;
  }

  /** Removes what {@link Backlog.next} has returned. */
  remove(next: Waiting<Request>): void {
    this.weight -= Math.max(next.request.weight, 1);
    if (next === this.oldest) this.#waiting[this.#first++] = undefined;
    else this.#waiting.pop();
    // In bulk, since removing each request would shift all the others.
    if (2 * this.#first >= this.#waiting.length) {
      this.#waiting.splice(0, this.#first);
      this.#first = 0;
    }
  }
}

/** Whether the caller is still there, and has a quarter of its time left. */
export function isWantedAt(nowMillis: number, waiting: Waiting<unknown>): boolean {
  return !waiting.call.isCancelled && nowMillis < waiting.sinceMillis + 3 * waiting.quarterMillis;
}
