/**
 * A whole cluster on virtual time: machines, the networks between them and to their clients, and
 * everybody who watches. Nothing in it is random but what the plan's streams draw.
 */
import { encodeDeleteRangeRequest, encodeRangeRequest, services } from "@quorate/api";
import {
  SeededRandom,
  SimScheduler,
  SimTimers,
  type SimDiskImage,
} from "../../support/sim/index.ts";
import type { MemberId } from "@quorate/raft";
import { parseInitialCluster, type InitialCluster } from "@quorate/state-machine";
import { CheckFailure } from "../checkers/check-failure.ts";
import {
  MinorityChecker,
  quorumLookMillis,
  type AskedMember,
} from "../checkers/minority-checker.ts";
import type { Backup } from "../checkers/backup-checker.ts";
import type { Coverage } from "../coverage.ts";
import type { Plan } from "../plan/plan.ts";
import { ClientMachine } from "./client-machine.ts";
import { ClientNetwork } from "./client-network.ts";
import { withDistance } from "./link-faults.ts";
import { JoinNetwork } from "./join-network.ts";
import { describeError, Machine } from "./machine.ts";
import { RemovedError } from "./member-process.ts";
import { tellAll, type WorldObserver } from "./observer.ts";
import { PeerNetwork } from "./peer-network.ts";
import { Story } from "./story.ts";
import { StoryObserver } from "./story-observer.ts";
import { TraceHash } from "./trace-hash.ts";
import { TruthRecorder } from "./truth-recorder.ts";

/** What a run can be given beside its plan. */
export interface WorldOptions {
  /** Gets each line of the story. @default nobody */
  readonly onLine?: ((line: string) => void) | undefined;
  /** Lines that are kept for a failure, and as many details. @default 200 */
  readonly linesMax?: number | undefined;
  /** Whether details are kept, too: every frame, call and write. Slow. @default false */
  readonly isDetailed?: boolean | undefined;
}

/** Who is put on a machine. */
export interface NewMember {
  readonly memberId: bigint;
  /** Whether the cluster was born with it. */
  readonly isFirst: boolean;
  /** Number of its machine, from 0. */
  readonly place: number;
}

/** A run of more events hangs (D12). */
export const eventsMax = 3_000_000;
/** Machines that may still join have addresses that clients know from the start. */
const spareAddresses = 8;
/** How long a supervisor waits before it starts an ended process again. */
const restartMillis = 500;

export class World {
  readonly plan: Plan;
  readonly scheduler: SimScheduler = new SimScheduler();
  readonly coverage: Coverage;
  readonly random: SeededRandom;
  readonly cluster: InitialCluster;
  readonly peers: PeerNetwork;
  readonly clients: ClientNetwork;
  /** The network for joining; undefined if members have no `--join`. */
  readonly joins: JoinNetwork | undefined;
  readonly machines: Machine[] = [];
  readonly clientMachines: ClientMachine[] = [];
  /** The history of the current store; {@link World.replaceStore} begins another. */
  truth: TruthRecorder;
  readonly traceHash: TraceHash;
  /** Hears what members do. */
  observer: Required<WorldObserver>;
  readonly story: Story;
  readonly isDetailed: boolean;
  /** Timers that never stop and never drift. */
  readonly outsideTimers: SimTimers = new SimTimers(this.scheduler);
  /** Whether a member is leaving: one at a time. */
  isShrinking = false;
  /** Faults of the plan that last. */
  activeFaults = 0;
  /** The longest that a timer or a packet has waited in a member. */
  delayMillis = 0;
  /** The longest that a leader had staged more than it may, so that it applied nothing. */
  heldBackMillis = 0;
  /** A snapshot that was saved in the run; a new cluster is restored from it afterwards. */
  backup: Backup | undefined;
  #operator: ClientMachine | undefined;
  #nextPlace: number;
  #operations = 0;
  #failure: unknown;
  #isFailed = false;

  constructor(
    plan: Plan,
    coverage: Coverage,
    observers: readonly WorldObserver[],
    options: WorldOptions = {},
  ) {
    this.plan = plan;
    this.#nextPlace = plan.members;
    this.random = new SeededRandom(BigInt(plan.seed)).split("world");
    this.coverage = coverage;
    const { scheduler } = this;
    const nowMillis = (): number => scheduler.nowMillis;
    this.story = new Story(nowMillis, options.linesMax ?? 200, options.onLine);
    this.isDetailed = options.isDetailed ?? false;
    this.truth = new TruthRecorder(nowMillis);
    this.traceHash = new TraceHash(nowMillis);
    const onFailure = (error: unknown): void => this.fail(error);
    this.observer = this.#observerOf(observers);
    this.peers = new PeerNetwork({
      ...{ scheduler, coverage, onFailure },
      random: this.random.split("peer network"),
    });
    this.peers.setFaults(withDistance(plan.network, plan.roundTripMillis));
    this.clients = new ClientNetwork({
      ...{ scheduler, coverage },
      random: this.random.split("client network"),
      answerLeaves: (address, path, frame) => {
        const machine = this.machines.find((one) => one.address === address && one.running);
        machine?.noteEffect("answer");
        if (machine?.process === undefined) return;
        this.observer.answerLeaves(machine.memberId, frame, path);
      },
    });
    this.joins = plan.joinListed === undefined ? undefined : new JoinNetwork(this);
    this.cluster = initialClusterOf(plan.members);
    for (let place = 0; place < plan.members; place += 1) {
      const own = this.cluster.members.find(({ name }) => name === `m${place + 1}`);
      if (own === undefined) throw new Error("Cannot find a member of the initial cluster");
      this.addMachine({ memberId: own.id, isFirst: true, place });
    }
  }

