/**
 * Keeps a client that sends many requests from delaying the others. A *client* is a user at an address,
 * however many connections it has.
 *
 * A write or a long read begins at once if the member has room for it. Otherwise it waits in a queue, where it
 * costs nothing, and the clients take turns. So one with 20,000 open requests gets the same share as one with
 * a single request:
 *
 * ```
 * a: 1 2 3 4 5 6 7 8 …        the member works on:  a1 b1 a2 c1 a3 a4 a5 …
 * b: 1     c: 1
 * ```
 *
 * A client has one queue for its writes, so that they never wait for its lists. Its reads have a queue for each
 * connection, because they also wait while that connection is slow to take its responses.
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
  begin(client: Client): void;
}

/** A client whose requests have recently had to wait behind its own earlier requests. */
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
/** The time of a queue's turn: about what it takes to read, encrypt and send one slice of a long read. */
const turnMillis = 10;
/** The maximum number of concurrent long reads per connection. */
const maxTasks = 4;
/**
 * Bounds for the total weight of writes in progress. Like a TCP window, it shrinks while the member is busy:
 * to a quarter with each round of a client's writes.
 */
const writeWindow = { least: 1_024, most: 16_384 } as const;
/** One client gets at most `1 / windowParts` of the window. */
const windowParts = 16;
/** A member whose own delay exceeds this is busy. */
const busyMillis = 100;
/**
 * A queue is full when its weight plus that of all queues reaches this, so a new client always has room.
 */
const maxWaitingWeight = 100_000;
/**
 * A client is greedy once it has had `turns` turns with `requests` queued and the oldest waiting for
 * `waitMillis`. That is two seconds of the member's work, which tells it from a modest client whose requests have piled up
 * while the member was slow. It is then reported for `keptMillis`.
 */
const greed = { requests: 16, waitMillis: 1_000, turns: 200, keptMillis: 30_000 } as const;

/** The weight of a write: 1, and one more for every 4 KiB. */
export function weightOf(bytes: Uint8Array): number {
  return 1 + (bytes.length >>> 12);
}

/** A user at an address. */
export class Client {
  readonly writes: RequestQueue;
  /** The number of requests in its queues. */
  waitingCount = 0;
  /** The weight of its writes in progress. */
  writingWeight = 0;
  /** The number of its long reads in progress. */
  tasks = 0;
  /** The turns that count towards greed, since its queues were last empty. */
  lateTurns = 0;
  greed: (GreedyClient & { readonly untilMillis: number }) | undefined;

  constructor(run: (queue: RequestQueue) => boolean) {
    this.writes = new RequestQueue(this, run);
    this.writes.owner = this.writes;
  }
}

/** The writes of a client, or the reads of a connection. It takes turns as a `SlicedTask`. */
class RequestQueue {
  readonly heldBytes = undefined;
  readonly isCancelled = false;
  readonly client: Client;
  /** The reads of a client share its turns. Its writes have turns of their own. */
  owner: object;
  readonly runSlice: () => boolean;
  /** The requests in order of arrival. Those before `first` have been dequeued. */
  readonly waiting: (Waiting | undefined)[] = [];
  first = 0;
  waitingWeight = 0;
  /** The number of the connection's long reads in progress. */
  tasks = 0;
  /** The token or the certificate's name by which the connection's client was found. */
  credential: string | undefined;

  constructor(client: Client, run: (queue: RequestQueue) => boolean) {
    this.owner = this.client = client;
    this.runSlice = () => run(this);
  }
}

/** The queues of all clients. */
export class ClientQueues {
  /** The number of requests that were refused. */
  refusedCount = 0;
  readonly #clock: Clock;
  readonly #timers: Timers;
  readonly #schedule: (queue: RequestQueue) => void;
  readonly #userOf: (call: RpcCall) => string;
  readonly #clients = new Map<string, Client>();
  /** The queue of each connection's reads, by its peer. */
  readonly #connections = new Map<string, RequestQueue>();
  /** The number of connections and clients at which the idle ones are dropped. */
  #sweepSize = 1_024;
  #waitingWeight = 0;
  #writingWeight = 0;
  #window: number = writeWindow.most;
  #spentMillis = 0;
  #isStopping = false;

