/** The command `quorate-agent`. */
import { connectToStore, createHttp2Channel } from "@quorate/client";
import { tuneV8 } from "@quorate/platform";
import { runService } from "@quorate/program/service";
import { Agent } from "./agent.ts";
import { openDataDirectory } from "./data-directory.ts";
import { commandLine } from "./options.ts";

await runService(commandLine, process, (options, logger) => {
  const client = connectToStore(options, {
    logger,
    runtime: { createChannel: createHttp2Channel },
  });
  tuneV8(48 * 1024 * 1024);
  let agent: Agent | undefined;
  const { node, advertiseAddress, endpoints } = options;
  return {
    waitsFor: "the catalog in the store",
    start: async () => {
      const directory = await openDataDirectory(options);
      // In the next turn, so that the response to `consul leave` is sent first.
      const onLeft = (): void => void setImmediate(() => process.kill(process.pid, "SIGTERM"));
      agent = new Agent(options, client, logger, { directory, onLeft });
      return { ...(await agent.start()), node, advertiseAddress, endpoints };
    },
    close: async () => {
      await agent?.close();
      client.close();
    },
  };
});
