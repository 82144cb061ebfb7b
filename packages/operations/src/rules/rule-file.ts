import {
  defaultNamespace,
  formatProblem,
  joinDocuments,
  parseRules,
  RuleDocumentError,
  validateBesideDefault,
  validateRules,
  type RuleDocument,
  type RuleProblem,
} from "@quorate/rules";
import type { Context, Input } from "../program/context.ts";
import { Failure } from "../program/failure.ts";
import { nameOf, readInput } from "../program/text-file.ts";

/** The rules that a file has for one namespace. */
export interface RuleFile {
  /** The file, as messages name it. */
  readonly name: string;
  readonly namespace: string;
  readonly rules: RuleDocument;
  /** What it was read from; undefined if that cannot be told from its neighbours. */
  readonly text: string | undefined;
}

/**
 * Reads the rules of a file and checks them. Warnings are printed.
 *
 * @param path - `-` is standard input.
 * @param namespace - Instead of the one that the file names.
 * @param maxBytes - See {@link checkRuleFile}.
 * @returns One for each namespace of the file.
 * @throws {@link Failure} with every error.
 */
export async function readRuleFile(
  { input, output }: Pick<Context, "input" | "output">,
  path: string | undefined,
  namespace?: string,
  maxBytes: number = Infinity,
): Promise<readonly RuleFile[]> {
  if (path === undefined) {
    throw new Failure(
      "badArguments",
      "No file was given: expected -f FILE, or -f - for standard input",
    );
  }
  const { files, problems } = await checkRuleFile(path, input, { maxBytes });
  const lines = problems.map((problem) => formatProblem(problem, nameOf(path)));
  if (problems.some(({ severity }) => severity === "error")) {
    throw new Failure("invalidInput", lines.join("\n"));
  }
  for (const line of lines) output.note(line);
  if (namespace === undefined) return files;
  const [file, second] = files;
  if (file === undefined || second !== undefined) {
    const names = files.map((each) => `"${each.namespace}"`).join(" and ");
    throw new Failure(
      "badArguments",
      `--namespace cannot stand for ${names}: the file names several`,
    );
  }
  return [{ ...file, namespace }];
}

/** What is in a file, and what is wrong with it. */
export interface CheckedRuleFile {
  readonly files: readonly RuleFile[];
  readonly problems: readonly RuleProblem[];
}

/**
 * Reads and checks the rules of a file.
 *
 * @param options - `comparesNamespaces`: for callers that do not compare them with those of a store.
 *   `maxBytes`: a larger file of one document is refused before it is parsed, which would take seconds.
 */
export async function checkRuleFile(
  path: string,
  input: Input,
  {
    comparesNamespaces = false,
    maxBytes = Infinity,
  }: { readonly comparesNamespaces?: boolean; readonly maxBytes?: number } = {},
): Promise<CheckedRuleFile> {
  const bytes = await readInput(path, input);
  const texts = splitDocuments(Buffer.from(bytes).toString());
  if (bytes.length > maxBytes && texts.length === 1) {
    throw new Failure(
      "invalidInput",
      `Cannot store the rules of ${nameOf(path)}: the file alone takes ${bytes.length} bytes, and ` +
        `the store accepts ${maxBytes}; shorten it, or divide the rules among several namespaces`,
    );
  }
  try {
    const documents = parseRules(bytes);
    const places = new Map<string, number[]>();
    for (const [index, { namespace = defaultNamespace }] of documents.entries())
      places.set(namespace, [...(places.get(namespace) ?? []), index]);
    const files = [...places].map(([namespace, indexes]) => {
      const rules = joinDocuments(indexes.flatMap((index) => documents[index] ?? []));
      const isWhole = indexes.length === 1 && texts.length === documents.length;
      return {
        name: nameOf(path),
        namespace,
        rules,
        text: isWhole ? texts[indexes[0] ?? 0] : undefined,
      };
    });
    const common = files.find(({ namespace }) => namespace === defaultNamespace)?.rules;
    const problems = files.flatMap(({ namespace, rules }) => {
      const isCompared = comparesNamespaces && common !== undefined && rules !== common;
      const beside = isCompared ? validateBesideDefault({ ...rules, namespace }, common) : [];
      return rules.locate([...validateRules(rules), ...beside]);
    });
    return { files, problems };
  } catch (error) {
    if (!(error instanceof RuleDocumentError)) throw error;
    return { files: [], problems: error.problems };
  }
}

/** Documents of a YAML file; those of only comments belong to the next one. */
function splitDocuments(text: string): readonly string[] {
  return text.split(/^---(?:[ \t].*)?\r?\n/m).filter((part) => /^[^#\s]/m.test(part));
}
