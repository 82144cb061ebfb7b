/** The command `quorate-exporter`. */
import { NodeClock } from "@quorate/platform";
import { connectToStore } from "@quorate/client";
import { runService } from "@quorate/program";
import { ExporterProcess } from "./standalone/exporter-process.ts";
import { commandLine } from "./standalone/exporter-options.ts";

await runService(commandLine, process, (options, logger) => {
  const client = connectToStore(options);
  const exporter = new ExporterProcess(options, { client, clock: new NodeClock(), logger });
  return {
    start: async () => {
      const { address, port } = await exporter.start();
      return { address, port, endpoints: options.endpoints };
    },
    close: async () => {
      await exporter.close();
      client.close();
    },
  };
});
