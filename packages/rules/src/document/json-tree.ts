import { checkDepth, checkValues, SyntaxFailure } from "./limits.ts";
import { type Tree, type TreeOffsets } from "./tree.ts";

/**
 * Reads JSON to the same tree as the YAML parser would, in a fraction of its time: the bodies of
 * the rule API are read while other requests wait. `JSON.parse` alone keeps neither places nor
 * numbers as they were written.
 *
 * @returns Undefined if the text is not JSON.
 * @throws {@link SyntaxFailure} past a limit, or for a key that is there twice.
 */
export function readJsonTree(text: string, offsets: TreeOffsets): Tree | undefined {
  try {
    JSON.parse(text);
  } catch {
    return undefined;
  }
  return new JsonReader(text, offsets).read(1);
}

/** Reads a text that is known to be JSON. */
class JsonReader {
  readonly #text: string;
  readonly #offsets: TreeOffsets;
  readonly #word = /[\w.+-]+/y;
  #at = 0;
  #values = 0;

  constructor(text: string, offsets: TreeOffsets) {
    this.#text = text;
    this.#offsets = offsets;
  }

  read(depth: number): Tree {
    const first = this.#peek();
    this.#values += 1;
    checkValues(this.#values, this.#at);
    if (first === '"') return this.#readString();
    if (first === "{" || first === "[") {
      checkDepth(depth, this.#at);
      this.#at += 1;
      const tree = first === "{" ? this.#readMap(depth) : this.#readList(depth);
      this.#at += 1;
      return tree;
    }
    this.#word.lastIndex = this.#at;
    const word = this.#word.exec(this.#text)?.[0] ?? "";
    this.#at += word.length;
    return word === "null" ? null : word;
  }

  #readMap(depth: number): Tree {
    const entries = new Map<string, Tree>();
    const offsets = new Map<string, number>();
    while (this.#peek() !== "}") {
      const offset = this.#at;
      const key = this.#readString();
      if (entries.has(key)) throw new SyntaxFailure(offset, "Map keys must be unique");
      offsets.set(key, offset);
      entries.set(key, this.read(depth + 1));
    }
    this.#offsets.addMap(entries, offsets);
    return entries;
  }

  #readList(depth: number): Tree {
    const items: Tree[] = [];
    const offsets: number[] = [];
    while (this.#peek() !== "]") {
      offsets.push(this.#at);
      items.push(this.read(depth + 1));
    }
    this.#offsets.addList(items, offsets);
    return items;
  }

  #readString(): string {
    const text = this.#text;
    const begin = this.#at;
    let end = begin + 1;
    while (text[end] !== '"') end += text[end] === "\\" ? 2 : 1;
    this.#at = end + 1;
    const inner = text.slice(begin + 1, end);
    return inner.includes("\\") ? String(JSON.parse(`"${inner}"`)) : inner;
  }

  /** Moves over blanks, commas and colons, and returns the character after them. */
  #peek(): string {
    for (; ; this.#at += 1) {
      const character = this.#text.charAt(this.#at);
      if (character === "" || !" \t\r\n,:".includes(character)) return character;
    }
  }
}
