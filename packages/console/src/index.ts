export type {
  AccessView,
  ClusterView,
  KeyList,
  Page,
  Queue,
  ServiceNames,
  TokensPage,
} from "./api.ts";
export { connectForBrowser, memberTimeLimits } from "./server/audited-client.ts";
export { type ConsoleOptions, createConsole } from "./server/routes.ts";
