/**
 * Carries parts from a router to an instance, in one long HTTP request. Receipts come back in its response,
 * one line of JSON for each part:
 *
 * ```text
 * request     | length | length of the head | head, in JSON | compressed series | length | …
 * response    {"isLeading":true}    {"isLeading":true,"counts":…}    {"error":"…"}, and the end
 * ```
 */
import { createHash } from "node:crypto";
import type { Writable } from "node:stream";
import type { ConnectionOptions } from "node:tls";
import type { Client } from "@quorate/client";
import { type Access, type Call, HttpError, type Route, route } from "@quorate/http";
import { createTicket, shardSetPrefix, shardSetWriter } from "@quorate/placement";
import { messageOf, parseFields } from "@quorate/platform";
import type { Receipt, RoutedPart } from "../model/routed-part.ts";
import { openRequest, readFrames, StatusError } from "../storage/state-transfer.ts";
import type { Connection, LinkDependencies, Target } from "./link.ts";

const path = "/api/v1/routed";
/** An instance admits a router by the ticket that it has last used, if that was within this time. */
const ticketMillis = 600_000;

/** Opens connections to instances. A router authenticates like a replica, by a ticket in the store. */
export function connector(
  client: Client,
  prefix: string,
  tls: () => Promise<readonly ConnectionOptions[]>,
): LinkDependencies["connect"] {
  /** The last ticket for each URL. An instance that has seen it admits it again, even while the store is away. */
  const tickets = new Map<string, string>();
  const open = async (target: Target, signal: AbortSignal): ReturnType<typeof openRequest> => {
    const { url, shardSet } = target;
    const known = tickets.get(url);
    const authorization =
      known ?? (await createTicket(client, shardSetPrefix(prefix, shardSet), { signal }));
    tickets.set(url, authorization);
    const options = { signal, authorization, tls: await tls(), method: "POST", isOpenEnded: true };
    try {
      return await openRequest(new URL(path, url), options);
    } catch (error) {
      if (!(error instanceof StatusError)) throw error;
      tickets.delete(url);
      if (error.status === 401 && known !== undefined) return await open(target, signal);
      if (error.status !== 404) throw error;
      throw new Error("it accepts nothing from routers, expected an aggregator of this release", {
        cause: error,
      });
    }
  };
  return async (target, signal): Promise<Connection> => {
    const { request, response } = await open(target, signal);
    return new PartStream(request, response.setEncoding("utf8"));
  };
}

/**
 * The router's end of a connection. Parts wait while earlier ones lack their receipts, and then travel together,
 * so a busy instance wakes up once for many small parts.
 */
class PartStream implements Connection {
  readonly receipts: AsyncIterable<Receipt>;
  readonly #request: Writable;
  /** The frames of the parts that wait, in two chunks each. */
  #waiting: Uint8Array[] = [];
  #dueReceipts = 0;

  constructor(request: Writable, response: AsyncIterable<string>) {
    this.#request = request;
    this.receipts = readReceipts(response, (count) => {
      this.#dueReceipts -= count;
      this.#flush();
    });
  }

  write({ compressed, ...rest }: RoutedPart): void {
    const head = Buffer.from(`00000000${JSON.stringify(rest)}`);
    head.writeUInt32LE(head.length - 4 + compressed.length, 0);
    head.writeUInt32LE(head.length - 8, 4);
    this.#waiting.push(head, compressed);
    this.#flush();
  }

  #flush(): void {
    if (this.#dueReceipts > 0 || this.#waiting.length === 0) return;
    this.#dueReceipts = this.#waiting.length / 2;
    this.#request.write(Buffer.concat(this.#waiting));
    this.#waiting = [];
  }
}

/**
 * The route at which an instance accepts parts.
 *
 * @param prefix - Returns the key prefix of the instance's shard set.
 * @param accept - Must begin to ingest a part before it returns, so that parts keep their order.
 */
export function partRoute(
  client: Client,
  prefix: () => string,
  accept: (part: RoutedPart) => Promise<Receipt>,
): Route {
  const handle = async ({ request, response }: Call): Promise<void> => {
    response.writeHead(200, { "content-type": "application/x-ndjson" }).flushHeaders();
    let responded: Promise<void> = Promise.resolve();
    const respond = (outcome: Receipt | { readonly error: string }): void => {
      if (!response.writableEnded) response.write(`${JSON.stringify(outcome)}\n`);
      if ("error" in outcome) response.end();
    };
    try {
      for await (const frame of readFrames(request)) {
        if (response.writableEnded) continue;
        const headEnd = 4 + frame.readUInt32LE(0);
        const head = toHead(parseFields(frame.toString("utf8", 4, headEnd)));
        const outcome = accept({ ...head, compressed: frame.subarray(headEnd) }).catch(
          (error: unknown) => ({ error: messageOf(error) }),
        );
        responded = responded.then(async () => respond(await outcome));
      }
    } catch {
      // The router has gone or renews the connection. It sends again whatever it has no receipt for.
    }
    await responded;
    response.end();
  };
  return route({ methods: ["POST"], path, access: routerAccess(client, prefix), handle });
}

/** Admits only tickets: parts skip the checks of a sender's credentials and of its labels. */
function routerAccess(client: Client, prefix: () => string): Access<unknown> {
  const writer = shardSetWriter(client, prefix);
  /** The monotonic time at which each ticket was last used, by its hash. */
  const used = new Map<string, number>();
  return {
    name: "router",
    admit: (request, serve) => {
      const { authorization = "" } = request.headers;
      if (!/^Ticket \w+$/.test(authorization))
        throw new HttpError(401, "Only routers write here; senders write to /api/v1/write");
      const nowMillis = client.runtime.clock.monotonicMillis();
      for (const [each, millis] of used) if (nowMillis - millis > ticketMillis) used.delete(each);
      const hash = createHash("sha256").update(authorization).digest("base64");
      const admitted = (): Promise<void> | void => {
        used.set(hash, nowMillis);
        return serve(undefined);
      };
      return used.has(hash) ? admitted() : writer.admit(request, admitted);
    },
  };
}

async function* readReceipts(
  chunks: AsyncIterable<string>,
  onArrival: (count: number) => void,
): AsyncGenerator<Receipt> {
  let [rest, refusal]: [string, string | undefined] = ["", undefined];
  try {
    for await (const chunk of chunks) {
      const lines = (rest + chunk).split("\n");
      rest = lines.pop() ?? "";
      onArrival(lines.length);
      for (const line of lines) {
        const outcome = parseFields(line);
        if (typeof outcome["error"] === "string") refusal = outcome["error"];
        else yield toReceipt(outcome);
      }
    }
  } catch (error) {
    throw new Error("the connection is lost", { cause: error });
  }
  if (refusal !== undefined) throw new Error(refusal);
}

function toHead(fields: object): Omit<RoutedPart, "compressed"> {
  if (!Number.isInteger(Reflect.get(fields, "shardSet")))
    throw new TypeError("The part names no shard set");
  return fields as Omit<RoutedPart, "compressed">;
}

function toReceipt(fields: object): Receipt {
  if (typeof Reflect.get(fields, "isLeading") !== "boolean")
    throw new TypeError("The line is no receipt");
  return fields as Receipt;
}
