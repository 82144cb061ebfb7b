import { catalogParts, deputyCount } from "@quorate/client";
import type { Timer } from "@quorate/platform";
import type { Catalog } from "./catalog.ts";

const standInMillis = 30_000;

/**
 * Decides whether this agent maintains the entries that have no agent: dead nodes, external nodes
 * and programs. The agents of the two live nodes whose names sort first are *deputies*, and hold
 * the whole catalog. The first *owns* that work, and the second is its standby. Every agent knows
 * the first two names, so this needs no election and no write.
 *
 * A node stays alive while its agent restarts, and the agent may exit again before it has done any
 * work. So the first deputy rewrites its `alive` row after a restart, and the second then also does
 * the work for half a minute.
 */
export class Deputy {
  readonly #catalog: Catalog;
  readonly #ownKey: Buffer;
  /** The known `alive` keys that come before this agent's. */
  readonly #ahead = new Set<string>();
  /**
   * The keys in `#ahead` whose agents have just restarted, each with the timer that removes the
   * entry.
   */
  readonly #restarted = new Map<string, Timer>();
  readonly #listeners: (() => void)[] = [];
  #release: (() => void) | undefined;
  #office = "";

  /** Create it before the catalog is started. */
  constructor(catalog: Catalog, name: string) {
    const ownKey = catalog.keys.alive(name);
    this.#catalog = catalog;
    this.#ownKey = Buffer.from(ownKey);
    catalog.keep(catalogParts.deputies);
    catalog.listen({
      onRows: ({ changes }) => {
        for (const { key, row, previous } of changes)
          if (row?.kind === "alive" && this.#ownKey.compare(Buffer.from(key)) > 0) {
            this.#ahead.add(key);
            if (
              row.createRevision === previous?.createRevision &&
              row.modRevision > previous.modRevision
            )
              this.#noteRestart(key);
          } else if (previous?.kind === "alive") this.#ahead.delete(key);
        this.#decide();
      },
      onWhole: () => this.#decide(),
    });
  }

  /** Whether this agent is a deputy, and has the whole catalog. */
  get isReady(): boolean {
    return this.#release !== undefined && this.#catalog.isWhole;
  }

  get isOwner(): boolean {
    return this.isReady && [...this.#ahead].every((key) => this.#restarted.has(key));
  }

  /** Whether no live node sorts before this agent's node. */
  get isFirst(): boolean {
    return this.#ahead.size === 0;
  }

  close(): void {
    for (const timer of this.#restarted.values()) timer.cancel();
  }

  /** Calls back when {@link Deputy.isReady} or {@link Deputy.isOwner} has changed. */
  onChange(listener: () => void): void {
    this.#listeners.push(listener);
  }

  #noteRestart(key: string): void {
    const end = (): void => {
      this.#restarted.delete(key);
      this.#decide();
    };
    this.#restarted.get(key)?.cancel();
    this.#restarted.set(key, this.#catalog.client.runtime.timers.setTimer(standInMillis, end));
  }

  #decide(): void {
    const isAlive = this.#catalog.revisionOf(this.#ownKey.toString()) > 0;
    const release = this.#release;
    if (this.#ahead.size >= deputyCount) this.#release = undefined;
    else if (isAlive) this.#release ??= this.#catalog.keep(catalogParts.whole);
    // Release later, because releasing causes an update and this code runs inside one.
    if (release !== undefined && this.#release === undefined)
      this.#catalog.client.runtime.timers.setImmediate(release);
    const office = this.isOwner ? "owner" : this.isReady ? "standby" : "";
    if (office === this.#office) return;
    this.#office = office;
    for (const listener of this.#listeners) listener();
  }
}
