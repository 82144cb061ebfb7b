/**
 * Invalidates sessions whose checks have failed, and releases the keys of ended sessions. An agent
 * does so at once for its own node's sessions, once it has created one. The first deputy does so
 * for all within a second.
 */
import { EtcdError } from "@quorate/client";
import { sleep } from "@quorate/platform";
import { type Catalog, catalogParts, type Deputy } from "@quorate/registry";
import { spanBelow } from "../acl/spans.ts";
import { type Patience, withPatience } from "../reads/patience.ts";
import type { KeyRights } from "./key-rights.ts";
import { decodeEntry, type KvRows } from "./kv-rows.ts";
import { free } from "./orphans.ts";
import type { Sessions, StoredSession } from "./sessions.ts";
import { Snapshot } from "./snapshot.ts";

/** What a sweeper works with. */
export interface SweeperParts {
  readonly node: string;
  readonly catalog: Catalog;
  readonly deputy: Deputy;
  readonly rows: KvRows;
  readonly sessions: Sessions;
  readonly rights: KeyRights;
}

/** Stands for a node's registration among its checks. */
const registration = "";
/** How many sessions are ended at once. */
const parallel = 16;

/**
 * Ends failed sessions and frees their keys. Its work grows with what has changed, not with the
 * number of sessions.
 */
export class SessionSweeper {
  readonly #parts: SweeperParts;
  /** The sessions that depend on each check of each node. */
  readonly #dependents = new Map<string, Map<string, Set<string>>>();
  /** Sessions that have a problem, as far as the memory knows. */
  readonly #suspects = new Set<string>();
  /** Sessions whose keys may not be free yet. */
  readonly #ended = new Set<string>();
  /** Sessions that this agent is ending, and whose keys it frees next. */
  readonly #ending = new Set<string>();
  #isScanDue = true;
  #running: Promise<void> | undefined;
  #next: Promise<void> | undefined;

  constructor(parts: SweeperParts) {
    this.#parts = parts;
    parts.deputy.onChange(() => {
      parts.sessions.need("deputy", parts.deputy.isOwner);
      if (!parts.deputy.isOwner) return;
      this.scanSoon();
      for (const node of this.#dependents.keys()) this.#examine(node);
    });
    parts.catalog.listen({
      onRows: ({ changes }) => {
        for (const { row, previous } of this.#dependents.size > 0 ? changes : [])
          for (const each of [previous, row]) {
            if (each?.kind === "state") this.#examine(each.node, [each.checkId]);
            else if (each?.kind === "node" || each?.kind === "alive") this.#examine(each.node);
            else if (each?.kind === "instance")
              this.#examine(each.node, [
                ...each.definition.checks.map(({ id }) => id),
                `_service_maintenance:${each.definition.id}`,
              ]);
          }
      },
    });
  }

  /** Has the next sweep look for sessions that ended while this agent did not see it. */
  scanSoon(): void {
    this.#isScanDue = true;
  }

