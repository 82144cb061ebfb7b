/**
 * The part of HCL 1 that policies and service files are written in, and JSON, which HCL 1 reads as the same thing.
 *
 * ```text
 * key "a" { policy = "read" }      =      { "key": { "a": { "policy": "read" } } }
 * ```
 */

/** Names with their values, in the order written. A name can come several times. */
export type Block = readonly (readonly [string, Value])[];

/** Numbers and booleans are kept as text. A list of blocks becomes one block. */
export type Value = string | Block;

interface Token {
  readonly kind: "text" | "word" | "mark";
  readonly text: string;
  readonly at: number;
}

const maxDepth = 16;

/** Parses a document. O(length). @throws SyntaxError that names the line. */
export function parseHcl(source: string): Block {
  return parse(source, (items) =>
    items.flatMap((item): Block => (typeof item === "string" ? [["", item]] : item)),
  );
}

/**
 * Parses a document into objects, lists and texts. The blocks of a name that comes several times
 * make a list. O(length).
 *
 * @throws SyntaxError that names the line.
 */
export function parseHclAsJson(source: string): unknown {
  const lists = new WeakSet<Block>();
  const toJson = (value: Value): unknown => {
    if (typeof value === "string") return value;
    if (lists.has(value)) return value.map(([, item]) => toJson(item));
    const named = Array.from(
      Map.groupBy(value, ([name]) => name),
      ([name, entries]) => {
        const values = entries.map(([, each]) => toJson(each));
        const isText = values.every((each) => typeof each === "string");
        return [name, values.length === 1 || isText ? values.at(-1) : values.flat()];
      },
    );
    return Object.fromEntries(named);
  };
  const toList = (items: readonly Value[]): Block => {
    const list = items.map((item) => ["", item] as const);
    lists.add(list);
    return list;
  };
  return toJson(parse(source, toList));
}

function parse(source: string, toList: (items: readonly Value[]) => Block): Block {
  const tokens = scan(source);
  let next = 0;
  const fail = (expected: string): never => {
    throw errorAt(source, tokens[next]?.at ?? source.length, `expected ${expected}`);
  };
  const take = (mark: string): boolean => {
    const isThere = tokens[next]?.kind === "mark" && tokens[next]?.text === mark;
    if (isThere) next += 1;
    return isThere;
  };
  const takeText = (expected: string): string => {
    const token = tokens[next];
    if (token === undefined || token.kind === "mark") return fail(expected);
    next += 1;
    return token.text;
  };
  const entry = (depth: number): readonly [string, Value] => {
    if (depth > maxDepth) fail(`at most ${maxDepth} levels`);
    const name = takeText('a name or "}"');
    if (take("=") || take(":")) return [name, value(depth + 1)];
    if (take("{")) return [name, block(depth + 1)];
    if (tokens[next]?.kind !== "text" && tokens[next]?.kind !== "word") fail('"=", "{" or a label');
    return [name, [entry(depth + 1)]];
  };
  const block = (depth: number, isEnd = () => take("}")): Block => {
    const entries = [];
    for (; !isEnd(); take(",")) entries.push(entry(depth));
    return entries;
  };
  const value = (depth: number): Value => {
    if (depth > maxDepth) fail(`at most ${maxDepth} levels`);
    if (take("{")) return block(depth);
    if (!take("[")) return takeText("a value");
    const items: Value[] = [];
    for (; !take("]"); take(",")) items.push(value(depth + 1));
    return toList(items);
  };
  if (!take("{")) return block(0, () => next === tokens.length);
  const json = block(0);
  return next === tokens.length ? json : fail("the end");
}

function scan(source: string): readonly Token[] {
  const pattern = /\s+|(?:#|\/\/).*|(\/\*|<<-?\w+|")|([{}[\]=:,])|([\p{L}\d_.+-]+)/uy;
  const tokens: Token[] = [];
  for (let at = 0; at < source.length;) {
    pattern.lastIndex = at;
    const [found, opening, mark, word] = pattern.exec(source) ?? [];
    if (found === undefined) throw errorAt(source, at, "unexpected character");
    let end = at + found.length;
    if (mark !== undefined) tokens.push({ kind: "mark", text: mark, at });
    if (word !== undefined) tokens.push({ kind: "word", text: word, at });
    if (opening === '"') {
      while (end < source.length && source[end] !== '"') end += source[end] === "\\" ? 2 : 1;
      end += 1;
      tokens.push({ kind: "text", text: unquote(source, at, end), at });
    } else if (opening !== undefined) {
      const closing = new RegExp(
        opening === "/*" ? "\\*/" : `^[ \\t]*${opening.replace(/^<<-?/, "")}\\r?$`,
        "gm",
      );
      closing.lastIndex = end;
      const close = closing.exec(source);
      if (close === null) throw errorAt(source, at, `${opening} is not closed`);
      if (opening !== "/*")
        tokens.push({ kind: "text", text: source.slice(end + 1, close.index), at });
      end = closing.lastIndex;
    }
    at = end;
  }
  return tokens;
}

function unquote(source: string, begin: number, end: number): string {
  try {
    return String(JSON.parse(source.slice(begin, end)));
  } catch {
    throw errorAt(source, begin, "expected a string that ends on its line, with JSON's escapes");
  }
}

function errorAt(source: string, at: number, problem: string): SyntaxError {
  return new SyntaxError(`line ${source.slice(0, at).split("\n").length}: ${problem}`);
}
