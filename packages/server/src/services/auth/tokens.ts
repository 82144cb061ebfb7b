import { createHash } from "node:crypto";

import type { User } from "@quorate/api";
import type { Clock, Random } from "@quorate/platform";

/** Who makes a call. */
export interface Identity {
  readonly user: string;
  /**
   * The auth revision at which the identity was confirmed; see `Access.renew` for what voids it.
   */
  readonly authRevision: number;
}

/** The name under which members know a token: it cannot be used to sign in. */
export function hashOfToken(token: string): string {
  return createHash("sha256").update(token).digest("base64");
}

const passwordMarks = new WeakMap<User, string>();

/**
 * A text that changes with a user's password, even if the same one is set again. It does not help
 * to guess the password, because the salt of the stored hash stays secret.
 */
export function passwordMarkOf(user: User): string {
  return passwordMarks.getOrInsertComputed(user, ({ password }) =>
    createHash("sha256").update(password).digest().toString("base64url", 0, 16),
  );
}

/** Beyond this many tokens, a {@link TokenCache} starts anew. */
const maxCachedTokens = 10_000;

/**
 * What was found of valid tokens: hashing one or checking its signature takes longer than a read.
 */
export class TokenCache<T> {
  readonly #found = new Map<string, T>();

  /** @param find - Looks at a token that is not known; undefined if it is not valid. */
  get(token: string, find: (token: string) => T | undefined): T | undefined {
    const known = this.#found.get(token);
    if (known !== undefined) return known;
    const found = find(token);
    if (found === undefined) return undefined;
    if (this.#found.size >= maxCachedTokens) this.#found.clear();
    this.#found.set(token, found);
    return found;
  }
}

/** Part of a token's time that may pass before its use is noted. */
const unnotedShare = 0.01;

/**
 * Random tokens. All members get the hash of each through the log; none is on a disk, so a member
 * that has restarted asks its clients to sign in again.
 */
export class SimpleTokens {
  readonly #clock: Clock;
  readonly #random: Random;
  readonly #ttlMillis: number;
  /** The tokens by their hash, the most recently used last. */
  readonly #tokens = new Map<string, { readonly user: string; readonly untilMillis: number }>();
  readonly #hashes = new TokenCache<string>();

  /** @param ttlMillis - How long an unused token is valid. */
  constructor(clock: Clock, random: Random, ttlMillis: number) {
    this.#clock = clock;
    this.#random = random;
    this.#ttlMillis = ttlMillis;
  }

  /** A new token, which counts once it is added. */
  create(): string {
    const bytes = Buffer.alloc(24);
    for (let at = 0; at < bytes.length; at += 8)
      bytes.writeBigUInt64BE(this.#random.nextBigUint64(), at);
    return bytes.toString("base64url");
  }

  add(hash: string, user: string): void {
    const now = this.#clock.monotonicMillis();
    for (const [old, { untilMillis }] of this.#tokens) {
      if (untilMillis > now) break;
      this.#tokens.delete(old);
    }
    this.#tokens.delete(hash);
    this.#tokens.set(hash, { user, untilMillis: now + this.#ttlMillis });
  }

  /** Whose token this is, which is then valid for longer; undefined if it is not valid. */
  userOf(token: string): string | undefined {
    const hash = this.#hashes.get(token, (unknown) => {
      const made = hashOfToken(unknown);
      return this.#tokens.has(made) ? made : undefined;
    });
    const found = hash === undefined ? undefined : this.#tokens.get(hash);
    if (hash === undefined || found === undefined) return undefined;
    const leftMillis = found.untilMillis - this.#clock.monotonicMillis();
    if (leftMillis <= 0) return undefined;
    if (leftMillis < this.#ttlMillis * (1 - unnotedShare)) this.add(hash, found.user);
    return found.user;
  }

  /** Ends one token. */
  end(hash: string): void {
    this.#tokens.delete(hash);
  }

  /** @param user - Undefined: all. */
  remove(user: string | undefined): void {
    for (const [hash, token] of this.#tokens)
      if (user === undefined || token.user === user) this.#tokens.delete(hash);
  }
}
