/** Walks through a text that is known to be JSON. */
export class JsonTokens {
  /** The offset of the next character. */
  at = 0;
  readonly #text: string;
  readonly #word = /[\w.+-]+/y;
  readonly #filler = /[ \t\r\n,:]*/y;

  private constructor(text: string) {
    this.#text = text;
  }

  /** Returns undefined if the text is not JSON. */
  static of(text: string): JsonTokens | undefined {
    try {
      JSON.parse(text);
    } catch {
      return undefined;
    }
    return new JsonTokens(text);
  }

  /** Moves over blanks, commas and colons, and returns the character after them. */
  peek(): string {
    this.#filler.lastIndex = this.at;
    this.#filler.test(this.#text);
    this.at = this.#filler.lastIndex;
    return this.#text.charAt(this.at);
  }

  readString(): string {
    const text = this.#text;
    const begin = this.at;
    let end = begin + 1;
    while (text[end] !== '"') end += text[end] === "\\" ? 2 : 1;
    this.at = end + 1;
    const inner = text.slice(begin + 1, end);
    return inner.includes("\\") ? String(JSON.parse(`"${inner}"`)) : inner;
  }

  /** Reads a number, `true`, `false` or `null` as it is written. */
  readWord(): string {
    this.#word.lastIndex = this.at;
    const word = this.#word.exec(this.#text)?.[0] ?? "";
    this.at += word.length;
    return word;
  }
}
