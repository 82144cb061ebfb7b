import { jsonLimitProblem } from "@quorate/http";
import { InputError } from "./input-error.ts";
import type { InputBudget } from "./input-limits.ts";

/**
 * Parses a request's JSON body, and rejects it if it is too deeply nested or has too many values.
 *
 * @param what - The name of the expected format, for error messages.
 */
export function parseJson(bytes: Uint8Array, what: string, budget: InputBudget): JsonNode {
  const excess = jsonLimitProblem(bytes, {
    maxDepth: budget.max("levels of nesting"),
    maxValues: budget.max("JSON values"),
    maxMembers: budget.max("members in one JSON object"),
    maxDigits: budget.max("digits in one number"),
  });
  if (excess !== undefined) budget.reject(excess);
  const text = Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length).toString();
  try {
    return new JsonNode(JSON.parse(text.replace(/^\ufeff/, "")), what);
  } catch (cause) {
    const problem = cause instanceof Error ? cause.message : String(cause);
    throw new InputError(what, `they are not JSON: ${problem}`, { cause });
  }
}

/**
 * A value in untrusted JSON. It knows its path in the document, so that errors can say where it is.
 */
export class JsonNode {
  readonly #value: unknown;
  /** The parent node. The root has the document's name here instead, such as `OTLP metrics`. */
  readonly #outer: JsonNode | string;
  readonly #name: string | number;

  constructor(value: unknown, outer: JsonNode | string, name: string | number = "") {
    this.#value = value;
    this.#outer = outer;
    this.#name = name;
  }

  /** Whether the value is present. Null counts as absent, as in protobuf's JSON mapping. */
  get exists(): boolean {
    return this.#value !== undefined && this.#value !== null;
  }

  get isList(): boolean {
    return Array.isArray(this.#value);
  }

  /** The number of elements if the value is a list, and otherwise 0. */
  get length(): number {
    return Array.isArray(this.#value) ? this.#value.length : 0;
  }

  /** Returns a field of this object. A missing field gives a node whose `exists` is false. */
  get(name: string): JsonNode {
    const value = this.#value;
    if (!this.exists) return new JsonNode(undefined, this, name);
    if (typeof value !== "object" || value === null || this.isList) return this.fail("an object");
    return new JsonNode(
      Object.hasOwn(value, name) ? Reflect.get(value, name) : undefined,
      this,
      name,
    );
  }

  /**
   * Yields the elements of this list one by one, so that a long list is not held twice; none if it
   * is absent.
   */
  *list(): Generator<JsonNode, void> {
    const value = this.#value;
    if (!this.exists) return;
    if (!Array.isArray(value)) return this.fail("a list");
    for (let index = 0; index < value.length; index++)
      yield new JsonNode(value[index], this, index);
  }

  /** Returns the field names of this object; none if the value is absent. */
  names(): readonly string[] {
    const value = this.#value;
    if (!this.exists) return [];
    if (typeof value !== "object" || value === null || this.isList) return this.fail("an object");
    return Object.keys(value);
  }

  entries(): readonly (readonly [name: string, value: JsonNode])[] {
    return this.names().map((name) => [name, this.get(name)]);
  }

  /** Returns the value if it is a number or a string, and otherwise undefined. */
  scalar(): number | string | undefined {
    const value = this.#value;
    return typeof value === "number" || typeof value === "string" ? value : undefined;
  }

  /** Returns the value as a string; empty if the value is absent. */
  text(): string {
    if (!this.exists) return "";
    return typeof this.#value === "string" ? this.#value : this.fail("a string");
  }

  /**
   * Returns the value as a number; 0 if it is absent. Protobuf's JSON may write a number as a
   * string.
   */
  number(): number {
    const value = this.#value;
    if (!this.exists) return 0;
    if (typeof value === "number") return value;
    const isNumber =
      typeof value === "string" &&
      /^(NaN|-?(Infinity|[\d.]{1,1000}(e[-+]?\d{1,9})?))$/i.test(value);
    const number = isNumber ? Number(value) : undefined;
    return number === undefined || (Number.isNaN(number) && value !== "NaN")
      ? this.fail("a number")
      : number;
  }

  /**
   * Returns the value as an integer of up to 64 bits, written as a number or a string; 0 if it is
   * absent.
   */
  integer(): bigint {
    const value = this.#value;
    if (!this.exists) return 0n;
    if (typeof value === "number" && Number.isInteger(value)) return BigInt(value);
    return typeof value === "string" && /^-?\d{1,40}$/.test(value)
      ? BigInt(value)
      : this.fail("a whole number");
  }

  /** Returns the value as a boolean; false if it is absent. */
  boolean(): boolean {
    if (!this.exists) return false;
    return typeof this.#value === "boolean" ? this.#value : this.fail("true or false");
  }

  /** Writes the value as JSON again. Unlike `JSON.stringify`, it keeps -0 and infinite numbers. */
  toText(): string {
    return JSON.stringify(this.#value, (_, value: unknown) => {
      if (Object.is(value, -0)) return JSON.rawJSON("-0");
      if (value === Infinity) return JSON.rawJSON("1e999");
      return value === -Infinity ? JSON.rawJSON("-1e999") : value;
    });
  }

  /**
   * Throws an InputError that names this value's path in the JSON document.
   *
   * @param expected - The right kind of value, such as `a string`.
   */
  fail(expected: string): never {
    let path = "";
    let node: JsonNode = this;
    while (typeof node.#outer !== "string") {
      path =
        (typeof node.#name === "number" ? `[${node.#name}]` : `.${node.#name.slice(0, 100)}`) +
        path;
      node = node.#outer;
    }
    // Truncate the value, so that the error message stays short.
    let left = 50;
    const text =
      JSON.stringify(this.#value, (_, value: unknown) => {
        if (left-- < 0) return undefined;
        if (typeof value === "string" || Array.isArray(value)) return value.slice(0, 50);
        return value;
      }) ?? "missing";
    const found = text.length > 50 ? `${text.slice(0, 50)}…` : text;
    const place = path.replace(/^\./, "") || "the whole";
    throw new InputError(node.#outer, `${place} is ${found}, expected ${expected}`);
  }
}
