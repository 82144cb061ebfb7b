/**
 * The hosts of one `--join` list and the network between them. They may be in any number of
 * clusters.
 */
import { SeededRandom, SimClock, SimScheduler, SimTimers } from "../../support/sim/index.ts";
import type { MemberId } from "@quorate/raft";
import type { Coverage } from "../coverage.ts";
import type { Plan } from "../plan/plan.ts";
import { drawDelay } from "../world/link-faults.ts";
import { describeError } from "../world/machine.ts";
import { allPaths, PeerNetwork } from "../world/peer-network.ts";
import { Story } from "../world/story.ts";
import { TraceHash } from "../world/trace-hash.ts";
import type { WorldOptions } from "../world/world.ts";
import type { Disasters } from "./draw-disasters.ts";
import { Host } from "./host.ts";
import type { HostProcess, Listener } from "./host-process.ts";
import { Judge } from "./judge.ts";

/** How long a real process waits for the response of a peer. */
const responseMillis = 10_000;

export class Site {
  readonly plan: Plan;
  readonly disasters: Disasters;
  readonly coverage: Coverage;
  readonly scheduler: SimScheduler = new SimScheduler();
  /** All hosts have the same time. */
  readonly clock: SimClock = new SimClock(this.scheduler);
  readonly timers: SimTimers = new SimTimers(this.scheduler);
  readonly traceHash: TraceHash = new TraceHash(() => this.scheduler.nowMillis);
  readonly random: SeededRandom;
  readonly story: Story;
  readonly peers: PeerNetwork;
  readonly hosts: readonly Host[];
  readonly judge: Judge = new Judge(this);
  /** What ended the run; undefined while all is well. */
  failure: unknown;
  readonly #delays: SeededRandom;
  readonly #hostsOfMembers = new Map<MemberId, Host>();
  /** Each partition, as the hosts of one side. */
  readonly #partitions = new Set<readonly Host[]>();
  /** When a partition between two hosts last ended. */
  readonly #healedAtMillis = new Map<string, number>();
  #uncut = (): void => undefined;

  constructor(plan: Plan, disasters: Disasters, coverage: Coverage, options: WorldOptions) {
    this.plan = plan;
    this.disasters = disasters;
    this.coverage = coverage;
    const { scheduler } = this;
    this.random = new SeededRandom(BigInt(plan.seed)).split("site");
    this.#delays = this.random.split("delays");
    this.story = new Story(() => scheduler.nowMillis, options.linesMax ?? 200, options.onLine);
    this.peers = new PeerNetwork({
      ...{ scheduler, coverage, random: this.random.split("peer network") },
      onFailure: (error) => this.fail(error),
    });
    this.hosts = Array.from({ length: plan.members }, (_, place) => new Host(place, this));
  }

  get nowMillis(): number {
    return this.scheduler.nowMillis;
  }

  /** Ends the run. */
  fail(error: unknown): void {
    if (this.failure !== undefined) return;
    this.failure = error;
    this.story.tell(`FAILS: ${describeError(error)}`);
  }

  /** Lets something run beside everything else. */
  spawn(work: Promise<unknown>): void {
    work.catch((error: unknown) => this.fail(error));
  }

  /** Resolves after virtual time. */
  wait(millis: number): Promise<undefined> {
    return new Promise((resolve) => {
      this.scheduler.schedule(millis, () => resolve(undefined));
    });
  }

  /** Resolves when something holds, or after a time. @returns Whether it holds */
  async until(holds: () => boolean, withinMillis: number): Promise<boolean> {
    const endMillis = this.nowMillis + withinMillis;
    while (!holds() && this.nowMillis < endMillis) await this.wait(100);
    return holds();
  }

  /** Drops all packets between some hosts and the others. @returns Ends it */
  partition(side: readonly Host[]): () => void {
    this.#partitions.add(side);
    this.#cut();
    return () => {
      this.#partitions.delete(side);
      for (const one of side) {
        for (const other of this.hosts.filter((each) => !side.includes(each)))
          this.#healedAtMillis.set(pairOf(one, other), this.nowMillis);
      }
      this.#cut();
    };
  }

  /** The time since which two hosts can reach each other; undefined if they cannot. */
  connectedSince(one: Host, other: Host): number | undefined {
    const isApart = [...this.#partitions].some(
      (side) => side.includes(one) !== side.includes(other),
    );
    return isApart ? undefined : (this.#healedAtMillis.get(pairOf(one, other)) ?? 0);
  }

  /** Notes where a member runs, since the network of members knows only ids. */
  place(memberId: MemberId, host: Host): void {
    this.#hostsOfMembers.set(memberId, host);
    this.#cut();
  }

  /** The host on which a member has run. */
  hostOf(memberId: MemberId): Host | undefined {
    return this.#hostsOfMembers.get(memberId);
  }

  /**
   * One request to a peer URL, on a connection of its own. @throws Error if there is no response
   */
  request<Response>(
    from: HostProcess,
    url: string,
    serve: (listener: Listener) => Response | Promise<Response> | undefined,
  ): Promise<Response> {
    const to = this.hosts.find(({ peerUrl }) => peerUrl === url);
    if (to === undefined) throw new Error(`Cannot find a host at ${url}`);
    const carry = (arrive: () => void): void => {
      this.scheduler.schedule(drawDelay(this.plan.network, this.#delays), () => {
        if (this.connectedSince(from.host, to) !== undefined && !to.isOff) arrive();
      });
    };
    return new Promise((resolve, reject) => {
      const timer = from.timers.setTimer(responseMillis, () => reject(new Error("no response")));
      const settle = (response: Response | undefined): void =>
        from.timers.run(() => {
          timer.cancel();
          if (response === undefined) reject(new Error("connection refused"));
          else resolve(response);
        });
      if (!from.isAlive) return;
      const respond = (): void => {
        const listener = to.process?.listener;
        const response = Promise.resolve(listener && serve(listener));
        this.spawn(response.then((each) => carry(() => settle(each))));
      };
      carry(() => (to.process?.timers.isPaused ? to.process.timers.run(respond) : respond()));
    });
  }

  #cut(): void {
    const uncut = this.#uncut;
    const paths = allPaths([...this.#hostsOfMembers.keys()]).filter(({ from, to }) => {
      const one = this.hostOf(from);
      const other = this.hostOf(to);
      return one && other && this.connectedSince(one, other) === undefined;
    });
    this.#uncut = this.peers.cut(paths);
    uncut();
  }
}

function pairOf(one: Host, other: Host): string {
  return [one.name, other.name].toSorted().join();
}
