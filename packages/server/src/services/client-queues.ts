/**
 * Keeps a client that sends many requests from delaying the others. A *client* is a user at an
 * address, however many connections it has.
 *
 * A write or a long read begins at once if the member has room for it. Otherwise it waits in a
 * queue, where it costs nothing, and the clients take turns. So one with 20,000 open requests gets
 * the same share as one with a single request:
 *
 * ```
 * a: 1 2 3 4 5 6 7 8 …        the member works on:  a1 b1 a2 c1 a3 a4 a5 …
 * b: 1     c: 1
 * ```
 *
 * A client's writes have turns of their own, so that they never wait for its lists. Its connections
 * share its turns, because behind a proxy they belong to different programs. So each connection has
 * one queue for reads and one for writes.
 *
 * A request is dropped when its caller has gone, and refused when most of its deadline has passed
 * or its queue is full.
 */
import { wireErrors } from "@quorate/api";
import type { RpcCall } from "@quorate/grpc";
import type { Clock, Timers } from "@quorate/platform";
import { Backlog, isWantedAt, type Waiting } from "./backlog.ts";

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

/** The turns of a connection's reads, or of a client's writes, as a `SlicedTask`. */
interface Turns {
  readonly heldBytes: undefined;
  readonly isCancelled: false;
  /** The client whose turns these share. */
  readonly owner?: Client;
  runSlice(): boolean;
}

/** The time per event-loop turn for long reads that start without queueing. */
const directMillis = 10;
/**
 * The time of a queue's turn: about what it takes to read, encrypt and send one slice of a long
 * read.
 */
const turnMillis = 10;
/** The maximum number of concurrent long reads per connection. */
const maxTasks = 4;
/**
 * Bounds for the total weight of writes in progress. Like a TCP window, it halves while the member
 * is busy.
 */
const writeWindow = { least: 1_024, most: 16_384 } as const;
/** One client gets at most `1 / windowParts` of the window. */
const windowParts = 16;
/** A member whose own delay exceeds this is busy. */
const busyMillis = 100;
/**
 * A queue is full when its weight plus that of all queues reaches this, so a new queue always has
 * room.
 */
const maxWaitingWeight = 100_000;
/**
 * A client is greedy once it has had `turns` turns with `requests` queued and the oldest waiting
 * for `waitMillis`. That is two seconds of the member's work, which tells it from a modest client
 * whose requests have piled up while the member was slow. It is then reported for `keptMillis`.
 */
const greed = { requests: 16, waitMillis: 1_000, turns: 200, keptMillis: 30_000 } as const;

/** The weight of a write: 1, and one more for every 4 KiB. */
export function weightOf(bytes: Uint8Array): number {
  return 1 + (bytes.length >>> 12);
}

/** A user at an address. */
export class Client {
  /** The waiting writes of its connections, by peer. The first queue is next. */
  readonly writes: Map<string, WriteQueue> = new Map();
  readonly writeTurns: Turns;
  /** The number of requests in its queues. */
  waitingCount = 0;
  /** The number of writes that have left its queues. */
  settledWrites = 0;
  /** The weight of its writes in progress. */
  writingWeight = 0;
  /** The number of its long reads in progress. */
  tasks = 0;
  /** The turns that count towards greed, since its queues were last empty. */
  lateTurns = 0;
  greed: (GreedyClient & { readonly untilMillis: number }) | undefined;

  constructor(runWrites: (client: Client) => boolean) {
    this.writeTurns = { heldBytes: undefined, isCancelled: false, runSlice: () => runWrites(this) };
  }
}

/** The waiting writes of a connection. */
class WriteQueue extends Backlog<QueuedRequest> {
  /** The rounds for which it has waited. A write needs as many as its weight. */
  rounds = 0;
  /**
   * For its first write, the client's {@link Client.settledWrites} at which a single queue would
   * begin it. Beside many connections, a large write's rounds would take much longer.
   */
  dueCount: number;

  constructor(dueCount: number) {
    super();
    this.dueCount = dueCount;
  }
}

/** A connection, with its waiting reads. */
class Connection {
  readonly client: Client;
  readonly reads = new Backlog<QueuedRequest>();
  readonly readTurns: Turns;
  /** The number of its long reads in progress. */
  tasks = 0;
  /** The token or the certificate's name by which its client was found. */
  credential: string | undefined;

