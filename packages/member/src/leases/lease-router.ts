/**
 * Sends clients' lease requests to the member that can answer them: the leader.
 *
 * ```
 * renew ─► this member leads ─► read queue: batches share one round ─► lessor
 *     └──► another leads ─────► one message a turn ─► one round there ─► its lessor
 *              ▲                        │
 *              └─ 50 ms ◄─── failure ◄──┘
 * ```
 *
 * Say a client is connected to B and A leads. B collects all renewals that arrive in one turn and
 * sends them to A in one message. If A crashes before it responds, B asks the next leader: renewing
 * a lease twice does no harm, so requests are repeated until their time is up.
 */
import type { Timer } from "@quorate/platform";
import type { MemberId, SoftState } from "@quorate/raft";
import { highOfId, idOfHalves, lowOfId } from "@quorate/state-machine";
import { LeaderRequestKind, type LeaderRequests } from "../leader-requests.ts";
import type { MemberContext } from "../member-context.ts";
import type { MemberPart } from "../member-part.ts";
import {
  decodeIds,
  decodeSeconds,
  encodeIds,
  encodeSeconds,
  type IdHalves,
} from "./lease-frames.ts";
import { type LeaseRenewal, RenewalBatch, type RenewalRouter } from "./lease-renewal.ts";
import type { Lessor } from "./lessor.ts";
import { ListenedRead, type ReadFailure } from "../reads/read-queue.ts";

type Dependencies = Pick<
  MemberContext,
  "clock" | "timers" | "timing" | "remoteLeader" | "read" | "readUrgent"
>;

/** Pause before a request is repeated. */
const retryMillis = 50;
/** Most renewals in one message; the leader handles them in one turn. */
const renewalsPerMessage = 10_000;
/** Most renewals that wait as one read: the read queue checks the time only every few reads. */
const renewalsPerBatch = 128;
/** Most renewals that wait for a quorum at a time; others are tried again later. */
const confirmationsMax = 200_000;

/** Renews leases and looks up their remaining times, here or at the leader. */
export class LeaseRouter implements RenewalRouter, MemberPart {
  readonly #lessor: Lessor;
  readonly #requests: LeaderRequests;
  readonly #dependencies: Dependencies;
  readonly #pauses = new Set<() => void>();
  /** Collects the renewals that arrive now. */
  #open: RenewalBatch | undefined;
  /** The batches in the read queue, and the number of their renewals. */
  readonly #queued = new Set<RenewalBatch>();
  #confirming = 0;
  /** Batches that arrived in this turn and go to the leader at its end. */
  #outgoing: RenewalBatch[] = [];
  #outgoingTimer: Timer | undefined;
  /** Batches that are tried again after the pause. */
  #later: RenewalBatch[] = [];
  #laterTimer: Timer | undefined;
  #isClosed = false;

  constructor(lessor: Lessor, requests: LeaderRequests, dependencies: Dependencies) {
    this.#lessor = lessor;
    this.#requests = requests;
    this.#dependencies = dependencies;
  }

  /** Whether this member decides when leases expire. */
  get isPrimary(): boolean {
    return this.#lessor.isPrimary;
  }

  /** Monotonic milliseconds at which a lease expires; undefined unless this member leads. */
  deadlineMillis(id: bigint): number | undefined {
    return this.#lessor.isPrimary ? this.#lessor.deadlineMillis(id) : undefined;
  }

