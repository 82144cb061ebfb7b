import { JsonTokens } from "./json-tokens.ts";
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
  const tokens = JsonTokens.of(text);
  return tokens && new JsonReader(tokens, offsets).read(1);
}

class JsonReader {
  readonly #tokens: JsonTokens;
  readonly #offsets: TreeOffsets;
  #values = 0;

  constructor(tokens: JsonTokens, offsets: TreeOffsets) {
    this.#tokens = tokens;
    this.#offsets = offsets;
  }

  read(depth: number): Tree {
    const first = this.#tokens.peek();
    this.#values += 1;
    checkValues(this.#values, this.#tokens.at);
    if (first === '"') return this.#tokens.readString();
    if (first === "{" || first === "[") {
      checkDepth(depth, this.#tokens.at);
      this.#tokens.at += 1;
      const tree = first === "{" ? this.#readMap(depth) : this.#readList(depth);
      this.#tokens.at += 1;
      return tree;
    }
    const word = this.#tokens.readWord();
    return word === "null" ? null : word;
  }

  #readMap(depth: number): Tree {
    const entries = new Map<string, Tree>();
    const offsets = new Map<string, number>();
    while (this.#tokens.peek() !== "}") {
      const offset = this.#tokens.at;
      const key = this.#tokens.readString();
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
    while (this.#tokens.peek() !== "]") {
      offsets.push(this.#tokens.at);
      items.push(this.read(depth + 1));
    }
    this.#offsets.addList(items, offsets);
    return items;
  }
}
