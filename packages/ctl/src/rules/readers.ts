/** `quoratectl rules readers`, and the readers that `suggest` and `dry-run` check. */
import { ServerError } from "@quorate/client";
import {
  type FoundExpressions,
  originName,
  type ReaderOrigin,
  readExpressions,
  readGrafana,
  refreshReaders,
} from "@quorate/operations/advice";
import { OperationError } from "@quorate/operations/io";
import {
  forgetReaders,
  foundOf,
  loadReaders,
  type ReaderSource,
} from "@quorate/operations/readers";
import type { ReachValues } from "@quorate/http/client";
import type { RemoteSource } from "@quorate/operations/series";
import { counted, formatInstant } from "@quorate/operations/text";
import { redactUrls } from "@quorate/platform";
import { parseHttpUrl } from "@quorate/program";
import type { Context } from "../program/context.ts";
import { describeError } from "../program/describe-error.ts";
import { Failure } from "../program/failure.ts";
import { formatTable } from "../program/table.ts";
import { conflictRecords, conflictText } from "./reader-conflicts.ts";
import { openRules } from "./rule-access.ts";
import {
  checkSourceUrl,
  prometheusOf,
  reachOf,
  readToken,
  type SourceFlags,
} from "./source-flags.ts";

/** Flags that say where readers come from. */
export interface ReaderFlags
  extends ReachValues, Pick<SourceFlags, "prometheus" | "tenant" | "token-file"> {
  readonly expressions: readonly string[];
  readonly grafana?: string | undefined;
  readonly "grafana-token-file"?: string | undefined;
  readonly environment: string | undefined;
}

/** Replaces the stored readers of each given origin. One that fails does not stop the others. */
export async function refresh(
  context: Context,
  flags: ReaderFlags & { readonly "ignore-unreadable": boolean },
): Promise<void> {
  const origins = await originsOf(context, flags);
  if (origins.length === 0) {
    const expected = "expected --grafana URL, --prometheus URL or --expressions PATH";
    throw new Failure("badArguments", `There is nothing to refresh: ${expected}`);
  }
  const store = await openRules(context, flags);
  const options = { nowMillis: context.now(), ignoresUnreadable: flags["ignore-unreadable"] };
  const failed: string[] = [];
  const before = await loadReaders(store);
  for (const origin of origins) {
    try {
      await refreshReaders(store, origin, options);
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
  const { rows, table } = listingOf(context, stored.sources);
  const conflicts = await conflictRecords(context, store, stored);
  await context.output.print(
    { sources: rows, conflicts },
    () => table + conflicts.map((each) => conflictText(each, flags.environment)).join(""),
  );
  if (failed.length > 0)
    throw new Failure("error", `Not refreshed, so the former readers stay: ${failed.join(", ")}`);
}

/** Lists the stored sources of readers. */
export async function list(
  context: Context,
  flags: Pick<ReaderFlags, "environment">,
): Promise<void> {
  const { sources } = await loadReaders(await openRules(context, flags));
  const { rows, table } = listingOf(context, sources);
  await context.output.print(rows, () => table);
}

function listingOf(
  context: Context,
  sources: readonly ReaderSource[],
): { readonly rows: readonly object[]; readonly table: string } {
  const rows = sources.map((each) => ({ ...each, expressions: each.expressions.length }));
  const cells = rows.map(({ name, kind, expressions, readMillis, problems }) => {
    return [name, kind, String(expressions), ageText(context, readMillis), problems.join("\n")];
  });
  return { rows, table: formatTable(["source", "kind", "expressions", "read", "problems"], cells) };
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
 * The expressions of `--expressions` and `--grafana`, and of the stored sources that the flags do not name.
 *
 * @returns `found` is undefined if there are no readers at all. `ages` has a sentence for each stored source.
 */
export async function readersOf(
  context: Context,
  flags: ReaderFlags & { readonly "ignore-stored"?: boolean },
): Promise<{ readonly found: FoundExpressions | undefined; readonly ages: readonly string[] }> {
  const grafana = await grafanaOf(context, flags);
  const parts = flags.expressions.length > 0 ? [await readExpressions(flags.expressions)] : [];
  if (grafana !== undefined) {
    const fetched = await readGrafana(grafana);
    const warnings = fetched.expressions.length > 0 ? [] : ["The token sees no PromQL in Grafana."];
    parts.push({ ...fetched, warnings });
  }
  const { prometheus: url, tenant } = flags;
  if (url !== undefined) checkSourceUrl("prometheus", url, 9090);
  const live = url === undefined ? undefined : { url, tenant, signal: context.signal };
  const given = new Set(originsFrom(flags, grafana, live).map(originName));
  const stored = flags["ignore-stored"] ? [] : await storedSources(context, flags);
  // The rules of `--prometheus` are loaded later, in place of the stored ones.
  const sources = stored.filter(({ name }) => !given.has(name));
  if (sources.length > 0) parts.push(foundOf({ sources }));
  const found = {
    expressions: parts.flatMap(({ expressions }) => expressions),
    problems: parts.flatMap(({ problems }) => problems),
    warnings: parts.flatMap(({ warnings }) => warnings),
  };
  const ages = sources.map(
    ({ name, expressions, readMillis }) =>
      `Stored readers: ${counted(expressions.length, "expression")} of ${name}, read ${ageText(context, readMillis)}.`,
  );
  return { found: parts.length === 0 ? undefined : found, ages };
}

async function storedSources(
  context: Context,
  flags: ReaderFlags,
): Promise<readonly ReaderSource[]> {
  try {
    return (await loadReaders(await openRules(context, flags))).sources;
  } catch (error) {
    // A role may be limited to the keys of its own namespaces.
    if (!(error instanceof ServerError && error.code === "permission-denied")) throw error;
    context.output.note("Warning: Stored readers are not checked: you may not read them.");
    return [];
  }
}

async function originsOf(context: Context, flags: ReaderFlags): Promise<readonly ReaderOrigin[]> {
  if (flags.prometheus !== undefined) checkSourceUrl("prometheus", flags.prometheus, 9090);
  const ruler = prometheusOf(context, flags, await readToken(context, flags));
  return originsFrom(flags, await grafanaOf(context, flags), ruler);
}

function originsFrom(
  { expressions }: ReaderFlags,
  grafana: RemoteSource | undefined,
  ruler: RemoteSource | undefined,
): readonly ReaderOrigin[] {
  return [
    ...(grafana ? [{ kind: "grafana" as const, server: grafana }] : []),
    ...(ruler ? [{ kind: "rules" as const, server: ruler }] : []),
    ...expressions.map((path) => ({ kind: "files" as const, path })),
  ];
}

async function grafanaOf(context: Context, flags: ReaderFlags): Promise<RemoteSource | undefined> {
  const { grafana: url, "grafana-token-file": path } = flags;
  if (url === undefined && path === undefined) return undefined;
  if (url === undefined) throw new Failure("badArguments", "--grafana-token-file needs --grafana");
  checkSourceUrl("grafana", url, 3000);
  const token = await readToken(context, { "token-file": path });
  return { url, token, reach: reachOf(context, flags, url), signal: context.signal };
}

function ageText(context: Context, readMillis: number): string {
  const minutes = Math.max(0, Math.floor((context.now() - readMillis) / 60_000));
  const hours = Math.floor(minutes / 60);
  const long = hours < 48 ? counted(hours, "hour") : counted(Math.floor(hours / 24), "day");
  const age = hours < 2 ? counted(minutes, "minute") : long;
  return `${age} ago (${formatInstant(readMillis - (readMillis % 1_000))})`;
}
