/**
 * One replica of the store: joins consensus, log, state machine and peers on one event loop.
 *
 * ```
 * propose ─► ProposalQueue ─► ProposalRouter ─┐                       ┌─► Applier ─► StateMachine ─► settle
 * readIndex ─► ReadQueue ─────────────────────┼─► RaftDriver ─► wal   │
 * peers ──────────────────────────────────────┘        └─► committed ─┘
 * ```
 *
 * Everything that arrives during one turn of the event loop is handled at its end, by `#flush`. Say
 * A leads B and C, and a hundred clients write to A in one turn. `#flush` makes one log entry of
 * the hundred requests, sends it to B and C, and starts to write it to A's log. When two of the
 * three disks have it, a later `#flush` applies the entry and all hundred clients get their
 * answers.
 */
import type { TraceCaller } from "@quorate/platform";
import { type MemberId, type RaftStatus, type SoftState, type TransferResult } from "@quorate/raft";
import { firstSequence, type RequestOutcome, type StateMachine } from "@quorate/state-machine";
import { Applier } from "./apply/applier.ts";
import { EntryDispatcher } from "./apply/entry-dispatcher.ts";
import { CorruptionCheck } from "./comparison/corruption-check.ts";
import { ReportExchange } from "./comparison/report-exchange.ts";
import { createRaft } from "./consensus/create-raft.ts";
import { DivergenceCheck } from "./consensus/divergence-check.ts";
import { LeaderHealth } from "./consensus/leader-health.ts";
import { LeaderState } from "./consensus/leader-state.ts";
import { RaftDriver, type RaftDriverEvents } from "./consensus/raft-driver.ts";
import { StaleDataCheck } from "./consensus/stale-data-check.ts";
import { rankSuccessors } from "./consensus/successors.ts";
import { Ticker } from "./consensus/ticker.ts";
import { FlushSchedule } from "./flush-schedule.ts";
import { LeaderRequestKind, LeaderRequests } from "./leader-requests.ts";
import { LeaseCheckpoints } from "./leases/lease-checkpoints.ts";
import { LeaseHandover } from "./leases/lease-handover.ts";
import { LeaseRouter } from "./leases/lease-router.ts";
import { Lessor } from "./leases/lessor.ts";
import { Saturation } from "./leases/saturation.ts";
import { LogCompactor } from "./log/log-compactor.ts";
import type { MemberContext } from "./member-context.ts";
import type { MemberDependencies } from "./member-dependencies.ts";
import type { MemberPart } from "./member-part.ts";
import { defaultMemberLimits, type MemberTiming } from "./member-timing.ts";
import { Joining } from "./membership/joining.ts";
import {
  Membership,
  type MemberChangeEnd,
  type WantedMemberChange,
} from "./membership/membership.ts";
import { PeerDirectory } from "./membership/peer-directory.ts";
import { PeerReceiver } from "./peer-receiver.ts";
import { encodeExpiry, type MemberProposal } from "./proposals/member-proposal.ts";
import { ProposalQueue } from "./proposals/proposal-queue.ts";
import { ProposalRouter } from "./proposals/proposal-router.ts";
import { ListenedRead, ReadQueue, type QueuedRead, type ReadListener } from "./reads/read-queue.ts";
import { RequestSpans } from "./request-spans.ts";

/**
 * One replica of the store: consensus, log, state and leases, on injected time, disk and network.
 */
