export { Agent } from "./agent.ts";
export type { AgentOptions } from "./options.ts";

// For other packages only. These stay because they were released; new ones go into internal.ts.
export { commandLine } from "./options.ts";
