import { hostname } from "node:os";
import {
  describeFlags,
  type Flag,
  guardFlags,
  type ParsedCommand,
  parseProgram,
  type ProgramSettings,
  type StoreConnection,
  storeFlags,
} from "@quorate/exporter";
import type { GuardSettings } from "@quorate/http";
import type { LogLevel } from "@quorate/platform";

/** Settings of the program `quorate-aggregator`. */
export interface ProgramOptions extends StoreConnection, GuardSettings {
  readonly id: string;
  readonly listenPort: number;
  /** Where other instances reach this one; undefined: where it listens. */
  readonly advertiseUrl: string | undefined;
  /** Who gets the results. */
  readonly remoteWriteUrls: readonly string[];
  readonly dataDirectory: string;
  /** Begins all keys in the store. */
  readonly prefix: string;
  readonly latenessMillis: number;
  readonly maxSeries: number;
  /** Samples in a second that each sender may deliver; 0 for any number. */
  readonly maxSenderRate: number;
  readonly seriesTtlMillis: number;
  readonly settlingMillis: number;
  readonly ttlSeconds: number;
  readonly passesOriginals: boolean;
  readonly statsd: { readonly host: string; readonly port: number } | undefined;
  readonly logLevel: LogLevel;
}

const flags = {
  id: { fallback: "", value: "NAME", help: "name of this instance (default the host's name)" },
  endpoints: {
    fallback: "127.0.0.1:2379",
    value: "LIST",
    help: "endpoints of the store with the rules, separated by commas",
  },
  "listen-url": {
    fallback: "http://127.0.0.1:7206",
    value: "URL",
    help: "where samples are taken; port 0 takes a free one",
  },
  "advertise-url": {
    fallback: "",
    value: "URL",
    help: "where other instances reach this one (default the listen URL)",
  },
  "remote-write-url": {
    fallback: "",
    value: "LIST",
    help: "who gets the results, by Prometheus' remote write, separated by commas, or none",
  },
  originals: {
    fallback: "drop",
    value: "drop|send",
    help: "send: receivers also get what comes in, unless a mapping rule says otherwise",
  },
  "statsd-address": {
    fallback: "",
    value: "HOST:PORT",
    help: "also takes StatsD there, by UDP and TCP, such as 127.0.0.1:8125",
  },
  "data-dir": {
    fallback: "",
    value: "DIR",
    help: "what a restart goes on from (default NAME.aggregator)",
  },
  prefix: {
    fallback: "quorate-aggregator/",
    value: "KEY",
    help: "begins the keys in the store; instances with the same one are replicas",
  },
  lateness: {
    fallback: "15s",
    value: "DURATION",
    help: "how long after its end a window waits for samples",
  },
  "max-series": {
    fallback: "2000000",
    value: "NUMBER",
    help: "samples of more series are refused and counted",
  },
  "max-sender-rate": {
    fallback: "0",
    value: "NUMBER",
    help: "samples a second that each sender may deliver before it has to wait; 0: any number",
  },
  "series-ttl": {
    fallback: "1h",
    value: "DURATION",
    help: "series without a sample for so long are forgotten",
  },
  settling: {
    fallback: "5m",
    value: "DURATION",
    help: "a counter that appears after so long began at 0",
  },
  "leader-ttl": {
    fallback: "10s",
    value: "DURATION",
    help: "how long the others wait for a leader that is silent",
  },
  ...guardFlags,
  ...storeFlags,
  "log-level": { fallback: "info", value: "LEVEL", help: "debug, info, warn or error" },
} as const satisfies Record<string, Flag>;

const environmentPrefix = "QUORATE_AGGREGATOR_";

/** Reads flags and environment variables. */
export function parseCommand(
  words: readonly string[],
  environment: Readonly<Record<string, string | undefined>>,
): ParsedCommand<ProgramOptions> {
  return parseProgram({ flags, prefix: environmentPrefix, toOptions }, words, environment);
}

