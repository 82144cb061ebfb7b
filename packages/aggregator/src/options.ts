import { hostname } from "node:os";
import type { StoreConnection } from "@quorate/client";
import type { GuardSettings } from "@quorate/http";
import type { LogLevel } from "@quorate/platform";
import {
  type Address,
  address,
  addressOf,
  choice,
  count,
  defineService,
  duration,
  guardSettings,
  keyPrefix,
  type ListenTls,
  listenTlsSettings,
  logLevel,
  parsed,
  type ServiceCommandLine,
  storeSettings,
  text,
  toggle,
  tracingSettings,
  type TracingValues,
  url,
  withListenTls,
} from "@quorate/program";
import { defaultLatenessMillis, formatMillis } from "@quorate/rules";
import { aloneId, aloneProblems, ownEndpoint } from "./alone/settings.ts";
import { defaultMaxSeries, roomOfProcess } from "./capacity.ts";
import { type CountOptions, countProblems, countSettings } from "./counts/count-settings.ts";
import { type OtlpOptions, otlpSettings } from "./input/otlp-settings.ts";
import { senderSettings, type SenderCredentialFiles } from "./input/sender-credentials.ts";
import type { Receiver } from "./remote-write/receiver.ts";
import { receiverSettings, withReceivers } from "./remote-write/receiver-settings.ts";
import type { ReplicaOptions } from "./replication/replica.ts";
import type { RouterOptions } from "./routing/router.ts";

/** Settings of the program `quorate-aggregator`. */
export interface ProgramOptions
  extends
    TracingValues,
    ReplicaOptions,
    RouterOptions,
    StoreConnection,
    GuardSettings,
    SenderCredentialFiles,
    OtlpOptions,
    CountOptions {
  /** @default "aggregator" */
  readonly role?: "aggregator" | "router";
  /** How many processes share the work of this instance. @default 1 */
  readonly workers?: number;
  /** The file that the rules follow. If it is set, `endpoints` names the process's own store. */
  readonly rulesFile?: string | undefined;
  readonly listenPort: number;
  readonly listenTls?: ListenTls;
  /** The URL at which other instances reach this one; by default the URL that it listens on. */
  readonly advertiseUrl: string | undefined;
  readonly receivers: readonly Receiver[];
  /** The samples per second that each sender may write; 0 for no limit. */
  readonly maxSenderRate: number;
  readonly statsd: Address | undefined;
  readonly statsdMappingFile?: string | undefined;
  readonly logLevel: LogLevel;
}

