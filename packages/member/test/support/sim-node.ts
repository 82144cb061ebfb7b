import { noopLogger } from "@quorate/platform";
import type { Timer, Timers } from "@quorate/platform";
import { SimClock, SimFileSystem, SimTimers } from "../../../../test/support/sim/index.ts";
import type { SeededRandom, SimScheduler } from "../../../../test/support/sim/index.ts";
import { toMemberId, type MemberId } from "@quorate/raft";
import type { InitialCluster } from "@quorate/state-machine";
import { noopMemberMeter } from "../../../../test/support/noop-member-meter.ts";
import { openSimStorage } from "../../../../test/support/sim-storage.ts";
import { forceNewCluster } from "../../src/membership/force-new-cluster.ts";
import { Member } from "../../src/member.ts";
import type { MemberTiming } from "../../src/member-timing.ts";
import type { OpenedStorage } from "../../src/storage.ts";
import type { SimNetwork } from "./sim-network.ts";

/** What all nodes of a simulation share. */
export interface SimWorld {
  readonly scheduler: SimScheduler;
  readonly network: SimNetwork;
  readonly cluster: InitialCluster;
  readonly timing: MemberTiming;
  /** Something broke that would end a process. */
  readonly onFatal: (node: SimNode, error: unknown) => void;
}

/** Timers that die with their process. */
class LifeTimers implements Timers {
  readonly #inner: SimTimers;
  #isDead = false;

  constructor(scheduler: SimScheduler) {
    this.#inner = new SimTimers(scheduler);
  }

  setTimer(delayMillis: number, callback: () => void): Timer {
    return this.#inner.setTimer(delayMillis, () => {
      if (!this.#isDead) callback();
    });
  }

  setImmediate(callback: () => void): Timer {
    return this.setTimer(0, callback);
  }

  die(): void {
    this.#isDead = true;
    this.#inner.cancelAll();
  }
}

interface Life {
  readonly member: Member;
  readonly storage: OpenedStorage;
  readonly timers: LifeTimers;
}

/** One machine: its disk outlives its processes. */
export class SimNode {
  readonly id: MemberId;
  readonly files: SimFileSystem;
  readonly #world: SimWorld;
  readonly #random: SeededRandom;
  readonly #isNewcomer: boolean;
  #life: Life | undefined;
  /** A process has heard that it was removed. */
  isRemoved = false;
  /** Grows with each start; tells processes apart. */
  lives = 0;

  /** @param isNewcomer - Joins a cluster that exists, instead of being born with it. */
  constructor(id: bigint, world: SimWorld, random: SeededRandom, isNewcomer = false) {
    this.#isNewcomer = isNewcomer;
    this.id = toMemberId(id);
    this.#world = world;
    this.#random = random;
    const timers = new SimTimers(world.scheduler);
    this.files = new SimFileSystem({ random: random.split("disk"), timers });
  }

  /** The process; undefined while the machine is down. */
  get member(): Member | undefined {
    return this.#life?.member;
  }

  get wal(): OpenedStorage["wal"] | undefined {
    return this.#life?.storage.wal;
  }

  /**
   * Starts a process on the disk as it is.
   *
   * @param isNewClusterForced - Whether it goes on without the others.
   */
  async start(isNewClusterForced = false): Promise<Member> {
    const { scheduler, network, cluster, timing, onFatal } = this.#world;
    this.lives += 1;
    const life = this.lives;
    const timers = new LifeTimers(scheduler);
    const clock = new SimClock(scheduler);
    const random = this.#random.split(`life ${life}`);
    const fail = (error: unknown): void => {
      if (this.lives === life && this.#life !== undefined) onFatal(this, error);
    };
    const opened = await openSimStorage(
      {
        dataDirectory: "/data",
        walDirectory: undefined,
        bootstrap: {
          memberId: this.id,
          clusterId: cluster.clusterId,
          initialCluster: this.#isNewcomer ? undefined : cluster,
        },
      },
      {
        ...{ fileSystem: this.files, clock, timers, random, logger: noopLogger, onFailure: fail },
        ...{ segmentBytes: 16 * 1024, commitIntervalMillis: 300 },
      },
    );
    const storage = isNewClusterForced ? await forceNewCluster(opened) : opened;
    const member = new Member(timing, {
      ...{ clock, timers, random, storage, logger: noopLogger, meter: noopMemberMeter },
      createTransport: (handler) => network.join(this.id, handler),
      onFatal: fail,
      onRemoved: () => {
        this.isRemoved = true;
      },
    });
    this.#life = { member, storage, timers };
    member.start();
    return member;
  }

  /** Ends the process at once; with `power`, what the disk had not synced suffers, too. */
  crash(power: boolean): void {
    const life = this.#life;
    this.#life = undefined;
    life?.timers.die();
    this.#world.network.leave(this.id);
    if (power) this.files.crash();
    else this.files.killProcess();
  }

  /** Ends the process in order. */
  async close(): Promise<void> {
    const life = this.#life;
    if (life === undefined) return;
    await life.member.close();
    await life.storage.close();
    this.#life = undefined;
    life.timers.die();
  }
}
