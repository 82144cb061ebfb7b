/** One life of a member's process: everything that the real one starts, on simulated ground. */
import type { RpcMethod, RpcStatus, UnaryCall } from "@quorate/grpc";
import { LeaseRenewal } from "@quorate/member";
import type { FileSystem } from "@quorate/platform";
import type { MemberId, RaftStatus } from "@quorate/raft";
import { SimCrashedError, type SeededRandom, type SimFileSystem } from "../../support/sim/index.ts";
import {
  Access,
  AutoCompactor,
  compactThroughLog,
  createHeaderEncoder,
  createMethods,
  Member,
  OpenStreams,
  Publisher,
  SliceScheduler,
  type Bootstrap,
  type OpenedStorage,
  type ServiceContext,
} from "@quorate/server";
import type { StateMachine } from "@quorate/state-machine";
import { SpaceReclaimer } from "../../../packages/server/src/services/maintenance/space-reclaimer.ts";
import { noopMemberMeter } from "../../support/noop-member-meter.ts";
import { openSimStorage } from "../../support/sim-storage.ts";
import type { Machine } from "./machine.ts";
import type { EndKind, ObservedProcess } from "./observer.ts";
import { ProcessTimers } from "./process-timers.ts";
import type { ServerLife } from "./server-life.ts";
import type { World } from "./world.ts";

/** Where a member keeps its data on every machine. */
export const dataDirectory = "/data";

/** What a process needs beside its machine. */
export interface ProcessOptions {
  readonly life: number;
  readonly bootstrap: Bootstrap;
  readonly random: SeededRandom;
  /** Called when the process has ended by itself. */
  readonly onEnd: (error: unknown) => void;
}

interface Parts {
  readonly member: Member;
  readonly storage: OpenedStorage;
  readonly methods: readonly RpcMethod[];
  readonly server: ServerLife;
  readonly publisher: Publisher;
  readonly compactor: AutoCompactor;
  readonly reclaimer: SpaceReclaimer | undefined;
  readonly streams: OpenStreams;
  readonly stopAdmitting: (() => void) | undefined;
}

export class MemberProcess implements ObservedProcess {
  readonly memberId: MemberId;
  readonly life: number;
  readonly files: SimFileSystem;
  readonly dataDirectory: string = dataDirectory;
  /** Whether it is ending in order. */
  isClosing = false;
  readonly #machine: Machine;
  readonly #world: World;
  readonly #options: ProcessOptions;
  readonly #timers: ProcessTimers;
  readonly #ownFiles: FileSystem;
  #parts: Parts | undefined;
  #isAlive = true;
  /** The time since which it has led with more staged than it may. */
  #fullSinceMillis: number | undefined;

