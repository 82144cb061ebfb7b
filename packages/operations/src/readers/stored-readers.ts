/**
 * Readers in the store: the dashboards, alerts and queries that read the series.
 *
 * Each source is one key, `<notesPrefix>@readers/<kind>/<name>`, so it is replaced atomically. The
 * keys lie beside the history of the rules, outside the range that matchers watch, and no escaped
 * namespace begins with `@`. A value is JSON compressed with Brotli; fields are only added. A large
 * source keeps its expressions in further keys: see `source-parts.ts`.
 */
import { type CallOptions, type Client, compare, op } from "@quorate/client";
import { redactUrls, toFields } from "@quorate/platform";
import { m3Keys, type RuleStore } from "@quorate/rule-store";
import type { PlacedExpression } from "@quorate/rule-tools";
import type { FoundExpressions } from "../advice/read-expressions.ts";
import { reasonOf } from "../io/files.ts";
import { OperationError } from "../io/operation-error.ts";
import {
  type Notes,
  readSetAside,
  type SetAside,
  setAsideKey,
  withoutSetAside,
  withSetAside,
} from "./set-aside.ts";
import { folderOf, pack, readParts, unpack, writeParts } from "./source-parts.ts";
import { type ReaderTiming, readTiming, writeTiming } from "./timing.ts";
import { type Upload, uploadNames, withNames } from "./upload-names.ts";

/** Releases up to 0.6.0 stored this among the problems of a source in parts. It is no problem. */
const partsNotice = "the stored readers are too many for this release; upgrade it";

const kinds = ["grafana", "rules", "files", "query-log"] as const;

/** What was read in one place. */
export interface ReaderSource {
  readonly kind: (typeof kinds)[number];
  /** A URL without credentials, or a path. */
  readonly name: string;
  /** When it was read, in Unix milliseconds. */
  readonly readMillis: number;
  /** The expressions; for a query log, ordered by frequency, highest first. */
  readonly expressions: readonly PlacedExpression[];
  /** The parts that could not be read, and why. */
  readonly problems: readonly string[];
  /**
   * The files of the source of uploads, with when each was read. `readMillis` is the earliest time.
   */
  readonly files?: readonly (readonly [name: string, readMillis: number])[];
}

/** The stored readers. Without sources, none were given. */
export interface StoredReaders {
  readonly sources: readonly ReaderSource[];
  readonly setAside: readonly SetAside[];
  readonly timing?: ReaderTiming;
}

/**
 * The rules that the readers belong to. A client stands for the rules of the default environment.
 */
type Store = Client | Pick<RuleStore, "client" | "keys">;

const uploads = { kind: "files", name: "uploads" } as const;
const maxAttempts = 10;
const maxSources = 32;
const maxProblems = 1_000;
/** Above this number of expressions, a source is unlikely to fit into one key. */
const oneKeyExpressions = 50_000;
/** The parts that were read last, by their id. The console reads all sources every few seconds. */
let lastParts = new Map<string, readonly unknown[]>();

/**
 * Reads all sources. One that cannot be decoded has no expressions, and a problem that says so.
 *
 * @param options - With `onlyRules`, the sources have only their alerts and recording rules.
 */
export async function loadReaders(
  store: Store,
  { onlyRules = false, ...call }: CallOptions & { readonly onlyRules?: boolean } = {},
): Promise<StoredReaders> {
  const { client, prefix, ...notes } = locate(store);
  const { kvs, revision } = await client.getAll({ prefix }, { ...call, pageSize: 2 });
  const sources = [];
  const read = new Map<string, readonly unknown[]>();
  for (const { key: bytes, value } of kvs) {
    const key = Buffer.from(bytes).toString();
    const { id, count, ruleCount } = toFields(
      toFields(await unpack(value).catch(() => ({})))["parts"],
    );
    const parts = { id: String(id), count: Number(onlyRules ? ruleCount : count) };
    const cacheKey = `${parts.id} ${parts.count}`;
    if (id !== undefined) {
      const unpackAll = async (): Promise<readonly unknown[]> => {
        const values = await readParts(client, key, parts, { ...call, revision });
        return (
          await Promise.all(values.map(async (each) => each && (await unpack(each).catch(() => 0))))
        ).flat();
      };
      read.set(cacheKey, lastParts.get(cacheKey) ?? (await unpackAll()));
    }
    const source = await decode(key.slice(prefix.length), value, read.get(cacheKey));
    sources.push(
      onlyRules
        ? { ...source, expressions: source.expressions.filter(({ rule }) => rule) }
        : source,
    );
  }
  if (!onlyRules) lastParts = read;
  return {
    sources,
    setAside: await readSetAside({ client, ...notes }, call),
    timing: await readTiming({ client, ...notes }, call),
  };
}

/**
 * Replaces the source of the same kind and name. A query log that is too large loses its rarest
 * queries.
 *
 * @returns The source as it is stored.
 * @throws {@link OperationError} if there are too many sources, or one of another kind is too
 *   large.
 */
