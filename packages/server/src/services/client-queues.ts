/**
 * Keeps a connection that sends many requests from delaying the others.
 *
 * A write or a long read begins at once if the member has room for it. Otherwise it waits in the queue of its
 * connection, where it costs nothing, and the queues take turns. So a client with 20,000 open requests gets
 * the same share as one with a single request:
 *
 * ```
 * a: 1 2 3 4 5 6 7 8 …        the member works on:  a1 b1 a2 c1 a3 a4 a5 …
 * b: 1     c: 1
 * ```
 *
 * A request is dropped when its caller has gone, and refused when most of its deadline has passed or its
 * queue is full. Once the oldest request in a queue has used a quarter of its deadline, the newest goes
 * first; otherwise all would start too late.
 */
import { wireErrors } from "@quorate/api";
import type { RpcCall } from "@quorate/grpc";
import type { Clock, Timers } from "@quorate/platform";

/** A request that may have to wait. */
export interface QueuedRequest {
  /** The weight of a write until it is released, from {@link weightOf}; 0 for a read. */
  readonly weight: number;
  /** Does the work, or its first slice. Must not throw. */
  begin(): void;
}

/** A connection whose requests have recently had to wait behind its own earlier requests. */
export interface GreedyClient {
  /** One of its calls. */
  readonly call: RpcCall;
  /** The largest number of requests that it has had queued. */
  readonly requests: number;
}

interface Waiting {
  readonly call: RpcCall;
  readonly request: QueuedRequest;
  readonly sinceMillis: number;
  /** A quarter of the time that the caller had left. */
  readonly quarterMillis: number;
}

/** The time per event-loop turn for long reads that start without queueing. */
const directMillis = 10;
/** The time of a queue's turn. */
const turnMillis = 1;
/** The maximum number of concurrent long reads per connection. */
const maxTasks = 4;
/**
 * Bounds for the total weight of writes in progress. Like a TCP window, it halves while the member is busy.
 */
const writeWindow = { least: 1_024, most: 16_384 } as const;
/** One connection gets at most `1 / windowParts` of the window. */
const windowParts = 16;
/** A member whose own delay exceeds this is busy. */
const busyMillis = 100;
/**
 * A queue is full when its weight plus that of all queues reaches this, so a new connection always has room.
 */
const maxWaitingWeight = 100_000;
/**
 * A connection is greedy once `requests` are queued and the oldest has waited `waitMillis`. It is then
 * reported for `keptMillis`.
 */
const greed = { requests: 16, waitMillis: 1_000, keptMillis: 30_000 } as const;

/** The weight of a write: 1, and one more for every 8 KiB. */
export function weightOf(bytes: Uint8Array): number {
  return 1 + (bytes.length >>> 13);
}

/** The requests of one connection. It takes turns as a `SlicedTask`. */
class ClientQueue {
  readonly heldBytes = undefined;
  readonly isCancelled = false;
  readonly runSlice: () => boolean;
  /** The requests in order of arrival. Those before `first` have been dequeued. */
  readonly waiting: (Waiting | undefined)[] = [];
  first = 0;
  waitingWeight = 0;
  /** The weight of its writes in progress. */
  writingWeight = 0;
  tasks = 0;
  greed: (GreedyClient & { readonly untilMillis: number }) | undefined;

  constructor(run: (queue: ClientQueue) => boolean) {
    this.runSlice = () => run(this);
  }
}

/** The queues of all connections. */
export class ClientQueues {
  /** The number of requests that were refused. */
  refusedCount = 0;
  readonly #clock: Clock;
  readonly #timers: Timers;
  readonly #schedule: (queue: ClientQueue) => void;
  readonly #queues = new Map<string, ClientQueue>();
  /** The number of queues at which the idle ones are dropped. */
  #sweepSize = 1_024;
  #waitingWeight = 0;
  #writingWeight = 0;
  #window: number = writeWindow.most;
  #spentMillis = 0;

  /** @param schedule - Schedules a queue's turns among the other long-running work. */
  constructor(clock: Clock, timers: Timers, schedule: (queue: ClientQueue) => void) {
    this.#clock = clock;
    this.#timers = timers;
    this.#schedule = schedule;
  }

  /** Starts a request now, queues it, or refuses it. */
  // Hot: once for each write.
  admit(call: RpcCall, request: QueuedRequest): void {
    const queue = this.#queueOf(call.peer);
    const hasTime = request.weight > 0 || this.#spentMillis < directMillis;
    if (queue.waitingWeight > 0 || !hasTime || !this.#hasRoom(queue, request))
      this.#enqueue(queue, call, request);
    else if (request.weight > 0) this.#begin(queue, request);
    else this.#readDirectly(request);
  }

  /**
   * Reports that an admitted write has finished.
   *
   * @param delayMillis - How far the member is behind with its work.
   */
  release(peer: string, weight: number, delayMillis: number): void {
    const queue = this.#queueOf(peer);
    queue.writingWeight -= weight;
    this.#writingWeight -= weight;
    const window = this.#window + (delayMillis > busyMillis ? -windowParts / 2 : 1) * weight;
    this.#window = Math.min(Math.max(window, writeWindow.least), writeWindow.most);
    if (queue.waitingWeight > 0) this.#schedule(queue);
  }

  /** Reports that a connection's long read has joined or left the rotation of slices. */
  countTask(peer: string, change: 1 | -1): void {
    const queue = this.#queueOf(peer);
    queue.tasks += change;
    if (queue.waitingWeight > 0) this.#schedule(queue);
  }

  /** The connections that have been greedy in the last half minute. O(connections). */
  greedyClients(): readonly GreedyClient[] {
    const nowMillis = this.#clock.monotonicMillis();
    return [...this.#queues.values()].flatMap((queue) => {
      this.#noteGreed(queue, nowMillis);
      return queue.greed ?? [];
    });
  }