  /** @param schedule - Schedules a queue's turns among the other long-running work. */
  constructor(
    clock: Clock,
    timers: Timers,
    schedule: (queue: RequestQueue) => void,
    userOf: (call: RpcCall) => string,
  ) {
    this.#clock = clock;
    this.#timers = timers;
    this.#schedule = schedule;
    this.#userOf = userOf;
  }

  /** Starts a request now, queues it, or refuses it. */
  // Hot: once for each write.
  admit(call: RpcCall, request: QueuedRequest): void {
    const connection = this.#connectionOf(call);
    const { client } = connection;
    if (request.weight === 0) this.#admitRead(connection, call, request);
    else if (client.writes.waitingWeight === 0 && this.#hasRoom(client.writes, request))
      this.#begin(client, request);
    else this.#enqueue(client.writes, call, request);
  }

  /**
   * Reports that an admitted write has finished.
   *
   * @param delayMillis - How far the member is behind with its work.
   */
  release(client: Client, weight: number, delayMillis: number): void {
    client.writingWeight -= weight;
    this.#writingWeight -= weight;
    const window = this.#window + (delayMillis > busyMillis ? -0.75 * windowParts : 1) * weight;
    this.#window = Math.min(Math.max(window, writeWindow.least), writeWindow.most);
    if (client.writes.waitingWeight > 0) this.#schedule(client.writes);
  }

  /**
   * Reports that a connection's long read has joined or left the rotation of slices.
   *
   * @returns The connection's client.
   */
  countTask(peer: string, change: 1 | -1): Client {
    const queue = this.#connections.get(peer) ?? this.#connect(peer, "");
    queue.tasks += change;
    queue.client.tasks += change;
    if (queue.waitingWeight > 0) this.#schedule(queue);
    return queue.client;
  }

  /** Refuses the reads that wait, so that a member that stops is back sooner. Clients repeat them. */
  stop(): void {
    this.#isStopping = true;
  }

  /** The clients that have been greedy in the last half minute. O(clients). */
  greedyClients(): readonly GreedyClient[] {
    const nowMillis = this.#clock.monotonicMillis();
    return [...this.#clients.values()].flatMap(({ greed: found }) =>
      found !== undefined && nowMillis < found.untilMillis ? found : [],
    );
  }

  #hasRoom({ tasks, client: { writingWeight } }: RequestQueue, { weight }: QueuedRequest): boolean {
    if (weight === 0) return tasks < maxTasks;
    const claimed = this.#writingWeight + (windowParts - 1) * writingWeight;
    return writingWeight === 0 || claimed < this.#window;
  }