/** The text of `--help`. */
export function helpText(): string {
  return `Usage: quorate-aggregator --remote-write-url URL [flags]

Takes samples from Prometheus and others, aggregates them by the rules in the store, and sends the
results to whoever takes remote write. Instances with the same store are replicas: one sends, and
another takes over when it is gone. Let Prometheus write to all of them.
  /api/v1/write   takes samples; also OTLP at /v1/metrics
  /status         what this instance leads and has, in JSON
  /results        the last results, for those who scrape them
  /metrics        about the aggregator itself

${describeFlags(flags)}
Each flag is also an environment variable: --log-level is ${environmentPrefix}LOG_LEVEL.
Example:
  quorate-aggregator --id a1 --endpoints 10.0.0.1:2379 --listen-url http://0.0.0.0:7206 \\
    --advertise-url http://10.0.0.7:7206 --remote-write-url http://prometheus:9090/api/v1/write
`;
}

function toOptions(settings: ProgramSettings<keyof typeof flags>): ProgramOptions {
  const { problems } = settings;
  const id = settings.text("id") || hostname();
  if (!/^[\w.-]+$/.test(id)) {
    problems.push(`--id is "${id}", expected letters, digits, ".", "-" and "_"`);
  }
  const endpoints = settings.list("endpoints");
  if (endpoints.length === 0) problems.push("--endpoints names none");
  const remoteWriteUrls = settings.list("remote-write-url");
  if (remoteWriteUrls.length === 0) {
    problems.push(
      "--remote-write-url is missing, expected one such as http://127.0.0.1:9090/api/v1/write",
    );
  }
  const { hostname: listenHost, port } = urlOf("listen-url", settings);
  const advertisedHost =
    settings.optional("advertise-url") && urlOf("advertise-url", settings).hostname;
  const prefix = settings.text("prefix").replace(/\/+$/, "");
  if (prefix === "") problems.push("--prefix is empty");
  const maxSeries = Number(settings.text("max-series"));
  if (!Number.isSafeInteger(maxSeries) || maxSeries < 1) {
    problems.push(`--max-series is "${settings.text("max-series")}", expected a number above 0`);
  }
  const maxSenderRate = Number(settings.text("max-sender-rate"));
  if (!Number.isSafeInteger(maxSenderRate) || maxSenderRate < 0) {
    const given = settings.text("max-sender-rate");
    problems.push(`--max-sender-rate is "${given}", expected a number, or 0 for no limit`);
  }
  const originals = settings.text("originals");
  if (originals !== "drop" && originals !== "send") {
    problems.push(`--originals is "${originals}", expected drop or send`);
  }
  settings.requireBoth("user", "password-file");
  settings.requireBoth("cert", "key");
  return {
    id,
    endpoints,
    listenHost: listenHost.replace(/^\[|\]$/g, ""),
    listenPort: Number(port || 80),
    advertisedHost,
    hostAllowList: settings.list("host-whitelist"),
    corsOrigins: settings.list("cors"),
    advertiseUrl: settings.optional("advertise-url"),
    remoteWriteUrls: remoteWriteUrls[0] === "none" ? [] : remoteWriteUrls,
    dataDirectory: settings.optional("data-dir") ?? `${id}.aggregator`,
    prefix: `${prefix}/`,
    latenessMillis: settings.durationMillis("lateness", 100),
    maxSeries,
    maxSenderRate,
    seriesTtlMillis: settings.durationMillis("series-ttl", 1_000),
    settlingMillis: settings.durationMillis("settling", 1),
    ttlSeconds: Math.ceil(settings.durationMillis("leader-ttl", 1_000) / 1_000),
    passesOriginals: originals === "send",
    statsd: settings.text("statsd-address") === "" ? undefined : settings.address("statsd-address"),
    logLevel: settings.logLevel("log-level"),
    user: settings.optional("user"),
    passwordFile: settings.optional("password-file"),
    caFile: settings.optional("cacert"),
    certFile: settings.optional("cert"),
    keyFile: settings.optional("key"),
  };
}

function urlOf(
  name: "listen-url" | "advertise-url",
  settings: ProgramSettings<keyof typeof flags>,
): Pick<URL, "hostname" | "port"> {
  const text = settings.text(name);
  const url = URL.canParse(text) ? new URL(text) : undefined;
  if (url?.protocol === "http:") return url;
  settings.problems.push(`--${name} is "${text}", expected a URL such as http://127.0.0.1:7206`);
  return { hostname: "", port: "" };
}
