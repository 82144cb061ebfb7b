import { InvalidRulesError } from "@quorate/rule-store";
import {
  allRules,
  defaultNamespace,
  ignoredByM3,
  joinDocuments,
  type ParsedRules,
  parseRules,
  RuleDocumentError,
  validateBesideDefault,
  validateRules,
  type RuleDocument,
  type RuleProblem,
} from "@quorate/rules";
import { OperationError } from "../io/operation-error.ts";

/** The rules that a file has for one namespace. */
export interface RuleFile {
  readonly namespace: string;
  readonly rules: RuleDocument;
  /**
   * The source text with its comments; undefined if it cannot be separated from the file's other
   * documents.
   */
  readonly text: string | undefined;
}

/** The rules of a file, one entry per namespace, and their errors and warnings. */
export interface CheckedRuleFile {
  readonly files: readonly RuleFile[];
  readonly problems: readonly RuleProblem[];
}

/** A file that is parsed but not yet validated. Its problems are its syntax and missing keys. */
export interface ReadRuleFile extends CheckedRuleFile {
  readonly files: readonly (RuleFile & { readonly rules: ParsedRules })[];
}

/** Options of {@link checkRuleFile}. */
export interface CheckOptions {
  /** The namespace of documents that name none. @default "default" */
  readonly namespace?: string;
  /**
   * Whether each namespace is checked against the file's `default`, for callers without a store.
   * @default false
   */
  readonly comparesNamespaces?: boolean;
  /**
   * A larger file of one document is rejected without parsing, which would take seconds.
   * @default no limit
   */
  readonly maxBytes?: number;
}

/** The result of validating a file without a store. */
export interface Validation {
  /** How many rules the file has. */
  readonly rules: number;
  readonly problems: readonly RuleProblem[];
  /** The parts of the file that only Quorate's aggregator obeys. */
  readonly ignoredByM3: readonly string[];
}

/**
 * Parses and validates a rule file in YAML or JSON.
 *
 * @param name - The file's name in error messages.
 * @throws {@link OperationError} `too-large`. Every other fault is among the returned problems.
 */
export function checkRuleFile(
  name: string,
  bytes: Uint8Array,
  options: CheckOptions = {},
): CheckedRuleFile {
  return validateFiles(readRuleFile(name, bytes, options), options);
}

/** The first half of {@link checkRuleFile}: parses the file. */
function readRuleFile(name: string, bytes: Uint8Array, options: CheckOptions): ReadRuleFile {
  const { namespace: fallback = defaultNamespace, maxBytes = Infinity } = options;
  const texts = splitDocuments(Buffer.from(bytes).toString());
  if (bytes.length > maxBytes && texts.length === 1) {
    throw new OperationError(
      "too-large",
      `Cannot store the rules of ${name}: the file alone takes ${bytes.length} bytes, and ` +
        `the store accepts ${maxBytes}; shorten it, or divide the rules among several namespaces`,
    );
  }
  try {
    const documents = parseRules(bytes);
    const places = new Map<string, number[]>();
    for (const [index, { namespace = fallback }] of documents.entries())
      places.set(namespace, [...(places.get(namespace) ?? []), index]);
    const files = [...places].map(([namespace, indexes]) => {
      const rules = joinDocuments(indexes.flatMap((index) => documents[index] ?? []));
      const isWhole = indexes.length === 1 && texts.length === documents.length;
      return {
        namespace,
        rules,
        text: isWhole ? texts[indexes[0] ?? 0] : undefined,
      };
    });
    return { files, problems: documents.flatMap(({ omissions = [] }) => omissions) };
  } catch (error) {
    if (!(error instanceof RuleDocumentError)) throw error;
    return { files: [], problems: error.problems };
  }
}

/** Validates rules that have been parsed. */
export function validateFiles(
  read: ReadRuleFile,
  { comparesNamespaces = false }: CheckOptions = {},
): CheckedRuleFile {
  const { files } = read;
  const common = files.find(({ namespace }) => namespace === defaultNamespace)?.rules;
  const problems = files.flatMap(({ namespace, rules }) => {
    const isCompared = comparesNamespaces && common !== undefined && rules !== common;
    const beside = isCompared ? validateBesideDefault({ ...rules, namespace }, common) : [];
    return rules.locate([...validateRules({ ...rules, namespace }), ...beside]);
  });
  return { files, problems: [...read.problems, ...problems] };
}

/** Parses and validates a text that may only have rules for the given namespace. */
export function checkNamespaceRules(namespace: string, text: string | Uint8Array): CheckedRuleFile {
  return validateFiles(readNamespaceRules(namespace, text));
}

/** The first half of {@link checkNamespaceRules}: parses the text, without validating its rules. */
export function readNamespaceRules(namespace: string, text: string | Uint8Array): ReadRuleFile {
  const { files, problems } = readRuleFile(namespace, Buffer.from(text), { namespace });
  const other = files.find((file) => file.namespace !== namespace)?.namespace;
  const rejected = (message: string): ReadRuleFile => ({
    files: [],
    problems: [{ severity: "error", path: "", message }],
  });
  if (other !== undefined)
    return rejected(`The text names the namespace "${other}", expected "${namespace}" or no name`);
  if (files.length === 0 && problems.length === 0)
    return rejected('The text is empty, expected rules or "rules: []"');
  return { files, problems };
}

/**
 * Parses a text that may only have rules for the given namespace.
 *
 * @throws {@link InvalidRulesError} with every error.
 */
export function parseNamespaceRules(namespace: string, text: string | Uint8Array): RuleFile {
  return validFileOf(namespace, checkNamespaceRules(namespace, text));
}

/** The rules of a checked text. @throws {@link InvalidRulesError} with every error. */
export function validFileOf(
  namespace: string,
  { files: [file], problems }: CheckedRuleFile,
): RuleFile {
  const errors = problems.filter(({ severity }) => severity === "error");
  if (file === undefined || errors.length > 0) throw new InvalidRulesError(namespace, errors);
  return file;
}

/** A file that stands for a whole namespace: it has no rules of the kinds that it leaves out. */
export function withAllKinds(file: RuleFile): RuleFile {
  const none = {
    aggregationRules: [],
    mappingRules: [],
    rollupRules: [],
    budgets: [],
    thinningRules: [],
  };
  return { ...file, rules: { ...none, ...file.rules } };
}

/** Summarizes a checked file. */
export function validationOf({ files, problems }: CheckedRuleFile): Validation {
  return {
    rules: files.flatMap((file) => allRules(file.rules)).length,
    problems,
    ignoredByM3: files.flatMap((file) => ignoredByM3(file.rules)),
  };
}

/** Splits a YAML file at `---`, and leaves out parts that have only comments. */
function splitDocuments(text: string): readonly string[] {
  return text.split(/^---(?:[ \t].*)?\r?\n/m).filter((part) => /^[^#\s]/m.test(part));
}
