/**
 * The metrics of `/metrics/instances`. The label `instance` is the target that `/sd` gives. The
 * port of `--metrics-address` has only the states, and there `instance` is the id.
 */
export const instanceCatalogue = {
  quorate_instance_info: {
    type: "gauge",
    help: "Always 1. Its labels describe the instance; metadata_<name> are its metadata.",
    labels: {
      service: "text",
      node: "text",
      id: "text",
      instance: "text",
      address: "text",
      zone: "text",
      tags: "text",
    },
  },
  quorate_instance_state: {
    type: "gauge",
    help: "Whether the instance is in this state: 1 or 0. Maintenance hides the other states.",
    labels: {
      service: "text",
      node: "text",
      id: "text",
      instance: "text",
      state: ["passing", "warning", "critical", "maintenance"],
    },
  },
} as const;

/** The metrics of an agent. */
export const agentCatalogue = {
  quorate_agent_instances: {
    type: "gauge",
    help: "Instances of the services that the agent follows, by service and state. Deputies follow all.",
    labels: { service: "text", state: ["passing", "warning", "critical", "maintenance"] },
    // More than a catalog can hold: a service without series would have no alerts.
    maxSeries: 4_000_000,
  },
  quorate_agent_protected_instances: {
    type: "gauge",
    help: "Critical instances that stay available because too many failed at once.",
    labels: { service: "text" },
    maxSeries: 4_000_000,
  },
  quorate_agent_catalog_age_seconds: {
    type: "gauge",
    help: "Time since the store last confirmed the agent's copy of the catalog.",
  },
  quorate_agent_catalog_whole: {
    type: "gauge",
    help: "1 if the agent holds the whole catalog: as a deputy, because it was asked about all of it, or on etcd.",
  },
  quorate_agent_store_conflict: {
    type: "gauge",
    help: "1 while the store has lost its users or data and is not used (untrusted), or the endpoints lead to several clusters (split).",
    labels: { kind: ["untrusted", "split"] },
  },
  quorate_agent_catalog_invalid_rows: {
    type: "gauge",
    help: "Rows of the catalog that are skipped because they cannot be read.",
  },
  quorate_agent_unsynced_registrations: {
    type: "gauge",
    help: "Registrations in --data-dir that the catalog does not show as they are.",
  },
  quorate_agent_history_unsaved: {
    type: "gauge",
    help: "Instances and nodes with changes that are not yet in the history of checks.",
  },
  quorate_agent_history_dropped_changes: {
    type: "gauge",
    help: "Changes since the start that were only logged, because too many waited for the store.",
  },
  quorate_agent_service_files_applied: {
    type: "gauge",
    help: "Whether the files of --config-dir are in effect as they are: 1 or 0.",
  },
  quorate_agent_blocking_queries: {
    type: "gauge",
    help: "Blocking queries that are waiting.",
  },
  quorate_agent_probes_total: {
    type: "counter",
    help: "Probes of checks, by their result.",
    labels: {
      kind: ["http", "tcp", "grpc", "udp", "h2ping", "script", "alias"],
      status: ["passing", "warning", "critical"],
    },
  },
  quorate_agent_skipped_probes_total: {
    type: "counter",
    help: "Probes that failed for a reason of the agent, so that their checks kept their statuses.",
  },
  quorate_agent_http_connections: {
    type: "gauge",
    help: "Open connections of HTTP clients.",
  },
  quorate_agent_http_dropped_connections_total: {
    type: "counter",
    help: "Connections beyond a limit: idle ones that were closed, and new ones that were refused.",
    labels: { outcome: ["closed", "refused"] },
  },
  quorate_agent_dns_responses_total: {
    type: "counter",
    help: "DNS responses, by their code.",
    labels: { rcode: "text" },
  },
} as const;
