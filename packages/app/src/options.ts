/** The options of `join`, and the settings that it reads from the environment. */
import { readFileSync, statSync } from "node:fs";
import type { Server as HttpServer } from "node:http";
import type { Server } from "node:net";
import { join } from "node:path";
import { createSecureContext } from "node:tls";
import { inspect } from "node:util";
import type { Tracer } from "@opentelemetry/api";
import {
  type CallOptions,
  type Client,
  connectToStore,
  InvalidOptionsError,
  type OptionNames,
  optionProblems,
  type StoreConnection,
} from "@quorate/client";
import { escapeControls, type Logger, messageOf, noopLogger } from "@quorate/platform";
import {
  type Environment,
  readProfile,
  readVariables,
  storeSettings,
  text,
  toValues,
} from "@quorate/program";

/** A server of `node:http`, as Express' `listen` returns it, or any other of `node:net`. */
export type ServiceServer = Server &
  Partial<Pick<HttpServer, "closeIdleConnections" | "closeAllConnections">>;

/** Options of {@link join}. Its `deadlineMillis` is 10,000 by default. */
export interface JoinOptions extends CallOptions {
  /**
   * The name to register under. It needs `port` or `server`. @default none: nothing is registered
   */
  readonly service?: string;
  /**
   * The port at which others reach the service. Without `server` and `health`, the instance is
   * healthy while something listens on it. @default that of `server`
   */
  readonly port?: number;
  /**
   * The service's server. The instance is healthy only while it listens, and `close` closes it.
   * @default none
   */
  readonly server?: ServiceServer;
  /**
   * The host at which others reach the service.
   * @default QUORATE_APP_ADDRESS, the server's address, or the host's first IPv4 address
   */
  readonly address?: string;
  /**
   * Distinguishes this instance from others of the service.
   * @default `address:port`, and in a worker of `node:cluster` its process id
   */
  readonly id?: string;
  /** Labels of the instance. @default none */
  readonly tags?: readonly string[];
  /** Free text by key. @default none */
  readonly metadata?: Readonly<Record<string, string>>;
  /** The instance's share of the traffic, from 1 to 65,535. @default 1 */
  readonly weight?: number;
  /**
   * The zone of this process. `fetch` prefers instances in it, and the instance has it as metadata.
   * @default none
   */
  readonly zone?: string | undefined;
  /**
   * The instance is critical while this throws, returns false or takes a third of the TTL.
   * @default always healthy
   */
  readonly health?: (signal: AbortSignal) => unknown;
  /** How long the registration, locks and leaderships outlive the process. @default 10 */
  readonly ttlSeconds?: number;
  /** Services that are looked up at once, instead of at their first `fetch`. @default none */
  readonly calls?: readonly string[];
  /** The file with the endpoints and credentials. @default QUORATE_APP_PROFILE */
  readonly profile?: string;
  /**
   * The members of the store.
   * @default QUORATE_APP_ENDPOINTS, those of the profile, or 127.0.0.1:2379
   */
  readonly endpoints?: string | readonly string[];
  /** A client to use in place of those settings. It stays open. @default a new one */
  readonly client?: Client;
  /**
   * A registry of `prom-client` or `@prometheus-io/client`, in which metrics are recorded.
   * @default none
   */
  readonly metrics?: {
    getSingleMetric(name: string): unknown;
    registerMetric(metric: object): void;
  };
  /** Creates a span for each call to the store. @default none */
  readonly tracer?: Tracer;
  /** Receives a warning for each problem that no call reports. @default console */
  readonly logger?: { warn(message: string): void };
}

const optionNames: OptionNames<JoinOptions> = {
  service: true,
  port: true,
  server: true,
  address: true,
  id: true,
  tags: true,
  metadata: true,
  weight: true,
  zone: true,
  health: true,
  ttlSeconds: true,
  calls: true,
  profile: true,
  endpoints: true,
  client: true,
  metrics: true,
  tracer: true,
  logger: true,
  deadlineMillis: true,
  signal: true,
};

const prefix = "QUORATE_APP_";
const plain = text({ help: "" });
/**
 * The settings of a profile and of the environment. The last three are for `quoratectl`, which
 * shares the file.
 */
const settings = {
  ...storeSettings,
  user: plain,
  password: plain,
  dialTimeout: plain,
  commandTimeout: plain,
  output: plain,
};

