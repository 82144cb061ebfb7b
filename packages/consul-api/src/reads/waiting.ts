/** What all blocking queries have in common: their parameters, their limits and their end. */
import { type Call, HttpError } from "@quorate/http";
import { parseDuration, type Random } from "@quorate/platform";

/** What a read asks for. */
export interface Wish {
  /**
   * The same for requests that have the same result, if their callers have the same permissions.
   */
  readonly key: string;
  /** The index that the client has; 0 for none. */
  readonly known: number;
  /** 0 for the default. */
  readonly waitMillis: number;
}

interface Connection {
  readonly closed: AbortSignal;
  waiting: number;
}

const defaultWaitMillis = 5 * 60_000;
const maxWaitMillis = 10 * 60_000;
const maxWaiting = 100_000;
/** Node stops reading a connection whose responses pile up, and would not notice its end. */
const maxPipelined = 100;
/** A quorum is asked every two seconds, so a smaller age says nothing. */
const usualAgeMillis = 3_000;
/**
 * The age reported for rows that no quorum has confirmed since the agent started. Clients need a
 * number.
 */
const unknownAgeMillis: number = 2 ** 31 - 1;
/** Parameters that do not change a result. */
const incidental = new Set(["index", "wait", "token", "stale", "consistent", "dc", "pretty"]);
const connections = new WeakMap<object, Connection>();

/** Counts the requests that wait. */
export class WaitingRoom {
  readonly #random: Random;
  #size = 0;

  constructor(random: Random) {
    this.#random = random;
  }

  get size(): number {
    return this.#size;
  }

  /**
   * @returns How long the request is to wait, and a function to call once when it no longer does.
   * @throws HttpError 429 if too many wait.
   */
  enter(call: Call, { waitMillis }: Wish): { readonly millis: number; readonly leave: () => void } {
    const connection = connectionOf(call);
    if (connection.waiting >= maxPipelined) call.request.socket.destroy();
    if (this.#size >= maxWaiting || call.request.socket.destroyed)
      throw new HttpError(429, `More than ${maxWaiting} blocking queries are waiting`);
    const millis = Math.min(waitMillis > 0 ? waitMillis : defaultWaitMillis, maxWaitMillis);
    this.#size += 1;
    connection.waiting += 1;
    return {
      // With jitter, so that clients that came together do not come back together.
      millis: millis + this.#random.nextInt(Math.ceil(millis / 16) + 1),
      leave: () => {
        this.#size -= 1;
        connection.waiting -= 1;
      },
    };
  }
}

/** @throws HttpError 400 */
export function wishOf({ path, query }: Call): Wish {
  let key = path;
  for (const [name, value] of query)
    if (!incidental.has(name)) key += `\n${JSON.stringify([name, value])}`;
  const known = query.get("index") || "0";
  if (!/^\d{1,20}$/.test(known)) throw new HttpError(400, "Invalid index");
  const waitMillis = parseDuration(query.get("wait") || "0");
  if (waitMillis === undefined) throw new HttpError(400, "Invalid wait time");
  return { key, known: Number(known), waitMillis };
}

/** Aborts when the client has left. A pipelined response has no event of its own for that. */
export function clientLeft(call: Pick<Call, "request">): AbortSignal {
  return connectionOf(call).closed;
}

/** Consul's headers for the age of a result. @param responseMillis - How far away the store is. */
export function ageHeaders(ageMillis: number, responseMillis: number): readonly string[] {
  const hasLeader = ageMillis <= usualAgeMillis + 2 * responseMillis;
  const lastContact =
    ageMillis <= usualAgeMillis ? "0" : String(Math.round(Math.min(ageMillis, unknownAgeMillis)));
  return ["X-Consul-KnownLeader", String(hasLeader), "X-Consul-LastContact", lastContact];
}

function connectionOf({ request: { socket } }: Pick<Call, "request">): Connection {
  let connection = connections.get(socket);
  if (connection === undefined) {
    const closer = new AbortController();
    if (socket.destroyed) closer.abort();
    else socket.once("close", () => closer.abort());
    connection = { closed: closer.signal, waiting: 0 };
    connections.set(socket, connection);
  }
  return connection;
}
