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
  duration,
  guardSettings,
  keyPrefix,
  type ListenTls,
  listenTlsSettings,
  logLevel,
  parsed,
  storeSettings,
  text,
  url,
  withListenTls,
} from "@quorate/program";
import { defineService, type ServiceCommandLine } from "@quorate/program/service";
import { type OtlpOptions, otlpSettings } from "./input/otlp-settings.ts";
import { senderSettings, type SenderCredentialFiles } from "./input/sender-credentials.ts";
import type { Receiver } from "./remote-write/receiver.ts";
import { receiverSettings, withReceivers } from "./remote-write/receiver-settings.ts";
import type { ReplicaOptions } from "./replica/replica.ts";

/** Settings of the program `quorate-aggregator`. */
export interface ProgramOptions
  extends ReplicaOptions, StoreConnection, GuardSettings, SenderCredentialFiles, OtlpOptions {
  readonly listenPort: number;
  readonly listenTls?: ListenTls;
  /** Where other instances reach this one; undefined: where it listens. */
  readonly advertiseUrl: string | undefined;
  /** The receivers of the results. */
  readonly receivers: readonly Receiver[];
  /** Samples per second that each sender may deliver; 0 for any number. */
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
  details: `Instances with the same store are replicas: one sends, and another takes over when it is gone.
Let Prometheus write to all of them.
  /api/v1/write   takes samples; also OTLP at /v1/metrics
  /status         what this instance leads and has, in JSON
  /results        the last results, for scraping
  /metrics        about the aggregator itself`,
  examples: [
    [
      `--id a1 --endpoints 10.0.0.1:2379 --listen-url http://0.0.0.0:7206 \\
    --advertise-url http://10.0.0.7:7206 --remote-write-url http://prometheus:9090/api/v1/write`,
      "one of several replicas",
    ],
  ],
  settings: {
    id: parsed((id) => /^[\w.-]+$/.exec(id)?.[0], 'letters, digits, ".", "-" and "_"', {
      placeholder: "NAME",
      help: "name of this instance (default the host's name)",
    }),
    listenUrl: url({
      default: "http://127.0.0.1:7206",
      help: "where samples are received; port 0 takes a free one",
    }),
    advertiseUrl: url({ help: "where other instances reach this one (default the listen URL)" }),
    ...receiverSettings,
    originals: choice(["drop", "send"], {
      default: "drop",
      help: "send: receivers also get the input, unless a mapping rule says otherwise",
    }),
    originalsDelayMillis: duration({
      flag: "originals-delay",
      range: ["1ms", "24h"],
      help: "how long originals wait for requests that they have overtaken (default 500ms, or --lateness for vmagent and once one was late)",
    }),
    statsd: address({
      flag: "statsd-address",
      help: "also receives StatsD there, by UDP and TCP, such as 127.0.0.1:8125",
    }),
    statsdMappingFile: text({
      placeholder: "FILE",
      help: "mappings of statsd_exporter for names, labels and buckets; read again when it changes",
    }),
    ...otlpSettings,
    dataDir: text({
      placeholder: "DIR",
      help: "state that a restart resumes from (default NAME.aggregator)",
    }),
    prefix: keyPrefix({
      default: "quorate-aggregator/",
      help: "begins the keys in the store; instances with the same one are replicas",
    }),
    latenessMillis: duration({
      flag: "lateness",
      default: "15s",
      range: ["100ms", "24h"],
      help: "how long after its end a window waits for samples",
    }),
    maxSeries: count({
      default: "2000000",
      help: "series that rules may aggregate; samples of further ones are rejected",
    }),
    maxSenderRate: count({
      default: "0",
      min: 0,
      help: "samples per second that each sender may deliver before it has to wait; 0: any number",
    }),
    seriesTtlMillis: duration({
      flag: "series-ttl",
      default: "1h",
      range: ["1s", "1y"],
      help: "series without a sample for so long are forgotten",
    }),
    settlingMillis: duration({
      flag: "settling",
      default: "5m",
      range: ["1ms", "1y"],
      help: "after so long, the first value of a counter counts if it looks new",
    }),
    leaderTtl: duration({
      default: "10s",
      range: ["1s", "24h"],
      help: "how long the others wait for a leader that is silent",
    }),
    ...storeSettings,
    ...listenTlsSettings,
    ...senderSettings,
    ...guardSettings,
    logLevel,
  },
  toOptions: (values, problems) => {
    const {
      id = hostname(),
      listenUrl,
      originals,
      dataDir,
      leaderTtl,
      ...rest
    } = withReceivers(values, problems);
    if (rest.statsdMappingFile !== undefined && rest.statsd === undefined) {
      problems.push("--statsd-mapping-file has no effect alone: expected --statsd-address too");
    }
    const listen = new URL(listenUrl);
    if ((listen.protocol === "https:") !== (rest.tlsCertFile !== undefined)) {
      problems.push(
        `--listen-url is "${listenUrl}": expected https with --tls-cert-file, and http without`,
      );
    }
    const { host: listenHost, port: listenPort } = addressOf(listen);
    return {
      ...withListenTls(rest),
      id,
      listenHost,
      listenPort,
      advertisedHost: rest.advertiseUrl && new URL(rest.advertiseUrl).hostname,
      dataDirectory: dataDir ?? `${id}.aggregator`,
      ttlSeconds: Math.ceil(leaderTtl / 1_000),
      passesOriginals: originals === "send",
    };
  },
});