  #begin(client: Client, request: QueuedRequest): void {
    client.writingWeight += request.weight;
    this.#writingWeight += request.weight;
    request.begin(client);
  }

  #admitRead(queue: RequestQueue, call: RpcCall, request: QueuedRequest): void {
    const { client } = queue;
    // Otherwise each connection of a client would get time beside that client's turns.
    const isIdle = client.tasks + client.waitingCount === 0;
    if (!isIdle || this.#spentMillis >= directMillis) return this.#enqueue(queue, call, request);
    const beginMillis = this.#clock.monotonicMillis();
    request.begin(client);
    this.#spentMillis += this.#clock.monotonicMillis() - beginMillis;
    if (this.#spentMillis >= directMillis) this.#timers.setImmediate(() => (this.#spentMillis = 0));
  }

  #enqueue(queue: RequestQueue, call: RpcCall, request: QueuedRequest): void {
    if (queue.waitingWeight + this.#waitingWeight >= maxWaitingWeight && queue.waitingWeight > 0)
      return this.#refuse(call);
    const sinceMillis = this.#clock.monotonicMillis();
    const quarterMillis = (call.remainingMillis() ?? Infinity) / 4;
    queue.waiting.push({ call, request, sinceMillis, quarterMillis });
    this.#countWaiting(queue, request, 1);
    this.#schedule(queue);
  }

  /** Starts a queue's requests for one turn. @returns False if the queue is empty or waits for room. */
  readonly #run = (queue: RequestQueue): boolean => {
    let nowMillis = this.#clock.monotonicMillis();
    const endMillis = nowMillis + turnMillis;
    noteGreed(queue, nowMillis);
    for (let oldest; (oldest = queue.waiting[queue.first]) !== undefined;) {
      const isLate = nowMillis - oldest.sinceMillis > oldest.quarterMillis;
      const next =
        (isLate && isWantedAt(nowMillis, oldest) ? queue.waiting.at(-1) : oldest) ?? oldest;
      const [{ call, request }, isWanted] = [next, isWantedAt(nowMillis, next)];
      if (nowMillis >= endMillis || (isWanted && !this.#hasRoom(queue, request))) break;
      if (next === oldest) queue.waiting[queue.first++] = undefined;
      else queue.waiting.pop();
      this.#countWaiting(queue, request, -1);
      if (this.#isStopping && request.weight === 0) call.fail(wireErrors.stopped);
      else if (isWanted) this.#begin(queue.client, request);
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

  #countWaiting(queue: RequestQueue, { weight }: QueuedRequest, change: 1 | -1): void {
    queue.waitingWeight += change * Math.max(weight, 1);
    this.#waitingWeight += change * Math.max(weight, 1);
    queue.client.waitingCount += change;
    if (queue.client.waitingCount === 0) queue.client.lateTurns = 0;
  }

  #refuse(call: RpcCall): void {
    this.refusedCount += 1;
    call.fail(wireErrors["too-many-requests"]);
  }

  /** A connection changes its user only while it has no long reads. */
  #connectionOf(call: RpcCall): RequestQueue {
    const credential = call.header("token") ?? call.header("authorization") ?? call.peerCommonName;
    const known = this.#connections.get(call.peer);
    if (known && (known.credential === credential || known.waitingWeight + known.tasks > 0))
      return known;
    const queue = this.#connect(call.peer, this.#userOf(call));
    queue.credential = credential;
    return queue;
  }

  #connect(peer: string, user: string): RequestQueue {
    if (this.#connections.size + this.#clients.size >= this.#sweepSize) this.#sweep();
    const key = `${addressOf(peer)} ${user}`;
    const client = this.#clients.get(key) ?? new Client(this.#run);
    const queue = new RequestQueue(client, this.#run);
    this.#clients.set(key, client);
    this.#connections.set(peer, queue);
    return queue;
  }

  #sweep(): void {
    const nowMillis = this.#clock.monotonicMillis();
    for (const [peer, { waitingWeight, tasks }] of this.#connections)
      if (waitingWeight + tasks === 0) this.#connections.delete(peer);
    for (const [key, client] of this.#clients) {
      const isInUse = client.waitingCount + client.writingWeight + client.tasks > 0;
      if (!isInUse && nowMillis >= (client.greed?.untilMillis ?? 0)) this.#clients.delete(key);
    }
    this.#sweepSize = Math.max(1_024, 2 * (this.#connections.size + this.#clients.size));
  }
}

/** A peer's address without its port. */
export function addressOf(peer: string): string {
  return peer.replace(/:\d+$/, "");
}

function noteGreed({ client, waiting, first }: RequestQueue, nowMillis: number): void {
  const oldest = waiting[first];
  if (oldest === undefined || client.waitingCount < greed.requests) return;
  if (nowMillis < oldest.sinceMillis + Math.min(greed.waitMillis, 2 * oldest.quarterMillis)) return;
  if (++client.lateTurns < greed.turns) return;
  const known = client.greed !== undefined && nowMillis < client.greed.untilMillis;
  const requests = Math.max(client.waitingCount, known ? (client.greed?.requests ?? 0) : 0);
  client.greed = { call: oldest.call, requests, untilMillis: nowMillis + greed.keptMillis };
}

function isWantedAt(nowMillis: number, { call, sinceMillis, quarterMillis }: Waiting): boolean {
  return !call.isCancelled && nowMillis < sinceMillis + 3 * quarterMillis;
}
