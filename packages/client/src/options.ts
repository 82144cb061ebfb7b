import type { Tracer } from "@opentelemetry/api";
import { redactUrl, type Clock, type Logger, type Random, type Timers } from "@quorate/platform";

import type { AuthOptions, TlsOptions } from "./identity/credentials.ts";
import { parseEndpoint } from "./endpoints/endpoint-address.ts";
import { InvalidArgumentError, InvalidOptionsError } from "./errors.ts";
import { optionProblems, type OptionNames } from "./option-names.ts";
import type { ResolvedOptions } from "./resolved-options.ts";
import type { ChannelFactory, Runtime } from "./runtime.ts";

/** How the client detects dead connections. */
export interface KeepaliveOptions {
  /** Silence before a ping, while calls are open. Servers refuse less than 5,000. @default 10000 */
  readonly timeMillis?: number;
  /**
   * How long to wait for the response to a ping before the connection counts as dead. @default 5000
   */
  readonly timeoutMillis?: number;
}

/** Options of {@link connect}. */
export interface ClientOptions {
  /**
   * Servers of one cluster: `host:port`, `http://host:port`, `https://host:port` or `unix:/path`,
   * as an array or separated by commas. The client uses one at a time, starting with a random one,
   * and switches to another when it fails.
   */
  readonly endpoints: string | readonly string[];
  /**
   * TLS settings. With them, `host:port` means TLS. @default plain, or Node's authorities for https
   */
  readonly tls?: TlsOptions;
  /** Credentials. Ignored by a server with authentication disabled. @default none */
  readonly auth?: AuthOptions;
  /** A token of the store, instead of `auth`. Calls fail when it has expired. @default none */
  readonly token?: string;
  /**
   * Deadline of calls that set none, retries included. Without this option, a client that has never
   * reached an endpoint reports that after 1,000. @default 10000
   */
  readonly defaultDeadlineMillis?: number;
  /**
   * How long one endpoint may take for a read or a new watch before another is tried. @default 3000
   */
  readonly readAttemptMillis?: number;
  /** How long connecting may take before another endpoint is tried. @default 2000 */
  readonly connectMillis?: number;
  readonly keepalive?: KeepaliveOptions;
  /** Largest message accepted or sent. @default 2147483647 */
  readonly maxMessageBytes?: number;
  /** Prefix added to every key and removed from every result. @default "" */
  readonly namespace?: string | Uint8Array;
  /** How much one watcher may hold unread before it is parked. @default see field */
  readonly watchBuffer?: WatchBufferOptions;
  /** How often the endpoints are refreshed from the member list; 0 is never. @default 0 */
  readonly endpointSyncMillis?: number;
  /** Receives rare events of connections, watches and leases. @default none */
  readonly logger?: Logger;
  /** OpenTelemetry tracer: one span for each call. @default none */
  readonly tracer?: Tracer;
  /**
   * Whether a permission error names the keys and the command that grants access.
   * @default false
   * @internal
   */
  readonly explainsRefusals?: boolean;
  /** Replaceable time and randomness. @default those of the process */
  readonly runtime?: Partial<{
    readonly clock: Clock;
    readonly timers: Timers;
    readonly random: Random;
    /** The network, for simulations. @internal */
    readonly createChannel: ChannelFactory;
  }>;
}

/** Limits what a slow reader of a watch keeps in memory. */
export interface WatchBufferOptions {
  /** @default 8388608 */
  readonly maxBytes?: number;
  /** @default 10000 */
  readonly maxEvents?: number;
}

/** Settings that every call accepts. */
export interface CallOptions {
  /** Time limit of the call, retries included. @default ClientOptions.defaultDeadlineMillis */
  readonly deadlineMillis?: number;
  /** Ends the call. A write that was already sent may still take effect. @default none */
  readonly signal?: AbortSignal;
}

/** The names of {@link CallOptions}. @internal */
export const callOptionNames: OptionNames<CallOptions> = { deadlineMillis: true, signal: true };

/** The {@link CallOptions} among options that have more, which a call would refuse. */
export function callOptionsOf({ deadlineMillis, signal }: CallOptions): CallOptions {
  return {
    ...(deadlineMillis !== undefined && { deadlineMillis }),
    ...(signal !== undefined && { signal }),
  };
}

const clientNames: OptionNames<ClientOptions> = {
  endpoints: true,
  tls: true,
  auth: true,
  token: true,
  defaultDeadlineMillis: true,
  readAttemptMillis: true,
  connectMillis: true,
  keepalive: true,
  maxMessageBytes: true,
  namespace: true,
  watchBuffer: true,
  endpointSyncMillis: true,
  logger: true,
  tracer: true,
  explainsRefusals: true,
  runtime: true,
};

const tlsNames: OptionNames<TlsOptions> = { ca: true, cert: true, key: true, serverName: true };

const authNames: OptionNames<AuthOptions> = { user: true, password: true };

const keepaliveNames: OptionNames<KeepaliveOptions> = { timeMillis: true, timeoutMillis: true };

const bufferNames: OptionNames<WatchBufferOptions> = { maxBytes: true, maxEvents: true };

