/**
 * Carries parts and the log between processes. Each connection is one long HTTP request, in which
 * both sides go on writing. A frame is its length in four bytes, and then its bytes.
 *
 * ```text
 * parts    request     frames: length of the head | head, in JSON | compressed series
 *          response    a line of JSON for each part
 * log      request     frames of JSON
 *          response    frames: a byte for the kind | an entry, a part of a state, or JSON
 * ```
 */
import { createHash } from "node:crypto";
import type { Writable } from "node:stream";
import { pipeline } from "node:stream/promises";
import type { ConnectionOptions } from "node:tls";
import type { Client } from "@quorate/client";
import { type Access, type Call, HttpError, type Route, route } from "@quorate/http";
import { createTicket, shardSetPrefix } from "@quorate/placement";
import { messageOf, parseFields } from "@quorate/platform";
import { NotReadyError } from "../model/not-ready-error.ts";
import type { Receipt, Refusal, RoutedPart } from "../model/routed-part.ts";
import { patienceMillis } from "../model/times.ts";
import type { KeptFields } from "../storage/kept-fields.ts";
import {
  decodeTransfer,
  lastFlushPath,
  lengthOf,
  openRequest,
  placesPath,
  readFrames,
  statePath,
  StatusError,
} from "../storage/state-transfer.ts";
import { tooOld } from "./door.ts";
import type {
  Connection,
  FollowerMessage,
  LeaderMessage,
  Peer,
  Peers,
  StateQuery,
} from "./peers.ts";

const partsPath = "/api/v1/routed";
const logPath = "/api/v1/log";
const binaryKinds = ["entry", "state"] as const;

/**
 * The peers of a process. It authenticates by tickets in the store.
 * @param file - Keeps them through a restart.
 */
export function httpPeers(
  client: Client,
  prefix: string,
  tls: () => Promise<readonly ConnectionOptions[]>,
  file?: KeptFields,
): Peers {
  const ticketFor = ({ shardSet }: Peer, signal: AbortSignal): Promise<string> =>
    createTicket(client, shardSetPrefix(prefix, shardSet), { signal });
  /**
   * The last ticket for each URL. An instance that has seen it admits it again, even while the
   * store is away.
   */
  const tickets = new Map<string, string>();
  const loaded = file?.read().then((fields) => {
    for (const [url, ticket] of Object.entries(fields)) tickets.set(url, String(ticket));
  });
  const open = async (
    peer: Peer,
    path: string,
    signal: AbortSignal,
    method = "POST",
  ): ReturnType<typeof openRequest> => {
    await loaded;
    const key = peer.url;
    const known = tickets.get(key);
    const authorization = known ?? (await ticketFor(peer, signal));
    tickets.set(key, authorization);
    if (known === undefined) await file?.write(Object.fromEntries(tickets));
    const isOpenEnded = method === "POST";
    const options = { signal, authorization, tls: await tls(), method, isOpenEnded };
    try {
      return await openRequest(new URL(path, peer.url), options);
    } catch (error) {
      if (!(error instanceof StatusError) || error.status !== 401) throw error;
      tickets.delete(key);
      if (known === undefined) throw error;
      return await open(peer, path, signal, method);
    }
  };
  return {
    connect: async (peer, signal) => {
      const { request, response } = await open(peer, partsPath, signal);
      return new PartStream(request, response.setEncoding("utf8"));
    },
    follow: async (peer, signal) => {
      const { request, response } = await open(peer, logPath, signal);
      const write = (message: FollowerMessage): void =>
        void request.write(Buffer.concat(frameOf(Buffer.from(JSON.stringify(message)))));
      return { write, messages: readLeader(response) };
    },
    async *fetch(peer, query, signal) {
      const url = new URL(pathOf(query), peer.url);
      const once = async (): ReturnType<typeof openRequest> =>
        openRequest(url, {
          signal,
          authorization: await ticketFor(peer, signal),
          tls: await tls(),
        });
      // Places are copied again and again until shards move, with or without the store.
      const isRepeated = query.kind === "places";
      const { response } = await (isRepeated ? open(peer, pathOf(query), signal, "GET") : once());
      if (yield* decodeTransfer(response)) return;
      throw new Error(`Cannot take over the state of ${url.origin}: the response was cut`);
    },
  };
}

