/**
 * YAML or JSON with all scalars as they were written: a rule may be called `404` or `yes`, and a
 * metric `1.10`, without quotes.
 */
export type Tree = string | null | readonly Tree[] | ReadonlyMap<string, Tree>;

/** Where the items of lists and the keys of maps begin in their text. */
export class TreeOffsets {
  readonly #ofLists = new Map<Tree, readonly number[]>();
  readonly #ofMaps = new Map<Tree, ReadonlyMap<string, number>>();

  addList(list: Tree, offsets: readonly number[]): void {
    if (offsets.length > 0) this.#ofLists.set(list, offsets);
  }

  addMap(map: Tree, offsets: ReadonlyMap<string, number>): void {
    if (offsets.size > 0) this.#ofMaps.set(map, offsets);
  }

  /** The offset of a path such as `mappingRules[2].name`, or of the nearest thing around it. */
  find(root: Tree, path: string): number {
    let tree = root;
    let rest = path;
    let offset = 0;
    while (rest !== "") {
      const [step = "", index, key = ""] = /^(?:\[(\d+)\]|([^.[]+))\.?/.exec(rest) ?? [];
      // The last key may be one that is unknown, and hold any character.
      const last = this.#ofMaps.get(tree)?.get(rest);
      const next =
        index === undefined
          ? this.#ofMaps.get(tree)?.get(key)
          : this.#ofLists.get(tree)?.[Number(index)];
      if (last !== undefined || next === undefined || step === "") return last ?? offset;
      tree =
        (tree instanceof Map ? tree.get(key) : Array.isArray(tree) ? tree[Number(index)] : null) ??
        null;
      rest = rest.slice(step.length);
      offset = next;
    }
    return offset;
  }
}