export class Member {
  readonly state: StateMachine;
  readonly leases: LeaseRouter;
  readonly saturation: Saturation;
  /** @internal */
  readonly handover: LeaseHandover;
  readonly #context: MemberContext;
  readonly #schedule: FlushSchedule;
  readonly #directory: PeerDirectory;
  readonly #divergenceCheck: DivergenceCheck;
  readonly #driver: RaftDriver;
  readonly #ticker: Ticker;
  readonly #leaderState: LeaderState;
  readonly #proposals: ProposalQueue<MemberProposal, RequestOutcome>;
  readonly #router: ProposalRouter;
  /** The urgent queue, which serves renewals, comes first. */
  readonly #reads: readonly [urgent: ReadQueue, ordinary: ReadQueue];
  readonly #applier: Applier;
  readonly #membership: Membership;
  readonly #joining: Joining;
  readonly #logCompactor: LogCompactor;
  readonly #leaderRequests: LeaderRequests;
  readonly #spans: RequestSpans | undefined;
  readonly #reports: ReportExchange;
  readonly #corruptionCheck: CorruptionCheck;
  /** The member's parts, in the order in which they are closed. */
  readonly #parts: readonly MemberPart[];
  /**
   * End of the log when it was opened. An entry is applied only once it is durable here, so no
   * earlier process of this member can have shown anything beyond.
   */
  readonly #shownIndexMax: number;
  readonly #tickListeners = new Set<() => void>();
  #closing: Promise<void> | undefined;

