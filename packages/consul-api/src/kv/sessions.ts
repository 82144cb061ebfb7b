/** Consul's sessions. One lives as long as its row: until it is destroyed, or its lease ends. */
import { type CallOptions, type KeyValue, LeaseLostError, Mirror } from "@quorate/client";
import { HttpError } from "@quorate/http";
import { onAbort, type Random } from "@quorate/platform";
import type { Catalog } from "@quorate/registry";
import { withParts } from "@quorate/registry/internal";
import { z } from "zod";
import { noQuorum, type Patience } from "../reads/patience.ts";
import type { Holder, KvRows } from "./kv-rows.ts";
import type { Snapshot } from "./snapshot.ts";

/** A session as it is stored. */
export interface Session {
  readonly name: string;
  readonly node: string;
  readonly behavior: Holder["behavior"];
  /** The TTL as the client wrote it; empty for none. */
  readonly ttl: string;
  readonly lockDelayMillis: number;
  readonly checks: readonly string[];
  /** The checks that the client has named in `Checks` and in `ServiceChecks`. */
  readonly named?: Readonly<Record<"checks" | "serviceChecks", readonly string[]>> | undefined;
}

/** A session with the fields of its row. */
export interface StoredSession
  extends Session, Pick<KeyValue, "lease" | "createRevision" | "modRevision"> {
  readonly id: string;
}

/** A session has begun, changed or ended. */
export type SessionListener = (
  previous: StoredSession | undefined,
  next: StoredSession | undefined,
) => void;

const stored: z.ZodType<Session> = z.object({
  name: z.string(),
  node: z.string(),
  behavior: z.enum(["release", "delete"]),
  ttl: z.string(),
  lockDelayMillis: z.number(),
  checks: z.array(z.string()),
  named: z.object({ checks: z.array(z.string()), serviceChecks: z.array(z.string()) }).optional(),
});

/** Beyond this number, sessions are looked up in memory, although that must first be confirmed. */
const fewSessions = 8;

/** All sessions: in memory for lists and for news of their end, and in the store for decisions. */
export class Sessions {
  /** A row that is no session is null. */
  readonly mirror: Mirror<StoredSession | null>;
  readonly #rows: KvRows;
  readonly #catalog: Catalog;
  /** Listeners by session id; those for all sessions are under the empty id. */
  readonly #listeners = new Map<string, Set<SessionListener>>();
  readonly #byNode = new Map<string, Set<StoredSession>>();

  constructor(rows: KvRows, catalog: Catalog) {
    this.#rows = rows;
    this.#catalog = catalog;
    const parse = (row: KeyValue): StoredSession | null => this.parse(row) ?? null;
    this.mirror = new Mirror(catalog.client, { prefix: rows.keyOf("sessions", "") }, { parse });
  }

