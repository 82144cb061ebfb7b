/**
 * One machine of the cluster: its disk and its clock outlive its processes. A process that has died
 * may go on computing in a promise that nobody can take back, but nothing of it has an effect: its
 * timers, its connections and its file handles are dead.
 */
import {
  type CrashDamage,
  type SeededRandom,
  SimClock,
  SimFileSystem,
  SimTimers,
} from "../../support/sim/index.ts";
import { toMemberId, type MemberId } from "@quorate/raft";
import type { Bootstrap } from "@quorate/server";
import { Disk } from "./disk.ts";
import { MemberProcess } from "./member-process.ts";
import type { World } from "./world.ts";

/** What leaves a machine: a frame for a peer, or an answer for a client. */
type Effect = "frame" | "answer";

/** Something that happens at the n-th effect of a machine. */
interface ArmedEffect {
  readonly effect: Effect;
  countdown: number;
  readonly strike: () => void;
}

export class Machine {
  readonly memberId: MemberId;
  readonly name: string;
  /** The machine's index among the addresses of the run, from 0. */
  readonly place: number;
  readonly files: SimFileSystem;
  readonly disk: Disk;
  readonly clock: SimClock;
  /** Whether its disk has lost or changed something, so that its member may refuse to go on. */
  isDoubtful = false;
  /** Whether it holds writes that a majority has lost, so that its member may stop to keep them. */
  isLastCopy = false;
  /** Removed from the cluster: it never starts again, though its process may run on. */
  isRetired = false;
  /** Why its member refuses to go on with this disk: names of errors, the outermost first. */
  refusal: string | undefined;
  /** Whether it has ever known the members, to whom it could announce another address. */
  hasKnownMembers: boolean;
  readonly #world: World;
  readonly #random: SeededRandom;
  readonly #bootstrap: Bootstrap;
  readonly #armed = new Set<ArmedEffect>();
  #process: MemberProcess | undefined;
  #lives = 0;
  #moves = 0;
  /** Held down by this many faults; it starts when none is left. */
  #holds = 0;

  /** @param place - Among the machines of the run, from 0. */
  constructor(place: number, bootstrap: Bootstrap, world: World) {
    this.memberId = toMemberId(bootstrap.memberId);
    this.name = `m${place + 1}`;
    this.#bootstrap = bootstrap;
    this.hasKnownMembers = bootstrap.initialCluster !== undefined;
    this.place = place;
    this.#world = world;
    const random = world.random.split(`machine ${place}`);
    this.#random = random;
    this.clock = new SimClock(world.scheduler, { rate: world.drawRate(random) });
    const timers = new SimTimers(world.scheduler);
    this.files = new SimFileSystem({ random: random.split("disk"), timers });
    this.disk = new Disk(this.files, world.plan.machine.syncMillis, random.split("disk faults"));
  }

  /** The process; undefined while there is none. It may still be starting. */
  get process(): MemberProcess | undefined {
    return this.#process;
  }

  /** The process once it takes part. */
  get running(): MemberProcess | undefined {
    return this.#process?.member === undefined ? undefined : this.#process;
  }

  /** Where clients find it. */
  get address(): string {
    return `${this.name}:2379`;
  }

  /** Where the members find a process that starts now. */
  get peerUrl(): string {
    return this.#world.peerUrlOf(this.place, this.#moves);
  }

  /** Whether it has another address than it began with. */
  get hasMoved(): boolean {
    return this.#moves > 0;
  }

  /** Whether the member has refused to go on with this disk, which must then be replaced. */
  get isRefused(): boolean {
    return this.refusal !== undefined;
  }

  /** Whether a fault keeps it down. */
  get isHeld(): boolean {
    return this.#holds > 0;
  }

  /** Whether the process has heard from a leader. */
  isSettled(): boolean {
    return this.running?.member?.leader !== undefined;
  }