function pathOf(query: StateQuery): string {
  if (query.kind === "state") return statePath;
  if (query.kind === "places") return `${placesPath}?places=${query.places}`;
  return `${lastFlushPath}?window=${query.windowMillis}&after=${query.afterMillis}`;
}

/**
 * The sending end of a connection for parts. Parts wait while earlier ones lack their responses,
 * and then travel together, so a busy instance wakes up once for many small parts.
 */
class PartStream implements Connection<RoutedPart, Receipt | Refusal> {
  readonly messages: AsyncIterable<Receipt | Refusal>;
  readonly #request: Writable;
  /** The frames of the parts that wait, in two chunks each. */
  #waiting: Uint8Array[] = [];
  #dueResponses = 0;

  constructor(request: Writable, response: AsyncIterable<string>) {
    this.#request = request;
    this.messages = this.#read(response);
  }

  write({ compressed, ...rest }: RoutedPart): void {
    const head = Buffer.from(`00000000${JSON.stringify(rest)}`);
    head.writeUInt32LE(head.length - 4 + compressed.length, 0);
    head.writeUInt32LE(head.length - 8, 4);
    this.#waiting.push(head, compressed);
    this.#flush();
  }

  #flush(): void {
    if (this.#dueResponses > 0 || this.#waiting.length === 0) return;
    this.#dueResponses = this.#waiting.length / 2;
    this.#request.write(Buffer.concat(this.#waiting));
    this.#waiting = [];
  }

  async *#read(chunks: AsyncIterable<string>): AsyncGenerator<Receipt | Refusal> {
    let rest = "";
    try {
      for await (const chunk of chunks) {
        const lines = (rest + chunk).split("\n");
        rest = lines.pop() ?? "";
        this.#dueResponses -= lines.length;
        this.#flush();
        for (const line of lines) yield toResponse(parseFields(line));
      }
    } catch (error) {
      throw new Error("the connection is lost", { cause: error });
    }
  }
}

async function* readLeader(
  chunks: AsyncIterable<Buffer>,
): AsyncGenerator<readonly LeaderMessage[]> {
  for await (const frames of readFrames(chunks))
    yield frames.map((frame) => {
      const kind = binaryKinds[frame[0] ?? 0];
      const encoded = frame.subarray(1);
      return kind === undefined ? toMessage<LeaderMessage>(encoded) : { kind, encoded };
    });
}

/** What an instance does with the calls of its peers. */
export interface PeerService {
  /** Must begin to ingest a part before it returns, so that parts keep their order. */
  writePart(part: RoutedPart): Promise<Receipt>;
  serveLog(messages: AsyncIterable<FollowerMessage>): AsyncIterable<readonly LeaderMessage[]>;
}

/**
 * The routes at which an instance accepts parts, and streams its log.
 * @param peer - From {@link peerAccess}.
 */
export function peerRoutes(peer: Access<unknown>, service: PeerService): readonly Route[] {
  // Only tickets are admitted: parts skip the checks of a sender's credentials and of its labels.
  const access: Access<unknown> = {
    name: "router",
    admit: async (request, serve) => {
      if (isTicket(request.headers.authorization)) return await peer.admit(request, serve);
      throw new HttpError(
        401,
        "Only routers and replicas call here; senders write to /api/v1/write",
      );
    },
  };
  return [
    route({
      methods: ["POST"],
      path: partsPath,
      access,
      handle: (call) => serveParts(call, service),
    }),
    route({ methods: ["POST"], path: logPath, access, handle: (call) => serveLog(call, service) }),
  ];
}

async function serveParts({ request, response }: Call, service: PeerService): Promise<void> {
  response.writeHead(200, { "content-type": "application/x-ndjson" }).flushHeaders();
  let responded: Promise<void> = Promise.resolve();
  try {
    for await (const frames of readFrames(request)) {
      for (const frame of response.writableEnded ? [] : frames) {
        const headEnd = 4 + frame.readUInt32LE(0);
        const fields = parseFields(frame.toString("utf8", 4, headEnd));
        const part = toPart(fields, frame.subarray(headEnd));
        // Without a watermark, windows would close before the caller's samples have arrived.
        const isRefused = !part.watermark && (part.samples ?? part.windowsMillis) !== undefined;
        const outcome = isRefused
          ? { error: tooOld("the caller"), isFinal: true }
          : service.writePart(part).catch(refusalOf);
        responded = responded.then(async () => {
          const line = await outcome;
          if (!response.writableEnded) response.write(`${JSON.stringify(line)}\n`);
          if (isRefused) response.end();
        });
      }
    }
  } catch {
    // The caller has gone or renews the connection. Its senders retry whatever it has no receipt
    // for.
  }
  await responded;
  response.end();
}