  constructor(machine: Machine, world: World, options: ProcessOptions) {
    this.memberId = machine.memberId;
    this.life = options.life;
    this.files = machine.files;
    this.#machine = machine;
    this.#world = world;
    this.#options = options;
    this.#ownFiles = whileAlive(machine.files, () => this.#isAlive);
    this.#timers = new ProcessTimers(world.scheduler, machine.clock, {
      onRan: () => {
        if (this.#parts === undefined) return;
        machine.hasKnownMembers ||= this.state.members.members.length > 0;
        this.#measureHoldBack(this.#parts.member);
        world.observer.stepped(this);
      },
      onDelay: (millis) => (world.delayMillis = Math.max(world.delayMillis, millis)),
      onUncaught: (error) => this.#fail(error),
    });
    this.slowDown(undefined);
  }

  /** Makes each of its callbacks take so long; undefined for the time of the plan. */
  slowDown(workMillis: number | undefined): void {
    this.#timers.workMillis = workMillis ?? this.#world.plan.machine.workMillis ?? 0;
  }

  get isAlive(): boolean {
    return this.#isAlive;
  }

  get state(): StateMachine {
    return this.#required().member.state;
  }

  get isQuarantined(): boolean | undefined {
    return this.#parts?.member.isQuarantined;
  }

  get pendingProposals(): number | undefined {
    return this.#parts?.member.pendingProposals;
  }

  get pendingProposalBytes(): number | undefined {
    return this.#parts?.member.pendingProposalBytes;
  }

  get pendingReads(): number | undefined {
    return this.#parts?.member.pendingReads;
  }

  get watchBufferedBytes(): number | undefined {
    return this.#parts?.streams.maxWatchBufferedBytes;
  }

  /** The member; undefined while the disk is being opened. */
  get member(): Member | undefined {
    return this.#parts?.member;
  }

  /** Whether it stands still (SIGSTOP). */
  get isPaused(): boolean {
    return this.#timers.isPaused;
  }

  status(): RaftStatus {
    return this.#required().member.status();
  }

  /** Opens the disk and takes part. */
  start(): void {
    this.#open().catch((error: unknown) => this.#fail(error));
  }

  /** Ends: nothing of it has an effect from now on. */
  die(how: EndKind): void {
    if (!this.#isAlive) return;
    const { observer, peers } = this.#world;
    if (this.#parts !== undefined) observer.ended(this, how);
    this.#isAlive = false;
    this.#timers.die();
    peers.leave(this.memberId, how === "power");
    this.#parts?.server.kill(how === "power");
  }

  /** SIGSTOP. */
  pause(): void {
    this.#timers.pause();
  }

  /** SIGCONT. */
  goOn(): void {
    this.#timers.goOn();
  }

  /** Asks for a linearizable read, as the services do, and has it judged. */
  probeRead(onServed?: () => void): void {
    const { truth, observer } = this.#world;
    this.#timers.run(() => {
      const floorIndex = truth.appliedIndex;
      this.#parts?.member.readIndex((failure) => {
        if (failure !== undefined || !this.#isAlive) return;
        observer.readServed(this, floorIndex);
        onServed?.();
      });
    });
  }

  /** Renews a lease that nobody has; `onDecided` is called if a leader has said so. */
  probeRenewal(onDecided: () => void): void {
    const handleRenewed = ({ ttlSeconds }: LeaseRenewal): void => {
      if (ttlSeconds !== undefined && this.#isAlive) onDecided();
    };
    this.#timers.run(() => {
      this.#parts?.member.leases.renew(new LeaseRenewal(0, 0, 0, { handleRenewed }));
    });
  }

  /** Serves a unary call as if a client had sent it; `onEnd` gets how it ended. */
  call(
    path: string,
    request: Uint8Array,
    onEnd: (status: RpcStatus) => void,
    onBegin?: () => void,
  ): void {
    this.#timers.run(() => {
      const method = this.#required().methods.find((one) => one.path === path);
      if (method?.kind !== "unary") throw new Error(`Cannot call "${path}": it is no unary method`);
      const call: UnaryCall = {
        ...{ peer: "simulation", peerCommonName: "root", isCancelled: false, bufferedBytes: 0 },
        header: (name) => (name === "hasleader" ? "true" : undefined),
        remainingMillis: () => undefined,
        onCancel: () => undefined,
        respond: () => onEnd({ code: 0, message: "" }),
        fail: onEnd,
      };
      onBegin?.();
      method.handle(request, call);
    });
  }

  /** Stops in order, as a server that gets SIGTERM. */
  async close(): Promise<void> {
    this.isClosing = true;
    const parts = this.#parts;
    if (parts === undefined) return;
    parts.stopAdmitting?.();
    parts.compactor.close();
    parts.reclaimer?.close();
    parts.publisher.close();
    parts.streams.close();
    parts.server.close();
    await parts.member.close();
    await parts.storage.close();
  }

  async #open(): Promise<void> {
    const storage = await this.#openStorage();
    if (!this.#isAlive) return;
    const member = this.#createMember(storage);
    // A crash can strike while the member is being created, and a dead process listens on no port.
    if (!this.isAlive) return this.#world.peers.leave(this.memberId, false);
    this.#parts = this.#assemble(storage, member);
    const { publisher } = this.#parts;
    const { observer } = this.#world;
    observer.started(this);
    member.onSoftState(() => {
      if (this.#isAlive) observer.softStateChanged(this);
    });
    member.start();
    void publisher.publish();
    const { peerUrl } = this.#machine;
    const known = member.state.members.get(this.memberId)?.peerUrls;
    if (known?.includes(peerUrl) === false) publisher.publishPeerUrls([peerUrl]);
  }

  #openStorage(): Promise<OpenedStorage> {
    const { clock, name } = this.#machine;
    const { random } = this.#options;
    const { joins } = this.#world;
    const join = async (isNew: boolean): Promise<Bootstrap> =>
      isNew && joins
        ? joins.join(this.#machine, this.#timers, [this.#ownFiles, dataDirectory])
        : { ...this.#options.bootstrap, initialCluster: undefined };
    const bootstrap = joins === undefined ? this.#options.bootstrap : join;
    const { segmentBytes, commitIntervalMillis, ...store } = this.#world.plan.machine;
    const logger = this.#world.story.logger(name);
    const timers = this.#timers;
    const fileSystem = this.#ownFiles;
    const onFailure = (error: unknown): void => this.#fail(error);
    return openSimStorage(
      { dataDirectory, walDirectory: undefined, bootstrap },
      {
        fileSystem,
        clock,
        timers,
        random,
        logger,
        onFailure,
        segmentBytes,
        commitIntervalMillis,
        store,
      },
    );
  }

  #assemble(storage: OpenedStorage, member: Member): Parts {
    const { plan, story, clients } = this.#world;
    const { clock, name, address } = this.#machine;
    const timers = this.#timers;
    const logger = story.logger(name);
    const context = this.#contextOf(member);
    const streams = new OpenStreams(context);
    const methods = createMethods(context, streams);
    const server = clients.serve(address, {
      ...{ methods, clock, timers, writeBufferBytes: plan.machine.writeBufferBytes },
      deliver: (callback) => timers.run(callback),
      onHandlerError: (path, error) => {
        this.#world.fail(new Error(`handler of ${path} throws`, { cause: error }));
      },
    });
    const clientUrls = [`http://${address}`];
    const own = { name: this.#world.joins?.names.get(this.#machine) ?? name, clientUrls };
    const publisher = new Publisher(member, own, { timers, logger });
    const target = {
      get isLeader() {
        return member.isLeader;
      },
      get currentRevision() {
        return member.state.store.currentRevision;
      },
      compact: (revision: number) => compactThroughLog(context, revision),
    };
    const { autoCompaction } = plan.machine;
    const compactor = new AutoCompactor(autoCompaction, target, { clock, timers, logger });
    // No doctor examines the simulated store, so no deletion is a finding.
    const reclaimer =
      autoCompaction.mode === "off"
        ? undefined
        : new SpaceReclaimer(context, async () => undefined);
    const stopAdmitting = this.#world.joins?.serve(this.#machine, timers, member);
    return {
      member,
      storage,
      methods,
      server,
      publisher,
      compactor,
      reclaimer,
      streams,
      stopAdmitting,
    };
  }

  #createMember(storage: OpenedStorage): Member {
    const { plan, story, observer, peers } = this.#world;
    const machine = this.#machine;
    const { clock, name } = machine;
    const timers = this.#timers;
    const { random, onEnd } = this.#options;
    return new Member(plan.timing, {
      ...{ clock, timers, random, storage, logger: story.logger(name), meter: noopMemberMeter },
      createTransport: (handler) =>
        peers.join(this.memberId, handler, {
          peerUrl: machine.peerUrl,
          deliver: (callback) => timers.run(callback),
          isPaused: () => timers.isPaused,
          monotonicMillis: () => clock.monotonicMillis(),
          frameLeaves: (to, kind, payload) => {
            machine.noteEffect("frame");
            if (this.#isAlive) observer.frameLeaves(this, to, kind, payload);
          },
        }),
      onFatal: (error) => this.#fail(error),
      onRemoved: () => {
        if (this.#isAlive) onEnd(new RemovedError("removed from the cluster"));
      },
      observer: {
        onApplied: (entry, applied) => {
          if (this.#isAlive) observer.applied(this, entry, applied);
        },
        onRestored: () => {
          if (this.#isAlive) observer.restored(this);
        },
      },
    });
  }

  #contextOf(member: Member): ServiceContext {
    const { timing, machine } = this.#world.plan;
    const { clock, name } = this.#machine;
    const timers = this.#timers;
    const logger = this.#world.story.logger(name);
    return {
      ...{ member, clock, timers, logger, random: this.#options.random },
      headers: createHeaderEncoder(member),
      access: new Access(member, { clock, random: this.#options.random }, accessOptions),
      slices: new SliceScheduler(clock, timers),
      options: {
        snapshotSliceBytes: 1_000,
        snapshotPauseMillis: 1,
        requestBytesMax: 1.5 * 1024 * 1024,
        transactionOperationsMax: 128,
        quotaBytes: machine.quotaBytes === 0 ? undefined : machine.quotaBytes,
        heartbeatMillis: timing.tickMillis,
        electionTimeoutMillis: timing.tickMillis * timing.electionTicks,
        watchProgressMillis: 600_000,
        watchBufferBytes: machine.watchBufferBytes,
        version: "3.7.1",
      },
    };
  }

  #fail(error: unknown): void {
    if (this.#isAlive) this.#options.onEnd(error);
  }

  #measureHoldBack({ isLeader, isRestoring, state }: Member): void {
    const world = this.#world;
    const { nowMillis } = world.scheduler;
    const sinceMillis = this.#fullSinceMillis ?? nowMillis;
    world.heldBackMillis = Math.max(world.heldBackMillis, nowMillis - sinceMillis);
    const { stagedBytesMax } = world.plan.timing.limits;
    const isFull = isLeader && !isRestoring && state.store.backend.stagedBytes > stagedBytesMax;
    this.#fullSinceMillis = isFull ? sinceMillis : undefined;
  }

  #required(): Parts {
    if (this.#parts === undefined) throw new Error("Cannot use the process: it is still starting");
    return this.#parts;
  }
}

/** Passwords would take real time: certificates name the users. */
const accessOptions = {
  ...{ jwt: undefined, tokenTtlMillis: 300_000, bcryptCost: 4 },
  hasCertificateUsers: true,
};

/** A disk as one process sees it: once that has died, what it still asks for reaches nothing. */
function whileAlive(files: FileSystem, isAlive: () => boolean): FileSystem {
  return new Proxy(files, {
    get: (_, name) => {
      const method: unknown = Reflect.get(files, name);
      if (typeof method !== "function") return method;
      return (...asked: readonly unknown[]): unknown =>
        isAlive() ? Reflect.apply(method, files, asked) : Promise.reject(new SimCrashedError());
    },
  });
}

/** Why a process ends whose member was removed from the cluster. */
export class RemovedError extends Error {
  override readonly name = "RemovedError";
}