/** The command line of `quorate-aggregator`. */
export const commandLine: ServiceCommandLine<ProgramOptions> = defineService({
  name: "quorate-aggregator",
  prefix: "QUORATE_AGGREGATOR_",
  summary: "aggregates samples by the rules in the store, and sends the results by remote write",
  details: `Instances with the same store are replicas: one leads, and another takes over when it is gone.
Let Prometheus write to one URL in front of them, or to a router.
  /api/v1/write   accepts remote write; OTLP goes to /v1/metrics
  /status         this instance's role, windows and receivers, in JSON
  /results        the last results, for scraping
  /metrics        the aggregator's own metrics`,
  examples: [
    [
      "--rules-file rules.yaml --remote-write-url http://storage:9090/api/v1/write",
      "alone, with its own store",
    ],
    [
      `--id a1 --endpoints 10.0.0.1:2379 --listen-url http://0.0.0.0:7206 \\
    --advertise-url http://10.0.0.7:7206 \\
    --remote-write-url http://storage:9090/api/v1/write`,
      "one of several replicas",
    ],
    [
      "--role router --id r1 --endpoints 10.0.0.1:2379 --listen-url http://10.0.0.5:7206",
      "one URL for senders, in front of all instances",
    ],
  ],
  settings: {
    id: parsed((id) => /^[\w.-]+$/.exec(id)?.[0], 'letters, digits, ".", "-" and "_"', {
      placeholder: "NAME",
      help: "name of this instance; --rules-file chooses alone unless this is set (default the host's name)",
    }),
    rulesFile: text({
      placeholder: "FILE",
      help: "runs alone, with its own store in --data-dir, and follows the rules in this file",
    }),
    role: choice(["aggregator", "router"], {
      default: "aggregator",
      help: "router: keep no series, and forward each sample to the instances that need it",
    }),
    downShardSet: choice(["retry", "drop"], {
      help: "what a router does while a shard set is down. retry: senders keep all their samples; drop: that set's samples are lost, and the others stay fresh (default retry)",
    }),
    workers: count({
      default: "1",
      max: 256,
      help: "processes that share this instance's series, for more cores; they also listen on the ports after that of --listen-url",
    }),
    listenUrl: url({
      default: "http://127.0.0.1:7206",
      help: "URL to listen on; port 0 picks a free port",
    }),
    advertiseUrl: url({
      help: "URL at which other instances reach this one (default the listen URL)",
    }),
    ...receiverSettings,
    originals: choice(["drop", "send"], {
      help: "send: pass input samples through to the receivers, except those that a rule replaces or drops; drop: send only results (default send)",
    }),
    originalsDelayMillis: duration({
      flag: "originals-delay",
      range: ["1ms", "24h"],
      help: "how long pass-through samples are held back to put late requests in order (default 500ms; --lateness for vmagent, or after a late request)",
    }),
    statsd: address({
      flag: "statsd-address",
      help: "address for StatsD over UDP and TCP, such as 127.0.0.1:8125",
    }),
    statsdMappingFile: text({
      placeholder: "FILE",
      help: "statsd_exporter mapping file for names, labels and buckets; reloaded when it changes",
    }),
    ...otlpSettings,
    dataDir: text({
      placeholder: "DIR",
      help: "directory for the state that a restart resumes from (default NAME.aggregator)",
    }),
    prefix: keyPrefix({
      default: "quorate-aggregator/",
      help: "prefix of the keys in the store; instances with the same prefix are replicas",
    }),
    latenessMillis: duration({
      flag: "lateness",
      default: formatMillis(defaultLatenessMillis),
      range: ["100ms", "24h"],
      help: "how long after its end a window waits for samples at most",
    }),
    waitsFullLateness: toggle({
      flag: "full-lateness",
      help: "waits the whole --lateness, even when all known series have delivered their samples",
    }),
    hasNoCompanions: toggle({
      flag: "no-companions",
      help: "adds the increase of missed scrapes to a total at once, and writes no series for it",
    }),
    maxSeries: count({
      help: "most input series that rules may aggregate; further series pass through (default about two million for each GiB of memory)",
    }),
    maxSenderRate: count({
      default: "0",
      min: 0,
      help: "samples per second that each sender may write before it is asked to retry; 0: no limit",
    }),
    seriesTtlMillis: duration({
      flag: "series-ttl",
      default: "1h",
      range: ["1s", "1y"],
      help: "how long an input series is remembered after its last sample",
    }),
    settlingMillis: duration({
      flag: "settling",
      default: "5m",
      range: ["1ms", "1y"],
      help: "warm-up time during which the outputs total and increase count no first value of a counter",
    }),
    ...countSettings,
    leaderTtl: duration({
      default: "10s",
      range: ["1s", "24h"],
      help: "how long the other replicas wait before they replace an unresponsive leader",
    }),
    ...storeSettings,
    endpoints: {
      ...storeSettings.endpoints,
      // The default is added later, because --rules-file must know whether the flag was given.
      read: (given: readonly string[]) =>
        given.length === 0 ? undefined : storeSettings.endpoints.read(given),
    },
    ...listenTlsSettings,
    ...senderSettings,
    ...guardSettings,
    ...tracingSettings,
    logLevel,
  },
  toOptions: (values, problems) => {
    const isAlone = values.rulesFile !== undefined;
    if (isAlone) problems.push(...aloneProblems(values));
    const {
      id = isAlone ? aloneId : hostname(),
      endpoints = storeSettings.endpoints.read([]),
      listenUrl,
      originals,
      dataDir,
      leaderTtl,
      waitsFullLateness,
      hasNoCompanions,
      ...rest
    } = withReceivers(values.role === "router" ? asRouter(values, problems) : values, problems);
    const dataDirectory = dataDir ?? `${id}.aggregator`;
    if (rest.statsdMappingFile !== undefined && rest.statsd === undefined) {
      problems.push("--statsd-mapping-file has no effect alone: expected --statsd-address too");
    }
    problems.push(...countProblems(rest));
    const listen = new URL(listenUrl);
    if ((listen.protocol === "https:") !== (rest.tlsCertFile !== undefined)) {
      problems.push(
        `--listen-url is "${listenUrl}": expected https with --tls-cert-file, and http without`,
      );
    }
    const { host: listenHost, port: listenPort } = addressOf(listen);
    if (rest.downShardSet !== undefined && rest.role !== "router")
      problems.push("--down-shard-set has no effect here: expected it with --role router");
    if (rest.workers > 1 && rest.role === "router")
      problems.push("--workers has no effect on a router: expected one router for each core");
    if (rest.workers > 1 && (listenPort === 0 || listenPort + rest.workers > 65_535))
      problems.push(
        `--listen-url has port ${listenPort}: expected one with ${rest.workers} more after it, for --workers`,
      );
    return {
      ...withListenTls(rest),
      id,
      listenHost,
      listenPort,
      advertisedHost: rest.advertiseUrl && new URL(rest.advertiseUrl).hostname,
      dataDirectory,
      endpoints: isAlone ? [ownEndpoint(dataDirectory, problems)] : endpoints,
      maxSeries: rest.maxSeries ?? rest.workers * defaultMaxSeries(roomOfProcess(rest.workers)),
      ttlSeconds: Math.ceil(leaderTtl / 1_000),
      closesEarly: !waitsFullLateness,
      writesCompanions: !hasNoCompanions,
      passesOriginals: originals !== "drop",
    };
  },
});

/**
 * The settings that only instances which aggregate obey. Those with a default cannot be told from
 * unset ones.
 */
const flagsOfInstances = {
  remoteWriteUrl: "remote-write-url",
  remoteWrite: "remote-write",
  originals: "originals",
  originalsDelayMillis: "originals-delay",
  dataDir: "data-dir",
} as const;

function asRouter<Values extends Record<keyof typeof flagsOfInstances, unknown>>(
  values: Values,
  problems: string[],
): Values {
  for (const [name, flag] of Object.entries(flagsOfInstances)) {
    if ([Reflect.get(values, name) ?? []].flat().length === 0) continue;
    problems.push(`--${flag} has no effect on a router: expected it on the instances behind it`);
  }
  return { ...values, remoteWriteUrl: ["none"], remoteWrite: [] };
}