  constructor(client: Client, runReads: (connection: Connection) => boolean) {
    this.client = client;
    const runSlice = (): boolean => runReads(this);
    this.readTurns = { heldBytes: undefined, isCancelled: false, owner: client, runSlice };
  }

  get isIdle(): boolean {
    return this.reads.weight + this.tasks === 0;
  }
}

/** The queues of all clients. */
export class ClientQueues {
  /** The number of requests that were refused. */
  refusedCount = 0;
  readonly #clock: Clock;
  readonly #timers: Timers;
  readonly #schedule: (turns: Turns) => void;
  readonly #userOf: (call: RpcCall) => string;
  readonly #clients = new Map<string, Client>();
  /** The connections, by peer. */
  readonly #connections = new Map<string, Connection>();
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
    schedule: (turns: Turns) => void,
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
    else if (client.writes.size === 0 && this.#mayWrite(client)) this.#begin(client, request);
    else this.#enqueueWrite(client, call, request);
  }

  /**
   * Reports that an admitted write has finished.
   *
   * @param delayMillis - How far the member is behind with its work.
   */
  release(client: Client, weight: number, delayMillis: number): void {
    client.writingWeight -= weight;
    this.#writingWeight -= weight;
    const window = this.#window + (delayMillis > busyMillis ? -windowParts / 2 : 1) * weight;
    this.#window = Math.min(Math.max(window, writeWindow.least), writeWindow.most);
    if (client.writes.size > 0) this.#schedule(client.writeTurns);
  }

  /**
   * Reports that a connection's long read has joined or left the rotation of slices.
   *
   * @returns The connection's client.
   */
  countTask(peer: string, change: 1 | -1): Client {
    const connection = this.#connections.get(peer) ?? this.#connect(peer, "");
    connection.tasks += change;
    connection.client.tasks += change;
    if (connection.reads.weight > 0) this.#schedule(connection.readTurns);
    return connection.client;
  }

  /**
   * Refuses the reads that wait, so that a member that stops is back sooner. Clients repeat them.
   */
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

