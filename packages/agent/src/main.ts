/** The command `quorate-agent`. */
import { connectToStore } from "@quorate/client";
import { type Logger, tuneV8 } from "@quorate/platform";
import { runService, type Service, tracingOf } from "@quorate/program";
import { startActiveTracing } from "@quorate/telemetry";
import { Agent } from "./agent.ts";
import { openDataDirectory } from "./data-directory.ts";
import { type AgentOptions, commandLine } from "./options.ts";
import { validate } from "./validate.ts";

const [command, ...words] = process.argv.slice(2);
if (command === "validate") process.exitCode = await validate(words, process.env);
else await runService(commandLine, process, createService);

async function createService(options: AgentOptions, logger: Logger): Promise<Service> {
  const { node, advertiseAddress, endpoints } = options;
  const spans = tracingOf(options);
  const names = { serviceName: commandLine.name, instanceId: node };
  const tracing = spans && (await startActiveTracing({ ...spans, ...names }, logger));
  const client = connectToStore(options, {
    logger,
    ...(tracing && { tracer: tracing.tracer }),
  });
  tuneV8(48 * 1024 * 1024);
  let agent: Agent | undefined;
  return {
    waitsFor: "the catalog in the store",
    setEndpoints: (changed) => client.setEndpoints(changed),
    reload: async () => await agent?.reload(),
    start: async () => {
      const directory = await openDataDirectory(options);
      // In the next turn, so that the response to `consul leave` is sent first.
      const onLeft = (): void => void setImmediate(() => process.kill(process.pid, "SIGTERM"));
      agent = new Agent(options, client, logger, { directory, onLeft, environment: process.env });
      return { ...(await agent.start()), node, advertiseAddress, endpoints };
    },
    close: async () => {
      await agent?.close();
      client.close();
      await tracing?.close();
    },
  };
}