  /** What ended the run, as it was thrown; undefined while all is well. */
  get failure(): unknown {
    return this.#failure;
  }

  /** Whether something broke. A method: it changes while others wait. */
  hasFailed(): boolean {
    return this.#isFailed;
  }

  /** The shortest election time-out of members. */
  get electionMillis(): number {
    const { tickMillis, electionTicks } = this.plan.timing;
    return tickMillis * electionTicks;
  }

  /** Every address that a member has or may get. */
  get addresses(): readonly string[] {
    const count = this.plan.members + spareAddresses;
    return Array.from({ length: count }, (_, place) => `m${place + 1}:2379`);
  }

  /** Peer URL of the machine at a place, after it has moved so many times. */
  peerUrlOf(place: number, moves: number = 0): string {
    return `http://m${place + 1}${moves === 0 ? "" : `-${moves}`}:2380`;
  }

  /** Puts a machine up, without starting it. */
  addMachine(member: NewMember): Machine {
    const initialCluster = member.isFirst ? this.cluster : undefined;
    const { memberId, place } = member;
    const bootstrap = { memberId, clusterId: this.cluster.clusterId, initialCluster };
    const machine = new Machine(place, bootstrap, this);
    this.observer.machineAdded(machine.memberId, machine.files);
    this.machines.push(machine);
    this.story.call(machine.memberId, machine.name);
    return machine;
  }

  /**
   * Ends all members and gives them other disks: where clients knew one store there is another.
   * Nobody judges its members: what they had promised is gone with their disks.
   *
   * @param images - One for each machine, all of one moment; undefined for empty disks.
   */
  replaceStore(images: readonly SimDiskImage[] | undefined): void {
    for (const machine of this.machines) machine.crash("kill");
    this.truth = new TruthRecorder(() => this.scheduler.nowMillis);
    this.observer = this.#observerOf([]);
    this.machines.forEach(({ files }, at) => {
      const image = images?.[at];
      if (image === undefined) files.wipe();
      else files.restore(image);
    });
  }

  /** A client machine with a name of its own. @param addresses - What it knows. @default all */
  connect(name: string, addresses: readonly string[] = this.addresses): ClientMachine {
    const machine = new ClientMachine(name, addresses, this);
    this.clientMachines.push(machine);
    return machine;
  }

  /** The machine of a member. */
  machineOf(memberId: MemberId): Machine | undefined {
    return this.machines.find((machine) => machine.memberId === memberId);
  }

  /** Machines that are part of the cluster, as far as anybody knows. */
  get present(): readonly Machine[] {
    return this.machines.filter(({ isRetired }) => !isRetired);
  }

  /** The leader of the highest term among running members. */
  leader(): Machine | undefined {
    // A deposed member has its successor's term at once, but `isLeader` follows in a later
    // callback.
    const leading = this.present.filter(
      ({ running }) => running?.member?.isLeader === true && running.status().role === "leader",
    );
    const term = ({ running }: Machine): number => running?.member?.term ?? 0;
    return leading.sort((one, other) => term(other) - term(one))[0];
  }

