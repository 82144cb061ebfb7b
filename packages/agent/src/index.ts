export { Agent } from "./agent.ts";
export { commandLine } from "./options.ts";
