/** The metrics of the standalone exporter about the cluster that it watches. */
export const exporterCatalogue = {
  quorate_exporter_member_up: {
    type: "gauge",
    help: "Whether the member responds on this endpoint: 1 or 0.",
    labels: { endpoint: "text" },
  },
  quorate_exporter_member_info: {
    type: "gauge",
    help: "1, with the id, name and version of the member at an endpoint.",
    labels: { endpoint: "text", member_id: "text", name: "text", version: "text" },
  },
  quorate_exporter_member_is_leader: {
    type: "gauge",
    help: "Whether the member leads: 1 or 0.",
    labels: { endpoint: "text" },
  },
  quorate_exporter_member_is_learner: {
    type: "gauge",
    help: "Whether the member is a learner: 1 or 0.",
    labels: { endpoint: "text" },
  },
  quorate_exporter_member_db_size_bytes: {
    type: "gauge",
    help: "Bytes allocated by the member's database file.",
    labels: { endpoint: "text" },
  },
  quorate_exporter_member_db_in_use_bytes: {
    type: "gauge",
    help: "Bytes of the member's database file that hold data.",
    labels: { endpoint: "text" },
  },
  quorate_exporter_member_raft_term: {
    type: "gauge",
    help: "Raft term of the member.",
    labels: { endpoint: "text" },
  },
  quorate_exporter_member_raft_index: {
    type: "gauge",
    help: "Committed raft index of the member.",
    labels: { endpoint: "text" },
  },
  quorate_exporter_member_raft_applied_index: {
    type: "gauge",
    help: "Applied raft index of the member.",
    labels: { endpoint: "text" },
  },
  quorate_exporter_cluster_up: {
    type: "gauge",
    help: "Whether the last linearizable request succeeded: 1 or 0.",
  },
  quorate_exporter_cluster_members: {
    type: "gauge",
    help: "Members of the cluster, including learners, at the last successful poll.",
  },
  quorate_exporter_leases: {
    type: "gauge",
    help: "Leases at the last successful poll.",
  },
  quorate_exporter_registry_up: {
    type: "gauge",
    help: "Whether the known state of the registry is recent enough to be served: 1 or 0.",
  },
  quorate_exporter_registry_age_seconds: {
    type: "gauge",
    help: "Time since the known state of the registry was last verified; +Inf before the first time.",
  },
  quorate_exporter_registry_instances: {
    type: "gauge",
    help: "Registered instances by service.",
    labels: { service: "text" },
    maxSeries: 200_000,
  },
  quorate_exporter_registry_invalid_rows: {
    type: "gauge",
    help: "Keys below the prefix of the registry that are invalid or cannot be scraped; the log names them.",
  },
  quorate_exporter_election_candidates: {
    type: "gauge",
    help: "Candidates of an election, including its holder.",
    labels: { election: "text" },
  },
  quorate_exporter_election_term: {
    type: "gauge",
    help: "Create revision of the key of the holder, which grows with each new holder; 0 without a holder.",
    labels: { election: "text" },
  },
  quorate_exporter_election_holder_info: {
    type: "gauge",
    help: "1, with the value that the holder proclaims, or with its key if the value is long or not plain text.",
    labels: { election: "text", holder: "text" },
  },
  quorate_exporter_election_age_seconds: {
    type: "gauge",
    help: "Time since the known state of the election was last verified; +Inf before the first time.",
    labels: { election: "text" },
  },
  quorate_exporter_polls_total: {
    type: "counter",
    help: "Polls of the cluster, by subject and result.",
    labels: { subject: ["status", "members", "leases"], result: ["success", "failure"] },
  },
  quorate_exporter_sd_requests_total: {
    type: "counter",
    help: "Requests for scrape targets, by HTTP status.",
    labels: { code: ["200", "304", "400", "503"] },
  },
} as const;
