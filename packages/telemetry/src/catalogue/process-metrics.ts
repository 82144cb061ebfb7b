/**
 * Metrics of the process and its scrapes, in addition to `process_*` and `nodejs_*` from
 * prom-client.
 */
export const processMetrics = {
  os_fd_used: {
    type: "gauge",
    help: "File descriptors in use.",
  },
  os_fd_limit: {
    type: "gauge",
    help: "File descriptors that the process may open.",
  },
  promhttp_metric_handler_requests_total: {
    type: "counter",
    help: "Scrapes served, by HTTP status.",
    labels: { code: ["200", "500", "503"] },
  },
  promhttp_metric_handler_requests_in_flight: {
    type: "gauge",
    help: "Scrapes being served now.",
  },
} as const;
