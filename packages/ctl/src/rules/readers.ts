/** `quoratectl rules readers`, and the readers that `suggest` and `dry-run` check. */
import { ServerError } from "@quorate/client";
import {
  counted,
  dataSourcePages,
  findInstances,
  forgetReaders,
  formatInstant,
  type FoundExpressions,
  foundOf,
  loadedQueryOffset,
  loadReaders,
  OperationError,
  originName,
  type ReaderOrigin,
  readExpressions,
  readGrafana,
  readQueryCounts,
  readReceiver,
  refreshReaders,
  reinstateReader,
  type RemoteSource,
  saveReaderTiming,
  setReaderAside,
  type StoredReaders,
  withoutSetAside,
  withSetAside,
} from "@quorate/operations";
import type { ReachValues } from "@quorate/http";
import { redactUrls } from "@quorate/platform";
import { parseHttpUrl } from "@quorate/program";
import type { Context } from "../program/context.ts";
import { describeError } from "../program/describe-error.ts";
import { Failure } from "../program/failure.ts";
import { formatTable } from "../program/table.ts";
import { conflictRecords, conflictText, firstOf, thinnedText } from "./reader-conflicts.ts";
import { type ChangeFlags, openRules } from "./rule-access.ts";
import { type ReceiverValues, signInOf } from "./sign-in-flags.ts";
import {
  checkSourceUrl,
  prometheusOf,
  readToken,
  serverAt,
  signedInAt,
  type SourceFlags,
} from "./source-flags.ts";

/** Flags that say where readers come from. */
export interface ReaderFlags
  extends
    ReachValues,
    Partial<ReceiverValues>,
    Pick<SourceFlags, "prometheus" | "tenant" | "token-file"> {
  readonly expressions: readonly string[];
  readonly grafana?: string | undefined;
  readonly "grafana-token-file"?: string | undefined;
  readonly "ignore-unreadable"?: boolean;
  readonly "set-aside"?: readonly string[];
  readonly environment: string | undefined;
}

/** The flags of a command that checks readers. */
interface GivenReaderFlags extends ReaderFlags {
  readonly "ignore-stored"?: boolean;
  /** The raw side of `verify`. It takes no unknown readers, since to run them would renew them. */
  readonly raw?: string | undefined;
  readonly aggregator?: string | undefined;
  readonly prefix?: string | undefined;
}

/** Flags of `quoratectl rules readers refresh`. The durations are in milliseconds. */
export interface RefreshFlags extends ReaderFlags {
  readonly "scrape-interval"?: number | undefined;
  readonly "rule-query-offset"?: number | undefined;
}

/** Replaces the stored readers of each given origin. One that fails does not stop the others. */
export async function refresh(context: Context, flags: RefreshFlags): Promise<void> {
  const origins = await originsOf(context, flags);
  const { "scrape-interval": scrapeIntervalMillis, "rule-query-offset": queryOffsetMillis } = flags;
  if (origins.length === 0 && (scrapeIntervalMillis ?? queryOffsetMillis) === undefined) {
    const expected =
      "expected --grafana URL, --prometheus URL, --receiver URL or --expressions PATH";
    throw new Failure("badArguments", `There is nothing to refresh: ${expected}`);
  }
  const store = await openRules(context, flags);
  await saveReaderTiming(store, { scrapeIntervalMillis, queryOffsetMillis });
  const failed: string[] = [];
  const before = await loadReaders(store);
  for (const origin of origins) {
    try {
      await refreshReaders(
        store,
        origin,
        before.sources,
        context.now(),
        mayLack(before, origin.kind === "files" && flags["ignore-unreadable"]),
      );
      if (origin.kind === "rules" && !origin.isReceiver && queryOffsetMillis === undefined) {
        // A ruler that does not show its settings seems to have no offset.
        const loadedMillis = await loadedQueryOffset(origin.server);
        if (loadedMillis > 0) await saveReaderTiming(store, { queryOffsetMillis: loadedMillis });
      }
    } catch (error) {
      if (!(error instanceof OperationError) || context.signal.aborted) throw error;
      context.output.note(describeError(error).message);
      failed.push(originName(origin));
    }
  }
  const stored = await loadReaders(store);
  for (const { kind, name, expressions } of before.sources) {
    const now = stored.sources.find((each) => each.kind === kind && each.name === name);
    const gone = expressions.length - (now?.expressions.length ?? Infinity);
    if (gone > 0 && kind !== "query-log")
      context.output.note(`"${name}" has ${counted(gone, "expression")} fewer than before.`);
  }
  const { rows, table } = listingOf(context, stored);
  const { conflicts, thinned } = await conflictRecords(context, store, stored);
  await context.output.print(
    { sources: rows, conflicts, thinned },
    () =>
      table +
      conflicts.map((each) => conflictText(each, flags.environment)).join("") +
      thinnedText(thinned),
  );
  if (failed.length > 0)
    throw new Failure("error", `Not refreshed, so the former readers stay: ${failed.join(", ")}`);
}

