import { rangeEndNone, type Key } from "../key.ts";
import { IntervalTree } from "./interval-tree.ts";
import { WatcherGroup } from "./watcher.ts";

/**
 * All watcher groups, found by the key that changed. Groups of a single key are in a hash map,
 * those of a range in an interval tree:
 *
 *     watched   "a" by 3 watchers, ["a", "c") by 2      two groups
 *     "a" changes                                       both match
 *     "b" changes                                       the range matches
 */
export class WatcherGroups {
  readonly #byKey = new Map<Key, WatcherGroup>();
  readonly #byRange = new Map<string, WatcherGroup>();
  readonly #tree = new IntervalTree<WatcherGroup>();

  /** The group of a key or range; a new one if it is not being watched yet. O(log n) */
  of(key: Key, rangeEnd: Key): WatcherGroup {
    const isKey = rangeEnd === rangeEndNone;
    const found = isKey ? this.#byKey.get(key) : this.#byRange.get(rangeName(key, rangeEnd));
    if (found !== undefined) return found;
    const group = new WatcherGroup(key, rangeEnd);
    if (isKey) {
      this.#byKey.set(key, group);
    } else {
      this.#byRange.set(rangeName(key, rangeEnd), group);
      this.#tree.add(key, rangeEnd, group);
    }
    return group;
  }

  /** Removes a group whose last watcher is gone. O(log n) */
  delete(group: WatcherGroup): void {
    const { key, rangeEnd } = group;
    if (rangeEnd === rangeEndNone) {
      this.#byKey.delete(key);
      return;
    }
    this.#byRange.delete(rangeName(key, rangeEnd));
    this.#tree.delete(key, rangeEnd, group);
  }

  /** All groups. */
  *all(): IterableIterator<WatcherGroup> {
    yield* this.#byKey.values();
    yield* this.#byRange.values();
  }

  /** Visits the groups that a key belongs to; the visitor must not add or delete groups. */
  match(key: Key, visit: (group: WatcherGroup) => void): void {
    const same = this.#byKey.get(key);
    if (same !== undefined) visit(same);
    if (this.#tree.size > 0) this.#tree.stab(key, visit);
  }
}

/** Unambiguous, because no character of a key is above U+00FF. */
function rangeName(key: Key, rangeEnd: Key): string {
  return `${key}\uffff${rangeEnd}`;
}
