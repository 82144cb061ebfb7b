/**
 * The spans of sampled requests on their way through the log. It exists only while tracing is on.
 *
 * ```
 * proposal ─┬─ sync, apply    on the member that was called
 *           └─ sync, apply    on each of its peers
 * ```
 *
 * The log holds no trace context, but it names each request by member and sequence number. So the
 * member that was called tells its peers the context of that number, before it sends the request.
 * It does so with a request of `leader-requests.ts`: a member without tracing
 * responds with "not the leader" and is not affected. If the message is lost, only spans are.
 */
import { type Attributes, type Context, type Span, trace, TraceFlags } from "@opentelemetry/api";
import { endSpan, type TraceCaller, traceparentOf, type Tracing } from "@quorate/platform";
import type { Entry, MemberId } from "@quorate/raft";
import { decodeBatch, MalformedBatchError } from "@quorate/state-machine";
import type { WriteAheadLog } from "@quorate/wal";
import { LeaderRequestKind, type LeaderRequests } from "./leader-requests.ts";
import type { MemberContext } from "./member-context.ts";
import type { MemberPart } from "./member-part.ts";
import type { MemberProposal } from "./proposals/member-proposal.ts";
import { notQueued } from "./proposals/proposal-queue.ts";

/** Further requests get no `sync` and `apply` spans. */
const maxTraced = 10_000;

interface TracedRequest {
  readonly member: bigint;
  readonly parent: Context;
  readonly expiryMillis: number;
}

type Dependencies = Pick<MemberContext, "clock" | "timing" | "memberId" | "leadingTerm">;

export class RequestSpans implements MemberPart {
  readonly #tracing: Tracing;
  readonly #context: Dependencies;
  readonly #peers = new Set<MemberId>();
  /** The traced requests that are not yet applied, by sequence number, oldest first. */
  readonly #traced = new Map<number, TracedRequest>();
  /** The `traceparent` of own requests that the peers do not know yet, by sequence number. */
  readonly #unannounced = new Map<number, string>();

  constructor(tracing: Tracing, context: Dependencies) {
    this.#tracing = tracing;
    this.#context = context;
  }

  /** Starts the span of a proposal that has just been queued, if its caller is sampled. */
  startProposal(proposal: MemberProposal, caller: TraceCaller | undefined): void {
    if (caller === undefined || proposal.sequence === notQueued) return;
    const parent = this.#tracing.extract(caller);
    if (((trace.getSpanContext(parent)?.traceFlags ?? 0) & TraceFlags.SAMPLED) === 0) return;
    const span = this.#start("proposal", parent, { "quorate.request.size": proposal.bytes.length });
    const settle = proposal.settle.bind(proposal);
    const fail = proposal.fail.bind(proposal);
    proposal.settle = (outcome) => {
      endSpan(span);
      settle(outcome);
    };
    proposal.fail = (failure) => {
      endSpan(span, failure.reason);
      fail(failure);
    };
    if (this.#add(this.#context.memberId, proposal.sequence, trace.setSpan(parent, span))) {
      this.#unannounced.set(proposal.sequence, traceparentOf(span));
    }
  }

  /** Tells the peers of new proposals. Call it before these are sent. */
  announce(requests: Pick<LeaderRequests, "ask">): void {
    if (this.#unannounced.size === 0) return;
    const payload = Buffer.from([...this.#unannounced].join("\n"));
    this.#unannounced.clear();
    for (const peer of this.#peers) void requests.ask(peer, LeaderRequestKind.traces, payload, 0);
  }

  /** Takes the announcement of a peer: lines of `sequence,traceparent`. */
  respond(from: MemberId, payload: Uint8Array): Uint8Array {
    for (const line of Buffer.from(payload).toString("latin1").split("\n", maxTraced)) {
      const [sequence, traceparent] = line.split(",", 2);
      const header = (name: string) => (name === "traceparent" ? traceparent : undefined);
      const parent = this.#tracing.extract({ header });
      if (trace.getSpanContext(parent) !== undefined) this.#add(from, Number(sequence), parent);
    }
    return new Uint8Array(0);
  }

  /** The same log, with a span from each append until it is durable. */
  traceLog(wal: WriteAheadLog): Pick<WriteAheadLog, "append" | "tick"> {
    return {
      tick: () => wal.tick(),
      append: (record, onDurable) => {
        const spans = (record.entries ?? []).flatMap((entry) => this.#startFor("sync", entry));
        wal.append(record, (error) => {
          for (const span of spans) endSpan(span, error?.name);
          onDurable(error);
        });
      },
    };
  }

  /** Starts the spans of applying an entry. The caller ends them. */
  startApply(entry: Entry): readonly Span[] {
    return this.#startFor("apply", entry);
  }

  handleConnected(peer: MemberId): void {
    this.#peers.add(peer);
  }

  handleDisconnected(peer: MemberId): void {
    this.#peers.delete(peer);
  }

  tick(nowMillis: number): void {
    for (const [sequence, { expiryMillis }] of this.#traced) {
      if (expiryMillis > nowMillis) return;
      this.#traced.delete(sequence);
    }
  }

  #add(member: bigint, sequence: number, parent: Context): boolean {
    if (this.#traced.size >= maxTraced) return false;
    const { clock, timing } = this.#context;
    const expiryMillis = clock.monotonicMillis() + timing.requestTimeoutMillis;
    this.#traced.set(sequence, { member, parent, expiryMillis });
    return true;
  }

  /** One span for each traced request of an entry. */
  #startFor(name: "sync" | "apply", { kind, index, data }: Entry): Span[] {
    if (this.#traced.size === 0 || kind !== "normal") return [];
    const requests = requestsOf(data);
    const attributes = { "quorate.entry.index": index, "quorate.entry.requests": requests.length };
    return requests.flatMap(({ member, sequence }) => {
      const traced = this.#traced.get(sequence);
      if (traced?.member !== member) return [];
      if (name === "apply") this.#traced.delete(sequence);
      return this.#start(name, traced.parent, attributes);
    });
  }

  #start(name: string, parent: Context, attributes: Attributes): Span {
    const { memberId, leadingTerm } = this.#context;
    return this.#tracing.tracer.startSpan(name, { attributes }, parent).setAttributes({
      "quorate.member.id": memberId.toString(16),
      "quorate.member.is_leader": leadingTerm() !== undefined,
    });
  }
}

/** Returns no requests for a malformed entry, which is for the state machine to report. */
function requestsOf(data: Uint8Array): ReturnType<typeof decodeBatch> {
  try {
    return decodeBatch(data);
  } catch (error) {
    if (error instanceof MalformedBatchError) return [];
    throw error;
  }
}
