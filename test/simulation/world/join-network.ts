/**
 * `--join` in a simulated cluster: the real `Joiner` and `Admission`, with their requests on the
 * paths of the peer network. A simulated machine is one disk with one id, so a member that loses
 * its disk, or moves its data aside, returns as another machine with the same name and address.
 */
import {
  Admission,
  type AskPeer,
  type Bootstrap,
  isRebuildDue,
  Joiner,
  JoinRecord,
  type JoinRequest,
  type JoinResponse,
  type Member,
} from "@quorate/member";
import type { FileSystem } from "@quorate/platform";
import { check } from "../checkers/check-failure.ts";
import { drawDelay } from "./link-faults.ts";
import type { Machine } from "./machine.ts";
import type { ProcessTimers } from "./process-timers.ts";
import type { World } from "./world.ts";

/** The process that listens at a peer URL. */
interface Listener {
  readonly machine: Machine;
  readonly process: Machine["process"];
  readonly timers: ProcessTimers;
  readonly respond: (request: JoinRequest) => JoinResponse | undefined;
}

const timeoutMillis = 10_000;
/** How often members dial a peer that they miss. */
const dialMillis = 200;

/** Carries the requests of `--join`, and checks that they never lead to a second cluster (M7). */
export class JoinNetwork {
  /** The `--name` of machines that are not named after their place. */
  readonly names: Map<Machine, string> = new Map();
  /** The cluster of the first member that started. */
  clusterId: bigint | undefined;
  readonly #world: World;
  readonly #listeners = new Map<string, Listener>();

  constructor(world: World) {
    this.#world = world;
  }

  /** Runs the joiner of a process whose disk has no log. */
  async join(
    machine: Machine,
    timers: ProcessTimers,
    record: [FileSystem, string],
  ): Promise<Bootstrap> {
    const world = this.#world;
    const { clock, memberId, peerUrl } = machine;
    const joinUrls = Array.from({ length: world.plan.joinListed ?? 0 }, (_, at) =>
      world.peerUrlOf(at),
    );
    const joiner = new Joiner(
      { name: this.names.get(machine) ?? machine.name, peerUrls: [peerUrl], joinUrls },
      {
        ...{ clock, timers, logger: world.story.logger(machine.name) },
        ...{ record: new JoinRecord(...record), drawId: () => memberId },
        ask: this.#askerOf(machine, timers),
      },
    );
    this.#listen(machine, timers, (request) => joiner.respond(request));
    let dialling = timers.setTimer(dialMillis, function dial() {
      for (const other of world.machines) {
        const isMissed = other.running?.state.members.members.some(({ peerUrls }) =>
          peerUrls.includes(peerUrl),
        );
        const isHeard =
          other.running?.isPaused === false && world.peers.isOpen(other.memberId, memberId);
        if (isMissed === true && isHeard) joiner.handleDialled([other.peerUrl]);
      }
      dialling = timers.setTimer(dialMillis, dial);
    });
    return joiner.run().finally(() => dialling.cancel());
  }

  /** Lets a member admit newcomers, and rebuild itself when it is overruled. @returns Ends both */
  serve(machine: Machine, timers: ProcessTimers, member: Member): () => void {
    const world = this.#world;
    const { clock, name } = machine;
    this.clusterId ??= member.clusterId;
    check(
      member.clusterId === this.clusterId,
      "M7",
      () => `${name} has started in a second cluster`,
    );
    world.coverage.checked("M7");
    const ask = this.#askerOf(machine, timers);
    const admission = new Admission(member, {
      clock,
      timers,
      ask,
      logger: world.story.logger(name),
    });
    this.#listen(machine, timers, (request) => admission.respond(request));
    let watching = timers.setTimer(1_000, function watch() {
      if (!isRebuildDue(member)) watching = timers.setTimer(1_000, watch);
      else world.scheduler.schedule(0, () => machine.isRetired || world.joins?.loseDisk(machine));
    });
    return () => {
      watching.cancel();
      admission.close();
    };
  }

  /** Ends a machine, and starts an empty one in its place, or at another address under its name. */
  loseDisk(lost: Machine, place: number = lost.place): Machine {
    lost.retire();
    this.#world.trace(`${lost.name} loses its disk`);
    return this.add(place, this.names.get(lost) ?? lost.name);
  }

  /** Starts an empty machine. */
  add(place: number, name: string): Machine {
    const world = this.#world;
    const memberId = world.random.split(`id ${world.machines.length}`).nextBigUint64();
    const machine = world.addMachine({ memberId, isFirst: false, place });
    this.names.set(machine, name);
    machine.start();
    return machine;
  }

  #listen(machine: Machine, timers: ProcessTimers, respond: Listener["respond"]): void {
    this.#listeners.set(machine.peerUrl, { machine, process: machine.process, timers, respond });
  }

  #askerOf(from: Machine, timers: ProcessTimers): AskPeer {
    const { peers, scheduler } = this.#world;
    const carry = (one: Machine, other: Machine, arrive: () => void): void => {
      const { faults, random } = peers.path(one.memberId, other.memberId);
      scheduler.schedule(drawDelay(faults, random), () => {
        if (peers.isOpen(one.memberId, other.memberId)) arrive();
      });
    };
    return (url, request) =>
      new Promise((resolve, reject) => {
        const timer = timers.setTimer(timeoutMillis, () => reject(new Error("no response")));
        const settle = (response: JoinResponse | undefined): void =>
          timers.run(() => {
            timer.cancel();
            if (response === undefined) reject(new Error("connection refused"));
            else resolve(response);
          });
        const listener = this.#listeners.get(url);
        if (listener?.process?.isAlive !== true) {
          settle(undefined);
          return;
        }
        carry(from, listener.machine, () =>
          listener.timers.run(() => {
            const response = listener.respond(request);
            carry(listener.machine, from, () => settle(response));
          }),
        );
      });
  }
}
