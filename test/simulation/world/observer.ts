/** What can be seen of a simulated cluster from outside; checkers implement it. */
import type { Entry, MemberId, RaftStatus } from "@quorate/raft";
import type { AppliedEntry, StateMachine } from "@quorate/state-machine";
import type { SimFileSystem } from "../../support/sim/index.ts";
import type { CallFrame } from "./client-connection.ts";

/** One life of a member's process, from its start to its end. */
export interface ObservedProcess {
  readonly memberId: MemberId;
  /** Grows with each start on this machine, from 1. */
  readonly life: number;
  /** The machine's disk; outlives the process. */
  readonly files: SimFileSystem;
  readonly dataDirectory: string;
  /** The replicated state as this process holds it. */
  readonly state: StateMachine;
  /** What its consensus knows now. O(members). */
  status(): RaftStatus;
  /** Whether it serves no clients because its data differ; undefined while it starts. */
  readonly isQuarantined?: boolean | undefined;
  /** Requests on their way through the log; undefined while it starts. */
  readonly pendingProposals?: number | undefined;
  /** The size of the pending proposals. */
  readonly pendingProposalBytes?: number | undefined;
  /** Linearizable reads that wait. */
  readonly pendingReads?: number | undefined;
  /** Bytes that wait for the one client of watches that is furthest behind. */
  readonly watchBufferedBytes?: number | undefined;
  /** False once it has crashed or closed: nothing that it does has an effect any more. */
  readonly isAlive: boolean;
}

/**
 * Called in the event in which things happen, before their effects reach anybody else. A checker
 * throws a `CheckFailure`; the run ends with it.
 */
export interface WorldObserver {
  /** A machine is there, with an empty disk. */
  machineAdded?(memberId: MemberId, files: SimFileSystem): void;
  /** A process has opened its disk and begins to take part. */
  started?(process: ObservedProcess): void;
  /**
   * A process ended: by a crash (power or kill), an orderly close, or because it refused to go on.
   */
  ended?(process: ObservedProcess, how: EndKind): void;
  /** A frame leaves a process for a peer: before any fault of the network. */
  frameLeaves?(process: ObservedProcess, to: MemberId, kind: number, payload: Uint8Array): void;
  /** A part of an answer leaves a member for a client that has called the method at a path. */
  answerLeaves?(memberId: MemberId, frame: CallFrame, path: string): void;
  /** A process has applied an entry; its state is that after the entry. */
  applied?(process: ObservedProcess, entry: Entry, applied: AppliedEntry): void;
  /** A process has replaced its state by a received snapshot. */
  restored?(process: ObservedProcess): void;
  /**
   * A linearizable read may be served from the state as it is now.
   *
   * @param floorIndex - The newest entry that any process had applied when the read was asked for.
   */
  readServed?(process: ObservedProcess, floorIndex: number): void;
  /** Role, term or leader changed as this process sees it. */
  softStateChanged?(process: ObservedProcess): void;
  /** Called after every event of the simulation in which a process ran. Must be cheap. */
  stepped?(process: ObservedProcess): void;
}

/** Why a process is no more. */
export type EndKind = "power" | "kill" | "close" | "fatal";

/**
 * One observer that tells several, in order. What one throws goes to `onFailure`, not into the code
 * that is observed, which might swallow it.
 */
export function tellAll(
  observers: readonly WorldObserver[],
  onFailure: (error: unknown) => void,
): Required<WorldObserver> {
  const tell = <Name extends keyof WorldObserver>(name: Name): Required<WorldObserver>[Name] => {
    const interested = observers.filter((observer) => observer[name] !== undefined);
    const tellEach = (...happened: readonly unknown[]): void => {
      for (const observer of interested) {
        try {
          toMethods(observer)[name]?.(...happened);
        } catch (error) {
          onFailure(error);
        }
      }
    };
    return tellEach;
  };
  return {
    machineAdded: tell("machineAdded"),
    started: tell("started"),
    ended: tell("ended"),
    frameLeaves: tell("frameLeaves"),
    answerLeaves: tell("answerLeaves"),
    applied: tell("applied"),
    restored: tell("restored"),
    readServed: tell("readServed"),
    softStateChanged: tell("softStateChanged"),
    stepped: tell("stepped"),
  };
}

/** What is told fits those who hear it: both are of one name. */
function toMethods(observer: WorldObserver): Partial<Record<string, (...told: unknown[]) => void>> {
  return observer as Partial<Record<string, (...told: unknown[]) => void>>;
}
