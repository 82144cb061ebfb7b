/** Turns the flags that say where series come from into the arguments of an operation. */
import { reachProblem, type ReachValues, toReachAndRest, unusedProxyWarning } from "@quorate/http";
import {
  counted,
  fileSource,
  type Progress,
  type RemoteSource,
  type SeriesSources,
  type TextSource,
} from "@quorate/operations";
import { redactUrl } from "@quorate/platform";
import { parseHttpUrl } from "@quorate/program";
import { parseSelector, RuleTextError, type SeriesSelector } from "@quorate/rules";
import type { Context } from "../program/context.ts";
import { Failure } from "../program/failure.ts";
import { nameOf, readText } from "../program/text-file.ts";
import { tlsOf } from "../program/tls.ts";
import { signInOf, type SignInValues } from "./sign-in-flags.ts";

/** Flags that say where series come from. */
export interface SourceFlags extends ReachValues {
  readonly series: readonly string[];
  readonly prometheus: string | undefined;
  readonly aggregator: string | undefined;
  readonly "listen-remote-write": string | undefined;
  readonly match: readonly string[];
  /** How long to wait for series, in milliseconds. */
  readonly for: number | undefined;
  readonly limit: number | undefined;
  readonly tenant: string | undefined;
  readonly "token-file": string | undefined;
}

/** The default of `--limit`. The commands keep only a few bytes of a series. */
const defaultLimit = 60_000_000;

/**
 * The sources that the flags name, with progress on standard error.
 *
 * @throws {@link Failure} for wrong flags.
 */
export async function sourcesOf(context: Context, flags: SourceFlags): Promise<SeriesSources> {
  const { output, signal } = context;
  const { prometheus, aggregator, "listen-remote-write": address } = flags;
  const selector = selectorOf(flags.match);
  if (flags.series.length === 0 && (prometheus ?? aggregator ?? address) === undefined) {
    throw new Failure(
      "badArguments",
      "There are no series to try it on: expected --series FILE, --prometheus URL, --aggregator URL or " +
        "--listen-remote-write URL",
    );
  }
  if (prometheus !== undefined) checkSourceUrl("prometheus", prometheus, 9090);
  if (aggregator !== undefined) checkSourceUrl("aggregator", aggregator, 7206);
  if (address !== undefined && parseHttpUrl(address)?.protocol !== "http:") {
    const example = "http://127.0.0.1:9201/write";
    throw new Failure("badArguments", `--listen-remote-write is "${address}": expected ${example}`);
  }
  const token =
    (prometheus ?? aggregator) === undefined ? undefined : await readToken(context, flags);
  return {
    texts: flags.series.map((path) => textSourceOf(context, path)),
    prometheus: await prometheusOf(context, flags, token),
    aggregator:
      aggregator === undefined
        ? undefined
        : { ...(await serverAt(context, flags, aggregator)), tenant: flags.tenant, token },
    remoteWrite: address === undefined ? undefined : { url: address, signal },
    listenMillis: flags.for,
    limit: flags.limit ?? defaultLimit,
    limitAdvice: "see --limit",
    selector,
    onProgress: (progress) => output.note(progressText(progress)),
  };
}

/**
 * The server of `--prometheus`, whose URL has been checked.
 * @throws {@link Failure} for wrong flags.
 */
export async function prometheusOf(
  context: Context,
  flags: ReachValues & Pick<SourceFlags, "prometheus" | "tenant">,
  token: string | undefined,
): Promise<RemoteSource | undefined> {
  const { prometheus: url, tenant } = flags;
  const [{ sigv4, oauth2 }] = toReachAndRest(flags);
  const isOpen = url !== undefined && token === undefined && new URL(url).username === "";
  if ((sigv4 ?? oauth2) !== undefined && !isOpen) {
    throw new Failure(
      "badArguments",
      "The flags of SigV4 and OAuth 2 sign in at --prometheus: expected that flag, without a user or --token-file",
    );
  }
  if (url === undefined) return undefined;
  return { ...(await serverAt(context, flags, url, true)), tenant, token };
}

