/**
 * Sends the requests of users through the log.
 *
 * A request carries the auth revision at which its caller was identified, and every release refuses
 * it if any user or role has changed by the time it is applied. Usually the change concerned
 * another user. So the member proposes it again, unless the caller's own password has changed;
 * permissions are checked when it is applied.
 */
import type { RpcCall } from "@quorate/grpc";
import { notQueued, type Member, type MemberProposal, type Proposal } from "@quorate/member";
import {
  encodeUserRequest,
  type RequestMessages,
  type RequestOutcome,
} from "@quorate/state-machine";
import type { Identity } from "./tokens.ts";

/** The auth revision of a caller that no change of users can void: a certificate names the user. */
export const anyAuthRevision: number = Number.MAX_SAFE_INTEGER;

/** The parts of a `ServiceContext` that proposing needs. */
interface ProposalContext {
  readonly member: Pick<Member, "propose">;
  readonly audit?: { noteCaller(proposal: MemberProposal, call: RpcCall): void } | undefined;
  readonly access: {
    readonly lines: Map<string, UserLine>;
    renew(identity: Identity): Identity | undefined;
  };
}

/** Proposes a request, as one of a user if there is an identity. */
export function proposeAs(
  context: ProposalContext,
  identity: Identity | undefined,
  request: MemberProposal,
  call: RpcCall | undefined,
): void {
  if (identity === undefined) return send(context, request, call);
  const proposal = new UserProposal(identity, request, call);
  if (identity.authRevision === anyAuthRevision) return send(context, proposal, call);
  const { user, authRevision } = identity;
  const { lines } = context.access;
  let line = lines.get(user);
  if (line === undefined) lines.set(user, (line = new UserLine(context, user, authRevision)));
  line.add(proposal);
}

function send(context: ProposalContext, proposal: MemberProposal, call: RpcCall | undefined): void {
  if (call !== undefined) context.audit?.noteCaller(proposal, call);
  context.member.propose(proposal, call);
}

/**
 * The requests of one user that are under way, all with one auth revision. Those with another wait
 * until they have ended, so that none overtakes a request that is proposed again.
 */
export class UserLine {
  readonly #context: ProposalContext;
  readonly #user: string;
  readonly #authRevision: number;
  readonly #refused: UserProposal[] = [];
  readonly #waiting: UserProposal[] = [];
  #openCount = 0;

  constructor(context: ProposalContext, user: string, authRevision: number) {
    this.#context = context;
    this.#user = user;
    this.#authRevision = authRevision;
  }

  add(proposal: UserProposal): void {
    if (proposal.message.authRevision !== this.#authRevision || this.#waiting.length > 0) {
      this.#waiting.push(proposal);
      return;
    }
    this.#openCount += 1;
    proposal.line = this;
    send(this.#context, proposal, proposal.call);
  }

  /**
   * Queues a retry of a request that was refused for its auth revision.
   * @returns False if the refusal stands.
   */
  retry(proposal: UserProposal): boolean {
    if (proposal.call?.isCancelled === true || !this.#context.access.renew(proposal.message))
      return false;
    this.#refused.push(proposal);
    return true;
  }

  /** Must be called when a request has ended, or has been taken for a retry. */
  leave(): void {
    if ((this.#openCount -= 1) > 0) return;
    const { access } = this.#context;
    access.lines.delete(this.#user);
    for (const { message, inner, call } of [...this.#refused, ...this.#waiting])
      proposeAs(this.#context, access.renew(message) ?? message, inner, call);
  }
}

/** A request on its way through the log, with the user who made it. */
class UserProposal implements Proposal<RequestOutcome> {
  readonly kind = "as-user";
  readonly authRevision = 0;
  readonly message: RequestMessages["as-user"];
  readonly bytes: Uint8Array;
  readonly inner: MemberProposal;
  readonly call: RpcCall | undefined;
  sequence: number = notQueued;
  line: UserLine | undefined;

  constructor(identity: Identity, inner: MemberProposal, call: RpcCall | undefined) {
    this.inner = inner;
    this.call = call;
    const { user, authRevision } = identity;
    this.message = { user, authRevision, request: inner };
    this.bytes = encodeUserRequest(identity, inner);
  }

  settle(outcome: RequestOutcome): void {
    const isOld = outcome.kind === "refused" && outcome.error.code === "auth-revision-old";
    if (!isOld || this.line?.retry(this) !== true) this.inner.settle(outcome);
    this.line?.leave();
  }

  fail(...failure: Parameters<Proposal<RequestOutcome>["fail"]>): void {
    this.inner.fail(...failure);
    this.line?.leave();
  }
}
