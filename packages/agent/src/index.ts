export { Agent } from "./agent.ts";
export { type AgentOptions, commandLine } from "./options.ts";
