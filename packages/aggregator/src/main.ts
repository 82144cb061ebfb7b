/** The command `quorate-aggregator`. */
import { ProxyTracer, trace } from "@opentelemetry/api";
import { NodeFileSystem, tuneV8 } from "@quorate/platform";
import { connectToStore } from "@quorate/client";
import { runService } from "@quorate/program/service";
import { AggregatorProcess } from "./aggregator-process.ts";
import { commandLine } from "./options.ts";
import { RouterProcess } from "./router-process.ts";

await runService(commandLine, process, (options, logger) => {
  const tracer = trace.getTracer("quorate-aggregator");
  // Pass the tracer only if an OpenTelemetry SDK is loaded. Otherwise spans cost time and go nowhere.
  const client = connectToStore(options, {
    logger,
    ...(!(tracer instanceof ProxyTracer) && { tracer }),
  });
  tuneV8(32 * 1024 * 1024);
  const files = new NodeFileSystem();
  const isRouter = options.role === "router";
  const Process = isRouter ? RouterProcess : AggregatorProcess;
  const aggregator = new Process(options, { client, files, logger, warmsUp: true });
  return {
    waitsFor: `the rules in the store${isRouter ? "" : ", and the state of its replicas"}`,
    start: async () => ({ url: await aggregator.start(), endpoints: options.endpoints }),
    close: async () => {
      await aggregator.close();
      client.close();
    },
  };
});
