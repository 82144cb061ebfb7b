/**
 * Consul's sessions. One ends when it is destroyed, when its lease ends, or when one of its checks
 * turns critical or goes. Its keys are then released or deleted by whichever agent sees that first.
 */
import { randomUUID } from "node:crypto";
import { compare, LeaseLostError, op, type Operation } from "@quorate/client";
import { HttpError } from "@quorate/http";
import { sleep } from "@quorate/platform";
import type { Catalog } from "@quorate/registry";
import { z } from "zod";
import { encodeEntry, type Holder, type KvRows } from "./kv-rows.ts";

/** A session as it is stored. */
export interface Session {
  readonly name: string;
  readonly node: string;
  readonly behavior: Holder["behavior"];
  /** As the client wrote it; empty for none. */
  readonly ttl: string;
  readonly lockDelayMillis: number;
  readonly checks: readonly string[];
}

const stored: z.ZodType<Session> = z.object({
  name: z.string(),
  node: z.string(),
  behavior: z.enum(["release", "delete"]),
  ttl: z.string(),
  lockDelayMillis: z.number(),
  checks: z.array(z.string()),
});

/** Shorter lock delays end by the agents' clocks, as a lease cannot be that short. */
const minLeaseMillis = 2_000;

/** See the head of the file. */
export class Sessions {
  readonly #rows: KvRows;
  readonly #catalog: Catalog;
  readonly #sessions = new Map<string, Session>();
  #sweeping: Promise<void> | undefined;

  /** Make it before the rows are started. */
  constructor(rows: KvRows, catalog: Catalog) {
    this.#rows = rows;
    this.#catalog = catalog;
    const prefix = rows.keyOf("sessions", "");
    rows.subscribe(({ changes }) => {
      for (const { key, row } of changes) {
        if (!key.startsWith(prefix)) continue;
        const id = key.slice(prefix.length);
        const session = row && parseSession(row.text());
        if (session === undefined) this.#sessions.delete(id);
        else this.#sessions.set(id, session);
        if (session === undefined && rows.held.has(id)) this.sweep().catch(() => undefined);
      }
    });
  }

  /** Sweeps every second, until the signal aborts. */
  async keepSweeping(signal: AbortSignal): Promise<void> {
    const { timers, logger } = this.#rows.client.runtime;
    while (await sleep(timers, 1_000, signal))
      await this.sweep().catch((error: unknown) =>
        logger?.debug("cannot end sessions", { error: String(error) }),
      );
  }

  get(id: string): Session | undefined {
    return this.#sessions.get(id);
  }

  /** What a key that the session locks says of it; undefined if it has ended. */
  holderOf(id: string): Holder | undefined {
    const session = this.#sessions.get(id);
    return session && { id, behavior: session.behavior, lockDelayMillis: session.lockDelayMillis };
  }

  /** Whether a key may not be locked yet, because the session of its last holder has ended. */
  isDelayed(key: string): boolean {
    const until = this.#rows.mirror.rows.get(this.#rows.keyOf("delays", key))?.text();
    return until === "" || Number(until) > this.#rows.client.runtime.clock.wallMillis();
  }

  /** @param ttlMillis - 0 for none. @returns Its id. */
  async create(session: Session, ttlMillis: number): Promise<string> {
    const { client } = this.#rows;
    if (this.#problemOf(session) !== undefined) await this.#catalog.sync(5_000);
    const problem = this.#problemOf(session);
    if (problem !== undefined) throw new HttpError(500, problem, { isFailure: false });
    // As in Consul, on which clients count.
    const lease =
      ttlMillis === 0 ? 0n : (await client.lease.grant(Math.ceil((2 * ttlMillis) / 1_000))).id;
    const id = randomUUID();
    const { revision } = await client.put(
      this.#rows.keyOf("sessions", id),
      JSON.stringify(session),
      { lease },
    );
    await this.#rows.sync(revision);
    return id;
  }

  /** @returns False if it has ended. */
  async renew(id: string): Promise<boolean> {
    const key = this.#rows.keyOf("sessions", id);
    await this.#rows.sync();
    const lease = this.#rows.mirror.rows.get(key)?.lease;
    if (lease === undefined || lease === 0n) return lease !== undefined;
    try {
      await this.#rows.client.lease.keepAliveOnce(lease);
      return true;
    } catch (error) {
      if (error instanceof LeaseLostError) return false;
      throw error;
    }
  }

  /** Ends a session, and returns when its keys are free. */
  async destroy(id: string): Promise<void> {
    await this.#remove(id);
    await this.sweep();
  }

  /** Ends sessions whose checks have failed, and frees the keys of ended ones. O(sessions). */
  async sweep(): Promise<void> {
    while (this.#sweeping !== undefined) await this.#sweeping.catch(() => undefined);
    if (this.#sessions.size + this.#rows.held.size === 0) return;
    this.#sweeping = this.#sweepOnce().finally(() => (this.#sweeping = undefined));
    await this.#sweeping;
  }

  async #sweepOnce(): Promise<void> {
    const suspects = [...this.#sessions].filter(
      ([, session]) => this.#problemOf(session) !== undefined,
    );
    // The session may be newer than what this agent knows of its checks.
    if (suspects.length > 0) await this.#catalog.sync(5_000);
    for (const [id, session] of suspects)
      if (this.#problemOf(session) !== undefined) await this.#remove(id);
    const orphans = [...this.#rows.held].flatMap(([id, keys]) =>
      this.#sessions.has(id) ? [] : [...keys],
    );
    for (const key of orphans) await this.#free(key);
  }

  async #remove(id: string): Promise<void> {
    const { revision } = await this.#rows.client.delete(this.#rows.keyOf("sessions", id));
    await this.#rows.sync(revision);
  }

  async #free(key: string): Promise<void> {
    const rows = this.#rows;
    const entry = rows.entry(key);
    if (entry?.holder === undefined || this.#sessions.has(entry.holder.id)) return;
    const { behavior, lockDelayMillis } = entry.holder;
    const row = rows.keyOf("kv", key);
    const writes: Operation<unknown>[] = [
      behavior === "delete"
        ? op.delete(row)
        : op.put(row, encodeEntry({ ...entry, holder: undefined })),
    ];
    if (lockDelayMillis > 0) {
      const { id: lease } = await rows.client.lease.grant(Math.ceil(lockDelayMillis / 1_000));
      const until =
        lockDelayMillis < minLeaseMillis
          ? rows.client.runtime.clock.wallMillis() + lockDelayMillis
          : "";
      writes.push(op.put(rows.keyOf("delays", key), String(until), { lease }));
    }
    const { revision } = await rows.client
      .txn()
      .if(compare.modRevision(row, "==", entry.modRevision))
      .then(...writes)
      .commit();
    await rows.sync(revision);
  }

  #problemOf({ node, checks }: Session): string | undefined {
    if (this.#catalog.node(node) === undefined) return `Missing node registration: "${node}"`;
    for (const id of checks) {
      const status = this.#catalog.check(node, id)?.check.status;
      if (status === undefined) return `Missing check '${id}' registration`;
      if (status === "critical") return `Check '${id}' is in critical state`;
    }
    return undefined;
  }
}

/** Undefined if the row is no session. */
export function parseSession(json: string): Session | undefined {
  try {
    return stored.parse(JSON.parse(json));
  } catch {
    return undefined;
  }
}
