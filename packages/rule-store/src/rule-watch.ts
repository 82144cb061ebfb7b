import {
  EtcdError,
  Mirror,
  prefixEnd,
  toBytes,
  type Client,
  type KeyRange,
  type KeyValue,
} from "@quorate/client";

import type { RuleKeys } from "./keys.ts";
import { RuleMirror, type UnreadableKey, type RuleView } from "./rule-mirror.ts";

/** Small, because a rule set may have a megabyte. */
const pageSize = 50;

/** Told of each new view of the rules. Must not throw. */
export type ViewListener = (view: RuleView) => void;

/** By client and keys. */
const watches = new WeakMap<Client, Map<string, RuleWatch>>();

/**
 * Follows all rules of a store as long as anybody listens, whatever happens to the store.
 * All matchers of a client share it, because rule sets may have a megabyte.
 * @internal
 */
export class RuleWatch {
  readonly #rows: Mirror<KeyValue>;
  readonly #mirror: RuleMirror;
  readonly #listeners = new Set<ViewListener>();
  readonly #closed = new AbortController();
  readonly #millisSinceStart: () => number;

  private constructor(client: Client, keys: RuleKeys) {
    const { clock } = client.runtime;
    const startMillis = clock.monotonicMillis();
    this.#millisSinceStart = () => clock.monotonicMillis() - startMillis;
    this.#mirror = new RuleMirror(keys, () => clock.wallMillis());
    const { signal } = this.#closed;
    this.#rows = new Mirror(client, rangeOf(keys), { parse: (kv) => kv, pageSize, signal });
    this.#rows.start({
      onUpdate: (update) => {
        this.#mirror.note("", undefined);
        this.#mirror.apply(update);
        for (const listener of this.#listeners) listener(this.#mirror.view);
      },
      onError: (error) => {
        if (!(error instanceof EtcdError && error.isTransient)) this.#mirror.note("", error);
      },
    });
  }

  /** The watch of a client for these keys. It ends with its last listener. */
  static of(client: Client, keys: RuleKeys): RuleWatch {
    const known = watches.get(client) ?? new Map<string, RuleWatch>();
    watches.set(client, known);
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
    if (this.#mirror.view.revision === 0) return;
    void Promise.resolve().then(() => {
      if (this.#listeners.has(listener)) listener(this.#mirror.view);
    });
  }

  /** What cannot be read at present. */
  get unreadable(): readonly UnreadableKey[] {
    return this.#mirror.unreadable;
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

/** The smallest range that holds the list of namespaces and all rule sets. */
function rangeOf({ namespaces, ruleSetPrefix }: RuleKeys): KeyRange {
  const keys = [namespaces, ruleSetPrefix].map(toBytes).sort(Buffer.compare);
  const ends = [toBytes(`${namespaces}\0`), prefixEnd(toBytes(ruleSetPrefix))].sort(Buffer.compare);
  return { begin: keys[0] ?? "", end: ends[1] ?? "" };
}
