import { type Client, EtcdError } from "@quorate/client";
import { encodeCandidate, leaderPart } from "@quorate/placement";
import { type Logger, messageOf, redactUrl, sleep } from "@quorate/platform";
import { openSession } from "@quorate/recipes";
import { nextTick } from "../model/next-tick.ts";
import { retryMillis } from "../model/times.ts";
import type { Candidate, SetKeys } from "./in-sync.ts";

export interface CandidacyOptions {
  readonly id: string;
  /** The URL at which the other replicas reach this instance. */
  readonly url: string;
  /** The TTL of the key: how long it remains after the process has died or has lost the store. */
  readonly ttlSeconds: number;
}

export interface CandidacyDependencies {
  readonly client: Client;
  readonly logger: Logger;
  readonly keys: SetKeys;
  /** The present name of this instance's log. */
  replica(): string;
}

/** Extra time for the store to delete a key whose lease has expired. */
const expiryMillis = 3_000;

/**
 * Keeps the key by which others see that this instance runs, and notices instances that have the
 * same id.
 */
export class Candidacy {
  /** The URLs of the other instances with this id, without credentials. */
  sameIdAt: readonly string[] = [];
  readonly #options: CandidacyOptions;
  readonly #dependencies: CandidacyDependencies;
  #key: string | undefined;
  /** When each other key with this id was first seen. */
  #seen: ReadonlyMap<string, number> = new Map();

  constructor(options: CandidacyOptions, dependencies: CandidacyDependencies) {
    this.#options = options;
    this.#dependencies = dependencies;
  }

  /** This instance's own key, if the store has it with the present name of the log. */
  get own(): Candidate | undefined {
    const { keys, replica } = this.#dependencies;
    return keys.candidates.find((each) => each.key === this.#key && each.replica === replica());
  }

  /** Keeps the key until the signal aborts, and then removes it. */
  async run(signal: AbortSignal): Promise<void> {
    const { client, logger } = this.#dependencies;
    let reason = "";
    do {
      try {
        await this.#hold(signal);
      } catch (error) {
        if (signal.aborted || reason === messageOf(error)) continue;
        reason = messageOf(error);
        logger[error instanceof EtcdError ? "info" : "warn"]("Cannot take part in the election", {
          reason,
        });
      }
    } while (await sleep(client.runtime.timers, retryMillis / 4, signal));
  }

  async #hold(closed: AbortSignal): Promise<void> {
    const { client, keys, replica } = this.#dependencies;
    const { id, url, ttlSeconds } = this.#options;
    await using session = await openSession(client, { ttlSeconds });
    const signal = AbortSignal.any([closed, session.lost]);
    const key = (this.#key = `${keys.prefix}${leaderPart}${session.leaseId.toString(16)}`);
    while (!signal.aborted) {
      if (this.own === undefined) {
        const value = encodeCandidate(id, url, replica());
        const { revision } = await client.put(key, value, { lease: session.leaseId, signal });
        await keys.waitFor(revision, signal);
      }
      this.#findSameIds();
      await nextTick(client.runtime.timers, signal);
    }
  }

  #findSameIds(): void {
    const { client, logger, keys } = this.#dependencies;
    const { id, url: ownUrl, ttlSeconds } = this.#options;
    const nowMillis = client.runtime.clock.monotonicMillis();
    const others = keys.candidates.filter((each) => each.id === id && each.key !== this.#key);
    this.#seen = new Map(others.map(({ key }) => [key, this.#seen.get(key) ?? nowMillis]));
    const ownRevision = this.own?.createRevision ?? Infinity;
    // An older key may be this instance's own from before a crash, so it counts only if it outlives
    // its TTL.
    const urls = others
      .filter(
        ({ key, url, createRevision }) =>
          (createRevision > ownRevision && url !== ownUrl) ||
          nowMillis - (this.#seen.get(key) ?? nowMillis) > ttlSeconds * 1_000 + expiryMillis,
      )
      .map(({ url }) => redactUrl(url));
    for (const url of urls.filter((each) => !this.sameIdAt.includes(each)))
      logger.error("Another instance runs with the same id; give each its own --id", { id, url });
    this.sameIdAt = urls;
  }
}
