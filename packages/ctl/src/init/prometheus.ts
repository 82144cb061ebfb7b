/** The configuration for the Prometheus that scrapes a cluster and its services. */
import { type Cluster, hostsWith, type ProgramSettings } from "./cluster-file.ts";
import { hostPortOf, listenersOf, settingsOf, urlOf } from "./settings.ts";

const tls_config = { ca_file: "ca.crt", cert_file: "tls.crt", key_file: "tls.key" };
const agentToken = { authorization: { credentials_file: "agent-token" } };

/** What a Prometheus needs to scrape the cluster and its services, and to write to aggregators. */
export function prometheusSettingsOf(cluster: Cluster): ProgramSettings {
  const agents = metricsAddressesOf(cluster);
  // Every agent serves all instances, so a second one is only a reserve.
  const catalogs = agents.slice(0, 2);
  const token = cluster.tokens.includes("prometheus") && agentToken;
  return {
    remote_write: entrancesOf(cluster).map((url) => ({
      url: `${url}/api/v1/write`,
      authorization: { credentials_file: "token" },
      tls_config,
    })),
    scrape_configs: [
      ...(["member", "aggregator", "router"] as const).map((role) => ({
        job_name: role === "member" ? "quorate" : `quorate-${role}`,
        scheme: "https",
        tls_config,
        static_configs: [{ targets: urlsOf(cluster, role).map((url) => new URL(url).host) }],
      })),
      { job_name: "quorate-agent", ...token, static_configs: [{ targets: agents }] },
      {
        job_name: "quorate-instances",
        metrics_path: "/metrics/instances",
        honor_labels: true,
        ...token,
        static_configs: [{ targets: catalogs }],
        relabel_configs: [{ source_labels: ["__address__"], target_label: "agent" }],
      },
      ...(token ? [servicesJobOf(catalogs)] : []),
    ],
  };
}

/** The job for the user's services. Only the agents get the token, and no service does. */
function servicesJobOf(agents: readonly string[]): object {
  return {
    job_name: "registered",
    http_sd_configs: agents.map((agent) => ({
      url: `http://${agent}/sd`,
      refresh_interval: "15s",
      ...agentToken,
    })),
    relabel_configs: [
      ...["service", "instance", "node"].map((label) => ({
        source_labels: [`__meta_quorate_${label}`],
        target_label: label,
      })),
      {
        source_labels: ["__meta_quorate_metadata_metrics_path"],
        regex: "(.+)",
        target_label: "__metrics_path__",
      },
      {
        source_labels: ["__address__", "__meta_quorate_metadata_metrics_port"],
        regex: String.raw`(.+?)(?::\d+)?;(\d+)`,
        replacement: "$1:$2",
        target_label: "__address__",
      },
    ],
  };
}

/**
 * The URLs that get all samples: the routers' load balancer, which is a name that they all have, or
 * else each router, or else each aggregator. A sample that arrives several times counts once.
 */
function entrancesOf(cluster: Cluster): readonly string[] {
  const routers = hostsWith(cluster, "router");
  const [first] = routers;
  if (first === undefined) return urlsOf(cluster, "aggregator");
  const address = first.names.find((name) => {
    return !name.startsWith("*") && routers.every(({ names }) => names.includes(name));
  });
  return address === undefined
    ? urlsOf(cluster, "router")
    : [urlOf({ ...first, address }, "router")];
}

function urlsOf(cluster: Cluster, role: "member" | "aggregator" | "router"): readonly string[] {
  return listenersOf(cluster, role === "member" ? "client" : role).map(({ url }) => url);
}

/** The addresses at which Prometheus reaches the agents' ports for metrics. */
function metricsAddressesOf(cluster: Cluster): readonly string[] {
  return hostsWith(cluster, "agent").flatMap((host) => {
    const listened = settingsOf(cluster, host, "agent")["metrics-address"];
    if (typeof listened !== "string") return [];
    return listened.replace(/^(?:0\.0\.0\.0|\[::\])?:(\d+)$/, (_, port: string) =>
      hostPortOf(host.address, port),
    );
  });
}
