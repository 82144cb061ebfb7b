/** The faults of a plan, as data, and how they are drawn. */
import type { SeededRandom } from "../../support/sim/index.ts";

/** Kinds of faults: how often each is taken compared with the others, and the fewest members. */
const kinds = {
  /** kill -9, or the power goes; the process starts again in the end (B1, B2). */
  crash: [4, 1],
  /** The same, at the n-th effect of its process from then on. */
  "crash-at-effect": [6, 1],
  /** The power of all machines goes at once (C6). */
  "crash-all": [1, 1],
  /** Stopped in order and started again: an upgrade, a reboot. */
  restart: [2, 1],
  /** Killed, and started again with its data at another address: a container gets a new one. */
  move: [2, 2],
  /** SIGSTOP and SIGCONT (B12). */
  pause: [3, 1],
  /** A client's machine stops. */
  "pause-client": [3, 1],
  /** A healthy leader gives up, for no reason and without an heir (D6). */
  "step-down": [2, 2],
  /** The wall clock jumps (B13). */
  "clock-jump": [2, 1],
  /** No link of a machine works (B8). */
  isolate: [3, 2],
  /** Machines fall into two groups (B8); in half of the cases one machine reaches both (B9). */
  split: [3, 2],
  /** Links of a machine are silent in one direction, all or one of them (B9, C18). */
  "one-way": [3, 2],
  /** Links of a machine come and go (B9). */
  flap: [1, 2],
  /** Nothing moves on the links of a machine, and nothing is lost. */
  clog: [2, 2],
  /** Connections between members break (B10). */
  reset: [3, 2],
  /** Connections between members are dead, and nobody is told (B10). */
  "half-open": [2, 2],
  /** Loss, duplication and disorder of the messages of consensus, and slow links (B10). */
  "bad-links": [2, 2],
  /** Clients of a machine are cut off. */
  "cut-clients": [2, 1],
  /** The connections of a machine's clients break. */
  "reset-clients": [3, 1],
  /** The connections of a machine's clients are dead, and nobody is told (B10). */
  "half-open-clients": [2, 1],
  /** Syncs take long, or reads and all else that a process waits for as well (B11). */
  "slow-disk": [2, 1],
  /** An operation on the disk fails, a write in part done (B3, B4, B5). */
  "disk-error": [7, 1],
  /** The disk is full (B5). */
  "full-disk": [1, 1],
  /** The store writes what it has before its time (D6). */
  "early-flush": [2, 1],
  /** Syncs say yes and do nothing, then the power goes. */
  "lying-sync": [1, 3],
  /** A write says yes and does nothing, or goes elsewhere; some time later the process ends. */
  "lost-write": [1, 3],
  /** A process is killed, and a read of the next one comes back with a wrong bit (B4). */
  "read-flip": [1, 3],
  /** A bit of the log or the store flips while the process is down (B6, B7). */
  "bit-flip": [1, 3],
  /** The disk is put back to what it was some time ago (B16). */
  "stale-copy": [1, 3],
  /** The disk is lost; the member is removed and a new one added in its place. */
  wipe: [1, 3],
  /** Leadership is handed over (B17). */
  transfer: [3, 2],
  /** A learner joins, catches up and is promoted, unless it is to stay one (B15). */
  "add-member": [2, 1],
  /** A member is removed, and its machine runs on until it hears of it (B15, M3). */
  "remove-member": [2, 3],
  /**
   * A member gets a small share of a processor. Drawn apart from the others: see `withSlowMembers`.
   */
  slow: [0, 1],
  /** The same happens to all members at once. */
  "slow-all": [0, 1],
} as const satisfies Record<string, readonly [weight: number, membersMin: number]>;

/** What tells faults apart. */
export type FaultKind = keyof typeof kinds;

/** All kinds. */
export const faultKinds: readonly FaultKind[] = Object.keys(kinds).map(toFaultKind);

/** One fault. Each is whole in itself: leaving one out of a plan leaves the others as they are. */
export interface Fault {
  readonly kind: FaultKind;
  /** Virtual milliseconds from the start of the safety phase. */
  readonly atMillis: number;
  /** How long it lasts, if it does. */
  readonly forMillis: number;
  /** Whom it strikes: the leader of that moment, or a machine by its place (taken modulo). */
  readonly target: "leader" | number;
  /** What the rest of it is drawn from, such as the step at which a process dies. */
  readonly seed: number;
}

/** What the faults of a plan must fit into. */
export interface FaultFrame {
  readonly members: number;
  readonly faultyMillis: number;
  /** Mean time between two faults. */
  readonly gapMillis: number;
  /** Least time that a fault lasts. @default 0 */
  readonly lastMillis?: number;
  /** Kinds to take from, more often named ones more often. */
  readonly kinds: readonly FaultKind[];
}

/** Draws which kinds exist in a run, and how often each is taken compared with the others (D7). */
export function drawFaultKinds(random: SeededRandom): readonly FaultKind[] {
  const share = random.pick([0, 0.15, 0.3, 0.3, 0.5, 0.8]);
  return faultKinds
    .filter(() => random.chance(share))
    .flatMap((kind) => Array.from({ length: kinds[kind][0] }, () => kind));
}

/** Draws the faults of a plan, in order of time. */
export function drawFaults(random: SeededRandom, frame: FaultFrame): readonly Fault[] {
  const { members, faultyMillis, gapMillis, lastMillis = 0 } = frame;
  const possible = frame.kinds.filter((kind) => members >= kinds[kind][1]);
  const faults: Fault[] = [];
  let atMillis = random.nextInt(gapMillis * 2);
  while (possible.length > 0 && atMillis < faultyMillis) {
    // Around the times that matter: a round trip, an election, a lease, a client's patience.
    const most = random.pick([100, 1_000, 1_000, 4_000, 4_000, 12_000, 60_000]);
    faults.push({
      ...{ kind: random.pick(possible), atMillis },
      forMillis: lastMillis + 1 + random.nextInt(most),
      target: random.chance(0.4) ? "leader" : random.nextInt(members),
      seed: random.nextInt(2 ** 30),
    });
    atMillis += 1 + random.nextInt(gapMillis * 2);
  }
  return faults;
}

/** The names of a list are its own. */
function toFaultKind(name: string): FaultKind {
  return name as FaultKind;
}
