// For other packages and for tests. These names may change or go in any release.
export type * from "./api.ts";
export { connectForBrowser, memberTimeLimits } from "./server/audited-client.ts";
export { type ConsoleOptions, createConsole } from "./server/routes.ts";