/**
 * A server at which the flags with a prefix sign in, such as `--receiver-token-file`.
 *
 * @throws {@link Failure} for wrong flags.
 */
export async function signedInAt<Prefix extends "receiver" | "aggregated">(
  context: Context,
  flags: ReachValues & Partial<SignInValues<Prefix>>,
  prefix: Prefix,
  url: string,
): Promise<RemoteSource> {
  checkSourceUrl(prefix, url, 9090);
  const { signing, tenant, ...file } = signInOf<Prefix>(flags, prefix);
  const [{ sigv4, oauth2 }] = toReachAndRest(signing);
  const token = await readToken(context, file);
  if ((sigv4 ?? oauth2) !== undefined && (token !== undefined || new URL(url).username !== "")) {
    throw new Failure(
      "badArguments",
      `The flags of SigV4 and OAuth 2 sign in at --${prefix}: expected no user in its URL, and no --${prefix}-token-file`,
    );
  }
  const server = await serverAt(context, { ...flags, ...signing }, url, true);
  return { ...server, tenant, token, remedy: `${prefix}Credentials` };
}

/**
 * A server with the proxy and the certificates of the flags. Warns of a proxy variable that is not
 * used.
 *
 * @param signsIn - Whether SigV4 and OAuth 2 are meant for this server.
 * @throws {@link Failure} for wrong flags.
 */
export async function serverAt(
  { environment, globals, output, signal }: Context,
  flags: ReachValues,
  url: string,
  signsIn: boolean = false,
): Promise<RemoteSource> {
  const [{ sigv4, oauth2, ...proxy }] = toReachAndRest(flags);
  const reach = { ...proxy, environment, ...(signsIn && { sigv4, oauth2 }) };
  const problem = reachProblem(new URL(url), reach);
  if (problem !== undefined)
    throw new Failure("badArguments", `Cannot read from ${new URL(url).origin}: ${problem}`);
  const warning = unusedProxyWarning(new URL(url), reach);
  if (warning !== undefined) output.note(warning);
  const tls = /^https:/i.test(url) ? await tlsOf(globals) : undefined;
  return { url, tls, reach, signal, onProgress: (line) => output.note(line) };
}

/** A file, or standard input for `-`. */
export function textSourceOf({ input }: Context, path: string): TextSource {
  return path === "-" ? { name: nameOf(path), open: () => input } : fileSource(path);
}

function progressText(progress: Progress): string {
  switch (progress.kind) {
    case "series-read":
      return `${progress.series} series so far`;
    case "series-missing":
      return progress.message;
    case "listing-arrivals":
      return `Listing the series that arrive within ${progress.listenMillis / 1_000} s.`;
    case "receiving":
      return `Receiving on ${progress.url}. Ctrl-C ends it and shows the result.`;
    case "scrapes-measured":
      return `The scrapes of ${progress.metrics} metrics so far`;
    case "labels-compared":
      return `The labels of ${counted(progress.metrics, "metric")} are compared so far`;
  }
}

/** Reads `--token-file`. @throws {@link Failure} */
export async function readToken(
  { input }: Context,
  { "token-file": path }: Pick<SourceFlags, "token-file">,
): Promise<string | undefined> {
  if (path === undefined) return undefined;
  const token = (await readText(path, input)).text.trim();
  if (/^[!-~]+$/.test(token)) return token;
  throw new Failure("invalidInput", `Cannot use "${path}": expected one token in it`);
}

/** @throws {@link Failure} if the value of a flag is no HTTP URL. */
export function checkSourceUrl(flag: string, url: string, examplePort: number): void {
  if (parseHttpUrl(url) !== undefined) return;
  const expected = `expected a URL: http://127.0.0.1:${examplePort}`;
  throw new Failure("badArguments", `--${flag} is "${redactUrl(url)}": ${expected}`);
}

function selectorOf(selectors: readonly string[]): SeriesSelector | undefined {
  try {
    return selectors.length === 0 ? undefined : parseSelector(selectors.join("\nor "));
  } catch (error) {
    if (!(error instanceof RuleTextError)) throw error;
    throw new Failure("badArguments", `--match: ${error.message}`, error);
  }
}