/** The names that `runtime` may have, including those in the `runtime` of another client. */
const runtimeNames: OptionNames<Omit<Runtime, "isStoreSlow">> = {
  clock: true,
  timers: true,
  random: true,
  createChannel: true,
  logger: true,
  tracer: true,
};

/**
 * Refuses NaN as a deadline: no clock ever reaches it, so the call would never end.
 *
 * @throws {@link InvalidArgumentError}
 * @internal
 */
export function checkDeadline({ deadlineMillis }: CallOptions): void {
  if (deadlineMillis === undefined || deadlineMillis === null) return;
  if (typeof deadlineMillis !== "number" || Number.isNaN(deadlineMillis)) {
    const given = typeof deadlineMillis === "number" ? "NaN" : `a ${typeof deadlineMillis}`;
    throw new InvalidArgumentError(`Cannot call the store: deadlineMillis is ${given}`);
  }
}

/**
 * Fills in defaults and checks bounds.
 *
 * @throws {@link InvalidOptionsError} listing every invalid option.
 */
export function resolveOptions(options: ClientOptions): ResolvedOptions {
  // For callers in plain JavaScript.
  if (typeof options !== "object" || options === null) {
    throw new InvalidOptionsError(['expected an object such as { endpoints: "127.0.0.1:2379" }']);
  }
  const resolved: ResolvedOptions = {
    endpoints: toList(options.endpoints),
    tls: options.tls,
    auth: options.auth,
    token: options.token,
    defaultDeadlineMillis: options.defaultDeadlineMillis ?? 10_000,
    firstContactMillis: options.defaultDeadlineMillis ?? 1_000,
    readAttemptMillis: options.readAttemptMillis ?? 3_000,
    connectMillis: options.connectMillis ?? 2_000,
    keepaliveTimeMillis: options.keepalive?.timeMillis ?? 10_000,
    keepaliveTimeoutMillis: options.keepalive?.timeoutMillis ?? 5_000,
    maxMessageBytes: options.maxMessageBytes ?? 2 ** 31 - 1,
    maxWatchBufferBytes: options.watchBuffer?.maxBytes ?? 8 * 1024 * 1024,
    maxWatchBufferEvents: options.watchBuffer?.maxEvents ?? 10_000,
    endpointSyncMillis: options.endpointSyncMillis ?? 0,
  };
  const problems = [
    ...nameProblems(options),
    ...endpointProblems(resolved),
    ...boundProblems(resolved),
  ];
  if (problems.length > 0) throw new InvalidOptionsError(problems);
  return resolved;
}

function nameProblems(options: ClientOptions): string[] {
  return [
    ...optionProblems(options, clientNames),
    ...optionProblems(options.tls, tlsNames, "tls."),
    ...optionProblems(options.auth, authNames, "auth."),
    ...optionProblems(options.keepalive, keepaliveNames, "keepalive."),
    ...optionProblems(options.watchBuffer, bufferNames, "watchBuffer."),
    ...optionProblems(options.runtime, runtimeNames, "runtime."),
  ];
}

function toList(endpoints: unknown): readonly string[] {
  if (Array.isArray(endpoints)) return endpoints.map(String);
  if (typeof endpoints !== "string") return [];
  return endpoints
    .split(",")
    .map((endpoint) => endpoint.trim())
    .filter((endpoint) => endpoint !== "");
}

function endpointProblems(options: ResolvedOptions): string[] {
  const problems: string[] = [];
  if (options.endpoints.length === 0) {
    problems.push('endpoints: expected at least one, such as "127.0.0.1:2379"');
  }
  for (const endpoint of options.endpoints) {
    if (parseEndpoint(endpoint) === undefined) {
      const shown = redactUrl(endpoint);
      problems.push(`endpoints: "${shown}" is not host:port, http(s)://host:port or unix:path`);
    }
  }
  if (
    options.tls !== undefined &&
    (options.tls.cert === undefined) !== (options.tls.key === undefined)
  ) {
    problems.push("tls: expected both cert and key, or neither");
  }
  if (options.token === "" || (options.token !== undefined && options.auth !== undefined)) {
    problems.push("token: expected a token that is not empty, and no auth beside it");
  }
  if (options.auth && (typeof options.auth.user !== "string" || options.auth.user === "")) {
    problems.push("auth.user: expected a name");
  }
  if (options.auth && typeof options.auth.password !== "string") {
    problems.push("auth.password: expected a text");
  }
  return problems;
}

function boundProblems(options: ResolvedOptions): string[] {
  const problems: string[] = [];
  const check = (name: keyof ResolvedOptions & string, least: number): void => {
    const value = options[name];
    if (typeof value !== "number" || !(value >= least) || value > 2 ** 31 - 1) {
      problems.push(`${name}: expected ${least} to 2147483647`);
    }
  };
  check("defaultDeadlineMillis", 1);
  check("readAttemptMillis", 1);
  check("connectMillis", 1);
  check("keepaliveTimeMillis", 1_000);
  check("keepaliveTimeoutMillis", 1);
  check("maxMessageBytes", 1024);
  check("maxWatchBufferBytes", 1024);
  check("maxWatchBufferEvents", 1);
  check("endpointSyncMillis", 0);
  return problems;
}
