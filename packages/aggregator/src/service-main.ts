/** Connects the aggregator, in the role that its options name, to its process. */
import cluster from "node:cluster";
import { ProxyTracer, trace } from "@opentelemetry/api";
import { type JsonLogger, NodeFileSystem } from "@quorate/platform";
import { connectToStore } from "@quorate/client";
import { unusedProxyWarning } from "@quorate/http";
import { runService, type Service, tracingOf } from "@quorate/program";
import { startActiveTracing } from "@quorate/telemetry";
import { AggregatorProcess } from "./aggregator-process.ts";
import { AloneProcess } from "./alone-process.ts";
import { commandLine, type ProgramOptions } from "./options.ts";
import { RouterProcess } from "./router-process.ts";
import { WorkerProcess } from "./worker-process.ts";
import { workerVariable } from "./workers/messages.ts";
import { Supervisor } from "./workers/supervisor.ts";

/** A store in this process cannot be unreachable. If it is slow, so is the whole host. */
const ownStoreDeadlineMillis = 600_000;

/** Runs the program. `onStarted` is called once it serves. */
export function run(onStarted: () => void): Promise<void> {
  return runService(commandLine, process, (options, logger) =>
    createService(options, logger, onStarted),
  );
}

async function createService(
  options: ProgramOptions,
  logger: JsonLogger,
  onStarted: () => void,
): Promise<Service> {
  const { role, rulesFile, workers = 1 } = options;
  const worker = cluster.isWorker ? Number(process.env[workerVariable]) : 0;
  for (const receiver of worker > 0 ? [] : options.receivers) {
    const problem = unusedProxyWarning(new URL(receiver.url), receiver);
    if (problem !== undefined) logger.warn("a proxy is not used", { problem });
  }
  if (workers > 1 && !(worker > 0)) return new Supervisor(workers, logger);
  const spans = tracingOf(options);
  const names = { serviceName: commandLine.name, instanceId: options.id };
  const tracing = spans && (await startActiveTracing({ ...spans, ...names }, logger));
  // `NODE_OPTIONS` may have loaded an SDK. Without any, spans would cost time and go nowhere.
  const tracer = tracing?.tracer ?? trace.getTracer(commandLine.name);
  const { dataDirectory, endpoints } = options;
  // Other aggregators must not pay for loading the store.
  const ownStore = rulesFile === undefined ? undefined : await import("./alone/own-store.ts");
  const store = await ownStore?.startOwnStore(dataDirectory, endpoints, logger);
  const client = connectToStore(store === undefined ? options : { endpoints }, {
    logger,
    ...(store !== undefined && { defaultDeadlineMillis: ownStoreDeadlineMillis }),
    ...(!(tracer instanceof ProxyTracer) && { tracer }),
  });
  client.hasOwnStore = store !== undefined;
  const files = new NodeFileSystem();
  const isRouter = role === "router";
  const Process = isRouter ? RouterProcess : AggregatorProcess;
  const nodeFlags = [process.env["NODE_OPTIONS"], ...process.execArgv].join(" ");
  const dependencies = { client, files, logger, warmsUp: true, nodeFlags };
  const aggregator =
    worker > 0
      ? new WorkerProcess(worker, options, dependencies)
      : rulesFile === undefined
        ? new Process(options, dependencies)
        : new AloneProcess(rulesFile, options, dependencies);
  return {
    waitsFor: `the rules in the store${isRouter ? "" : ", and the state of its replicas"}`,
    setEndpoints: (endpoints) => client.setEndpoints(endpoints),
    start: async () => {
      const url = await aggregator.start();
      onStarted();
      return { url, endpoints: options.endpoints };
    },
    close: async () => {
      await aggregator.close();
      client.close();
      await store?.close();
      await tracing?.close();
    },
  };
}
