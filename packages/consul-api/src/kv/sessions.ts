/**
 * Consul's sessions. One lives as long as its row: until it is destroyed, or its lease expires.
 *
 * An id is a fixed mark, a hash of the session's node, and random digits. So a node's sessions are
 * one small range, which its agent mirrors from the first one that it creates. Only the first
 * deputy mirrors all. Ids of 0.2.0 and of an import are random throughout, and lie beside the mark.
 */
import { createHash } from "node:crypto";
import {
  type CallOptions,
  EtcdError,
  type KeyValue,
  LeaseLostError,
  Mirror,
  toText,
} from "@quorate/client";
import { HttpError } from "@quorate/http";
import type { Random } from "@quorate/platform";
import { type Catalog, catalogParts } from "@quorate/registry";
import { z } from "zod";
import { type Span, spanBelow, spanOf } from "../acl/spans.ts";
import type { Patience } from "../reads/patience.ts";
import type { Holder, KvRows } from "./kv-rows.ts";
import { readShared } from "./shared-reads.ts";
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

/** What {@link Sessions} work with. */
export interface SessionsParts {
  readonly rows: KvRows;
  readonly catalog: Catalog;
  /** The agent's own. */
  readonly node: string;
  readonly closed: AbortSignal;
  /** Called whenever the memory has been read anew. */
  readonly onReload: () => void;
  readonly onChange: SessionListener;
}

const idMark = "5e551040-";

const stored: z.ZodType<Session> = z.object({
  name: z.string(),
  node: z.string(),
  behavior: z.enum(["release", "delete"]),
  ttl: z.string(),
  lockDelayMillis: z.number(),
  checks: z.array(z.string()),
  named: z.object({ checks: z.array(z.string()), serviceChecks: z.array(z.string()) }).optional(),
});

/**
 * Sessions: in the store for decisions and reads, and in memory for ending those whose checks fail.
 */
export class Sessions {
  readonly #rows: KvRows;
  readonly #catalog: Catalog;
  readonly #closed: AbortSignal;
  readonly #onReload: () => void;
  readonly #onChange: SessionListener;
  readonly #node: string;
  readonly #byId = new Map<string, StoredSession>();
  readonly #needs = { own: false, deputy: false };
  /** The mirror of the sessions whose ids begin with `#start`. */
  #mirror: Mirror<StoredSession | undefined> | undefined;
  #start: string | undefined;

  constructor({ rows, catalog, node, closed, onReload, onChange }: SessionsParts) {
    this.#rows = rows;
    this.#catalog = catalog;
    this.#closed = closed;
    this.#onReload = onReload;
    this.#onChange = onChange;
    this.#node = node;
  }

  /** Whether the memory holds all sessions. */
  get isWhole(): boolean {
    return this.#start === "" && this.#mirror?.changedRevision !== 0;
  }

