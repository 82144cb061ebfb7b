/** `quorate-agent` as a process, on free ports of the loopback interface. */
import { join } from "node:path";
import { ChildProgram } from "./child-program.ts";

/** An agent that has read the catalog. Disposing of it ends the process. */
export interface AgentProgram extends AsyncDisposable {
  readonly url: string;
  readonly dnsPort: number;
}

/** @param program - The path of the command; by default that of this repository. */
export async function startAgent(
  flags: readonly string[],
  program: string = join(import.meta.dirname, "../../packages/agent/bin/quorate-agent.js"),
): Promise<AgentProgram> {
  const addresses = ["--http-address=127.0.0.1:0", "--dns-address=127.0.0.1:0"];
  const words = [...addresses, "--advertise-address=127.0.0.1", ...flags];
  const child = new ChildProgram(program, words, { timeoutMillis: 600_000 });
  const log = await child.errorOutput(/"serving".*\n/);
  return {
    url: `http://127.0.0.1:${/"httpPort":(\d+)/.exec(log)?.[1]}`,
    dnsPort: Number(/"dnsPort":(\d+)/.exec(log)?.[1]),
    [Symbol.asyncDispose]: () => child[Symbol.asyncDispose](),
  };
}