  #mayWrite({ writingWeight }: Client): boolean {
    const claimed = this.#writingWeight + (windowParts - 1) * writingWeight;
    return writingWeight === 0 || claimed < this.#window;
  }

  #begin(client: Client, request: QueuedRequest): void {
    client.writingWeight += request.weight;
    this.#writingWeight += request.weight;
    request.begin(client);
  }

  #admitRead(connection: Connection, call: RpcCall, request: QueuedRequest): void {
    const { client } = connection;
    // Otherwise each connection of a client would get time beside that client's turns.
    const isIdle = client.tasks + client.waitingCount === 0;
    if (!isIdle || this.#spentMillis >= directMillis) {
      this.#enqueue(client, connection.reads, call, request);
      return this.#schedule(connection.readTurns);
    }
    const beginMillis = this.#clock.monotonicMillis();
    request.begin(client);
    this.#spentMillis += this.#clock.monotonicMillis() - beginMillis;
    if (this.#spentMillis >= directMillis) this.#timers.setImmediate(() => (this.#spentMillis = 0));
  }

  #enqueueWrite(client: Client, call: RpcCall, request: QueuedRequest): void {
    const queue =
      client.writes.get(call.peer) ?? new WriteQueue(client.settledWrites + client.waitingCount);
    client.writes.set(call.peer, queue);
    this.#enqueue(client, queue, call, request);
    this.#schedule(client.writeTurns);
  }

  #enqueue(
    client: Client,
    queue: Backlog<QueuedRequest>,
    call: RpcCall,
    request: QueuedRequest,
  ): void {
    if (queue.weight + this.#waitingWeight >= maxWaitingWeight && queue.weight > 0)
      return this.#refuse(call);
    queue.add(call, request, this.#clock.monotonicMillis());
    this.#countWaiting(client, request, 1);
  }

  /**
   * Starts a connection's reads for one turn.
   * @returns False if none is left, or they wait for room.
   */
  readonly #runReads = (connection: Connection): boolean => {
    const { client, reads } = connection;
    let nowMillis = this.#clock.monotonicMillis();
    const endMillis = nowMillis + turnMillis;
    noteGreed(client, reads.oldest, nowMillis);
    for (let next; (next = reads.next(nowMillis)) !== undefined;) {
      if (nowMillis >= endMillis) return true;
      if (isWantedAt(nowMillis, next) && connection.tasks >= maxTasks) return false;
      reads.remove(next);
      this.#settle(client, next, nowMillis);
      nowMillis = this.#clock.monotonicMillis();
    }
    return false;
  };

  /**
   * Starts a client's writes for one turn, with the same weight from each of its connections.
   *
   * @returns False if none is left, or they wait for room.
   */
  readonly #runWrites = (client: Client): boolean => {
    const { writes } = client;
    let nowMillis = this.#clock.monotonicMillis();
    const endMillis = nowMillis + turnMillis;
    noteGreed(client, writes.values().next().value?.oldest, nowMillis);
    // The iterator of a map also visits what is added meanwhile, so this goes round.
    for (const [peer, queue] of writes) {
      const next = queue.next(nowMillis);
      if (next === undefined) {
        writes.delete(peer);
        continue;
      }
      const isWanted = isWantedAt(nowMillis, next);
      if (nowMillis >= endMillis) return true;
      if (isWanted && !this.#mayWrite(client)) return false;
      writes.delete(peer);
      const isDue = client.settledWrites >= queue.dueCount;
      if (!isWanted || isDue || ++queue.rounds >= next.request.weight) {
        queue.rounds = 0;
        queue.dueCount = Infinity;
        client.settledWrites += 1;
        queue.remove(next);
        this.#settle(client, next, nowMillis);
        nowMillis = this.#clock.monotonicMillis();
      }
      if (queue.weight > 0) writes.set(peer, queue);
    }
    return false;
  };

  /** Begins, refuses or drops a request that has left its queue. */
  #settle(client: Client, waiting: Waiting<QueuedRequest>, nowMillis: number): void {
    const { call, request } = waiting;
    this.#countWaiting(client, request, -1);
    if (this.#isStopping && request.weight === 0) call.fail(wireErrors.stopped);
    else if (isWantedAt(nowMillis, waiting)) this.#begin(client, request);
    else if (!call.isCancelled) this.#refuse(call);
  }

  #countWaiting(client: Client, { weight }: QueuedRequest, change: 1 | -1): void {
    this.#waitingWeight += change * Math.max(weight, 1);
    client.waitingCount += change;
    if (client.waitingCount === 0) client.lateTurns = 0;
  }

  #refuse(call: RpcCall): void {
    this.refusedCount += 1;
    call.fail(wireErrors["too-many-requests"]);
  }

  /** A connection changes its user only while it has no long reads. */
  #connectionOf(call: RpcCall): Connection {
    const credential = call.header("token") ?? call.header("authorization") ?? call.peerCommonName;
    const known = this.#connections.get(call.peer);
    if (known && (known.credential === credential || !known.isIdle)) return known;
    const connection = this.#connect(call.peer, this.#userOf(call));
    connection.credential = credential;
    return connection;
  }

  #connect(peer: string, user: string): Connection {
    if (this.#connections.size + this.#clients.size >= this.#sweepSize) this.#sweep();
    const key = `${addressOf(peer)} ${user}`;
    const client = this.#clients.get(key) ?? new Client(this.#runWrites);
    const connection = new Connection(client, this.#runReads);
    this.#clients.set(key, client);
    this.#connections.set(peer, connection);
    return connection;
  }

  #sweep(): void {
    const nowMillis = this.#clock.monotonicMillis();
    for (const [peer, { isIdle }] of this.#connections) if (isIdle) this.#connections.delete(peer);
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

function noteGreed(client: Client, oldest: Waiting<unknown> | undefined, nowMillis: number): void {
  if (oldest === undefined || client.waitingCount < greed.requests) return;
  if (nowMillis < oldest.sinceMillis + Math.min(greed.waitMillis, 2 * oldest.quarterMillis)) return;
  if (++client.lateTurns < greed.turns) return;
  const known = client.greed !== undefined && nowMillis < client.greed.untilMillis;
  const requests = Math.max(client.waitingCount, known ? (client.greed?.requests ?? 0) : 0);
  client.greed = { call: oldest.call, requests, untilMillis: nowMillis + greed.keptMillis };
}
