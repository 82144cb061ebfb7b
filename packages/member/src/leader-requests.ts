/**
 * Requests that only the leader can answer, sent by the other members: renewals, remaining times,
 * changes of members. Reports and trace contexts, which any member takes, travel the same way.
 *
 * A response travels on the other member's connection, so its loss goes unnoticed here. A request
 * that does no harm when repeated is therefore sent again each second, under the same id: the first
 * response to any of the copies counts, however far apart the members are.
 */
import type { Clock, Random } from "@quorate/platform";
import type { MemberId, SoftState } from "@quorate/raft";
import { FrameKind } from "./frame-kind.ts";
import type { MemberPart } from "./member-part.ts";
import type { PeerTransport } from "./peer-transport.ts";

/** What a request is about; the number is its code on the wire. */
export const LeaderRequestKind = {
  leaseRenew: 1,
  leaseTimeToLive: 2,
  memberChange: 3,
  report: 4,
  traces: 5,
  saturation: 6,
  handover: 7,
} as const;

/** One of the numbers of {@link LeaderRequestKind}. */
export type LeaderRequestKind = (typeof LeaderRequestKind)[keyof typeof LeaderRequestKind];

/** How a request ended. */
export type LeaderResponse =
  | { readonly kind: "ok"; readonly payload: Uint8Array }
  | { readonly kind: "not-leader" }
  /** The request was never sent. */
  | { readonly kind: "unsent" }
  /** The request was sent and may have taken effect. */
  | { readonly kind: "lost" };

/** Handles a request on the leader; undefined when this member does not lead. */
export type LeaderRequestHandler = (
  kind: number,
  payload: Uint8Array,
  from: MemberId,
) => Promise<Uint8Array | undefined>;

/** The kinds that may take effect twice. */
const repeatableKinds: ReadonlySet<LeaderRequestKind> = new Set([
  LeaderRequestKind.leaseRenew,
  LeaderRequestKind.leaseTimeToLive,
  LeaderRequestKind.report,
]);
const repeatMillis = 1_000;

const headBytes = 5;
const statusOk = 0;
const statusNotLeader = 1;

interface PendingRequest {
  readonly to: MemberId;
  readonly chunks: readonly Uint8Array[];
  readonly deadline: number;
  /** When it is sent again; Infinity if it must not be. */
  repeatAtMillis: number;
  readonly settle: (response: LeaderResponse) => void;
}

/** What {@link LeaderRequests} works with. */
export interface LeaderRequestsDependencies {
  readonly transport: PeerTransport;
  readonly clock: Clock;
  readonly random: Pick<Random, "nextInt">;
}

/** Both sides: sends requests to the leader, and responds when this member leads. */
export class LeaderRequests implements MemberPart {
  readonly #transport: PeerTransport;
  readonly #clock: Clock;
  readonly #handle: LeaderRequestHandler;
  readonly #pending = new Map<number, PendingRequest>();
  #nextId: number;

  constructor(
    { transport, clock, random }: LeaderRequestsDependencies,
    handle: LeaderRequestHandler,
  ) {
    this.#transport = transport;
    this.#clock = clock;
    // Random, so that a late response to an earlier life of this process does not seem to be for a
    // request of this one.
    this.#nextId = (random.nextInt(2 ** 32) % 0xffffffff) + 1;
    this.#handle = handle;
  }

  /**
   * Sends a request to the member that is believed to lead. Never rejects.
   *
   * @param payload - Kept until the request ends.
   */
  ask(
    to: MemberId,
    kind: LeaderRequestKind,
    payload: Uint8Array,
    timeoutMillis: number,
  ): Promise<LeaderResponse> {
    const id = this.#nextId;
    this.#nextId = (this.#nextId % 0xffffffff) + 1;
    const head = Buffer.allocUnsafe(headBytes);
    head.writeUInt32LE(id, 0);
    head[4] = kind;
    const chunks = [head, payload];
    return new Promise((settle) => {
      if (!this.#transport.send(to, FrameKind.request, chunks)) {
        settle({ kind: "unsent" });
        return;
      }
      const now = this.#clock.monotonicMillis();
      const repeatAtMillis = repeatableKinds.has(kind) ? now + repeatMillis : Infinity;
      this.#pending.set(id, { to, chunks, deadline: now + timeoutMillis, repeatAtMillis, settle });
    });
  }

  /** Receives a request of another member. */
  handleRequest(from: MemberId, payload: Uint8Array): void {
    if (payload.length < headBytes) return;
    const head = Buffer.from(payload.subarray(0, headBytes));
    const respond = (status: number, body: Uint8Array): void => {
      const responseHead = Buffer.allocUnsafe(headBytes);
      responseHead.writeUInt32LE(head.readUInt32LE(0), 0);
      responseHead[4] = status;
      this.#transport.send(from, FrameKind.response, [responseHead, body]);
    };
    const nothing = new Uint8Array(0);
    this.#handle(head[4] ?? 0, payload.subarray(headBytes), from).then(
      (body) => {
        if (body === undefined) respond(statusNotLeader, nothing);
        else respond(statusOk, body);
      },
      () => {
        respond(statusNotLeader, nothing);
      },
    );
  }

  /** Receives a response. */
  handleResponse(payload: Uint8Array): void {
    if (payload.length < headBytes) return;
    const head = Buffer.from(payload.subarray(0, headBytes));
    const id = head.readUInt32LE(0);
    const request = this.#pending.get(id);
    if (request === undefined) return;
    this.#pending.delete(id);
    if (head[4] === statusOk) {
      request.settle({ kind: "ok", payload: payload.subarray(headBytes) });
    } else {
      request.settle({ kind: "not-leader" });
    }
  }

  tick(nowMillis: number): void {
    this.#lose(({ deadline }) => deadline <= nowMillis);
    for (const request of this.#pending.values()) {
      if (request.repeatAtMillis > nowMillis) continue;
      request.repeatAtMillis = nowMillis + repeatMillis;
      this.#transport.send(request.to, FrameKind.request, request.chunks);
    }
  }

  /** Only the current leader's response counts. */
  handleLeader({ leader }: SoftState): void {
    this.#lose(({ to }) => to !== leader);
  }

  handleDisconnected(peer: MemberId): void {
    this.#lose(({ to }) => to === peer);
  }

  close(): void {
    this.#lose(() => true);
  }

  #lose(isLost: (request: PendingRequest) => boolean): void {
    for (const [id, request] of this.#pending) {
      if (!isLost(request)) continue;
      this.#pending.delete(id);
      request.settle({ kind: "lost" });
    }
  }
}
