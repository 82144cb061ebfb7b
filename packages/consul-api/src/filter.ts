/**
 * Consul's filter expressions.
 *
 * ```text
 * Service.Meta.zone == a and not ("v1" in Service.Tags or Node.Node matches "^test-")
 * ```
 *
 * Through a list, a comparison holds if it holds for any element. A missing key of a map equals
 * nothing. Parsing and matching take linear time.
 */
import { HttpError } from "@quorate/http";
import { messageOf } from "@quorate/platform";
import { RE2JS } from "re2js";
import { patternSize } from "./pattern-size.ts";
import type { Shape } from "./shapes.ts";

/** Whether a value of a response is wanted. */
export type Filter = (shape: Shape) => boolean;

interface Token {
  readonly text: string;
  readonly isQuoted: boolean;
}

interface Selector {
  readonly path: readonly string[];
  /** What a field counts as if a response leaves it out. */
  readonly zero: unknown;
}

const maxDepth = 32;
const maxTokens = 2_000;
const maxPatterns = 8;
const maxPatternLength = 512;
const maxProgramSize = 5_000;
/**
 * Most matching steps for one filter: about a second at worst. A pattern of 30 instructions gets
 * through 100,000 different names.
 */
const maxSteps = 50_000_000;
/** Fields that are maps, whose keys are the user's. */
const isMap = (field: string): boolean => /(Meta|TaggedAddresses)$/.test(field);

/**
 * Compiles an expression; an empty one wants everything.
 *
 * @param example - Has every field that selectors may name.
 * @throws HttpError 400
 */
export function compileFilter(expression: string, example: Shape): Filter {
  if (expression.trim() === "") return () => true;
  return new Parser(tokenize(expression), example).parse();
}