/** Lists the stored sources of readers. */
export async function list(
  context: Context,
  flags: Pick<ReaderFlags, "environment">,
): Promise<void> {
  const { rows, table } = listingOf(context, await loadReaders(await openRules(context, flags)));
  await context.output.print(rows, () => table);
}

function listingOf(
  context: Context,
  { sources, setAside }: StoredReaders,
): { readonly rows: readonly object[]; readonly table: string } {
  const rows = sources.map((each) => ({ ...each, expressions: each.expressions.length }));
  const cells = rows.map(({ name, kind, expressions, readMillis, problems }) => {
    return [
      name,
      kind,
      String(expressions),
      ageText(context, readMillis),
      firstOf(problems).join("\n"),
    ];
  });
  const aside = setAside.map(({ name, reason, author, atMillis }) => [
    name,
    reason,
    author,
    ageText(context, atMillis),
  ]);
  return {
    rows: [...rows, ...setAside.map((each) => ({ kind: "set-aside", ...each }))],
    table:
      formatTable(["source", "kind", "expressions", "read", "problems"], cells) +
      (aside.length === 0 ? "" : `\n${formatTable(["set aside", "reason", "by", "when"], aside)}`),
  };
}

/** Stops a reader from preventing rules, or with `--undo` lets it count again. */
export async function setAside(
  context: Context,
  flags: Pick<ChangeFlags, "environment" | "author" | "reason"> & { readonly undo: boolean },
  [given = ""]: readonly string[],
): Promise<void> {
  const { reason = "", author = context.userName } = flags;
  const name = redactUrls(given.trim());
  if (name === "" || (!flags.undo && reason.trim() === "")) {
    const expected =
      "expected a reader's name and --reason, which tells others why it does not matter";
    throw new Failure("badArguments", `Cannot set "${name}" aside: ${expected}`);
  }
  const store = await openRules(context, flags);
  if (flags.undo) {
    if (await reinstateReader(store, name)) return context.output.note(`"${name}" counts again.`);
    throw new Failure("error", `"${name}" is not set aside. See: rules readers list`);
  }
  const stored = foundOf({ ...(await loadReaders(store)), setAside: [] }).expressions;
  const count = withSetAside(stored, [name]).filter((each) => each.setAside).length;
  await setReaderAside(store, { name, reason, author, atMillis: context.now() });
  context.output.note(
    count > 0
      ? `"${name}" is set aside: rules may now break its ${counted(count, "expression")}.`
      : `"${name}" is set aside. Warning: No stored reader has this name, so compare it with what suggest prints.`,
  );
}

/** Deletes a stored source of readers. */
export async function forget(
  context: Context,
  flags: Pick<ReaderFlags, "environment">,
  [name = ""]: readonly string[],
): Promise<void> {
  const store = await openRules(context, flags);
  const url = parseHttpUrl(name);
  // A source is forgotten by its listed name, or by what was given to `refresh`.
  const origin: ReaderOrigin = url
    ? { kind: "grafana", server: { url: url.href, signal: context.signal } }
    : { kind: "files", path: name };
  if (!(await forgetReaders(store, name)) && !(await forgetReaders(store, originName(origin)))) {
    const problem = "no source has this name. See: rules readers list";
    throw new Failure("error", `Cannot forget "${redactUrls(name)}": ${problem}`);
  }
  context.output.note(`The readers of "${name}" are forgotten.`);
}

/**
 * The expressions of `--expressions`, `--grafana` and `--receiver`, and of the stored sources that
 * the flags do not name.
 *
 * @returns `found` is undefined if there are no readers at all. `ages` has a sentence for each
 *   stored source, for each receiver, and for what was skipped. `setAside` also holds for readers
 *   that are loaded later.
 */