  /**
   * Records whether the sessions are needed for one purpose, and mirrors those that all purposes
   * need.
   */
  need(use: "own" | "deputy", isNeeded: boolean = true): void {
    this.#needs[use] = isNeeded;
    const { own, deputy } = this.#needs;
    const start = deputy ? "" : own ? startOf(this.#node) : undefined;
    if (start === this.#start) return;
    this.#mirror?.close();
    this.#start = start;
    this.#mirror = undefined;
    if (start === undefined) return this.#update(new Map(), true);
    const { client } = this.#catalog;
    const range = { prefix: this.#rows.keyOf("sessions", start) };
    const parse = (row: KeyValue): StoredSession | undefined => this.parse(row);
    const mirror = new Mirror(client, range, { parse, signal: this.#closed });
    this.#mirror = mirror;
    mirror.start({
      onUpdate: ({ changes, isReload }) => {
        if (mirror !== this.#mirror) return;
        if (isReload) this.#onReload();
        this.#update(new Map(changes.map(({ key, row }) => [this.#idOf(key), row])), isReload);
      },
      onError: (error) =>
        client.runtime.logger?.warn("cannot read the sessions", { error: String(error) }),
    });
  }

  /** A session as the memory has it, which may be outdated. */
  known(id: string): StoredSession | undefined {
    return this.#byId.get(id);
  }

  /** The row of a session, or all rows. */
  spanOf(id?: string): Span {
    const key = this.#rows.keyOf("sessions", id ?? "");
    return id === undefined ? spanBelow(key) : spanOf(key);
  }

  /** The rows among which the sessions of a node are, in order. */
  spansOfNode(node: string): readonly Span[] {
    const below = (start: string): Span => spanBelow(this.#rows.keyOf("sessions", start));
    const all = below("");
    const marked = below(idMark);
    return [
      { begin: all.begin, end: marked.begin },
      below(startOf(node)),
      { begin: marked.end, end: all.end },
    ];
  }

  /** The session in a row; undefined if the row holds none. */
  parse(row: KeyValue | undefined): StoredSession | undefined {
    const session = row && parseSession(row.text());
    if (row === undefined || session === undefined) return undefined;
    const { lease, createRevision, modRevision } = row;
    return { ...session, id: this.#idOf(row.keyText()), lease, createRevision, modRevision };
  }

  /** Asks a quorum. */
  async read(id: string, call: Patience["call"]): Promise<StoredSession | undefined> {
    const { rows } = await readShared(
      this.#catalog.client,
      [this.#rows.keyOf("sessions", id)],
      call,
    );
    return this.parse(rows[0]);
  }

  /**
   * Finds which of the sessions that hold keys in a snapshot had ended at the snapshot's revision.
   */
  async endedAmong(ids: readonly string[], snapshot: Snapshot): Promise<ReadonlySet<string>> {
    if (ids.length === 0) return new Set();
    const isBehind = (this.#mirror?.revision ?? 0) < snapshot.revision;
    const doubtful = [...new Set(ids)].filter((id) => isBehind || !this.#byId.has(id));
    const keyOf = (id: string): string => this.#rows.keyOf("sessions", id);
    const found = await snapshot.through(this.#catalog.client).rows(doubtful.map(keyOf));
    return new Set(doubtful.filter((id) => this.parse(found.get(keyOf(id))) === undefined));
  }

  /** @param ttlMillis - 0 for none. @returns Its id. */
  async create(session: Session, ttlMillis: number, { call }: Patience): Promise<string> {
    const { client } = this.#catalog;
    await this.#catalog.acquire(catalogParts.node(session.node));
    if (this.problemOf(session) !== undefined) await this.#catalog.sync(5_000);
    const problem = this.problemOf(session);
    if (problem !== undefined) throw new HttpError(500, problem, { isFailure: false });
    // Twice the TTL as in Consul, on which clients count.
    const seconds = Math.ceil((2 * ttlMillis) / 1_000);
    const lease = seconds === 0 ? 0n : (await client.lease.grant(seconds, call)).id;
    const start = startOf(session.node);
    const id = start + drawUuid(client.runtime.random).slice(start.length);
    if (session.node === this.#node) this.need("own");
    const key = this.#rows.keyOf("sessions", id);
    try {
      const { revision } = await client.put(key, JSON.stringify(session), { ...call, lease });
      // From then on a failing check finds the session.
      if (id.startsWith(this.#start ?? id)) await this.#mirror?.waitFor(revision, call.signal);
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
  async remove({ id, lease }: StoredSession, call: CallOptions): Promise<void> {
    const { client } = this.#catalog;
    const key = this.#rows.keyOf("sessions", id);
    if (lease !== 0n) {
      try {
        // Whoever wrote the row may have given it a lease that others depend on.
        const { keys } = await client.lease.timeToLive(lease, { ...call, keys: true });
        if (keys.length === 1 && keys.every((each) => toText(each) === key))
          return void (await client.lease.revoke(lease, call));
      } catch (error) {
        // The row can go without its lease, which then expires.
        if (!(error instanceof EtcdError) || error.isOutcomeUnknown) throw error;
      }
    }
    await client.delete(key, call);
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

  #idOf(key: string): string {
    return key.slice(this.#rows.keyOf("sessions", "").length);
  }

  /** @param isAll - Whether the memory is to drop the sessions that are not named. */
  #update(sessions: ReadonlyMap<string, StoredSession | undefined>, isAll: boolean): void {
    const ids = new Set([...(isAll ? this.#byId.keys() : []), ...sessions.keys()]);
    const changes = [...ids].map((id) => [id, this.#byId.get(id), sessions.get(id)] as const);
    for (const [id, , next] of changes) {
      if (next === undefined) this.#byId.delete(id);
      else this.#byId.set(id, next);
    }
    for (const [, previous, next] of changes) this.#onChange(previous, next);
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

/** The id prefix of a node's sessions. Nodes that share a prefix only read a few extra sessions. */
function startOf(node: string): string {
  return idMark + createHash("sha256").update(node).digest("hex").slice(0, 4);
}

function drawUuid(random: Random): string {
  const half = (): string => random.nextBigUint64().toString(16).padStart(16, "0");
  return `${half()}${half()}`.replace(/^(.{8})(.{4}).(.{3}).(.{3})/, "$1-$2-4$3-8$4-");
}
