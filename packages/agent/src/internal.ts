// For other packages and for tests. These names may change or go in any release.
export type { AgentHost } from "./agent.ts";
export { openDataDirectory } from "./data-directory.ts";