export async function readersOf(
  context: Context,
  flags: GivenReaderFlags,
): Promise<{
  readonly found: FoundExpressions | undefined;
  readonly ages: readonly string[];
  readonly setAside: readonly string[];
}> {
  const grafana = await grafanaOf(context, flags);
  const kept = flags["ignore-stored"] ? noReaders : await storedReaders(context, flags);
  const forThisRun = (flags["set-aside"] ?? []).map((name) => {
    return { name: redactUrls(name.trim()), reason: "", author: "", atMillis: 0 };
  });
  const stored = { ...kept, setAside: [...kept.setAside, ...forThisRun] };
  const asideNames = stored.setAside.map(({ name }) => name);
  const mayLackFile = mayLack(stored, flags["ignore-unreadable"]);
  const parts =
    flags.expressions.length > 0 ? [await readExpressions(flags.expressions, mayLackFile)] : [];
  const { prometheus: url, tenant } = flags;
  if (url !== undefined) checkSourceUrl("prometheus", url, 9090);
  if (grafana !== undefined) {
    const fetched = await readGrafana(grafana, mayLack(stored), url);
    const warnings = fetched.expressions.some(isGiven)
      ? []
      : ["The token sees no PromQL in Grafana."];
    parts.push({ ...fetched, warnings });
  }
  const receivers = await receiversOf(context, flags);
  if (parts.length + stored.sources.length === 0) {
    if (receivers.length === 0) return { found: undefined, ages: [], setAside: asideNames };
    const warnings = ["No dashboards were given: these rules may break any of them."];
    parts.push({ expressions: [], problems: [], warnings });
  }
  const isEmpty =
    stored.sources.length === 0 && !parts.some((each) => each.expressions.some(isGiven));
  const hasFlags = flags.expressions.length > 0 || grafana !== undefined;
  for (const receiver of receivers) parts.push(await readReceiver(receiver));
  const live = url === undefined ? undefined : { url, tenant, signal: context.signal };
  const given = new Set(originsFrom(flags, grafana, live, receivers).map(originName));
  // The rules of `--prometheus` are loaded later, in place of the stored ones.
  const sources = stored.sources.filter(({ name }) => !given.has(name));
  const known = [...parts, ...sources].flatMap(({ expressions }) => expressions);
  for (const receiver of flags.raw === undefined ? receivers : [])
    parts.push(await readQueryCounts(receiver, known, context.now()));
  // What the receivers add must not hide that a folder or a token has shown nothing.
  if (hasFlags && isEmpty && parts.some(({ expressions }) => expressions.length > 0))
    parts.push({ expressions: [], problems: ["The given readers have no PromQL"], warnings: [] });
  // The name of a stored source may end with its tenant.
  const rulers = sources
    .filter(({ kind }) => kind === "rules")
    .map(({ name }) => ({ url: name.replace(/ .*/, ""), isNamed: false }));
  const found = {
    ...foundOf({ ...stored, sources }, ...parts),
    receivers: [...parts.flatMap((part) => part.receivers ?? []), ...rulers],
    aggregators: url === undefined ? [] : await aggregatorsOf(context, flags),
  };
  // A URL may be a receiver's, and the rules of a server are loaded later.
  const mayNameMore = url !== undefined || flags.raw !== undefined;
  for (const { name } of forThisRun)
    if (!name.includes("://") && !namesSome(name, [...parts, ...sources]))
      context.output.note(
        `--set-aside ${JSON.stringify(name)} names none of the given readers` +
          `${mayNameMore ? ", unless it is a rule that the server has loaded" : ""}: ` +
          "expected a file, a dashboard's URL, a rule's name, a query, or a whole place as in the report.",
      );
  const ages = sources.map(
    ({ name, expressions, readMillis }) =>
      `Stored readers: ${counted(expressions.length, "expression")} of ${name}, read ${ageText(context, readMillis)}.`,
  );
  return {
    found,
    ages: [...ages, ...parts.flatMap(({ notes = [] }) => notes)],
    setAside: asideNames,
  };
}

