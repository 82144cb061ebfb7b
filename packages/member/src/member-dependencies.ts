import type { Runtime, Tracing } from "@quorate/platform";
import type { Entry } from "@quorate/raft";
import type { AppliedEntry } from "@quorate/state-machine";
import type { MemberMeter } from "./member-meter.ts";
import type { PeerHandler, PeerTransport } from "./peer-transport.ts";
import type { OpenedStorage } from "./storage.ts";

/** What a member is given: time, chance, disk and network. */
export interface MemberDependencies extends Runtime {
  readonly meter: MemberMeter;
  /** @default no spans */
  readonly tracing?: Tracing | undefined;
  readonly storage: OpenedStorage;
  readonly createTransport: (handler: PeerHandler) => PeerTransport;
  /** Something failed after which this member can no longer be trusted: end the process. */
  readonly onFatal: (error: unknown) => void;
  /** This member was removed from its cluster. */
  readonly onRemoved: () => void;
  /** Sees what is applied before any caller gets an answer; for simulators. @default none */
  readonly observer?: MemberObserver;
}

export interface MemberObserver {
  /** An entry was applied to the state. */
  onApplied(entry: Entry, applied: AppliedEntry): void;
  /** A received snapshot replaced the state. */
  onRestored(): void;
}
