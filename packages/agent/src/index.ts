export { Agent, type AgentHost } from "./agent.ts";
export { openDataDirectory } from "./data-directory.ts";
export { type AgentOptions, commandLine } from "./options.ts";