  /** Renews a lease; its owner is called once. */
  // Hot: renewals from one read of a socket share a batch.
  renew(renewal: LeaseRenewal): void {
    const batch = (this.#open ??= this.#openBatch());
    batch.renewals.push(renewal);
    if (batch.renewals.length < renewalsPerBatch) return;
    this.#open = undefined;
    this.#dispatch(batch);
  }

  /** Whole seconds left, -1 if there is no such lease; undefined when no leader responded. */
  async remainingSeconds(id: bigint): Promise<number | undefined> {
    const { clock, timing } = this.#dependencies;
    const deadline = clock.monotonicMillis() + timing.requestTimeoutMillis;
    for (;;) {
      const seconds = this.#lessor.isPrimary
        ? await this.#lookHere(id)
        : await this.#lookThere(id, deadline - clock.monotonicMillis());
      if (seconds !== undefined) return seconds;
      if (clock.monotonicMillis() + retryMillis >= deadline || this.#isClosed) return undefined;
      await this.#pause();
    }
  }

  close(): void {
    this.#isClosed = true;
    for (const wake of this.#pauses) wake();
    this.#outgoingTimer?.cancel();
    this.#laterTimer?.cancel();
    const batches = this.#outgoing.concat(this.#later);
    this.#outgoing = [];
    this.#later = [];
    for (const batch of batches) batch.fail();
  }

  /** Responds to another member's request; undefined when this member does not lead. */
  async respond(
    kind: number,
    payload: Uint8Array,
    from?: MemberId,
  ): Promise<Uint8Array | undefined> {
    const ids = decodeIds(payload);
    const [first] = ids;
    if (first === undefined || ids.length > renewalsPerMessage) return undefined;
    if (kind === LeaderRequestKind.leaseRenew) return this.#renewFor(ids, from);
    if (kind !== LeaderRequestKind.leaseTimeToLive) return undefined;
    const seconds = await this.#lookHere(idOfHalves(first.idHigh, first.idLow));
    return seconds === undefined ? undefined : encodeSeconds([seconds]);
  }

  /** Renewals follow the leadership at once: in the read queue they would wait for a stuck disk. */
  handleLeader({ role }: SoftState): void {
    if (role === "leader") return;
    for (const batch of this.#queued) this.handleConfirmed(batch, "no-leader");
  }

  handleConfirmed(batch: RenewalBatch, failure: ReadFailure | undefined): void {
    if (!this.#queued.delete(batch)) return;
    this.#confirming -= batch.renewals.length;
    if (failure === undefined && this.#lessor.term === batch.term) this.#lessor.renew(batch);
    else this.retry(new RenewalBatch(this, batch.endMillis, batch.renewals));
  }

  retry(batch: RenewalBatch): void {
    const { clock, timers } = this.#dependencies;
    if (this.#isClosed || clock.monotonicMillis() + retryMillis >= batch.endMillis) {
      batch.fail();
      return;
    }
    this.#later.push(batch);
    this.#laterTimer ??= timers.setTimer(retryMillis, () => {
      this.#laterTimer = undefined;
      const batches = this.#later;
      this.#later = [];
      for (const each of batches) this.#dispatch(each);
    });
  }

  #openBatch(): RenewalBatch {
    const { clock, timing } = this.#dependencies;
    const endMillis = clock.monotonicMillis() + timing.requestTimeoutMillis;
    const batch = new RenewalBatch(this, endMillis);
    // Runs in this turn, so the read round that starts at its end covers the whole batch.
    queueMicrotask(() => {
      if (this.#open !== batch) return;
      this.#open = undefined;
      this.#dispatch(batch);
    });
    return batch;
  }

  #dispatch(batch: RenewalBatch): void {
    const { term } = this.#lessor;
    if (this.#isClosed) {
      batch.fail();
    } else if (term !== undefined) {
      this.#confirm(batch, term);
    } else if (this.#dependencies.remoteLeader() === undefined) {
      this.retry(batch);
    } else {
      this.#outgoing.push(batch);
      this.#outgoingTimer ??= this.#dependencies.timers.setImmediate(() => this.#sendOutgoing());
    }
  }

  #confirm(batch: RenewalBatch, term: number): void {
    this.#lessor.extend(batch.renewals);
    const count = batch.renewals.length;
    if (this.#confirming + count > confirmationsMax) {
      this.retry(batch);
      return;
    }
    this.#confirming += count;
    this.#queued.add(batch);
    batch.term = term;
    this.#dependencies.readUrgent(batch);
  }

  #sendOutgoing(): void {
    this.#outgoingTimer = undefined;
    const batches = this.#outgoing;
    this.#outgoing = [];
    let message: RenewalBatch[] = [];
    let count = 0;
    for (const batch of batches) {
      if (count + batch.renewals.length > renewalsPerMessage) {
        this.#forward(message);
        message = [];
        count = 0;
      }
      message.push(batch);
      count += batch.renewals.length;
    }
    this.#forward(message);
  }

  /** Sends a turn's renewals to the leader in one message. */
  #forward(batches: readonly RenewalBatch[]): void {
    const { clock, remoteLeader } = this.#dependencies;
    const to = remoteLeader();
    if (to === undefined) {
      for (const batch of batches) this.retry(batch);
      return;
    }
    const payload = encodeIds(batches.flatMap(({ renewals }) => renewals));
    const firstEndMillis = Math.min(...batches.map(({ endMillis }) => endMillis));
    const leftMillis = firstEndMillis - clock.monotonicMillis();
    const response = this.#requests.ask(to, LeaderRequestKind.leaseRenew, payload, leftMillis);
    void response.then((answer) => {
      const seconds = answer.kind === "ok" ? decodeSeconds(answer.payload) : [];
      let index = 0;
      for (const { renewals, endMillis } of batches) {
        const left = new RenewalBatch(this, endMillis);
        for (const renewal of renewals) {
          const ttlSeconds = seconds[index++];
          if (ttlSeconds === undefined) left.renewals.push(renewal);
          else renewal.finish(ttlSeconds);
        }
        if (left.renewals.length > 0) this.retry(left);
      }
    });
  }

  /** Renews for another member, which asks again about leases that are being expired. */
  #renewFor(ids: readonly IdHalves[], from: MemberId | undefined): Promise<Uint8Array | undefined> {
    this.#lessor.extend(ids, from);
    return this.#whenConfirmed("readUrgent", () =>
      encodeSeconds(ids.map(({ idHigh, idLow }) => this.#lessor.tryRenew(idHigh, idLow, from))),
    );
  }

  #lookHere(id: bigint): Promise<number | undefined> {
    return this.#whenConfirmed("read", () => this.#lessor.remainingSeconds(id));
  }

  async #lookThere(id: bigint, leftMillis: number): Promise<number | undefined> {
    const to = this.#dependencies.remoteLeader();
    if (to === undefined) return undefined;
    const kind = LeaderRequestKind.leaseTimeToLive;
    const answer = await this.#requests.ask(
      to,
      kind,
      encodeIds([{ idHigh: highOfId(id), idLow: lowOfId(id) }]),
      leftMillis,
    );
    return answer.kind === "ok" ? decodeSeconds(answer.payload)[0] : undefined;
  }

  /** Runs `body` once a quorum has confirmed that this member still leads in its term. */
  #whenConfirmed<Result>(
    queue: "read" | "readUrgent",
    body: () => Result,
  ): Promise<Result | undefined> {
    const { term } = this.#lessor;
    if (term === undefined) return Promise.resolve(undefined);
    return new Promise((resolve) => {
      const read = new ListenedRead((failure) => {
        const isConfirmed = failure === undefined && this.#lessor.term === term;
        resolve(isConfirmed ? body() : undefined);
      });
      this.#dependencies[queue](read);
    });
  }

  #pause(): Promise<void> {
    return new Promise((resolve) => {
      const wake = (): void => {
        timer.cancel();
        this.#pauses.delete(wake);
        resolve();
      };
      const timer = this.#dependencies.timers.setTimer(retryMillis, wake);
      this.#pauses.add(wake);
    });
  }
}