  /** Sweeps every second, until the signal aborts. */
  async keepSweeping(signal: AbortSignal): Promise<void> {
    const { timers, logger } = this.#parts.catalog.client.runtime;
    const { deputy, node, sessions } = this.#parts;
    sessions.need("deputy", deputy.isOwner);
    while (await sleep(timers, 1_000, signal)) {
      // The first deputy handles the sessions of other nodes.
      for (const id of deputy.isOwner ? [] : this.#suspects)
        if (sessions.known(id)?.node !== node) this.#suspects.delete(id);
      await this.#scan()
        .finally(() => this.sweep())
        .catch((error: unknown) => logger?.debug("cannot end sessions", { error: String(error) }));
    }
  }

  /** Does all that is due. @throws Errors of the store. */
  sweep(): Promise<void> {
    if (this.#running !== undefined)
      return (this.#next ??= this.#running
        .catch(() => undefined)
        .then(() => {
          this.#next = undefined;
          return this.sweep();
        }));
    if (this.#suspects.size + this.#ended.size === 0) return Promise.resolve();
    this.#running = this.#sweepOnce().finally(() => (this.#running = undefined));
    return this.#running;
  }

  /** Ends a session, and frees its keys if this agent can. @throws Errors of the store. */
  async end(session: StoredSession, patience: Patience): Promise<void> {
    const { id } = session;
    this.#ending.add(id);
    try {
      await this.#parts.sessions.remove(session, patience.call);
      // The session has ended in any case, and readers know what that means for its keys.
      await this.#freeKeys(id, patience).catch(() => this.#ended.add(id));
    } catch (error) {
      this.#ended.add(id);
      throw error;
    } finally {
      this.#ending.delete(id);
    }
  }

  /** Must be told of each change of the sessions in memory. */
  noteSession(previous: StoredSession | undefined, next: StoredSession | undefined): void {
    if (previous !== undefined) {
      const checks = this.#dependents.get(previous.node);
      for (const check of [registration, ...previous.checks])
        if (checks?.get(check)?.delete(previous.id) === true && checks.get(check)?.size === 0)
          checks.delete(check);
      if (checks?.size === 0) this.#dependents.delete(previous.node);
      const isOurs = previous.node === this.#parts.node || this.#parts.deputy.isOwner;
      if (next === undefined && isOurs && !this.#ending.has(previous.id))
        this.#note(this.#ended, previous.id, previous.node);
    }
    if (next === undefined) return;
    const checks = this.#dependents.getOrInsert(next.node, new Map());
    for (const check of [registration, ...next.checks])
      checks.getOrInsert(check, new Set()).add(next.id);
    if (this.#isFailing(next)) this.#suspects.add(next.id);
  }

  /** @param changed - Without them, all checks of the node may have changed. */
  #examine(node: string, changed?: readonly string[]): void {
    const dependents = this.#dependents.get(node);
    for (const check of dependents === undefined ? [] : (changed ?? dependents.keys())) {
      const ids = dependents?.get(check);
      const checks = check === registration ? [] : [check];
      if (ids !== undefined && this.#isFailing({ node, checks }))
        for (const id of ids) this.#note(this.#suspects, id, node);
    }
  }

  /** Whether a session has a problem. False if the catalog does not hold the session's node. */
  #isFailing(session: Pick<StoredSession, "node" | "checks">): boolean {
    const { catalog, sessions } = this.#parts;
    return catalog.has(catalogParts.node(session.node)) && !!sessions.problemOf(session);
  }

  #note(work: Set<string>, id: string, node: string): void {
    work.add(id);
    if (node === this.#parts.node) this.sweep().catch(() => undefined);
  }

  async #sweepOnce(): Promise<void> {
    const { catalog, sessions } = this.#parts;
    const isFailing = (id: string): boolean => {
      const session = sessions.known(id);
      return session !== undefined && this.#isFailing(session);
    };
    for (const id of this.#suspects) if (!isFailing(id)) this.#suspects.delete(id);
    const suspects = [...this.#suspects];
    // The session may be newer than what this agent knows of its checks.
    if (suspects.length > 0) await catalog.sync(5_000);
    await this.#workOff(this.#suspects, suspects, async (id, patience) => {
      const session = sessions.known(id);
      if (session !== undefined && this.#isFailing(session)) await this.end(session, patience);
    });
    await this.#workOff(this.#ended, [...this.#ended], (id, patience) =>
      this.#freeKeys(id, patience),
    );
  }

  /** What fails goes to the end of its set, so that it holds up nothing in the next sweep. */
  async #workOff(
    due: Set<string>,
    ids: readonly string[],
    work: (id: string, patience: Patience) => Promise<void>,
  ): Promise<void> {
    for (let begin = 0; begin < ids.length; begin += parallel) {
      const tasks = ids.slice(begin, begin + parallel).map(async (id) => {
        due.delete(id);
        try {
          await withPatience(this.#parts.catalog, undefined, (patience) => work(id, patience));
        } catch (error) {
          // A reader finds those keys, too. To try again would not change the store's mind.
          if (error instanceof EtcdError && error.code === "request-too-large") return;
          due.add(id);
          throw error;
        }
      });
      await Promise.allSettled(tasks);
      await Promise.all(tasks);
    }
  }

  async #freeKeys(id: string, patience: Patience): Promise<void> {
    const { rows, rights, sessions } = this.#parts;
    const access = rights.own;
    if (access?.hasHints !== true) return;
    const prefix = rows.keyOf("held", `${id}/`);
    const snapshot = new Snapshot(access.client, patience);
    let hasHints = false;
    for await (const hints of snapshot.pages(spanBelow(prefix))) {
      if (hints.length === 0) continue;
      if (!hasHints && (await sessions.endedAmong([id], snapshot)).size === 0) return;
      hasHints = true;
      const keys = hints.map((hint) => rows.keyOf("kv", hint.keyText().slice(prefix.length)));
      const found = [...(await snapshot.rows(keys)).values()];
      const orphans = found.filter((row) => decodeEntry(row).holder?.id === id);
      await free(access.client, rows, orphans, patience.call);
    }
    if (hasHints) await access.client.delete({ prefix }, patience.call);
  }

  async #scan(): Promise<void> {
    const { rows, rights, sessions, deputy } = this.#parts;
    if (!deputy.isOwner || !sessions.isWhole) return;
    const access = this.#isScanDue ? rights.own : undefined;
    this.#isScanDue &&= access?.hasHints === true;
    if (access === undefined || !this.#isScanDue) return;
    const prefix = rows.keyOf("held", "");
    for await (const { kvs } of access.client.pages({ prefix }, { keysOnly: true }))
      for (const hint of kvs) {
        const [id = ""] = hint.keyText().slice(prefix.length).split("/", 1);
        if (sessions.known(id) === undefined) this.#ended.add(id);
      }
    this.#isScanDue = false;
  }
}
