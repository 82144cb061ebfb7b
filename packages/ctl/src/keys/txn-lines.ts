/**
 * The lines of a transaction, in the language of `etcdctl txn`. Mistakes throw a
 * `CommandLineError`.
 */
import { compare, type Comparison, op, type Operation } from "@quorate/client";
import {
  CommandLineError,
  type Node,
  parseCommandLine,
  type Settings,
  toValues,
} from "@quorate/program";
import { parseLeaseId } from "../lease/lease-id.ts";
import { wireForm } from "../program/etcdctl-output.ts";
import { delFlags, getFlags, putFlags } from "./flags.ts";
import { rangeOptionsOf } from "./get.ts";
import { unquote } from "./go-string.ts";
import { rangeOf, spanOf } from "./key-range.ts";
import { pairLines } from "./pairs.ts";
import { putOptionsOf } from "./put.ts";

/** The result of a step, as JSON (`form`) and as lines of text. */
export interface StepResult {
  readonly form: object;
  readonly lines: ReadonlyArray<string | Uint8Array>;
}

/** A step of a transaction. */
export interface Step extends Operation<StepResult> {
  readonly deletesAll?: boolean;
}

const quoted = /"(?:[^"\\]|\\.)*"/.source;

/** Reads a line such as `value("k") = "v"`. */
export function parseComparison(line: string): Comparison {
  const [, target, keyText = "", sign, operandText = ""] =
    new RegExp(`^(\\w+)\\((${quoted})\\)\\s*(!=|[=<>])\\s*(${quoted})$`).exec(line) ?? [];
  const key = unquote(keyText);
  const operand = unquote(operandText);
  if (key === undefined || operand === undefined)
    throw mistake('expected a comparison such as value("k") = "v", or an empty line');
  const operator = sign === "!=" || sign === "<" || sign === ">" ? sign : "==";
  const number = (): number => {
    if (/^-?\d{1,15}$/.test(operand.toString())) return Number(operand.toString());
    throw mistake(`${operandText} is no whole number`);
  };
  switch (target) {
    case "val":
    case "value":
      return compare.value(key, operator, operand);
    case "ver":
    case "version":
      return compare.version(key, operator, number());
    case "c":
    case "create":
      return compare.createRevision(key, operator, number());
    case "m":
    case "mod":
      return compare.modRevision(key, operator, number());
    case "lease": {
      const id = parseLeaseId(operand.toString());
      if (id === undefined) throw mistake(`${operandText} is no lease's ID in hexadecimal`);
      return compare.lease(key, operator, id);
    }
    default:
      throw mistake(`cannot compare "${target}": expected value, version, create, mod or lease`);
  }
}

/** Reads a line such as `put k "v" --prev-kv`. */
export function parseStep(line: string, hex: boolean): Step {
  const [name, ...words] = wordsOf(line);
  switch (name) {
    case "get": {
      const { flags, operands } = parseWords(name, "KEY [END]", getFlags, words);
      return printed(op.get(rangeOf(spanOf(flags, operands)), rangeOptionsOf(flags)), (result) => ({
        form: { response_range: wireForm("RangeResponse", result) },
        lines: flags.countOnly
          ? [String(result.count)]
          : pairLines(result.kvs, { ...flags, hex: hex || flags.hex }),
      }));
    }
    case "put": {
      const { flags, operands } = parseWords(name, "KEY [VALUE]", putFlags, words);
      const [key = "", value] = operands;
      if (value === undefined && !flags.ignoreValue) throw mistake("VALUE is missing");
      return printed(op.put(key, value ?? "", putOptionsOf(flags)), ({ header, previous }) => ({
        form: { response_put: wireForm("PutResponse", { header, prevKv: previous }) },
        lines: ["OK", ...pairLines([previous], { hex: hex || flags.hex })],
      }));
    }
    case "del": {
      const { flags, operands } = parseWords(name, "KEY [END]", delFlags, words);
      const operation = op.delete(rangeOf(spanOf(flags, operands)), { previous: flags.prevKv });
      const step = printed(operation, ({ header, deleted, previous }) => ({
        form: {
          response_delete_range: wireForm("DeleteRangeResponse", {
            header,
            deleted,
            prevKvs: previous,
          }),
        },
        lines: [String(deleted), ...pairLines(previous, { hex: hex || flags.hex })],
      }));
      return { ...step, deletesAll: operands[0]?.length === 0 };
    }
    default:
      throw mistake("expected get, put, del or an empty line");
  }
}

/**
 * Splits a line into words. Each word is decoded as Latin-1, one character per byte, so that binary
 * keys pass through the flag parser unchanged.
 */
function wordsOf(line: string): string[] {
  const found = [
    ...line.matchAll(new RegExp(`(?:(${quoted})|'([^']*)'|([^\\s"']\\S*))(?:\\s+|$)`, "gy")),
  ];
  if (found.reduce((length, [text]) => length + text.length, 0) !== line.length) {
    throw mistake("a quote is not closed, or no space follows it");
  }
  return found.map(([, double, single, bare = ""]) => {
    const bytes = double === undefined ? Buffer.from(single ?? bare) : unquote(double);
    if (bytes === undefined) throw mistake("an escape is not known: for a backslash, write \\\\");
    return bytes.toString("latin1");
  });
}

function parseWords<Values>(
  name: string,
  operands: string,
  flags: Settings<Values> & Settings,
  words: readonly string[],
): { readonly flags: Values; readonly operands: readonly Uint8Array[] } {
  const step = { name, summary: "", examples: [], operands, flags, run: () => Promise.resolve() };
  const line = parseCommandLine<Node>({ name: "txn", summary: "", commands: [step] }, {}, [
    name,
    ...words,
  ]);
  const problems = [...line.problems];
  if (line.wants !== "run") problems.push("a step has no --help or --version");
  const values = toValues<Values>(flags, line.flags, problems);
  if (values === undefined) throw new CommandLineError(problems);
  return { flags: values, operands: line.operands.map((word) => Buffer.from(word, "latin1")) };
}

function printed<Result>(
  { toRequest, toResult }: Operation<Result>,
  print: (result: Result) => StepResult,
): Step {
  return { toRequest, toResult: (...response) => print(toResult(...response)) };
}

function mistake(problem: string): CommandLineError {
  return new CommandLineError([problem]);
}