/** What the caller of a part is told of an error. */
export function refusalOf(error: unknown): Refusal {
  return error instanceof NotReadyError
    ? { error: error.problem, isFinal: error.isFinal }
    : { error: messageOf(error), isFinal: true };
}

async function serveLog({ request, response }: Call, service: PeerService): Promise<void> {
  response.writeHead(200, { "content-type": "application/octet-stream" }).flushHeaders();
  async function* incoming(): AsyncGenerator<FollowerMessage> {
    for await (const frames of readFrames(request))
      for (const frame of frames) yield toMessage<FollowerMessage>(frame);
  }
  async function* outgoing(): AsyncGenerator<Buffer> {
    for await (const messages of service.serveLog(incoming()))
      yield Buffer.concat(messages.flatMap(framesOfLeader));
  }
  // The follower connects again, whatever has ended the stream.
  await pipeline(outgoing(), response).catch(() => response.destroy());
}

function framesOfLeader(message: LeaderMessage): readonly Uint8Array[] {
  return "encoded" in message
    ? frameOf(Uint8Array.of(binaryKinds.indexOf(message.kind)), message.encoded)
    : frameOf(Uint8Array.of(binaryKinds.length), Buffer.from(JSON.stringify(message)));
}

function frameOf(...chunks: readonly Uint8Array[]): readonly Uint8Array[] {
  return [lengthOf(chunks.reduce((sum, { length }) => sum + length, 0)), ...chunks];
}

/**
 * Admits those whom `writer` admits, and a ticket that it has admitted before without asking the
 * store again.
 *
 * @param file - Keeps the hashes of the admitted tickets through a restart.
 */
export function peerAccess(
  client: Client,
  writer: Access<unknown>,
  watch: { readonly isSilent: boolean },
  file: KeptFields,
): Access<unknown> {
  /** The monotonic time at which each ticket was last used, by its hash. */
  const used = new Map<string, number>();
  const loaded = file.read().then((fields) => {
    for (const hash of Object.keys(fields)) used.set(hash, client.runtime.clock.monotonicMillis());
  });
  return {
    name: writer.name,
    admit: async (request, serve) => {
      const { authorization = "" } = request.headers;
      if (!isTicket(authorization)) return await writer.admit(request, serve);
      await loaded;
      const nowMillis = client.runtime.clock.monotonicMillis();
      for (const [each, millis] of used)
        if (nowMillis - millis > patienceMillis && !watch.isSilent) used.delete(each);
      const hash = createHash("sha256").update(authorization).digest("base64");
      const isKnown = used.has(hash);
      const admitted = async (): Promise<void> => {
        used.set(hash, nowMillis);
        if (!isKnown)
          await file.write(Object.fromEntries([...used.keys()].map((each) => [each, true])));
        await serve(undefined);
      };
      await (isKnown ? admitted() : writer.admit(request, admitted));
    },
  };
}

function isTicket(authorization = ""): boolean {
  return /^Ticket \w+$/.test(authorization);
}

function toPart(head: object, compressed: Uint8Array): RoutedPart {
  if (!Number.isInteger(Reflect.get(head, "shardSet")))
    throw new TypeError("The part names no shard set");
  return { ...head, compressed } as RoutedPart;
}

function toResponse(fields: object): Receipt | Refusal {
  if (typeof Reflect.get(fields, "error") === "string") return fields as Refusal;
  if (typeof Reflect.get(fields, "isLeading") !== "boolean")
    throw new TypeError("The line is no receipt");
  return "isReplicated" in fields ? (fields as Receipt) : { error: tooOld("it") };
}

function toMessage<Message extends { readonly kind: string }>(json: Buffer): Message {
  const fields = parseFields(json.toString());
  if (typeof fields["kind"] !== "string") throw new TypeError("The frame is no message");
  return fields as Message;
}
