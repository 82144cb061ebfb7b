/** `Lease.LeaseKeepAlive`: streams of renewals. */
import { services } from "@quorate/api";
import type { BidiStream, RpcMethod } from "@quorate/grpc";
import { LeaseRenewal, type RenewalOwner } from "@quorate/member";
import { idOfHalves } from "@quorate/state-machine";
import { failCall } from "../calls.ts";
import { composeRenewals, RenewalReader } from "./lease-renewal-codec.ts";
import type { OpenStreams } from "../open-streams.ts";
import type { ServiceContext } from "../service-context.ts";
import { ServiceError } from "../status.ts";

/** Pending renewals of one stream at which the server stops reading from it. */
const maxRenewals = 10_000;
/** Responses encoded into one array: about 32 KiB. */
const responsesPerWrite = 1_000;

/** The method. */
export function keepAliveMethod(context: ServiceContext, streams: OpenStreams): RpcMethod {
  const reader = new RenewalReader();
  const completed = new CompletedStreams();
  return {
    kind: "bidi-stream",
    path: services.lease.leaseKeepAlive.path,
    handle: (stream) => {
      if (!streams.admitOrFail(stream)) return;
      const renewals = new RenewalStream(context, stream, {
        reader,
        completed,
        onEnd: () => streams.delete(stream),
      });
      streams.add(stream, () => renewals.close());
      stream.onMessage((bytes) => {
        try {
          renewals.add(bytes);
        } catch (error) {
          renewals.fail(error);
        }
      });
      stream.onHalfClose(() => renewals.finish());
      stream.onDrain(() => renewals.handleDrain());
    },
  };
}

/**
 * Streams with renewals that completed in this turn of the event loop. Each writes all its
 * responses at the end of the turn.
 */
class CompletedStreams {
  #streams: RenewalStream[] = [];

  add(stream: RenewalStream): void {
    this.#streams.push(stream);
    if (this.#streams.length > 1) return;
    queueMicrotask(() => {
      const streams = this.#streams;
      this.#streams = [];
      for (const each of streams) each.respond();
    });
  }
}

/** What the streams share, and a callback for the end of one. */
interface RenewalStreamParts {
  readonly reader: RenewalReader;
  readonly completed: CompletedStreams;
  readonly onEnd: () => void;
}

/**
 * One keep-alive stream. Renewals run concurrently; responses are sent in the order of requests.
 */
// Hot: test/bench, row leases-100000.
class RenewalStream implements RenewalOwner {
  readonly #context: ServiceContext;
  readonly #stream: BidiStream;
  readonly #parts: RenewalStreamParts;
  /** The renewals in the order of their requests. Those before `#first` have been responded to. */
  readonly #renewals: LeaseRenewal[] = [];
  #first = 0;
  /** Whether responses will be written at the end of this turn. */
  #isQueued = false;
  /** Whether the client is slow to read its responses. */
  #isFull = false;
  #isPaused = false;
  #isFinishing = false;
  #isClosed = false;

  constructor(context: ServiceContext, stream: BidiStream, parts: RenewalStreamParts) {
    this.#context = context;
    this.#stream = stream;
    this.#parts = parts;
  }

  /** The client has sent a request. */
  add(bytes: Uint8Array): void {
    if (this.#isClosed) return;
    const { member, access } = this.#context;
    const { reader } = this.#parts;
    reader.read(bytes);
    if (access.isEnabled) this.#checkAccess();
    // As in etcd, the header has the revision from before the renewal.
    const { currentRevision } = member.state.store;
    const renewal = new LeaseRenewal(reader.idHigh, reader.idLow, currentRevision, this);
    this.#renewals.push(renewal);
    this.#adaptReading();
    member.leases.renew(renewal);
  }

  #checkAccess(): void {
    const { member, access } = this.#context;
    const { idHigh, idLow } = this.#parts.reader;
    const keys = member.state.leases.keysOf(idOfHalves(idHigh, idLow));
    access.checkKeys(this.#stream, "write", keys);
  }

  handleRenewed({ ttlSeconds }: LeaseRenewal): void {
    if (this.#isClosed) return;
    if (ttlSeconds !== undefined) {
      if (this.#isQueued) return;
      this.#isQueued = true;
      this.#parts.completed.add(this);
      return;
    }
    this.respond();
    const { leader } = this.#context.member;
    this.fail(new ServiceError(leader === undefined ? "no-leader" : "timeout"));
  }

  /** The client has read the buffered responses. */
  handleDrain(): void {
    this.#isFull = false;
    this.#adaptReading();
  }

  finish(): void {
    this.#isFinishing = true;
    this.respond();
  }

  fail(error: unknown): void {
    if (this.#isClosed) return;
    this.#isClosed = true;
    this.#parts.onEnd();
    failCall(this.#context, this.#stream, error);
  }

  close(): void {
    this.#isClosed = true;
  }

  /** Writes all responses that are next in order, and ends the stream after the last one. */
  respond(): void {
    this.#isQueued = false;
    if (this.#isClosed) return;
    try {
      this.#writeResponses();
    } catch (error) {
      this.fail(error);
    }
  }

  #writeResponses(): void {
    const renewals = this.#renewals;
    for (;;) {
      const begin = this.#first;
      let end = begin;
      while (end - begin < responsesPerWrite && renewals[end]?.ttlSeconds !== undefined) end += 1;
      if (end === begin) break;
      this.#first = end;
      const { headers, member } = this.#context;
      const framed = composeRenewals(headers, member.term, renewals, { begin, end });
      if (!this.#stream.writeFramed(framed, end - begin)) this.#isFull = true;
    }
    this.#dropCompleted();
    this.#adaptReading();
    if (!this.#isFinishing || renewals.length > 0) return;
    this.#isClosed = true;
    this.#parts.onEnd();
    this.#stream.end();
  }

  /** Drops them in large steps: removing them one by one would move all others each time. */
  #dropCompleted(): void {
    if (this.#first < this.#renewals.length && this.#first < maxRenewals) return;
    if (this.#first === this.#renewals.length) this.#renewals.length = 0;
    else this.#renewals.splice(0, this.#first);
    this.#first = 0;
  }

  /** Stops reading requests while too many renewals are pending or the client reads too slowly. */
  #adaptReading(): void {
    const mustPause = this.#isFull || this.#renewals.length - this.#first >= maxRenewals;
    if (mustPause === this.#isPaused) return;
    this.#isPaused = mustPause;
    if (mustPause) this.#stream.pause();
    else this.#stream.resume();
  }
}
