/**
 * Cuts the objects at one depth out of JSON that arrives in pieces, so that no long text is kept.
 */
export class JsonItems {
  /** The JSON text around the items, with a `0` in place of each item. */
  rest = "";
  readonly #itemDepth: number;
  #depth = 0;
  #isInString = false;
  #isEscaped = false;
  /** The start of the current item, from earlier pieces; undefined between items. */
  #item: string | undefined;

  /** @param itemDepth - How many objects and arrays enclose each item. */
  constructor(itemDepth: number) {
    this.#itemDepth = itemDepth;
  }

  /** The texts of the items that end in this piece. */
  take(piece: string): readonly string[] {
    const items: string[] = [];
    let begin = 0;
    for (let at = 0; at < piece.length; at++) {
      const character = piece[at];
      if (this.#isEscaped) this.#isEscaped = false;
      else if (character === '"') this.#isInString = !this.#isInString;
      else if (this.#isInString) this.#isEscaped = character === "\\";
      else if (character === "{" || character === "[") {
        if (this.#depth++ !== this.#itemDepth || character === "[") continue;
        this.rest += `${piece.slice(begin, at)}0`;
        this.#item = "";
        begin = at;
      } else if (character === "}" || character === "]") {
        if (--this.#depth !== this.#itemDepth || this.#item === undefined) continue;
        items.push(this.#item + piece.slice(begin, at + 1));
        this.#item = undefined;
        begin = at + 1;
      }
    }
    if (this.#item === undefined) this.rest += piece.slice(begin);
    else this.#item += piece.slice(begin);
    return items;
  }

  /** The number of buffered characters. */
  get size(): number {
    return this.rest.length + (this.#item?.length ?? 0);
  }
}