  /** Starts a process unless there is one, or a fault holds the machine down. */
  start(): void {
    if (this.#process !== undefined || this.isHeld || this.isRetired || this.isRefused) return;
    this.#lives += 1;
    const process = new MemberProcess(this, this.#world, {
      ...{ life: this.#lives, bootstrap: this.#bootstrap },
      random: this.#random.split(`life ${this.#lives}`),
      onEnd: (error) => this.#handleEnd(process, error),
    });
    this.#process = process;
    this.#world.trace(`${this.name} starts, life ${this.#lives}`);
    process.start();
  }

  /** Keeps the machine down until {@link Machine.release}. */
  hold(): void {
    this.#holds += 1;
  }

  /** Ends one {@link Machine.hold} and starts the process when it was the last. */
  release(): void {
    this.#holds = Math.max(0, this.#holds - 1);
    this.start();
  }

  /** Ends all holds. */
  releaseAll(): void {
    this.#holds = 0;
    this.start();
  }

  /** Ends the process; the disk is left to somebody else. */
  loseProcess(how: "power" | "kill"): void {
    const process = this.#process;
    this.#process = undefined;
    process?.die(how);
    if (process !== undefined) this.#world.trace(`${this.name} ${how}`);
  }

  /** Ends the process at once. With power loss what was not synced suffers. */
  crash(how: "power" | "kill", damage: CrashDamage = "random"): void {
    this.loseProcess(how);
    if (how === "power") this.files.crash(damage);
    else this.files.killProcess();
  }

  /** Ends the process in order; resolves when it has ended, or has died on the way. */
  async close(): Promise<void> {
    const process = this.#process;
    if (process === undefined) return;
    try {
      await process.close();
    } catch (error) {
      this.#handleEnd(process, error);
    }
    if (this.#process !== process) return;
    this.#process = undefined;
    process.die("close");
    this.files.killProcess();
    // It may have been released meanwhile.
    this.start();
  }

  /** Gives the next process another address, as a container gets one. */
  move(): void {
    this.#moves += 1;
  }

  /** Switches the machine off for good. */
  retire(): void {
    this.isRetired = true;
    this.crash("kill");
  }

  /**
   * Strikes at an effect of the machine to come, after `countdown` others (D5). Returns what
   * disarms it.
   */
  arm(effect: Effect, countdown: number, strike: () => void): () => void {
    const armed = { effect, countdown, strike };
    this.#armed.add(armed);
    return () => this.#armed.delete(armed);
  }

  /** An effect is about to leave the machine; it may be dead afterwards. */
  noteEffect(effect: Effect): void {
    for (const armed of [...this.#armed].filter((one) => one.effect === effect)) {
      armed.countdown -= 1;
      if (armed.countdown >= 0) continue;
      this.#armed.delete(armed);
      armed.strike();
    }
  }

  #handleEnd(process: MemberProcess, error: unknown): void {
    if (this.#process !== process) return;
    this.#world.trace(`${this.name} ends: ${describeError(error)}`);
    this.crash("kill");
    const names = namesOf(error);
    const isKeeping = this.isLastCopy && names.includes("LastCopyError");
    if (isKeeping || (this.isDoubtful && names.some((name) => refusals.test(name)))) {
      this.refusal = names.join(": ");
    } else this.#world.processEnded(this, error);
  }
}

/** Errors by which a member says that its disk is not to be trusted (B6, B7, B16). */
const refusals =
  /^(Wal.*|SnapshotCorrupt|Storage|StaleDirectory|StoreCorrupt|Backend(Failed|ForeignFile))Error$/;

/** Names of an error and of its causes. */
function namesOf(error: unknown): readonly string[] {
  return error instanceof Error ? [error.name, ...namesOf(error.cause)] : [];
}

/** Message of an error and of its causes. */
export function describeError(error: unknown): string {
  if (!(error instanceof Error)) return String(error);
  const { cause } = error;
  return cause === undefined ? error.message : `${error.message}: ${describeError(cause)}`;
}
