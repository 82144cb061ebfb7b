import { readdir, stat } from "node:fs/promises";
import { dirname, join } from "node:path";
import { pipeline, Readable } from "node:stream";
import { createGunzip, gunzipSync } from "node:zlib";
import { decodeText, toFields } from "@quorate/platform";
import { ExpressionFinder, type PlacedExpression } from "@quorate/rule-tools";
import { OperationError } from "../io/operation-error.ts";
import { reasonOf } from "../io/files.ts";
import type { ReaderTiming } from "../readers/timing.ts";
import { fileSource, type TextSource } from "../series/read-series.ts";
import { isQueryLog, LoggedQueries } from "./query-log.ts";

/** The PromQL expressions in a set of dashboards, rule files and query logs. */
export interface FoundExpressions {
  readonly expressions: readonly PlacedExpression[];
  /** Files, or parts of them, that could not be read, and why. */
  readonly problems: readonly string[];
  /** Names the files without expressions, which may have queries in an unknown form. */
  readonly warnings: readonly string[];
  /**
   * The names of the readers that are set aside. They also apply to rules that are fetched later.
   */
  readonly setAside?: readonly string[] | undefined;
  /** The settings that are stored with the readers. */
  readonly timing?: ReaderTiming | undefined;
  /** Sentences for a report on what was read and what was skipped. */
  readonly notes?: readonly string[] | undefined;
  /** The stores that were asked for their rules. */
  readonly receivers?: readonly Receiver[] | undefined;
  /** The URLs of known aggregators, which have no readers of their own. */
  readonly aggregators?: readonly string[] | undefined;
}

/** A store that was asked for its rules. */
export interface Receiver {
  /** The address of its query API, without credentials. */
  readonly url: string;
  /** Why it has not listed its rules, if it has not. */
  readonly problem?: string;
  /** Whether the user has named it as a receiver. A data source of Grafana may be any server. */
  readonly isNamed: boolean;
}

/**
 * Whether a command may go on without a reader that cannot be fetched. It gets the reader's URL or
 * file.
 */
export type MayLack = (name: string) => boolean;

/**
 * The failure for readers that cannot be fetched. Unlike a text that cannot be parsed, they protect
 * no metric.
 */
export function unfetchedError(
  code: OperationError["code"],
  problems: readonly string[],
): OperationError {
  const advice =
    "Rules could break what was not read. Try again, or if it does not matter: " +
    "quoratectl rules readers set-aside URL_OR_FILE --reason TEXT";
  return new OperationError(code, [...problems, advice].join("\n"));
}

/**
 * The size limit of a file that is parsed as a whole. A query log is streamed, and has no limit.
 */
const maxFileBytes = 32 * 1024 * 1024;
const shownFiles = 20;
/** The files that are read from a folder. Jsonnet is included only to be reported as unreadable. */
const knownFiles = /\.(?:ya?ml|json|jsonl|ndjson|jsonnet|rules?|log(?:[.-]\d+)?)(?:\.gz)?$/i;

/**
 * Reads dashboards, rule files and query logs in and below folders.
 *
 * @param paths - Folders or files.
 * @throws {@link OperationError} if a path does not exist, a file cannot be opened, or a folder has
 *   no such files.
 */
export async function readExpressions(
  paths: readonly string[],
  mayLack?: MayLack,
): Promise<FoundExpressions> {
  const listed = await Promise.all(paths.map(filesOf));
  const files = new Set(listed.flatMap(({ known }) => known));
  const skipped = listed.flatMap(({ others }) => others).filter((file) => !files.has(file));
  return await findExpressions([...files].map(fileSource), skipped, mayLack);
}

/**
 * Finds the expressions in dashboards, rule files and query logs that are in memory. Opens no file.
 */
export function parseExpressions(
  files: readonly { readonly name: string; readonly text: string }[],
): Promise<FoundExpressions> {
  return findExpressions(
    files.map(({ name, text }) => ({ name, open: () => [Buffer.from(text)] })),
    [],
  );
}

