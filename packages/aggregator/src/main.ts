/** The command `quorate-aggregator`. */
import cluster from "node:cluster";
import { ProxyTracer, trace } from "@opentelemetry/api";
import { NodeFileSystem, tuneV8 } from "@quorate/platform";
import { connectToStore } from "@quorate/client";
import { runService } from "@quorate/program/service";
import { AggregatorProcess } from "./aggregator-process.ts";
import { commandLine } from "./options.ts";
import { RouterProcess } from "./router-process.ts";
import { WorkerProcess } from "./worker-process.ts";
import { workerVariable } from "./workers/messages.ts";
import { Supervisor } from "./workers/supervisor.ts";

await runService(commandLine, process, (options, logger) => {
  const { role, workers = 1 } = options;
  const worker = cluster.isWorker ? Number(process.env[workerVariable]) : 0;
  if (workers > 1 && !(worker > 0)) return new Supervisor(workers, logger);
  const tracer = trace.getTracer("quorate-aggregator");
  // Pass the tracer only if an OpenTelemetry SDK is loaded. Otherwise spans cost time and go nowhere.
  const client = connectToStore(options, {
    logger,
    ...(!(tracer instanceof ProxyTracer) && { tracer }),
  });
  tuneV8(32 * 1024 * 1024);
  const files = new NodeFileSystem();
  const isRouter = role === "router";
  const Process = isRouter ? RouterProcess : AggregatorProcess;
  const dependencies = { client, files, logger, warmsUp: true };
  const aggregator =
    worker > 0
      ? new WorkerProcess(worker, options, dependencies)
      : new Process(options, dependencies);
  return {
    waitsFor: `the rules in the store${isRouter ? "" : ", and the state of its replicas"}`,
    setEndpoints: (endpoints) => client.setEndpoints(endpoints),
    start: async () => ({ url: await aggregator.start(), endpoints: options.endpoints }),
    close: async () => {
      await aggregator.close();
      client.close();
    },
  };
});
