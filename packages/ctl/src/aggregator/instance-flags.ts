import { instanceTimeoutMillis, type RequestOptions } from "@quorate/operations";
import { CommandLineError, parseHttpUrl } from "@quorate/program";
import type { Context } from "../program/context.ts";
import { tlsOf } from "../program/tls.ts";

/**
 * The options for requests to instances, from the global flags. Reads certificates only if a URL
 * needs them.
 */
export async function requestOptionsOf(
  { globals, signal }: Context,
  urls: readonly string[],
): Promise<RequestOptions & { readonly timeoutMillis: number }> {
  const tls = urls.some((url) => /^https:/i.test(url)) ? await tlsOf(globals) : undefined;
  return { tls, signal, timeoutMillis: globals["command-timeout"] ?? instanceTimeoutMillis };
}

/** Validates `--url`. @throws {@link CommandLineError} with one problem for each invalid URL. */
export function checkUrls(urls: readonly string[]): void {
  const wrong = urls.filter((url) => parseHttpUrl(url) === undefined);
  if (wrong.length === 0) return;
  throw new CommandLineError(
    wrong.map((url) => `--url has "${url}": expected a URL such as http://127.0.0.1:7206`),
  );
}
