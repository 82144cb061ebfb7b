import { nameLabel } from "../labels.ts";
import { admitsName, namesOf, type Use } from "./uses.ts";

/** A selector of a reader, or one alternative of a rule's. */
type Selector = Pick<Use, "matchers">;

interface Entry<T> {
  readonly item: T;
  /** The number of entries that were added before it. */
  readonly order: number;
}

/**
 * Finds items by the metric names that they admit, without trying each one. A selector that lists
 * its names is kept under these, and any other under the text with which its names must begin.
 */
export class NameIndex<T> {
  readonly #named = new Map<string, Entry<T>[]>();
  readonly #byPrefix = new Map<string, (Entry<T> & Selector)[]>();
  readonly #prefixLengths = new Set<number>();
  readonly #patterns: Entry<T>[] = [];
  /** The keys of `#named`, sorted when they are first needed. */
  #sorted: readonly string[] | undefined;
  #count = 0;

  /** Makes an index whose items are the names themselves. */
  static ofNames(names: Iterable<string>): NameIndex<string> {
    const index = new NameIndex<string>();
    for (const name of names) index.addName(name, name);
    return index;
  }

  addName(name: string, item: T): void {
    this.#named.getOrInsert(name, []).push({ item, order: this.#count++ });
    this.#sorted = undefined;
  }

  add(selector: Selector, item: T): void {
    const names = namesOf(selector);
    for (const name of names ?? []) this.addName(name, item);
    if (names !== undefined) return;
    const entry = { item, order: this.#count++, matchers: selector.matchers };
    const prefix = prefixOf(selector);
    this.#patterns.push(entry);
    this.#byPrefix.getOrInsert(prefix, []).push(entry);
    this.#prefixLengths.add(prefix.length);
  }

  /** The items that admit a name: first those that list it, then the others. */
  admitting(name: string): readonly T[] {
    return this.#admitting(name).map(({ item }) => item);
  }

  /**
   * The items that may share a name with a selector, each once and in the order of adding. Two
   * selectors that both list no names are taken to share one.
   */
  meeting(selector: Selector): readonly T[] {
    const entries = namesOf(selector)?.flatMap((name) => this.#admitting(name)) ?? [
      ...this.#patterns,
      ...this.#namesBeginning(prefixOf(selector))
        .filter((name) => admitsName(selector, name))
        .flatMap((name) => this.#named.get(name) ?? []),
    ];
    return [...new Set(entries.sort(byOrder).map(({ item }) => item))];
  }

  #admitting(name: string): readonly Entry<T>[] {
    const patterns = [...this.#prefixLengths]
      .filter((length) => length <= name.length)
      .flatMap((length) => this.#byPrefix.get(name.slice(0, length)) ?? [])
      .filter((each) => admitsName(each, name));
    return [...(this.#named.get(name) ?? []), ...patterns.sort(byOrder)];
  }

  #namesBeginning(prefix: string): readonly string[] {
    const sorted = (this.#sorted ??= [...this.#named.keys()].sort());
    let begin = 0;
    for (let end = sorted.length; begin < end;) {
      const middle = (begin + end) >>> 1;
      if ((sorted[middle] ?? "") < prefix) begin = middle + 1;
      else end = middle;
    }
    let end = begin;
    while (sorted[end]?.startsWith(prefix)) end += 1;
    return sorted.slice(begin, end);
  }
}

function byOrder<T>(one: Entry<T>, other: Entry<T>): number {
  return one.order - other.order;
}

/** A text with which all names of a selector begin: `node_` for `node_.+`. It may be empty. */
function prefixOf({ matchers }: Selector): string {
  const pattern = matchers.find(({ label, operator }) => label === nameLabel && operator === "=~");
  // Only a plain group, as in `node_(cpu|disk)_.+`, is known to keep its alternatives to itself.
  const value = pattern?.value ?? "";
  const outside = /[\\[]/.test(value) ? value : value.replace(/\([\w:|.*+]*\)/g, "");
  if (outside.includes("|")) return "";
  const [start = ""] = /^[\w:]*/.exec(value) ?? [];
  // Anything else that follows may make the last character optional.
  return /^(?:\.|\[|\([\w:]|$)/.test(value.slice(start.length)) ? start : start.slice(0, -1);
}