  /** A place for one more machine; undefined when all are taken. */
  reservePlace(): number | undefined {
    if (this.#nextPlace >= this.plan.members + spareAddresses) return undefined;
    this.#nextPlace += 1;
    return this.#nextPlace - 1;
  }

  /** A client machine of the operators. */
  operator(): ClientMachine {
    this.#operator ??= this.connect("operator");
    return this.#operator;
  }

  /** Whether an operator is at work. */
  get isOperated(): boolean {
    return this.#operations > 0;
  }

  /** Lets operators do something beside everything else. */
  operate(work: Promise<unknown>): void {
    this.#operations += 1;
    work
      .finally(() => {
        this.#operations -= 1;
      })
      .catch((error: unknown) => this.fail(error));
  }

  /**
   * How many vote; 0 while that changes: until a promotion is committed, the only other voter may
   * not know of it, and then nobody can be elected without the leader.
   */
  voterCount(): number {
    const status = this.leader()?.running?.status();
    if (status?.isConfigurationCommitted !== true) return 0;
    const { voters, votersOutgoing } = status.configuration;
    return votersOutgoing.length > 0 ? 0 : voters.length;
  }

  /** Whether everybody is well and nobody leaves. */
  isCalm(): boolean {
    if (this.activeFaults > 0 || this.isShrinking) return false;
    if (this.voterCount() < 3) return false;
    return this.present.every(({ running }) => running !== undefined && !running.isPaused);
  }

  /** Resolves when something holds, or after a time. */
  async until(holds: () => boolean, withinMillis: number): Promise<void> {
    const end = this.scheduler.nowMillis + withinMillis;
    while (!holds() && this.scheduler.nowMillis < end) await this.wait(5);
  }

  /** Resolves after virtual time. */
  wait(millis: number): Promise<void> {
    return new Promise((resolve) => {
      this.scheduler.schedule(millis, resolve);
    });
  }

  /** Lets virtual time pass, until something is wrong. */
  async advance(millis: number): Promise<void> {
    const { scheduler } = this;
    const end = scheduler.nowMillis + millis;
    await this.advanceUntil(() => (scheduler.nextEventMillis() ?? Infinity) > end);
    if (!this.#isFailed) scheduler.advance(Math.max(0, end - scheduler.nowMillis));
  }

  /** Lets events happen until `isOver` holds between two of them, or something is wrong. */
  async advanceUntil(isOver: () => boolean): Promise<void> {
    const { scheduler } = this;
    await scheduler.drainUntil(() => {
      if (scheduler.executed > eventsMax) {
        this.fail(new CheckFailure("D12", `no end within ${eventsMax} events`));
      }
      return this.#isFailed || isOver();
    });
  }

  /** Has every member asked for a read, again and again. */
  probeReads(): void {
    const { probeMillis } = this.plan;
    if (probeMillis === 0) return;
    for (const { running } of this.machines) running?.probeRead();
    this.scheduler.schedule(probeMillis, () => this.probeReads());
  }

  /** Has members judged now and then that cannot reach a majority (V2). */
  watchMinorities(): void {
    const { machines, peers, scheduler, coverage, electionMillis } = this;
    const minorities = new MinorityChecker(coverage, electionMillis);
    const look = (): void => {
      const { nowMillis } = scheduler;
      minorities.look({
        ...{ members: machines.map(toAsked), nowMillis },
        wasOpenSince: (from, to, atMillis) => peers.wasOpenSince(from, to, atMillis),
      });
      scheduler.schedule(quorumLookMillis, look);
    };
    look();
  }

  /** The rate of a clock, which may drift. */
  drawRate(random: SeededRandom): number {
    const { driftMax } = this.plan.machine;
    return driftMax === 0 ? 1 : 1 + (2 * random.split("drift").nextFloat() - 1) * driftMax;
  }

  /** A line of the run's story. */
  trace(line: string): void {
    this.story.tell(line);
  }

  /** Something is wrong that no fault explains: the run ends. */
  fail(error: unknown): void {
    if (this.#isFailed) return;
    this.#isFailed = true;
    this.#failure = error;
    this.trace(`FAILS: ${describeError(error)}`);
  }

  /** Tells the story, the truth and some judges. */
  #observerOf(judges: readonly WorldObserver[]): Required<WorldObserver> {
    const told = this.isDetailed ? [new StoryObserver(this.story)] : [];
    return tellAll([...told, this.truth, ...judges, this.traceHash], (error) => this.fail(error));
  }

  /** A process has ended by itself. */
  processEnded(machine: Machine, error: unknown): void {
    if (error instanceof RemovedError) {
      machine.retire();
      return;
    }
    if (!machine.disk.explains(error)) {
      this.fail(new Error(`${machine.name} ends without a fault`, { cause: error }));
      return;
    }
    this.coverage.sometimes("a process ended because of its disk", true);
    machine.hold();
    this.scheduler.schedule(restartMillis, () => machine.release());
  }
}

/** A key that nobody writes: deleting it would change nothing. */
const nobodysKey = Buffer.from("\0nobody");
const readRequest = encodeRangeRequest({ key: nobodysKey });
const writeRequest = encodeDeleteRangeRequest({ key: nobodysKey });

function toAsked({ name, memberId, running }: Machine): AskedMember {
  const { range, deleteRange } = services.kv;
  return {
    ...{ name, memberId, configuration: running?.status().configuration },
    ...{ leader: running?.member?.leader, isLearner: running?.member?.isLearner === true },
    process: running?.isPaused === false ? running : undefined,
    ask: (onEnd, onBegin) => {
      running?.call(range.path, readRequest, onEnd, onBegin);
      running?.call(deleteRange.path, writeRequest, onEnd, onBegin);
    },
  };
}

/** Members in the order of their machines' places; their ids are hashes and in no order. */
function initialClusterOf(count: number): InitialCluster {
  const setting = Array.from({ length: count }, (_, place) => {
    return `m${place + 1}=http://m${place + 1}:2380`;
  });
  return parseInitialCluster(setting.join(","), "simulation");
}
