import type { GuardSettings } from "@quorate/http";
import type { LogLevel } from "@quorate/platform";
import { guardFlags } from "./guard-flags.ts";
import { describeFlags, type Flag, type ProgramSettings } from "./program-settings.ts";
import { type ParsedCommand, parseProgram } from "./run-program.ts";
import { storeFlags, type StoreConnection } from "./store-connection.ts";

/** Settings of the standalone exporter. */
export interface ExporterOptions extends StoreConnection, GuardSettings {
  readonly listenPort: number;
  /** Where services are registered; ends with a slash. */
  readonly registryPrefix: string;
  /** The names of elections. The keys of candidates begin with the name and a slash. */
  readonly elections: readonly string[];
  readonly pollMillis: number;
  /** Targets are not served if the registry was verified longer ago than this. */
  readonly stalenessLimitMillis: number;
  readonly logLevel: LogLevel;
}

const environmentPrefix = "QUORATE_EXPORTER_";

const flags = {
  endpoints: {
    fallback: "127.0.0.1:2379",
    value: "LIST",
    help: "endpoints of the cluster, separated by commas; each is polled as a member",
  },
  "listen-address": {
    fallback: "127.0.0.1:9379",
    value: "HOST:PORT",
    help: "where metrics and scrape targets are served; port 0 takes a free one",
  },
  "registry-prefix": {
    fallback: "/quorate/registry/",
    value: "PREFIX",
    help: "where services are registered",
  },
  "election-prefix": {
    fallback: "",
    value: "LIST",
    help: "names of elections to watch, separated by commas",
  },
  "poll-interval": {
    fallback: "5s",
    value: "DURATION",
    help: "how often members are polled and the registry is verified, at least 100ms",
  },
  "registry-staleness-limit": {
    fallback: "60s",
    value: "DURATION",
    help: "how long targets are served after the registry was last verified",
  },
  "log-level": {
    fallback: "info",
    value: "LEVEL",
    help: "debug, info, warn or error",
  },
  ...guardFlags,
  ...storeFlags,
} as const satisfies Record<string, Flag>;

/**
 * Reads flags and environment variables. A flag overrides its variable, which is
 * `QUORATE_EXPORTER_` and the name of the flag in capitals.
 *
 * @param environment - Such as `process.env`. Variables without the prefix are ignored.
 */
export function parseCommand(
  words: readonly string[],
  environment: Readonly<Record<string, string | undefined>>,
): ParsedCommand<ExporterOptions> {
  return parseProgram({ flags, prefix: environmentPrefix, toOptions }, words, environment);
}

/** The text of `--help`. */
export function helpText(): string {
  return `Usage: quorate-exporter [flags]

Watches a cluster of Quorate or etcd and serves what it sees to Prometheus:
  /metrics   the cluster, its registry and its elections
  /sd        scrape targets for http_sd; ?service= ?tag=
  /livez     whether this process runs
  /readyz    whether the registry is known well enough to be served

${describeFlags(flags)}
Each flag is also an environment variable: --poll-interval is ${environmentPrefix}POLL_INTERVAL.
Example:
  quorate-exporter --endpoints 10.0.0.1:2379,10.0.0.2:2379 --listen-address :9379
`;
}

function toOptions(settings: ProgramSettings<keyof typeof flags>): ExporterOptions {
  const { problems } = settings;
  const endpoints = settings.list("endpoints");
  if (endpoints.length === 0) problems.push("--endpoints names none");
  const { host, port } = settings.address("listen-address");
  const registryPrefix = withoutSlash(settings.text("registry-prefix"));
  if (registryPrefix === "") problems.push("--registry-prefix is empty");
  settings.requireBoth("user", "password-file");
  settings.requireBoth("cert", "key");
  return {
    endpoints,
    listenHost: host,
    listenPort: port,
    hostAllowList: settings.list("host-whitelist"),
    corsOrigins: settings.list("cors"),
    registryPrefix: `${registryPrefix}/`,
    elections: settings.list("election-prefix").map(withoutSlash),
    pollMillis: settings.durationMillis("poll-interval", 100),
    stalenessLimitMillis: settings.durationMillis("registry-staleness-limit", 1_000),
    logLevel: settings.logLevel("log-level"),
    user: settings.optional("user"),
    passwordFile: settings.optional("password-file"),
    caFile: settings.optional("cacert"),
    certFile: settings.optional("cert"),
    keyFile: settings.optional("key"),
  };
}

function withoutSlash(text: string): string {
  return text.replace(/\/+$/, "");
}
