/**
 * Texts by their characters, to find all of them that a value starts with, or ends with, in one
 * walk over the value, however many texts there are.
 *
 * ```text
 * cpu_*, cpu_user_*, api-*        c - p - u - _ (1) - u - s - e - r - _ (2)
 *                                 a - p - i - - (3)
 * ```
 *
 * `cpu_user_seconds` passes 1 and 2.
 */
export class LiteralTree {
  readonly #root: Node = { items: [], next: new Map() };
  readonly #side: "start" | "end";

  /** @param side - Where in a value the texts are looked for. */
  constructor(side: "start" | "end") {
    this.#side = side;
  }

  add(text: string, item: number): void {
    let node = this.#root;
    for (let index = 0; index < Math.min(text.length, depthMax); index++) {
      const code = this.#codeAt(text, index);
      let next = node.next.get(code);
      if (next === undefined) node.next.set(code, (next = { items: [], next: new Map() }));
      node = next;
    }
    node.items.push(item);
  }

  /**
   * Calls `visit` with the item of each text that `value` starts, or ends, with; of long texts,
   * only 128 characters count.
   */
  visit(value: string, visit: (item: number) => void, skipped: number = 0): void {
    let node: Node | undefined = this.#root;
    for (let index = skipped; node !== undefined; index++) {
      for (const item of node.items) visit(item);
      node = index < value.length ? node.next.get(this.#codeAt(value, index)) : undefined;
    }
  }

  #codeAt(text: string, index: number): number {
    return text.charCodeAt(this.#side === "start" ? index : text.length - 1 - index);
  }
}

/** Each character takes hundreds of bytes. */
const depthMax = 128;

interface Node {
  readonly items: number[];
  readonly next: Map<number, Node>;
}