export async function saveReaders(
  store: Store,
  given: ReaderSource,
  call: CallOptions = {},
): Promise<ReaderSource> {
  const { client } = locate(store);
  const source = withoutCredentials(given);
  const key = await keyFor(store, source, call);
  const folder = folderOf(key);
  const isSmall = source.kind === "query-log" || source.expressions.length <= oneKeyExpressions;
  const whole = isSmall ? await fit(source) : undefined;
  if (whole !== undefined) {
    await client
      .txn()
      .then(op.put(key, whole.bytes), op.delete({ prefix: folder }))
      .commit(call);
    return whole.fitting;
  }
  const parts = await writeParts(client, key, source.expressions, call);
  const { bytes } = await pack({ ...source, expressions: [], parts });
  const own = folder + parts.id;
  const { succeeded } = await client
    .txn()
    // Another refresh that has finished meanwhile has deleted the first part.
    .if(compare.modRevision(`${own}/0`, ">", 0))
    .then(
      op.put(key, bytes),
      op.delete({ begin: folder, end: own }),
      op.delete({ begin: `${own}0`, end: `${folder}~` }),
    )
    .commit(call);
  if (succeeded) return source;
  throw new OperationError(
    "conflict",
    `Somebody else has refreshed "${source.name}" at the same time`,
  );
}

/** Stores the settings under which the readers run. Those that are not given stay. */
export async function saveReaderTiming(store: Store, timing: ReaderTiming): Promise<void> {
  await writeTiming(locate(store), timing);
}

/** Sets a reader aside, or replaces the reason for it. */
export async function setReaderAside(store: Store, entry: SetAside): Promise<void> {
  const notes = locate(store);
  await notes.client.put(setAsideKey(notes, entry.name), JSON.stringify(entry));
}

/** Lets a reader that was set aside count again. @returns Whether it was set aside. */
export async function reinstateReader(store: Store, name: string): Promise<boolean> {
  const notes = locate(store);
  return (await notes.client.delete(setAsideKey(notes, name))).deleted > 0;
}

/**
 * Adds files to the one source that holds all uploads. A browser does not say where a file comes
 * from, so one whose name is taken by other expressions is stored as `name (2)`.
 *
 * @returns The new names of such files, by their given names.
 * @throws {@link OperationError} as {@link saveReaders} does, or if others keep changing the
 *   uploads.
 */
export async function addUploads(
  store: Store,
  given: Upload,
): Promise<ReadonlyMap<string, string>> {
  let renamed: ReadonlyMap<string, string> = new Map();
  await changeUploads(store, (stored) => {
    const names = uploadNames(withoutCredentials({ ...uploads, ...given }).expressions, stored);
    renamed = new Map([...names].filter(([name, free]) => name !== free));
    return { names: [...names.values()], added: withNames(given, names) };
  });
  return renamed;
}

/** Removes one uploaded file. @throws As {@link addUploads}. */
export async function forgetUpload(store: Store, name: string): Promise<void> {
  await changeUploads(store, () => ({ names: [name] }));
}

/** @param edit - Names the files to remove, and gives what takes their place. */
async function changeUploads(
  store: Store,
  edit: (stored: readonly PlacedExpression[]) => { names: readonly string[]; added?: Upload },
): Promise<void> {
  const { client, prefix } = locate(store);
  const path = `${uploads.kind}/${uploads.name}`;
  for (let attempt = 0; attempt < maxAttempts; attempt++) {
    const kv = await client.get(prefix + path);
    const old = kv && (await decode(path, kv.value));
    const { names, added } = edit(old?.expressions ?? []);
    const kept = (old?.files ?? []).filter(([name]) => !names.includes(name));
    const files = [
      ...kept,
      ...(added ? names.map((name) => [name, added.readMillis] as const) : []),
    ];
    const source = {
      ...uploads,
      files,
      readMillis: Math.min(...files.map(([, millis]) => millis)),
      expressions: (old?.expressions ?? [])
        .filter(({ file }) => !names.includes(file))
        .concat(added?.expressions ?? []),
      problems: (old?.problems ?? [])
        .filter((problem) => kept.some(([name]) => problem.startsWith(`${name}:`)))
        .concat(added?.problems ?? []),
    };
    const bytes = files.length > 0 && (await fit(withoutCredentials(source)))?.bytes;
    if (bytes === undefined) {
      const problem =
        "they exceed the limit of 1 MiB compressed. Use: quoratectl rules readers refresh";
      throw new OperationError("too-large", `Cannot store the uploads: ${problem}`);
    }
    if (bytes) await keyFor(store, source, {});
    const { succeeded } = await client
      .txn()
      .if(compare.modRevision(prefix + path, "==", kv?.modRevision ?? 0))
      .then(bytes ? op.put(prefix + path, bytes) : op.delete(prefix + path))
      .commit();
    if (succeeded) return;
  }
  throw new OperationError("conflict", "Others keep changing the uploads. Nothing was written.");
}

