/** How an instance or a router talks to instances. `http-peers.ts` does it over HTTP. */
import type { Receipt, Refusal, Revisions, RoutedPart } from "../model/routed-part.ts";
import type { Position } from "../storage/entry.ts";
import type { SavedWatermarks } from "../storage/saved-senders.ts";
import type { TransferredState } from "../storage/saved-state.ts";

/** An instance that is called. Its shard set decides which permission the caller needs. */
export interface Peer {
  readonly url: string;
  readonly shardSet: number;
}

/** An open connection, which keeps the order in each direction. */
export interface Connection<Out, In> {
  write(message: Out): void;
  /** Ends or throws when the connection is lost. */
  readonly messages: AsyncIterable<In>;
}

/** Where a follower's log ends. */
export interface Report extends Position {
  readonly replica: string;
  /** The follower's `Log.written` and `Log.synced`. */
  readonly written: number;
  readonly synced: number;
}

/**
 * What a follower says. It begins with `hello`, and sends `confirm` only once its log is the
 * leader's.
 */
export type FollowerMessage =
  /** `leaderTerm` and `shardSet` identify the leader that the follower wants to follow. */
  | ({
      readonly kind: "hello";
      readonly leaderTerm: number;
      readonly shardSet?: number;
      /** The follower's `logVersion`. */
      readonly version?: number;
    } & Report)
  | ({ readonly kind: "confirm" } & Report)
  | { readonly kind: "revisions"; readonly revisions: Revisions }
  | { readonly kind: "waiting" };

/**
 * What a leader says: a copy of its state if the follower needs one, and then entries and
 * heartbeats.
 */
export type LeaderMessage =
  | { readonly kind: "waiting" }
  | { readonly kind: "state"; readonly encoded: Uint8Array }
  | { readonly kind: "copied" }
  | { readonly kind: "entry"; readonly encoded: Uint8Array }
  | {
      readonly kind: "heartbeat";
      /** No follower needs the entries up to this index any more. */
      readonly baseIndex: number;
      readonly logMillis?: number | undefined;
      readonly watermarks?: SavedWatermarks | undefined;
    }
  | { readonly kind: "refused"; readonly reason: string };

/** Each connection and each read lasts until its signal aborts. */
export interface Peers {
  /** Opens a connection for parts. The instance responds to each, in their order. */
  connect(peer: Peer, signal: AbortSignal): Promise<Connection<RoutedPart, Receipt | Refusal>>;
  /** Opens a connection to a leader's log. Messages that arrive together are yielded together. */
  follow(
    peer: Peer,
    signal: AbortSignal,
  ): Promise<Connection<FollowerMessage, readonly LeaderMessage[]>>;
  /** Reads what `Replica.serve` streams there. */
  fetch(peer: Peer, query: StateQuery, signal: AbortSignal): AsyncIterable<TransferredState>;
}

/** A part of an instance's state that others ask for. */
export type StateQuery =
  | { readonly kind: "state" }
  /**
   * The types of metrics, and the series that budgets have admitted: all, or the pass-through
   * series that came without a router.
   */
  | { readonly kind: "places"; readonly places: "all" | "direct" }
  /** The results of the window after `afterMillis`, if it was the last before a move of shards. */
  | { readonly kind: "last results"; readonly windowMillis: number; readonly afterMillis: number };
