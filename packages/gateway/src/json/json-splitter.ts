import { JsonError } from "./parse-json.ts";

/**
 * Splits text into JSON values that follow each other, as the body of a stream holds them:
 *
 *     {"create_request":{"key":"Zm9v"}} {"cancel_request":{"watch_id":0}}
 *
 * Text may arrive in pieces that end anywhere. Each character is looked at once.
 */
export class JsonSplitter {
  readonly #limit: number;
  /** The start of the next value, from earlier pieces. */
  #head = "";
  /** The piece that is being read. */
  #text = "";
  /** Where the next value goes on in it. */
  #begin = 0;
  /** What arrived after that piece. */
  #unread = "";
  #depth = 0;
  #isInString = false;
  #isEscaped = false;

  /** @param limit - Most characters of one value. */
  constructor(limit: number) {
    this.#limit = limit;
  }

  /** Text after the last complete value; blank if all is well. */
  get rest(): string {
    return this.#head + this.#text.slice(this.#begin) + this.#unread;
  }

  /** Adds text. */
  push(text: string): void {
    this.#unread += text;
  }

  /**
   * The text of the next value; undefined until it is complete.
   *
   * @throws JsonError if what begins is neither an object nor a list, or if it is too long.
   */
  next(): string | undefined {
    for (;;) {
      const end = this.#findEnd();
      const value = this.#head + this.#text.slice(this.#begin, end);
      if (value.length > this.#limit)
        throw new JsonError(`the request is longer than ${this.#limit} characters`);
      this.#head = end === undefined ? value : "";
      this.#begin = end ?? 0;
      if (end !== undefined) return value;
      this.#text = this.#unread;
      this.#unread = "";
      if (this.#text === "") return undefined;
    }
  }

  /** Where the value ends in the current piece, if it does. */
  #findEnd(): number | undefined {
    const text = this.#text;
    for (let offset = this.#begin; offset < text.length; offset += 1) {
      const character = text.charAt(offset);
      if (this.#isEscaped) this.#isEscaped = false;
      else if (this.#isInString) {
        this.#isEscaped = character === "\\";
        this.#isInString = character !== '"';
      } else if (character === "{" || character === "[") this.#depth += 1;
      else if (this.#depth === 0) {
        if (character.trim() === "") continue;
        const found = JSON.stringify(text.slice(offset, offset + 20));
        throw new JsonError(`the request is not JSON: expected an object, got ${found}`);
      } else if (character === '"') this.#isInString = true;
      else if (character === "}" || character === "]") {
        this.#depth -= 1;
        if (this.#depth === 0) return offset + 1;
      }
    }
    return undefined;
  }
}