  /** Resolves when all have been read once. @param onReload - Called whenever they have been. */
  async start(onReload: () => void): Promise<void> {
    const { logger } = this.#catalog.client.runtime;
    this.mirror.start({
      onUpdate: ({ changes, isReload }) => {
        if (isReload) onReload();
        for (const { row, previous } of changes)
          this.#file(previous ?? undefined, row ?? undefined);
        for (const { row, previous } of changes)
          for (const id of new Set(["", (row ?? previous)?.id ?? ""]))
            for (const listener of this.#listeners.get(id) ?? [])
              listener(previous ?? undefined, row ?? undefined);
      },
      onError: (error) => logger?.warn("cannot read the sessions", { error: String(error) }),
    });
    await this.mirror.waitForChange(0);
  }

  /** Tells of the changes of a session, or with an empty id of all, until the signal aborts. */
  listen(id: string, listener: SessionListener, signal: AbortSignal): void {
    if (signal.aborted) return;
    const listeners = this.#listeners.get(id) ?? new Set();
    this.#listeners.set(id, listeners.add(listener));
    onAbort(signal, () => {
      if (listeners.delete(listener) && listeners.size === 0) this.#listeners.delete(id);
    });
  }

  /** A session as the memory has it, which may be outdated. */
  known(id: string): StoredSession | undefined {
    return this.mirror.rows.get(this.#rows.keyOf("sessions", id)) ?? undefined;
  }

  /** The sessions of a node, or all, as the memory has them; in the order of their ids. */
  list(node?: string): readonly StoredSession[] {
    const sets = node === undefined ? [...this.#byNode.values()] : [this.#byNode.get(node) ?? []];
    return sets.flatMap((each) => [...each]).sort((a, b) => (a.id < b.id ? -1 : 1));
  }

  /** The session in a row; undefined if the row holds none. */
  parse(row: KeyValue | undefined): StoredSession | undefined {
    const session = row && parseSession(row.text());
    if (row === undefined || session === undefined) return undefined;
    const { lease, createRevision, modRevision } = row;
    const id = row.keyText().slice(this.#rows.keyOf("sessions", "").length);
    return { ...session, id, lease, createRevision, modRevision };
  }

  /** Asks a quorum. */
  async read(id: string, call: CallOptions): Promise<StoredSession | undefined> {
    return this.parse(await this.#catalog.client.get(this.#rows.keyOf("sessions", id), call));
  }

  /** Waits until the memory holds everything written so far. */
  async sync({ call }: Patience): Promise<void> {
    if (!(await this.mirror.sync(call))) throw noQuorum();
  }

  /** Finds which of the sessions that hold keys in a snapshot had ended at the snapshot's revision. */
  async endedAmong(ids: readonly string[], snapshot: Snapshot): Promise<ReadonlySet<string>> {
    const isDoubtful = (id: string): boolean =>
      this.mirror.revision < snapshot.revision || this.known(id) === undefined;
    if (ids.length > fewSessions && !snapshot.isStale && this.mirror.revision < snapshot.revision)
      await this.sync(snapshot.patience);
    const doubtful = [...new Set(ids)].filter(isDoubtful);
    const keyOf = (id: string): string => this.#rows.keyOf("sessions", id);
    const found = await snapshot.through(this.#catalog.client).rows(doubtful.map(keyOf));
    return new Set(doubtful.filter((id) => this.parse(found.get(keyOf(id))) === undefined));
  }

  /** @param ttlMillis - 0 for none. @returns Its id. */
  async create(session: Session, ttlMillis: number, { call }: Patience): Promise<string> {
    const { client } = this.#catalog;
    if ((await withParts(() => this.problemOf(session))) !== undefined)
      await this.#catalog.sync(5_000);
    const problem = this.problemOf(session);
    if (problem !== undefined) throw new HttpError(500, problem, { isFailure: false });
    // Twice the TTL as in Consul, on which clients count.
    const seconds = Math.ceil((2 * ttlMillis) / 1_000);
    const lease = seconds === 0 ? 0n : (await client.lease.grant(seconds, call)).id;
    const id = drawUuid(client.runtime.random);
    const key = this.#rows.keyOf("sessions", id);
    try {
      const { revision } = await client.put(key, JSON.stringify(session), { ...call, lease });
      // From then on a failing check finds the session.
      await this.mirror.waitFor(revision, call.signal);
      call.signal.throwIfAborted();
    } catch (error) {
      // Nobody learns its id.
      (lease === 0n ? client.delete(key) : client.lease.revoke(lease)).catch(() => undefined);
      throw error;
    }
    return id;
  }

  /** @returns False if it has ended. */
  async renew({ lease }: StoredSession, call: CallOptions): Promise<boolean> {
    try {
      if (lease !== 0n) await this.#catalog.client.lease.keepAliveOnce(lease, call);
      return true;
    } catch (error) {
      if (error instanceof LeaseLostError) return false;
      throw error;
    }
  }

  /** Deletes a session's row and its lease. */
  async remove(id: string, call: CallOptions): Promise<void> {
    const { client } = this.#catalog;
    const key = this.#rows.keyOf("sessions", id);
    const { previous } = await client.delete(key, { ...call, previous: true });
    const lease = previous[0]?.lease ?? 0n;
    if (lease === 0n) return;
    try {
      // Whoever wrote the row may have given it a lease that others depend on.
      const { keys } = await client.lease.timeToLive(lease, { ...call, keys: true });
      if (keys.length === 0) await client.lease.revoke(lease, call);
    } catch {
      // The session has ended, and its lease will.
    }
  }

  /** Why a session cannot live, by the catalog in memory; undefined if it can. */
  problemOf({ node, checks }: Pick<Session, "node" | "checks">): string | undefined {
    if (this.#catalog.node(node) === undefined) return `Missing node registration: "${node}"`;
    for (const id of checks) {
      const status = this.#catalog.check(node, id)?.check.status;
      if (status === undefined) return `Missing check '${id}' registration`;
      if (status === "critical") return `Check '${id}' is in critical state`;
    }
    return undefined;
  }

  #file(previous: StoredSession | undefined, next: StoredSession | undefined): void {
    if (previous !== undefined) {
      const others = this.#byNode.get(previous.node);
      if (others?.delete(previous) === true && others.size === 0)
        this.#byNode.delete(previous.node);
    }
    if (next !== undefined)
      this.#byNode.set(
        next.node,
        (this.#byNode.get(next.node) ?? new Set<StoredSession>()).add(next),
      );
  }
}

/** Parses the value of a row; undefined if it is no session. */
export function parseSession(json: string): Session | undefined {
  try {
    return stored.parse(JSON.parse(json));
  } catch {
    return undefined;
  }
}

function drawUuid(random: Random): string {
  const half = (): string => random.nextBigUint64().toString(16).padStart(16, "0");
  return `${half()}${half()}`.replace(/^(.{8})(.{4}).(.{3}).(.{3})/, "$1-$2-4$3-8$4-");
}
