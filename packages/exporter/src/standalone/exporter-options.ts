import type { StoreConnection } from "@quorate/client";
import type { GuardSettings } from "@quorate/http";
import type { LogLevel } from "@quorate/platform";
import {
  address,
  defineService,
  duration,
  guardSettings,
  keyPrefix,
  list,
  type ListenTls,
  listenTlsSettings,
  logLevel,
  type ServiceCommandLine,
  storeSettings,
  withListenTls,
} from "@quorate/program";

/** Settings of the standalone exporter. */
export interface ExporterOptions extends StoreConnection, GuardSettings {
  readonly listenPort: number;
  readonly listenTls?: ListenTls;
  /** Where services are registered; ends with a slash. */
  readonly registryPrefix: string;
  /** The names of elections. The keys of candidates begin with the name and a slash. */
  readonly elections: readonly string[];
  readonly pollMillis: number;
  /** Targets are not served if the registry was verified longer ago than this. */
  readonly stalenessLimitMillis: number;
  readonly logLevel: LogLevel;
}

/** The command line of `quorate-exporter`. */
export const commandLine: ServiceCommandLine<ExporterOptions> = defineService({
  name: "quorate-exporter",
  prefix: "QUORATE_EXPORTER_",
  summary: "watches a cluster of Quorate or etcd and serves what it sees to Prometheus",
  details: `Each endpoint is polled as a member.
  /metrics   the cluster, its registry and its elections
  /sd        scrape targets for http_sd; ?service= ?tag=
  /livez     whether this process runs
  /readyz    whether the registry is known well enough to be served`,
  examples: [
    ["--endpoints 10.0.0.1:2379,10.0.0.2:2379 --listen-address :9379", "on all interfaces"],
  ],
  settings: {
    listenAddress: address({
      default: "127.0.0.1:9379",
      help: "where metrics and scrape targets are served; port 0 takes a free one",
    }),
    registryPrefix: keyPrefix({
      default: "/quorate/registry/",
      help: "where services are registered",
    }),
    electionPrefix: list({ help: "names of elections to watch, separated by commas" }),
    pollMillis: duration({
      flag: "poll-interval",
      default: "5s",
      range: ["100ms", "24h"],
      help: "how often members are polled and the registry is verified",
    }),
    stalenessLimitMillis: duration({
      flag: "registry-staleness-limit",
      default: "60s",
      range: ["1s", "1y"],
      help: "how long targets are served after the registry was last verified",
    }),
    ...storeSettings,
    ...listenTlsSettings,
    ...guardSettings,
    logLevel,
  },
  toOptions: ({ listenAddress, electionPrefix, ...values }) => ({
    ...withListenTls(values),
    listenHost: listenAddress.host,
    listenPort: listenAddress.port,
    elections: electionPrefix.map((name) => name.replace(/\/+$/, "")),
  }),
});
