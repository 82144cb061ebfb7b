import type { ConnectionOptions } from "node:tls";
import { readBytes, request, withTimeLimit } from "@quorate/operations/io";
import { parseFields, toFields } from "@quorate/platform";
import { CommandLineError, parseHttpUrl } from "@quorate/program";
import type { Context } from "../program/context.ts";
import { Failure } from "../program/failure.ts";
import type { GlobalValues } from "../program/global-flags.ts";

/** What an instance says at `/status`, as far as it matters here. */
export interface InstanceStatus {
  readonly id: string;
  readonly state: string;
  /** Null if the placement does not have the instance. */
  readonly shardSet: number | null;
  readonly leader: { readonly id: string; readonly url: string } | null;
  /** Absent in earlier releases. */
  readonly settings?: {
    readonly originals: "drop" | "send";
    readonly latenessSeconds: number;
    readonly storagePolicies: readonly string[];
  };
  /** Absent while the instance starts, as are the next two. */
  readonly windows?: readonly {
    readonly window: string;
    readonly sentUntil: string | null;
    readonly lagSeconds: number;
  }[];
  readonly series?: number;
  readonly queue: { readonly samples?: number };
  readonly receivers: readonly {
    readonly url: string;
    readonly isFailing: boolean;
    readonly lastError?: { readonly atMillis: number; readonly reason: string };
    readonly accepted?: number;
    /** Samples that it has rejected for good, by cause. */
    readonly refused?: Readonly<Record<string, number>>;
  }[];
  readonly storeProblem?: string;
  /** Other instances with its id. */
  readonly sameIdAt?: readonly string[];
  readonly warnings?: readonly string[];
  /** Samples that it has taken; those that it has rejected, by cause; and when it last did. */
  readonly samples?: number;
  readonly refusedSamples?: Readonly<Record<string, number>>;
  readonly lastRefusedMillis?: Readonly<Record<string, number>>;
  readonly rules?: {
    readonly unreadable: readonly { readonly key: string; readonly problem: string }[];
    readonly lost?: { readonly namespaces: readonly string[] };
  };
}

/** @throws {@link Failure} if no instance of the aggregator answers there. */
export async function readStatus(context: Context, url: string): Promise<InstanceStatus> {
  return toStatus(url, await askInstance(context, url, "GET", "status"));
}

/** @throws {@link Failure} if the response to `/status` is not that of an aggregator. */
export function toStatus(
  url: string,
  { status, body }: { readonly status: number; readonly body: string },
): InstanceStatus {
  const value = parseFields(body);
  if (status !== 200 || !isStatus(value)) {
    const problem = `it answers ${status}, expected the status of an aggregator`;
    throw new Failure("serverError", `Cannot read the status of ${url}: ${problem}`);
  }
  return value;
}

/** Sends a request to an instance, and waits as long as for the store. */
export async function askInstance(
  { globals, signal }: Context,
  url: string,
  method: "GET" | "POST",
  path: string,
  authorization?: string,
): Promise<{ readonly status: number; readonly body: string }> {
  return await request({
    url: new URL(path, url.replace(/\/*$/, "/")),
    method,
    headers: authorization === undefined ? {} : { authorization },
    signal: withTimeLimit(signal, globals["command-timeout"] ?? defaultTimeoutMillis),
    tls: /^https:/i.test(url) ? await tlsOf(globals) : undefined,
  });
}

/** The certificates for the store count for instances as well. */
export async function tlsOf({
  cacert,
  cert,
  key,
}: GlobalValues): Promise<ConnectionOptions | undefined> {
  if (cacert === undefined && cert === undefined) return undefined;
  const { checkServerIdentity, trustOptions } = await import("@quorate/platform/tls");
  const read = async (path: string): Promise<Buffer> => Buffer.from(await readBytes(path));
  return {
    checkServerIdentity,
    ...(cacert !== undefined && trustOptions(await read(cacert))),
    ...(cert !== undefined && { cert: await read(cert) }),
    ...(key !== undefined && { key: await read(key) }),
  };
}

/** @throws {@link CommandLineError} with each URL that is none. */
export function checkUrls(urls: readonly string[]): void {
  const wrong = urls.filter((url) => parseHttpUrl(url) === undefined);
  if (wrong.length === 0) return;
  throw new CommandLineError(
    wrong.map((url) => `--url has "${url}": expected a URL such as http://127.0.0.1:7206`),
  );
}

export const defaultTimeoutMillis = 10_000;

/** The fields that no other program has at that path. */
function isStatus(value: unknown): value is InstanceStatus {
  const { id, state, receivers } = toFields(value);
  return typeof id === "string" && typeof state === "string" && Array.isArray(receivers);
}