/** Whether setting a name aside concerns an expression, or a file that could not be read. */
function namesSome(
  name: string,
  parts: readonly Pick<FoundExpressions, "expressions" | "problems">[],
): boolean {
  return parts.some(
    ({ expressions, problems }) =>
      withSetAside(expressions, [name]).some((each) => each.setAside) ||
      withoutSetAside(problems, [name]).length < problems.length,
  );
}

/** Whether an expression is of a file or of Grafana itself, and not of one of its data sources. */
function isGiven({ file }: { readonly file: string }): boolean {
  return !file.includes(dataSourcePages);
}

/** The URLs of the aggregator that the flags name, or of those that the store knows. */
async function aggregatorsOf(
  context: Context,
  flags: GivenReaderFlags,
): Promise<readonly string[]> {
  if (flags.aggregator !== undefined) return [flags.aggregator];
  if (flags["ignore-stored"]) return [];
  // A role may be limited to the keys of its own namespaces.
  const found = await findInstances(await context.client(), flags.prefix).catch(() => undefined);
  return found?.instances.map(({ url }) => url) ?? [];
}

/**
 * A command goes on without a reader that it cannot fetch only if that is set aside, or if all are
 * ignored.
 */
function mayLack({ setAside }: StoredReaders, ignoresAll = false): (file: string) => boolean {
  const names = setAside.map(({ name }) => name);
  return (file) =>
    ignoresAll ||
    withSetAside([{ file, line: 0, place: "", text: "" }], names).some((each) => each.setAside);
}

const noReaders = { sources: [], setAside: [] };

async function storedReaders(context: Context, flags: ReaderFlags): Promise<StoredReaders> {
  try {
    return await loadReaders(await openRules(context, flags));
  } catch (error) {
    // A role may be limited to the keys of its own namespaces.
    if (!(error instanceof ServerError && error.code === "permission-denied")) throw error;
    context.output.note("Warning: Stored readers are not checked: you may not read them.");
    return noReaders;
  }
}

async function originsOf(context: Context, flags: ReaderFlags): Promise<readonly ReaderOrigin[]> {
  if (flags.prometheus !== undefined) checkSourceUrl("prometheus", flags.prometheus, 9090);
  const ruler = await prometheusOf(context, flags, await readToken(context, flags));
  return originsFrom(
    flags,
    await grafanaOf(context, flags),
    ruler,
    await receiversOf(context, flags),
  );
}

function originsFrom(
  { expressions }: ReaderFlags,
  grafana: RemoteSource | undefined,
  ruler: RemoteSource | undefined,
  receivers: readonly RemoteSource[],
): readonly ReaderOrigin[] {
  return [
    ...(grafana ? [{ kind: "grafana" as const, server: grafana }] : []),
    ...(ruler ? [{ kind: "rules" as const, server: ruler }] : []),
    ...receivers.map((server) => ({ kind: "rules" as const, server, isReceiver: true })),
    ...expressions.map((path) => ({ kind: "files" as const, path })),
  ];
}

async function receiversOf(context: Context, flags: ReaderFlags): Promise<readonly RemoteSource[]> {
  const { receiver: urls = [] } = flags;
  const { signing, ...plain } = signInOf(flags, "receiver");
  const isSignedIn = Object.values({ ...signing, ...plain }).some((value) => value?.length);
  if (urls.length === 0 && isSignedIn)
    throw new Failure("badArguments", "The flags that begin with --receiver- need --receiver URL");
  return await Promise.all(urls.map((url) => signedInAt(context, flags, "receiver", url)));
}

async function grafanaOf(context: Context, flags: ReaderFlags): Promise<RemoteSource | undefined> {
  const { grafana: url, "grafana-token-file": path } = flags;
  if (url === undefined && path === undefined) return undefined;
  if (url === undefined) throw new Failure("badArguments", "--grafana-token-file needs --grafana");
  checkSourceUrl("grafana", url, 3000);
  const token = await readToken(context, { "token-file": path });
  return { ...(await serverAt(context, flags, url)), token };
}

function ageText(context: Context, readMillis: number): string {
  const minutes = Math.max(0, Math.floor((context.now() - readMillis) / 60_000));
  const hours = Math.floor(minutes / 60);
  const long = hours < 48 ? counted(hours, "hour") : counted(Math.floor(hours / 24), "day");
  const age = hours < 2 ? counted(minutes, "minute") : long;
  return `${age} ago (${formatInstant(readMillis - (readMillis % 1_000))})`;
}
