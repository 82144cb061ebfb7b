import type { KeyValue } from "@quorate/client";

import type { Session } from "./session.ts";
import { StrayKeys } from "./stray-keys.ts";

/** A key that one task uses. @internal */
export interface Claim {
  readonly key: string;
  /** Whether no other task can have used the key since. */
  isClaimed(): boolean;
  /** Says that the key is gone from the store, so that another task may use it. Idempotent. */
  free(): void;
}

const bySession = new WeakMap<Session, SessionPlaces>();

/**
 * The keys that the tasks of this process have in queues, for one session.
 *
 * The first task uses etcd's key. Tasks that come while it is in use get keys of their own, so that
 * the store orders them like any other waiters:
 *
 *   jobs/694d77aa9e38260f            the first task
 *   jobs/1x3k9z-1@694d77aa9e38260f   the second; `1x3k9z` tells this process from an earlier one
 * @internal
 */
export class SessionPlaces {
  readonly strays: StrayKeys;
  readonly #session: Session;
  readonly #leaseHex: string;
  readonly #claims = new Map<string, Claim>();
  /** Keys of an earlier process that this one has taken over. */
  readonly #resumed = new Set<string>();
  /** The keys of candidacies whose first key has become a stray, by the election's name. */
  readonly #candidacies = new Map<string, string>();
  #tag: string | undefined;
  #count = 0;

  private constructor(session: Session) {
    this.#session = session;
    this.strays = new StrayKeys(session);
    this.#leaseHex = session.leaseId.toString(16);
  }

  static of(session: Session): SessionPlaces {
    return bySession.getOrInsertComputed(session, () => new SessionPlaces(session));
  }

  /** The key of the session's first place in a queue. */
  firstKey(name: string): string {
    return `${name}/${this.#leaseHex}`;
  }

  /** Chooses a key in a queue that no other task uses. */
  claim(name: string): Claim {
    const first = this.firstKey(name);
    const isFree = !this.#claims.has(first) && !this.strays.has(first);
    return this.#add(isFree ? first : this.#furtherKey(name));
  }

  /**
   * The one key of the session's candidacy. All tasks get the same, so the store refuses a second
   * one.
   */
  claimCandidacy(name: string): Claim {
    let key = this.#candidacies.get(name) ?? this.firstKey(name);
    if (this.strays.has(key)) this.#candidacies.set(name, (key = this.#furtherKey(name)));
    return { key, isClaimed: () => false, free: () => undefined };
  }

  isClaimed(key: string): boolean {
    return this.#claims.has(key);
  }

  /** Takes over a key that exists. */
  resume(key: string): Claim {
    this.#resumed.add(key);
    return this.#claims.get(key) ?? this.#add(key);
  }

  /** Whether a pair is a place of this session in a queue. */
  isPlace(name: string, pair: KeyValue): boolean {
    const rest = pair.keyText().slice(name.length + 1);
    return pair.lease === this.#session.leaseId && rest.replace(/^\w+-\d+@/, "") === this.#leaseHex;
  }

  /**
   * Whether a pair is a further place that an earlier process with this session has left behind.
   */
  isLeftBehind(pair: KeyValue): boolean {
    if (pair.lease !== this.#session.leaseId) return false;
    const key = pair.keyText();
    const tag = /\/(\w+)-\d+@-?[\da-f]+$/.exec(key)?.[1];
    return tag !== undefined && tag !== this.#tag && !this.#resumed.has(key);
  }

  #furtherKey(name: string): string {
    this.#tag ??= (this.#session.client.runtime.random.nextBigUint64() >> 24n).toString(36);
    this.#count += 1;
    return `${name}/${this.#tag}-${this.#count}@${this.#leaseHex}`;
  }

  #add(key: string): Claim {
    const isClaimed = (): boolean => this.#claims.get(key) === claim;
    const free = (): void => {
      if (isClaimed()) this.#claims.delete(key);
    };
    const claim = { key, isClaimed, free };
    this.#claims.set(key, claim);
    return claim;
  }
}

/**
 * Whether a key with this lease is a place in the queue of a lock or an election, of any client.
 */
export function isPlaceInQueue(key: string, lease: bigint): boolean {
  if (lease === 0n) return false;
  const name = key.split(/[/@]/).at(-1);
  // Go's client writes a negative id with its sign, and a member's lock service without.
  return [lease, BigInt.asUintN(64, lease)].some((id) => id.toString(16) === name);
}