  #hasRoom({ tasks, writingWeight }: ClientQueue, { weight }: QueuedRequest): boolean {
    if (weight === 0) return tasks < maxTasks;
    const claimed = this.#writingWeight + (windowParts - 1) * writingWeight;
    return writingWeight === 0 || claimed < this.#window;
  }

  #begin(queue: ClientQueue, request: QueuedRequest): void {
    queue.writingWeight += request.weight;
    this.#writingWeight += request.weight;
    request.begin();
  }

  #readDirectly(request: QueuedRequest): void {
    const beginMillis = this.#clock.monotonicMillis();
    request.begin();
    this.#spentMillis += this.#clock.monotonicMillis() - beginMillis;
    if (this.#spentMillis >= directMillis) this.#timers.setImmediate(() => (this.#spentMillis = 0));
  }

  #enqueue(queue: ClientQueue, call: RpcCall, request: QueuedRequest): void {
    if (queue.waitingWeight + this.#waitingWeight >= maxWaitingWeight && queue.waitingWeight > 0)
      return this.#refuse(call);
    const sinceMillis = this.#clock.monotonicMillis();
    const quarterMillis = (call.remainingMillis() ?? Infinity) / 4;
    queue.waiting.push({ call, request, sinceMillis, quarterMillis });
    this.#countWaiting(queue, Math.max(request.weight, 1));
    this.#schedule(queue);
  }

  /** Starts a queue's requests for one turn. @returns False if the queue is empty or waits for room. */
  readonly #run = (queue: ClientQueue): boolean => {
    let nowMillis = this.#clock.monotonicMillis();
    const endMillis = nowMillis + turnMillis;
    this.#noteGreed(queue, nowMillis);
    for (let oldest; (oldest = queue.waiting[queue.first]) !== undefined;) {
      const isLate = nowMillis - oldest.sinceMillis > oldest.quarterMillis;
      const next =
        (isLate && isWantedAt(nowMillis, oldest) ? queue.waiting.at(-1) : oldest) ?? oldest;
      const [{ call, request }, isWanted] = [next, isWantedAt(nowMillis, next)];
      if (nowMillis >= endMillis || (isWanted && !this.#hasRoom(queue, request))) break;
      if (next === oldest) queue.waiting[queue.first++] = undefined;
      else queue.waiting.pop();
      this.#countWaiting(queue, -Math.max(request.weight, 1));
      if (isWanted) this.#begin(queue, request);
      else if (!call.isCancelled) this.#refuse(call);
      nowMillis = this.#clock.monotonicMillis();
    }
    // Remove dequeued requests in bulk, since removing each one would shift all the others.
    if (2 * queue.first >= queue.waiting.length) {
      queue.waiting.splice(0, queue.first);
      queue.first = 0;
    }
    return nowMillis >= endMillis && queue.waitingWeight > 0;
  };

  #countWaiting(queue: ClientQueue, weight: number): void {
    queue.waitingWeight += weight;
    this.#waitingWeight += weight;
  }

  #refuse(call: RpcCall): void {
    this.refusedCount += 1;
    call.fail(wireErrors["too-many-requests"]);
  }

  #noteGreed(queue: ClientQueue, nowMillis: number): void {
    if (nowMillis >= (queue.greed?.untilMillis ?? Infinity)) queue.greed = undefined;
    const oldest = queue.waiting[queue.first];
    const waiting = queue.waiting.length - queue.first;
    if (oldest === undefined || waiting < greed.requests) return;
    if (nowMillis < oldest.sinceMillis + Math.min(greed.waitMillis, 2 * oldest.quarterMillis))
      return;
    const requests = Math.max(waiting, queue.greed?.requests ?? 0);
    queue.greed = { call: oldest.call, requests, untilMillis: nowMillis + greed.keptMillis };
  }

  #queueOf(peer: string): ClientQueue {
    let queue = this.#queues.get(peer);
    if (queue !== undefined) return queue;
    if (this.#queues.size >= this.#sweepSize) this.#sweep();
    this.#queues.set(peer, (queue = new ClientQueue(this.#run)));
    return queue;
  }

  #sweep(): void {
    const nowMillis = this.#clock.monotonicMillis();
    for (const [peer, queue] of this.#queues) {
      const isInUse = queue.waitingWeight + queue.writingWeight + queue.tasks > 0;
      if (!isInUse && nowMillis >= (queue.greed?.untilMillis ?? 0)) this.#queues.delete(peer);
    }
    this.#sweepSize = Math.max(1_024, 2 * this.#queues.size);
  }
}

function isWantedAt(nowMillis: number, { call, sinceMillis, quarterMillis }: Waiting): boolean {
  return !call.isCancelled && nowMillis < sinceMillis + 3 * quarterMillis;
}
