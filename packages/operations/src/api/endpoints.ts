/**
 * The paths of the HTTP API for aggregation rules. The router and the OpenAPI description both read
 * them.
 */

export const apiRoot = "/api/v1/rules";

/** The method and path of each endpoint, under its `operationId`. */
export const endpoints = [
  { id: "listNamespaces", method: "GET", path: "/namespaces" },
  { id: "getRules", method: "GET", path: "/namespaces/:namespace" },
  { id: "validate", method: "POST", path: "/namespaces/:namespace/validate" },
  { id: "dryRun", method: "POST", path: "/namespaces/:namespace/dry-run" },
  { id: "apply", method: "POST", path: "/namespaces/:namespace/apply" },
  { id: "history", method: "GET", path: "/namespaces/:namespace/history" },
  { id: "diff", method: "GET", path: "/namespaces/:namespace/diff" },
  { id: "rollback", method: "POST", path: "/namespaces/:namespace/rollback" },
] as const;

export type EndpointId = (typeof endpoints)[number]["id"];