/** @param skipped - Files that are not read, but are named in the warning. */
async function findExpressions(
  sources: readonly TextSource[],
  skipped: readonly string[],
  mayLack?: MayLack,
): Promise<FoundExpressions> {
  const finder = new ExpressionFinder((base64) =>
    gunzipSync(Buffer.from(base64, "base64"), { maxOutputLength: maxFileBytes }).toString(),
  );
  const logged = new LoggedQueries();
  const problems: string[] = [];
  const empty = [...skipped];
  for (const { name: file, open } of sources) {
    let stream: Readable | undefined;
    try {
      stream = Readable.from(open());
      // The error of either stream comes out of the last one.
      if (file.endsWith(".gz")) stream = pipeline(stream, createGunzip(), () => {});
      const before = finder.expressions.length + logged.count;
      const problem = await readFile(file, stream, finder, logged);
      if (problem !== undefined) problems.push(problem);
      else if (finder.expressions.length + logged.count === before) empty.push(file);
    } catch (error) {
      problems.push(`${file}: ${reasonOf(error)}`);
      const { syscall, code } = toFields(error);
      if (syscall !== undefined && code !== "EISDIR" && !mayLack?.(file))
        throw unfetchedError("io", problems.slice(-1));
    } finally {
      stream?.destroy();
    }
  }
  const more = empty.length > shownFiles ? ` and ${empty.length - shownFiles} more` : "";
  const names = empty.sort().slice(0, shownFiles).join(", ");
  return {
    ...skippedNote(finder, "the files"),
    warnings: empty.length === 0 ? [] : [`No expression was taken from ${names}${more}.`],
    expressions: [...finder.expressions, ...finder.fragments, ...logged.expressions],
    problems: [...problems, ...finder.problems, ...logged.problems],
  };
}

/** Counts the queries in some place that are not PromQL, and so protect nothing. */
export function skippedNote(
  { skipped }: ExpressionFinder,
  where: string,
): Pick<FoundExpressions, "notes"> {
  const queries = skipped === 1 ? "1 query" : `${skipped} queries`;
  const note = `Skipped ${queries} in ${where} that Grafana does not run against Prometheus.`;
  return skipped > 0 ? { notes: [note] } : {};
}

/** Reads a stream in one pass, so that a pipe works too. @returns Why it cannot be read, if so. */
async function readFile(
  file: string,
  stream: Readable,
  finder: ExpressionFinder,
  logged: LoggedQueries,
): Promise<string | undefined> {
  const chunks: Buffer[] = [];
  let sizeBytes = 0;
  for await (const chunk of stream.iterator({ destroyOnReturn: false })) {
    if (!Buffer.isBuffer(chunk)) continue;
    chunks.push(chunk);
    sizeBytes += chunk.length;
    if (sizeBytes > maxFileBytes) break;
  }
  const bytes = Buffer.concat(chunks);
  if (isQueryLog(bytes.toString("utf8", 0, 1024 * 1024))) {
    const all = async function* (): AsyncGenerator {
      yield* chunks;
      yield* stream;
    };
    return await logged.read(file, Readable.from(all()));
  }
  const unread = (problem: string): string => {
    finder.addFragment(file, bytes.toString());
    return problem;
  };
  if (sizeBytes > maxFileBytes) return unread(`${file}: larger than 32 MiB, and no query log`);
  if (file.endsWith(".jsonnet"))
    return unread(`${file}: it is Jsonnet; give the JSON that it makes`);
  if (sizeBytes > 0 && /\.log\b[^/]*$/.test(file))
    return `${file}: no query log of Prometheus, Mimir or Thanos`;
  const decoded = decodeText(bytes);
  if ("wrongLine" in decoded) return unread(`${file}:${decoded.wrongLine}: not text`);
  const failure = /\.json(?:\.gz)?$/i.test(file) ? failedDownloadOf(decoded.text) : undefined;
  if (failure !== undefined) return `${file}: it is ${failure}; download it again`;
  finder.read(file, decoded.text);
  return undefined;
}

/** Recognizes what a failed download leaves in place of a dashboard. Each is valid YAML. */
function failedDownloadOf(text: string): string | undefined {
  const content = text.trim();
  if (content === "") return "empty";
  if (content.startsWith("<")) return "a web page, such as a login form";
  const isError = /^\{(?:[^{}[\]]|\[\]|\{\})*\}$/.test(content.slice(0, 2_000));
  return isError && content.includes('"message"') ? "an error response of Grafana" : undefined;
}

async function filesOf(path: string): Promise<Record<"known" | "others", readonly string[]>> {
  let names;
  try {
    if (!(await stat(path)).isDirectory()) return { known: [path], others: [] };
    names = await readdir(path, { recursive: true });
  } catch (error) {
    throw new OperationError("io", `Cannot read "${path}": ${reasonOf(error)}`, error);
  }
  const folders = new Set(names.map(dirname));
  // A mounted ConfigMap has each file again in folders whose names begin with two dots.
  const own = names.filter((name) => !/^\.\.|\/\.\./.test(name)).sort();
  const known = own.filter((name) => knownFiles.test(name));
  const others = own.filter(
    (name) => !knownFiles.test(name) && !folders.has(name) && !/^\.|\/\./.test(name),
  );
  const inside = (name: string): string => join(path, name);
  if (known.length > 0) return { known: known.map(inside), others: others.map(inside) };
  throw new OperationError(
    "io",
    `Cannot find expressions in "${path}": no YAML, JSON or query log there`,
  );
}
