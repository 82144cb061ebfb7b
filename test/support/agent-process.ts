/** `quorate-agent` as a process, on free ports. */
import { join } from "node:path";
import { ChildProgram } from "./child-program.ts";

/** The command. */
export const agentProgram: string = join(
  import.meta.dirname,
  "../../packages/agent/bin/quorate-agent.js",
);

/** An agent that has read the catalog. */
export interface AgentProcess extends AsyncDisposable {
  readonly child: ChildProgram;
  readonly httpPort: number;
  readonly dnsPort: number;
  readonly url: string;
}

/** Starts the agent of the node `host`. */
export function startAgent(
  endpoints: readonly string[],
  ...flags: readonly string[]
): Promise<AgentProcess> {
  return startAgentWith({}, endpoints, ...flags);
}

/** Works like {@link startAgent}, with variables in the agent's environment. */
export async function startAgentWith(
  environment: Readonly<Record<string, string>>,
  endpoints: readonly string[],
  ...flags: readonly string[]
): Promise<AgentProcess> {
  const child = new ChildProgram(
    process.execPath,
    [
      agentProgram,
      `--endpoints=${endpoints.join(",")}`,
      "--node=host",
      "--advertise-address=127.0.0.1",
      "--http-address=127.0.0.1:0",
      "--dns-address=127.0.0.1:0",
      "--node-ttl=5m",
      ...flags,
    ],
    { timeoutMillis: 120_000, environment },
  );
  const output = await child.errorOutput(/"serving".*\n/);
  const portOf = (name: string): number => Number(new RegExp(`"${name}":(\\d+)`).exec(output)?.[1]);
  const httpPort = portOf("httpPort");
  return {
    child,
    httpPort,
    dnsPort: portOf("dnsPort"),
    url: `http://127.0.0.1:${httpPort}`,
    [Symbol.asyncDispose]: () => child[Symbol.asyncDispose](),
  };
}