  constructor(timing: MemberTiming, dependencies: MemberDependencies) {
    const { timers, random, storage } = dependencies;
    const { memberId, state, raftState } = storage;
    const raft = createRaft(timing, storage, random);
    const receiver = new PeerReceiver();
    const transport = dependencies.createTransport(receiver);
    const context: MemberContext = {
      ...dependencies,
      timing,
      limits: timing.limits ?? defaultMemberLimits,
      memberId,
      state,
      raft,
      transport,
      read: (read) => this.read(read),
      readUrgent: (read) => this.readUrgent(read),
      remoteLeader: () => (this.leader === memberId ? undefined : this.leader),
      // `isLeader` changes with the next Ready, but a message of a new leader changes the term at
      // once.
      leadingTerm: () => (this.isLeader && raft.leader === memberId ? raft.term : undefined),
      isRestoring: () => this.isRestoring,
      isQuarantined: () => this.isQuarantined,
      schedule: () => this.#schedule.request(),
    };
    this.#context = context;
    this.#schedule = new FlushSchedule(dependencies, () => this.#flush());
    this.state = state;
    this.#shownIndexMax = raftState.entries.at(-1)?.index ?? raftState.compacted.index;

    this.#spans = dependencies.tracing && new RequestSpans(dependencies.tracing, context);
    this.#directory = new PeerDirectory(context);
    this.#divergenceCheck = new DivergenceCheck(context);
    this.#driver = this.#createDriver();
    this.#ticker = new Ticker(timing.tickMillis, {
      timers,
      random,
      isLed: () => raft.leader !== undefined,
      onTick: () => this.#tick(),
    });
    this.#leaderState = new LeaderState(context, () =>
      this.#directory.reach(raft.status().configuration.voters),
    );
    const staleDataCheck = new StaleDataCheck(memberId, raft, transport);

    this.#proposals = new ProposalQueue(context, firstSequence(random.nextBigUint64()));
    this.#router = new ProposalRouter(context, this.#proposals);
    const appliedIndex = (): number | undefined =>
      this.isRestoring ? undefined : state.appliedIndex;
    const ids = { next: 1 };
    this.#reads = [
      new ReadQueue(context, appliedIndex, ids),
      new ReadQueue(context, appliedIndex, ids),
    ];

    const leaderRequests = new LeaderRequests(context, (kind, payload, from) =>
      this.#respond(kind, payload, from),
    );
    this.#leaderRequests = leaderRequests;
    this.#reports = new ReportExchange(leaderRequests, () => this.#corruptionCheck.handleReport());
    this.#corruptionCheck = new CorruptionCheck(context, this, this.#reports);
    this.#membership = new Membership(context, leaderRequests);
    this.#joining = new Joining(memberId, state, (listener) => this.readIndex(listener));
    this.saturation = new Saturation(context, leaderRequests, {
      applyMillis: (nowMillis) => this.#applier.delayMillis(nowMillis),
      renewalMillis: (nowMillis) => (this.isLeader ? this.#reads[0].delayMillis(nowMillis) : 0),
    });
    const lessor = this.#createLessor();
    this.leases = new LeaseRouter(lessor, leaderRequests, context);
    this.handover = new LeaseHandover(lessor, leaderRequests, context);
    this.#logCompactor = new LogCompactor(context, this.#divergenceCheck);
    const dispatcher = new EntryDispatcher(context, {
      all: () => this.#parts,
      proposals: this.#proposals,
      router: this.#router,
      reads: this.#reads,
      lessor,
      membership: this.#membership,
      joining: this.#joining,
      logCompactor: this.#logCompactor,
      corruptionCheck: this.#corruptionCheck,
      onConfiguration: () => this.#handleConfiguration(),
    });
    this.#applier = new Applier(
      { ...context, spans: this.#spans },
      this.#proposals,
      dispatcher,
      (mark) => this.#logCompactor.restore(mark),
    );

    this.#parts = [
      receiver,
      this.#ticker,
      this.#driver,
      this.#applier,
      this.saturation,
      lessor,
      this.leases,
      this.#proposals,
      this.#membership,
      ...this.#reads,
      leaderRequests,
      this.#logCompactor,
      this.#directory,
      this.#joining,
      // Before the router: a new connection begins with the history, then what the peer has
      // promised.
      this.#divergenceCheck,
      staleDataCheck,
      this.#router,
      new LeaderHealth(context, this.saturation),
      this.#reports,
      this.#corruptionCheck,
      ...(this.#spans === undefined ? [] : [this.#spans]),
      // Last, so that its listeners find the other parts up to date.
      this.#leaderState,
    ];
    receiver.open({
      context,
      all: this.#parts,
      applier: this.#applier,
      directory: this.#directory,
      divergenceCheck: this.#divergenceCheck,
      driver: this.#driver,
      leaderRequests,
      logCompactor: this.#logCompactor,
      router: this.#router,
      staleDataCheck,
    });
  }

  /** 64-bit id of this member. */
  get memberId(): MemberId {
    return this.#context.storage.memberId;
  }

  /** 64-bit id of the cluster. */
  get clusterId(): bigint {
    return this.#context.storage.clusterId;
  }

  /** What consensus knows. O(members). */
  status(): RaftStatus {
    return this.#context.raft.status();
  }

  /** Current term. */
  get term(): number {
    return this.#context.raft.term;
  }

  /** Id of the leader, as far as this member knows. */
  get leader(): MemberId | undefined {
    return this.#leaderState.leader;
  }

  /** Whether this member leads. */
  get isLeader(): boolean {
    return this.#leaderState.isLeader;
  }

  /** Whether this member has no vote. */
  get isLearner(): boolean {
    return this.state.members.get(this.memberId)?.isLearner ?? false;
  }

  /** Whether the state has caught up with the cluster that this member joined. */
  get hasJoined(): boolean {
    return this.#joining.isDone;
  }

  /** Resolves when {@link Member.hasJoined} becomes true. */
  get joined(): Promise<void> {
    return this.#joining.done;
  }

  /** Whether the state is being replaced by a snapshot, so that nothing can be read. */
  get isRestoring(): boolean {
    return this.#applier.isRestoring;
  }

  /** Whether this member's state differs from the others', so that it must not serve clients. */
  get isQuarantined(): boolean {
    return this.#corruptionCheck.isQuarantined;
  }

  /** Whether a majority of all voters agree on other data than this member has. */
  get isOverruled(): boolean {
    return this.#corruptionCheck.isOverruled;
  }

  /** The peers that this member ignores, because their logs have diverged from its own. */
  get divergedPeers(): ReadonlySet<bigint> {
    return this.#divergenceCheck.diverged;
  }

  /**
   * The last terms of this member's log, for comparing it with that of a member that is no peer.
   */
  get recentHistory(): string {
    return this.#divergenceCheck.recentHistory;
  }

  /** Calls back whenever {@link Member.isQuarantined} becomes true. */
  onQuarantine(listener: () => void): void {
    this.#corruptionCheck.onQuarantine(listener);
  }

  /** Requests on their way through the log. */
  get pendingProposals(): number {
    return this.#proposals.size;
  }

  /** Bytes of {@link Member.pendingProposals}. */
  get pendingProposalBytes(): number {
    return this.#proposals.pendingBytes;
  }

  /** Linearizable reads that wait, at most {@link MemberLimits.readsMax}. O(1). */
  get pendingReads(): number {
    return this.#reads[1].size;
  }

  /** The time since which a peer has been connected, in monotonic milliseconds. */
  connectedSince(memberId: MemberId): number | undefined {
    return this.#context.transport.connectedSince(memberId);
  }

  /** Connects to the other members and starts the clock of consensus. */
  start(): void {
    this.#directory.update();
    const { voters } = this.status().configuration;
    // A new cluster need not wait a whole election timeout for its first leader.
    if (this.#context.timing.isElectionExpedited === true) this.#context.raft.expediteElection();
    if (voters.length === 1 && voters[0] === this.memberId) this.#context.raft.campaign();
    this.#ticker.start();
    this.#flush();
  }

  /** Calls back at each change of role or leader. Returns a function that ends it. */
  onSoftState(listener: (softState: SoftState) => void): () => void {
    return this.#leaderState.onChange(listener);
  }

  /** @internal Calls back at each tick of consensus. Returns a function that ends it. */
  onTick(listener: () => void): () => void {
    this.#tickListeners.add(listener);
    return () => {
      this.#tickListeners.delete(listener);
    };
  }

  /** A request's bytes as a proposal may keep them, see {@link ProposalQueue.detachFromBuffer}. */
  detachFromBuffer(bytes: Uint8Array): Uint8Array {
    return this.#proposals.detachFromBuffer(bytes);
  }

  /**
   * Sends a request through the log; `settle` or `fail` is called once, perhaps in this turn.
   *
   * @param caller - Its trace is continued if tracing is on.
   */
  propose(proposal: MemberProposal, caller?: TraceCaller): void {
    if (this.#closing !== undefined) {
      proposal.fail({ reason: "stopped", isUnknown: false });
      return;
    }
    this.#proposals.add(this.#schedule.nowMillis(), proposal);
    this.#spans?.startProposal(proposal, caller);
    this.#schedule.request();
  }

  /** Calls back once the state holds everything that was committed when this call was made. */
  readIndex(listener: ReadListener): void {
    this.read(new ListenedRead(listener));
  }

  /** The same for a read that is an object of its own. */
  read(read: QueuedRead): void {
    this.#addRead(this.#reads[1], read);
  }

  /** A linearizable read for a heartbeat, which goes ahead of all other reads. It must be quick. */
  readUrgent(read: QueuedRead): void {
    this.#addRead(this.#reads[0], read);
  }

  /**
   * Calls back at once, since this member's own state may be read however old it is.
   *
   * A member that has restarted is the exception, as reads must never go backwards. Say a client
   * read revision 7 here before a crash, and the database had only flushed revision 5. Until the
   * log that was found at the start is applied, the read is served like a linearizable one.
   */
  readSerializable(read: QueuedRead): void {
    if (this.state.appliedIndex < this.#shownIndexMax) this.read(read);
    else read.settle(undefined);
  }

  /** Changes who belongs to the cluster; `settle` is called once, when it is applied here. */
  changeMembers(change: WantedMemberChange, settle: (end: MemberChangeEnd) => void): void {
    if (this.#closing !== undefined) {
      settle({ kind: "failed", failure: { reason: "stopped", isUnknown: false } });
    } else {
      this.#membership.change(change, settle);
    }
  }

  /** The voters to which this member can hand its leadership, the best first. */
  successors(): MemberId[] {
    return rankSuccessors(this.status(), this.saturation);
  }

  /** Hands leadership to another member. */
  transferLeadership(target: MemberId): TransferResult {
    const result = this.#context.raft.transferLeadership(target);
    this.#schedule.request();
    return result;
  }

  /** Stops; requests under way fail. The caller closes log and state afterwards. */
  close(): Promise<void> {
    this.#closing ??= this.#close();
    return this.#closing;
  }

  async #close(): Promise<void> {
    // Lets `#closing` be set first, so that no request that fails now can be made again.
    await Promise.resolve();
    await Promise.all(this.#parts.map(async (part) => part.close?.()));
    await this.#context.transport.close();
    await this.#applier.finished();
  }

  /** The heart of a member: moves everything that waits one step. */
  #flush(): void {
    if (this.#closing !== undefined) return;
    this.#startReadRound();
    this.#spans?.announce(this.#leaderRequests);
    this.#router.run(
      { isSelf: this.isLeader, other: this.#context.remoteLeader() },
      this.#driver.isPersisting,
    );
    this.#driver.drain();
    // What a follower has written it acknowledges first: the leader and its clients wait for that.
    if (this.#driver.isPersisting && !this.isLeader) this.#applier.runLater();
    else this.#applier.run();
    // Applying may have released requests of a lost term, or made a new read round possible.
    if (this.#context.raft.hasReady()) this.#schedule.request();
  }

  #respond(kind: number, payload: Uint8Array, from: MemberId): Promise<Uint8Array | undefined> {
    if (kind === LeaderRequestKind.report)
      return Promise.resolve(this.#reports.respond(from, payload));
    if (kind === LeaderRequestKind.traces)
      return Promise.resolve(this.#spans?.respond(from, payload));
    if (kind === LeaderRequestKind.memberChange) return this.#membership.respond(payload);
    if (kind === LeaderRequestKind.handover) return Promise.resolve(this.handover.respond(payload));
    if (kind === LeaderRequestKind.saturation) {
      // A learner takes no renewals, so its delay holds no lease.
      const isLearner = this.state.members.get(from)?.isLearner === true;
      return Promise.resolve(isLearner ? undefined : this.saturation.respond(from, payload));
    }
    return this.leases.respond(kind, payload, from);
  }

  #addRead(queue: ReadQueue, read: QueuedRead): void {
    if (this.#closing !== undefined) {
      read.settle("stopped");
      return;
    }
    queue.add(this.#schedule.nowMillis(), read);
    this.#schedule.request();
  }

  #startReadRound(): void {
    if (this.#reads[0].size + this.#reads[1].size === 0 || this.leader === undefined) return;
    for (const reads of this.#reads) {
      const requestId = reads.startRound();
      if (requestId === undefined) continue;
      if (this.#context.raft.readIndex(requestId).kind === "dropped") reads.abandon(requestId);
    }
  }

  #tick(): void {
    const now = this.#context.clock.monotonicMillis();
    const hasLeader = this.leader !== undefined;
    for (const part of this.#parts) part.tick?.(now, hasLeader);
    for (const listener of this.#tickListeners) listener();
    this.#flush();
  }

  #createLessor(): Lessor {
    return new Lessor(
      { ...this.#context, saturation: this.saturation },
      (ids, term, onEnd) => this.propose(encodeExpiry(ids, term, onEnd)),
      new LeaseCheckpoints(this.#context, this),
    );
  }

  #createDriver(): RaftDriver {
    const { raft, storage, transport, onFatal } = this.#context;
    const events: RaftDriverEvents = {
      onReady: (ready) => this.#divergenceCheck.handleReady(ready),
      onSoftState: (softState) => {
        for (const part of this.#parts) part.handleLeader?.(softState, this.term);
        this.#schedule.request();
      },
      onCommitted: (entries) => this.#applier.push(entries),
      onSnapshot: (mark, durable) => this.#applier.pushSnapshot(mark, durable),
      onReadState: ({ requestId, index }) => {
        for (const reads of this.#reads) {
          reads.confirm(requestId, index);
          reads.serve();
        }
        // The next round may begin.
        this.#schedule.request();
      },
      onReadAbandoned: (requestId) => {
        for (const reads of this.#reads) reads.abandon(requestId);
      },
      onSnapshotWanted: (message) => this.#logCompactor.sendSnapshot(message),
      onPersisted: () => this.#flush(),
      onLogFailure: onFatal,
    };
    const wal = this.#spans?.traceLog(storage.wal) ?? storage.wal;
    return new RaftDriver(raft, wal, transport, events, this.#context);
  }

  #handleConfiguration(): void {
    this.#directory.update();
    if (this.state.members.isRemoved(this.memberId)) this.#context.onRemoved();
  }
}