/** @throws InvalidOptionsError, which lists every invalid option. */
export function checkJoinOptions(options: JoinOptions): void {
  const problems = optionProblems(options, optionNames);
  if (problems.length > 0) throw new InvalidOptionsError(problems);
  const { service, port, server, ttlSeconds = 1, calls = [], client } = options;
  const given = (...names: (keyof JoinOptions)[]) =>
    names.filter((name) => options[name] !== undefined);
  if (service === undefined)
    problems.push(
      ...given("port", "address", "id", "tags", "metadata", "weight", "health").map(
        (name) => `${name}: expected a service as well`,
      ),
    );
  else if (port === undefined && server === undefined)
    problems.push("service: expected a port or a server as well");
  if (port !== undefined && !(Number.isInteger(port) && port >= 1 && port <= 65_535))
    problems.push(`port: found ${inspect(port)}, expected a number from 1 to 65535`);
  if (server !== undefined && typeof server?.address !== "function")
    problems.push("server: expected what Express' listen() or Nest's getHttpServer() returns");
  if (!Number.isInteger(ttlSeconds) || ttlSeconds < 1)
    problems.push("ttlSeconds: expected a whole number from 1");
  if (options.zone !== undefined && typeof options.zone !== "string")
    problems.push('zone: expected a text such as "eu-west-1a"');
  if (!Array.isArray(calls)) problems.push('calls: expected a list such as ["prices"]');
  if (client !== undefined)
    problems.push(
      ...given("profile", "endpoints", "tracer").map(
        (name) => `${name}: expected no client beside it`,
      ),
    );
  if (problems.length > 0) throw new InvalidOptionsError(problems);
}

/** The address that the options or the variables give. */
export function addressOf(options: JoinOptions): string | undefined {
  return options.address ?? (readEnvironment()[`${prefix}ADDRESS`] || undefined);
}

/**
 * Creates the client. Options override environment variables, which override the profile.
 *
 * @throws InvalidOptionsError; FileSystemError if a certificate or a password cannot be read.
 */
export function connectBy(options: JoinOptions, logger: Logger): Client {
  const problems: string[] = [];
  const variables = readEnvironment();
  const path = options.profile ?? variables[`${prefix}PROFILE`];
  const given = readVariables(settings, prefix, variables);
  const isFolder = path && statSync(path, { throwIfNoEntry: false })?.isDirectory();
  const filed = path
    ? readProfile(isFolder ? join(path, "profile.yaml") : path, settings, problems)
    : [];
  const values = toValues(settings, new Map([...filed, ...given]), problems);
  if (values === undefined) throw new InvalidOptionsError(problems);
  const { endpoints = values.endpoints, tracer } = options;
  const [, user, password = values.password] = /^([^:]+)(?::(.*))?$/s.exec(values.user ?? "") ?? [];
  if ((user === undefined) !== ((password ?? values.passwordFile) === undefined))
    throw new InvalidOptionsError([
      `expected both ${prefix}USER and ${prefix}PASSWORD, or neither`,
    ]);
  const passwordFile = password === undefined ? values.passwordFile : undefined;
  checkPair(values);
  return connectToStore(
    {
      ...values,
      endpoints: typeof endpoints === "string" ? endpoints.split(/\s*,\s*/) : endpoints,
      user,
      passwordFile,
    },
    {
      logger,
      explainsRefusals: true,
      ...(tracer && { tracer }),
      ...(user !== undefined && password !== undefined && { auth: { user, password } }),
    },
  );
}

/** OpenSSL's own error does not name the files. The client reports a file that cannot be read. */
function checkPair({ certFile, keyFile }: Pick<StoreConnection, "certFile" | "keyFile">): void {
  if (certFile === undefined || keyFile === undefined) return;
  try {
    createSecureContext({ cert: readFileSync(certFile), key: readFileSync(keyFile) });
  } catch (error) {
    if ("syscall" in Object(error)) return;
    const problem = `expected a certificate and its key (${messageOf(error)})`;
    throw new InvalidOptionsError([`"${certFile}" and "${keyFile}": ${problem}`]);
  }
}

/** Forwards warnings and errors as single lines of text, which every logger accepts. */
export function loggerOf({ logger = console }: JoinOptions): Logger {
  const warn: Logger["warn"] = (message, fields = {}) => {
    const details = Object.entries(fields).map(([name, value]) => `${name}: ${String(value)}`);
    logger.warn(escapeControls(`quorate: ${[message, ...details].join("; ")}`));
  };
  const own: Logger = {
    ...noopLogger,
    warn,
    error: warn,
    child: () => own,
    isEnabled: (level) => level === "warn" || level === "error",
  };
  return own;
}

/** Environment files leave white space around values. */
export function readEnvironment(): Environment {
  // oxlint-disable-next-line node/no-process-env -- A library has no main file that could pass it in.
  const all = Object.entries(process.env);
  return Object.fromEntries(
    all.map(([name, value]) => [name, name.endsWith("_PASSWORD") ? value : value?.trim()]),
  );
}
