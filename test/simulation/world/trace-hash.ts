import type { SimFileSystem, SimScheduler } from "../../support/sim/index.ts";
import type { Entry, MemberId } from "@quorate/raft";
import type { CallFrame } from "./client-connection.ts";
import type { ObservedProcess, WorldObserver } from "./observer.ts";

/**
 * A digest of what a run does, in order: two runs of one seed must have the same (D2). In it are
 * how much leaves members for each other and for clients, what they write, sync and apply, and
 * when: whatever differs shows in that soon. Cheap, for every event counts.
 */
export class TraceHash implements WorldObserver {
  readonly #nowMillis: () => number;
  #hash = 0x811c9dc5;

  /** @param nowMillis - Virtual time. */
  constructor(nowMillis: () => number) {
    this.#nowMillis = nowMillis;
  }

  machineAdded(_: MemberId, files: SimFileSystem): void {
    files.addObserver({
      written: (_path, position, bytes) => this.#add(1, position, bytes),
      synced: () => this.#add(2, 0),
      directorySynced: () => this.#add(3, 0),
      crashed: () => this.#add(4, 0),
    });
  }

  started({ life }: ObservedProcess): void {
    this.#add(5, life);
  }

  frameLeaves(_: ObservedProcess, _to: MemberId, kind: number, payload: Uint8Array): void {
    this.#add(6, kind, payload);
  }

  answerLeaves(_: MemberId, frame: CallFrame): void {
    this.#add(7, frame.call, frame.kind === "data" ? frame.message : undefined);
  }

  applied(_: ObservedProcess, { index, data }: Entry): void {
    this.#add(8, index, data);
  }

  /** The digest in hex, with the scheduler's count of events. */
  digest({ executed }: SimScheduler): string {
    this.#add(9, executed);
    return (this.#hash >>> 0).toString(16).padStart(8, "0");
  }

  /** FNV-1a, with the time in nanoseconds: the same at another moment is something else. */
  #add(kind: number, value: number, bytes?: Uint8Array): void {
    const nanos = this.#nowMillis() * 1e6;
    for (const each of [kind, value, nanos, bytes?.length ?? 0, bytes?.at(-1) ?? 0]) {
      this.#hash = Math.imul(this.#hash ^ each, 0x01000193);
    }
  }
}