/**
 * The key of a source. @throws {@link OperationError} if it is new, and there is no room for it.
 */
async function keyFor(
  store: Store,
  { kind, name }: ReaderSource,
  call: CallOptions,
): Promise<string> {
  const { client, prefix } = locate(store);
  const key = `${prefix}${kind}/${name}`;
  const { kvs } = await client.range({ prefix }, { ...call, keysOnly: true });
  if (kvs.filter((kv) => Buffer.from(kv.key).toString() !== key).length < maxSources) return key;
  const problem = `${maxSources} sources are stored, which is the limit. Forget one first`;
  throw new OperationError("too-large", `Cannot store "${name}": ${problem}`);
}

/** Deletes the sources with this name, of any kind. @returns Whether there was one. */
export async function forgetReaders(
  store: Store,
  name: string,
  call: CallOptions = {},
): Promise<boolean> {
  const { client, prefix } = locate(store);
  const keys = kinds.map((kind) => `${prefix}${kind}/${name}`);
  const deletions = await Promise.all(keys.map((key) => client.delete(key, call)));
  await Promise.all(keys.map((key) => client.delete({ prefix: folderOf(key) }, call)));
  return deletions.some(({ deleted }) => deleted > 0);
}

/**
 * The expressions and problems of the stored sources, after those of `given`. What is set aside is
 * marked.
 */
export function foundOf(
  { sources, setAside, timing }: StoredReaders,
  ...given: readonly FoundExpressions[]
): FoundExpressions {
  const all = [...given, ...sources];
  const names = setAside.map(({ name }) => name);
  return {
    expressions: withSetAside(
      all.flatMap(({ expressions }) => expressions),
      names,
    ),
    problems: withoutSetAside(
      all.flatMap(({ problems }) => problems),
      names,
    ),
    warnings: given.flatMap(({ warnings }) => warnings),
    setAside: names,
    timing,
  };
}

function locate(store: Store): Notes & { readonly prefix: string } {
  const { client, keys } = "client" in store ? store : { client: store, keys: m3Keys() };
  return { client, notesPrefix: keys.notesPrefix, prefix: `${keys.notesPrefix}@readers/` };
}

function withoutCredentials(source: ReaderSource): ReaderSource {
  return {
    ...source,
    name: redactUrls(source.name),
    expressions: source.expressions.map((each) => ({ ...each, file: redactUrls(each.file) })),
    problems: source.problems.slice(0, maxProblems).map(redactUrls),
  };
}

/** Packs a source into one value; undefined if it is too large, and no query log. */
async function fit(
  source: ReaderSource,
): Promise<{ readonly fitting: ReaderSource; readonly bytes: Uint8Array } | undefined> {
  const { name, expressions, problems } = source;
  for (let fitting = source; ;) {
    const { bytes, share } = await pack(fitting);
    if (share >= 1) return { fitting, bytes };
    if (source.kind !== "query-log" || fitting.expressions.length === 0) return undefined;
    const count = Math.floor(0.95 * share * fitting.expressions.length);
    const loss = `${name}: only the ${count} most frequent of ${expressions.length} queries fit into the store`;
    fitting = {
      ...source,
      expressions: expressions.slice(0, count),
      problems: [...problems, loss],
    };
  }
}

/**
 * @param path - The key without the prefix.
 * @param inParts - The expressions, if they are stored in parts.
 */
async function decode(
  path: string,
  value: Uint8Array,
  inParts?: readonly unknown[],
): Promise<ReaderSource> {
  const kind = kinds.find((each) => path.startsWith(`${each}/`)) ?? "files";
  const name = path.slice(path.indexOf("/") + 1);
  try {
    const fields = toFields(await unpack(value));
    const { readMillis, problems, files } = fields;
    const expressions = inParts ?? fields["expressions"];
    if (typeof readMillis !== "number" || !Array.isArray(problems) || !Array.isArray(expressions))
      throw new Error("a field is missing");
    if (!expressions.every(isExpression)) throw new Error("an expression is incomplete");
    const own = problems.map(String).filter((problem) => !problem.endsWith(partsNotice));
    const source = { kind, name, readMillis, expressions, problems: own };
    if (!Array.isArray(files)) return source;
    return { ...source, files: files.map(([file, millis]) => [String(file), Number(millis)]) };
  } catch (error) {
    const problem = `${name}: the stored readers are damaged (${reasonOf(error)}); refresh or forget them`;
    return { kind, name, readMillis: 0, expressions: [], problems: [problem] };
  }
}

function isExpression(value: unknown): value is PlacedExpression {
  const { file, line, place, text } = toFields(value);
  return typeof line === "number" && [file, place, text].every((each) => typeof each === "string");
}