function tokenize(expression: string): Token[] {
  const pattern = /\s*(?:"([^"\\]*(?:\\.[^"\\]*)*)"|`([^`]*)`|(==|!=|[()[\]]|[^\s"`()[\]=!]+))/suy;
  const tokens: Token[] = [];
  const text = expression.trimEnd();
  while (pattern.lastIndex < text.length) {
    const at = pattern.lastIndex;
    const [found, quoted, raw, bare] = pattern.exec(text) ?? [];
    if (found === undefined)
      throw invalid(`cannot read it from "${text.slice(at, at + 20).trim()}" on`);
    const value = quoted?.replace(/\\(["\\])/g, "$1") ?? raw ?? bare ?? "";
    if (tokens.push({ text: value, isQuoted: bare === undefined }) > maxTokens)
      throw invalid(`it has more than ${maxTokens} words`);
  }
  return tokens;
}

class Parser {
  readonly #tokens: readonly Token[];
  readonly #example: Shape;
  #at = 0;
  #patterns = 0;
  /** The size of all regular expressions of the filter, in instructions. */
  #instructions = 0;
  /** Instructions times characters, of all matches so far. */
  #steps = 0;

  constructor(tokens: readonly Token[], example: Shape) {
    this.#tokens = tokens;
    this.#example = example;
  }

  parse(): Filter {
    const filter = this.#or(0);
    if (this.#at < this.#tokens.length) throw this.#expected('"and", "or" or the end');
    return filter;
  }

  #or(depth: number): Filter {
    const parts = [this.#and(depth)];
    while (this.#take("or")) parts.push(this.#and(depth));
    return (shape) => parts.some((part) => part(shape));
  }

  #and(depth: number): Filter {
    const parts = [this.#unary(depth)];
    while (this.#take("and")) parts.push(this.#unary(depth));
    return (shape) => parts.every((part) => part(shape));
  }

  #unary(depth: number): Filter {
    if (depth > maxDepth) throw invalid(`it has more than ${maxDepth} levels`);
    if (this.#take("not")) {
      const inner = this.#unary(depth + 1);
      return (shape) => !inner(shape);
    }
    if (!this.#take("(")) return this.#comparison();
    const inner = this.#or(depth + 1);
    if (!this.#take(")")) throw this.#expected('")"');
    return inner;
  }

  #comparison(): Filter {
    const first = this.#value();
    const isNotIn = this.#take("not", "in");
    if (isNotIn || this.#take("in"))
      return through(
        this.#selector(this.#value()),
        (field) => contains(field, first.text) !== isNotIn,
      );
    const path = this.#selector(first);
    if (this.#take("is", "empty")) return through(path, isEmpty);
    if (this.#take("is", "not", "empty")) return through(path, (field) => !isEmpty(field));
    const isNegated = this.#take("not");
    if (this.#take("contains")) {
      const { text } = this.#value();
      return through(path, (field) => contains(field, text) !== isNegated);
    }
    if (this.#take("matches")) {
      const matches = this.#pattern(this.#value().text);
      return through(path, (field) => (typeof field === "string" && matches(field)) !== isNegated);
    }
    const isEqual = !isNegated && this.#take("==");
    if (!isEqual && (isNegated || !this.#take("!=")))
      throw this.#expected("==, !=, in, contains, matches or is empty");
    const { text } = this.#value();
    return through(path, (field) => equals(field, text) === isEqual);
  }

  #selector(first: Token): Selector {
    const path = first.text.split(".");
    while (this.#take("[")) {
      path.push(this.#value().text);
      if (!this.#take("]")) throw this.#expected('"]"');
      const next = this.#tokens[this.#at];
      if (next?.isQuoted === false && next.text.startsWith("."))
        path.push(...this.#value().text.slice(1).split("."));
    }
    let value: unknown = this.#example;
    for (const name of path) {
      const owner: unknown = Array.isArray(value) ? value[0] : value;
      value = fieldOf(owner, name);
      if (value === undefined || first.isQuoted)
        throw invalid(`there is no field "${path.join(".").slice(0, 100)}"`);
      if (isMap(name)) break;
    }
    if (path.length > 8) throw invalid("a selector has more than 8 parts");
    return { path, zero: typeof value === "object" ? undefined : value };
  }

  #pattern(source: string): (text: string) => boolean {
    if (++this.#patterns > maxPatterns)
      throw invalid(`it has more than ${maxPatterns} regular expressions`);
    if (source.length > maxPatternLength)
      throw invalid(`a regular expression has more than ${maxPatternLength} characters`);
    const size = patternSize(source);
    this.#instructions += size;
    // Not `>`: a count of many digits makes the size no number.
    if (!(this.#instructions <= maxProgramSize))
      throw invalid(
        `its regular expressions repeat too much: expected ${maxProgramSize} instructions at most`,
      );
    const pattern = compile(source);
    const known = new Map<string, boolean>();
    return (text) => {
      const isMatch = known.get(text);
      if (isMatch !== undefined) return isMatch;
      this.#steps += size * text.length;
      if (this.#steps > maxSteps)
        throw invalid(
          "its regular expressions take too long on this catalog; narrow it with == first",
        );
      known.set(text, pattern.matcher(text).find());
      return known.get(text) === true;
    };
  }

  #value(): Token {
    const token = this.#tokens[this.#at];
    if (token === undefined || (!token.isQuoted && /^[()[\]=!]/.test(token.text)))
      throw this.#expected("a selector or a value");
    this.#at += 1;
    return token;
  }

  /** Consumes these words if they come next. */
  #take(...words: readonly string[]): boolean {
    const isNext = words.every((word, offset) => {
      const token = this.#tokens[this.#at + offset];
      return token?.isQuoted === false && token.text === word;
    });
    if (isNext) this.#at += words.length;
    return isNext;
  }

  #expected(what: string): HttpError {
    const found = this.#tokens[this.#at]?.text.slice(0, 40);
    return invalid(`expected ${what}, found ${found === undefined ? "the end" : `"${found}"`}`);
  }
}

function compile(source: string): RE2JS {
  try {
    return RE2JS.compile(source);
  } catch (error) {
    throw invalid(messageOf(error));
  }
}

/** A filter that tests the field of a selector. */
function through({ path, zero }: Selector, test: (field: unknown) => boolean): Filter {
  const visit = (value: unknown, at: number): boolean => {
    const name = path[at];
    if (name === undefined) return test(value ?? zero);
    return Array.isArray(value)
      ? value.some((each) => visit(each, at))
      : visit(fieldOf(value, name), at + 1);
  };
  return (shape) => visit(shape, 0);
}

function fieldOf(value: unknown, name: string): unknown {
  return typeof value === "object" && value !== null && Object.hasOwn(value, name)
    ? Reflect.get(value, name)
    : undefined;
}

function equals(field: unknown, text: string): boolean {
  if (typeof field === "number") return text !== "" && field === Number(text);
  return typeof field === "boolean" ? String(field) === text : field === text;
}

/** An element of a list, a key of a map, or a part of a string. */
function contains(field: unknown, text: string): boolean {
  if (Array.isArray(field)) return field.some((each) => equals(each, text));
  return typeof field === "string" ? field.includes(text) : fieldOf(field, text) !== undefined;
}

function isEmpty(field: unknown): boolean {
  return typeof field === "object" && field !== null
    ? Object.keys(field).length === 0
    : field === undefined || field === "";
}

function invalid(problem: string): HttpError {
  return new HttpError(400, `Failed to create boolean expression evaluator: ${problem}`);
}
