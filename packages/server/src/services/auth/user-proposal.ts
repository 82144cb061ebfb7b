import { notQueued, type MemberProposal, type Proposal } from "@quorate/member";
import {
  encodeUserRequest,
  type RequestMessages,
  type RequestOutcome,
} from "@quorate/state-machine";
import type { Identity } from "./tokens.ts";

/** The proposal as one of a user, whose permissions are checked when it is applied. */
export function asUser(identity: Identity | undefined, proposal: MemberProposal): MemberProposal {
  return identity === undefined ? proposal : new UserProposal(identity, proposal);
}

/** A request on its way through the log, with the user who made it. */
class UserProposal implements Proposal<RequestOutcome> {
  readonly kind = "as-user";
  readonly authRevision = 0;
  readonly message: RequestMessages["as-user"];
  readonly bytes: Uint8Array;
  sequence: number = notQueued;
  readonly #inner: MemberProposal;

  constructor(identity: Identity, inner: MemberProposal) {
    this.#inner = inner;
    const { user, authRevision } = identity;
    this.message = { user, authRevision, request: inner };
    this.bytes = encodeUserRequest(identity, inner);
  }

  settle(outcome: RequestOutcome): void {
    this.#inner.settle(outcome);
  }

  fail(...failure: Parameters<Proposal<RequestOutcome>["fail"]>): void {
    this.#inner.fail(...failure);
  }
}
