/**
 * Writes to the store on their way through the log. There are many: one object each, no closures.
 */
import { decodeTxnRequest, type DeleteRangeRequest, type TxnRequest } from "@quorate/api";
import type { UnaryCall } from "@quorate/grpc";
import {
  type MemberProposal,
  notQueued,
  type Proposal,
  type ProposalFailure,
} from "@quorate/member";
import type { PutCommand, RequestOutcome } from "@quorate/state-machine";
import { proposeAs } from "../auth/user-proposal.ts";
import { failCall } from "../calls.ts";
import { type Client, type QueuedRequest, weightOf } from "../client-queues.ts";
import type { ServiceContext } from "../service-context.ts";
import { failureError, toStatus } from "../status.ts";
import {
  composeDeleteRangeResponse,
  composePutResponse,
  composeTxnResponse,
} from "./write-response.ts";

/** What pending writes have in common. */
abstract class WriteCall implements Proposal<RequestOutcome>, QueuedRequest {
  abstract readonly kind: "put" | "delete-range" | "txn";
  abstract readonly bytes: Uint8Array;
  abstract readonly message: PutCommand | DeleteRangeRequest | TxnRequest;
  readonly authRevision = 0;
  sequence: number = notQueued;
  weight = 0;
  readonly #context: ServiceContext;
  readonly #call: UnaryCall;
  #client: Client | undefined;

  constructor(context: ServiceContext, call: UnaryCall) {
    this.#context = context;
    this.#call = call;
  }

  /** Proposes the write when its client has its turn. */
  submit(this: WriteCall & MemberProposal): void {
    this.weight = weightOf(this.bytes);
    this.#context.slices.clients.admit(this.#call, this);
  }

  begin(this: WriteCall & MemberProposal, client: Client): void {
    this.#client = client;
    try {
      proposeAs(this.#context, this.#context.access.identityOf(this.#call), this, this.#call);
    } catch (error) {
      failCall(this.#context, this.#call, error);
      this.#release();
    }
  }

  settle(outcome: RequestOutcome): void {
    respond(this.#context, this.#call, outcome);
    this.#release();
  }

  fail({ reason }: ProposalFailure): void {
    this.#call.fail(toStatus(failureError(reason)));
    this.#release();
  }

  #release(): void {
    const { slices, member } = this.#context;
    if (this.#client !== undefined)
      slices.clients.release(this.#client, this.weight, member.saturation.busyMillis);
  }
}

/** A pending `Put`. */
export class PutCall extends WriteCall {
  readonly kind = "put";
  readonly message: PutCommand;

  constructor(context: ServiceContext, call: UnaryCall, message: PutCommand) {
    super(context, call);
    this.message = message;
  }

  get bytes(): Uint8Array {
    return this.message.bytes;
  }
}

/** A pending `DeleteRange`. */
export class DeleteRangeCall extends WriteCall {
  readonly kind = "delete-range";
  readonly message: DeleteRangeRequest;
  readonly bytes: Uint8Array;

  constructor(
    context: ServiceContext,
    call: UnaryCall,
    message: DeleteRangeRequest,
    bytes: Uint8Array,
  ) {
    super(context, call);
    this.message = message;
    this.bytes = bytes;
  }
}

/**
 * A pending `Txn` that writes.
 *
 * It keeps the bytes and not the message, which is a tree of a dozen objects. The garbage collector
 * would have to copy each of them while the call waits, which costs more than decoding twice.
 */
export class TxnCall extends WriteCall {
  readonly kind = "txn";
  readonly bytes: Uint8Array;

  /** @param bytes - A request that was decoded and checked before. */
  constructor(context: ServiceContext, call: UnaryCall, bytes: Uint8Array) {
    super(context, call);
    this.bytes = bytes;
  }

  get message(): TxnRequest {
    return decodeTxnRequest(this.bytes);
  }
}

/** Called while applying the log: a response that cannot be encoded must not end the process. */
function respond(context: ServiceContext, call: UnaryCall, outcome: RequestOutcome): void {
  const { headers, member, logger } = context;
  if ((outcome.kind === "txn" || outcome.kind === "delete-range") && outcome.cutBy) {
    outcome.cutBy.message += " (its writes have taken effect)";
    return failCall(context, call, outcome.cutBy);
  }
  try {
    switch (outcome.kind) {
      case "put":
        call.respond([composePutResponse(headers, outcome, member.term)]);
        return;
      case "delete-range":
        call.respond([composeDeleteRangeResponse(headers, outcome, member.term)]);
        return;
      case "txn":
        call.respond([composeTxnResponse(headers, outcome, member.term)]);
        return;
      case "refused":
        failCall(context, call, outcome.error);
        return;
      default:
        throw new Error(`Cannot respond: got ${outcome.kind}`);
    }
  } catch (error) {
    logger.error("cannot respond", { kind: outcome.kind, error: String(error) });
    call.fail(toStatus(error));
  }
}
