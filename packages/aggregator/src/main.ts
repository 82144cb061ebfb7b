/** The command `quorate-aggregator`. */
import cluster from "node:cluster";
import { ProxyTracer, trace } from "@opentelemetry/api";
import { NodeFileSystem, tuneV8 } from "@quorate/platform";
import { startWithSmallHeap } from "@quorate/platform/internal";

tuneV8(32 * 1024 * 1024);
const onStarted = startWithSmallHeap(8 * 1024 * 1024);
// Static imports would be loaded before these settings apply.
const { connectToStore } = await import("@quorate/client");
const { unusedProxyWarning } = await import("@quorate/http/client");
const { tracingOf } = await import("@quorate/program/internal");
const { runService } = await import("@quorate/program/service");
const { startActiveTracing } = await import("@quorate/telemetry/internal");
const { AggregatorProcess } = await import("./aggregator-process.ts");
const { AloneProcess } = await import("./alone-process.ts");
const { startOwnStore } = await import("./alone/own-store.ts");
const { commandLine } = await import("./options.ts");
const { RouterProcess } = await import("./router-process.ts");
const { WorkerProcess } = await import("./worker-process.ts");
const { workerVariable } = await import("./workers/messages.ts");
const { Supervisor } = await import("./workers/supervisor.ts");

/** A store in this process cannot be unreachable. If it is slow, so is the whole host. */
const ownStoreDeadlineMillis = 600_000;

await runService(commandLine, process, async (options, logger) => {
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
  const store =
    rulesFile === undefined ? undefined : await startOwnStore(dataDirectory, endpoints, logger);
  const client = connectToStore(store === undefined ? options : { endpoints }, {
    logger,
    ...(store !== undefined && { defaultDeadlineMillis: ownStoreDeadlineMillis }),
    ...(!(tracer instanceof ProxyTracer) && { tracer }),
  });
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
});
