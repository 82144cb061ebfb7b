import {
  EtcdError,
  Mirror,
  prefixEnd,
  toBytes,
  type Client,
  type KeyRange,
  type KeyValue,
} from "@quorate/client";

import { optionsPrefix, type RuleKeys } from "./keys.ts";
import { LostRuleKeeper, type LostRules } from "./lost-rules.ts";
import { RuleMirror, type UnreadableKey, type RuleView } from "./rule-mirror.ts";

/** The number of keys per read. It is small because a rule set may have a megabyte. */
const pageSize = 50;

const lossWarning =
  "The store has lost its rules; the last ones stay in use until rules are stored again";

/** Is notified of each new view of the rules and of each failed read. It must not throw. */
export interface ViewListener {
  onView(view: RuleView): void;
  onError(error: unknown): void;
}

/** The shared watches, by client and by the keys that they follow. */
const watches = new WeakMap<Client, Map<string, RuleWatch>>();

/**
 * Follows all rules of a store as long as anybody listens, whatever happens to the store.
 * All matchers of a client share it, because rule sets may have a megabyte.
 * @internal
 */
export class RuleWatch {
  readonly #rows: Mirror<KeyValue>;
  readonly #mirror: RuleMirror;
  readonly #keeper: LostRuleKeeper;
  readonly #listeners = new Set<ViewListener>();
  readonly #closed = new AbortController();
  readonly #millisSinceStart: () => number;
  #view: RuleView | undefined;

  private constructor(client: Client, keys: RuleKeys) {
    const { clock } = client.runtime;
    const startMillis = clock.monotonicMillis();
    this.#millisSinceStart = () => clock.monotonicMillis() - startMillis;
    this.#mirror = new RuleMirror(keys, () => clock.wallMillis());
    this.#keeper = new LostRuleKeeper(() => clock.wallMillis());
    const { signal } = this.#closed;
    this.#rows = new Mirror(client, rangeOf(keys), { parse: (kv) => kv, pageSize, signal });
    this.#rows.start({
      onUpdate: (update) => {
        this.#mirror.note("", undefined);
        this.#mirror.apply(update, this.#rows.rows);
        const wasLost = this.lost !== undefined;
        const view = (this.#view = this.#keeper.follow(this.#mirror.view, update.isReload));
        const { lost } = this;
        if (lost !== undefined && !wasLost) {
          client.runtime.logger?.warn(lossWarning, { namespaces: lost.namespaces.join(", ") });
        }
        for (const listener of this.#listeners) listener.onView(view);
      },
      onError: (error) => {
        if (!(error instanceof EtcdError && error.isTransient)) this.#mirror.note("", error);
        for (const listener of this.#listeners) listener.onError(error);
      },
    });
  }

  /** The watch of a client for these keys. It ends with its last listener. */
  static of(client: Client, keys: RuleKeys): RuleWatch {
    const known = watches.getOrInsert(client, new Map<string, RuleWatch>());
    const name = JSON.stringify([keys.namespaces, keys.ruleSetPrefix]);
    const present = known.get(name);
    if (present !== undefined) return present;
    const watch = new RuleWatch(client, keys);
    known.set(name, watch);
    watch.#closed.signal.addEventListener("abort", () => known.delete(name));
    return watch;
  }

  /** Shows the present view soon, if there is one, and then each new one. */
  listen(listener: ViewListener): void {
    this.#listeners.add(listener);
    if (this.#view === undefined) return;
    void Promise.resolve().then(() => {
      if (this.#view !== undefined && this.#listeners.has(listener)) listener.onView(this.#view);
    });
  }

  /** The keys that currently cannot be read. */
  get unreadable(): readonly UnreadableKey[] {
    return this.#mirror.unreadable;
  }

  /** The rules in the view that the store no longer has. */
  get lost(): LostRules | undefined {
    return this.#keeper.lost;
  }

  /** How old the view may be. Some seconds are normal. */
  get ageMillis(): number {
    return Math.min(this.#rows.ageMillis, this.#millisSinceStart());
  }

  /** Ends what {@link listen} began. Idempotent. */
  leave(listener: ViewListener): void {
    if (this.#listeners.delete(listener) && this.#listeners.size === 0) this.#closed.abort();
  }
}

/** The smallest range that holds the list of namespaces, all rule sets and their options. */
function rangeOf(keys: RuleKeys): KeyRange {
  const begins = [keys.namespaces, keys.ruleSetPrefix].map(toBytes).sort(Buffer.compare);
  const ends = [optionsPrefix(keys), keys.ruleSetPrefix].map((prefix) =>
    prefixEnd(toBytes(prefix)),
  );
  return { begin: begins[0] ?? "", end: ends.sort(Buffer.compare)[1] ?? "" };
}
