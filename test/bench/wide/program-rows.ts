/** What each program costs to start, and while nothing happens. */
import { setTimeout as pause } from "node:timers/promises";
import assert from "node:assert/strict";
import { ChildProgram } from "../../support/child-program.ts";
import { until } from "../../support/deadline.ts";
import { freePorts } from "../../support/free-port.ts";
import { bareNode } from "./command.ts";
import { startHost } from "./consul-rows.ts";
import { ChildrenMeter, meterOf } from "./meter.ts";
import { commandOf, send } from "./programs.ts";
import { startRelay } from "./relay.ts";
import { type Setting, stage, times, type Work } from "./stage.ts";
import { startStore } from "./store-rows.ts";

/** A program and its peer. */
interface Program {
  readonly name: string;
  readonly beside: string;
  /** The number of its keys, instances or rules. */
  readonly size: number;
  /** Starts it, and returns its processes. */
  start(setting: Setting, stack: AsyncDisposableStack): Promise<readonly number[]>;
}

async function startAggregator({ isOurs, size }: Setting, stack: AsyncDisposableStack) {
  const rules = times(size, (at) => ({ match: `m${at}_total`, interval: "1m", without: ["pod"] }));
  const file = isOurs ? { rules } : rules.map((rule) => ({ ...rule, outputs: ["total"] }));
  return [(await startRelay(isOurs, stack, { rules: file })).pid];
}

/** Starts the exporter of a store, or a bare Node that serves HTTP. */
async function startExporter(isOurs: boolean, endpoint: string, stack: AsyncDisposableStack) {
  const [port] = await freePorts(1);
  const address = `127.0.0.1:${port}`;
  const [command = "", ...words] = isOurs
    ? [...commandOf("quorate-exporter"), `--endpoints=${endpoint}`, `--listen-address=${address}`]
    : bareNode(
        `setInterval(() => {}, 1000); http.createServer((_, response) => response.end()).listen(${port}, "127.0.0.1")`,
      );
  const { pid } = stack.use(new ChildProgram(command, words));
  await until(60_000, "the exporter", () =>
    send("GET", `http://${address}/metrics`).catch(() => {}),
  );
  return [pid];
}

const programs: readonly Program[] = [
  {
    ...{ name: "member", beside: "etcd", size: 100 },
    start: async (setting, stack) => [(await startStore(setting, stack)).pid],
  },
  {
    ...{ name: "agent", beside: "Consul", size: 5 },
    start: async (setting, stack) => (await startHost(setting, stack)).pids,
  },
  { name: "aggregator", beside: "vmagent", size: 10, start: startAggregator },
];

/** Work that starts a program, gives it its input, and kills it. */
function starting(start: (stack: AsyncDisposableStack) => Promise<readonly number[]>): Work {
  const meter = new ChildrenMeter();
  return {
    meter,
    step: async () => {
      const stack = new AsyncDisposableStack();
      const pids = await start(stack).catch(async (error: unknown) => {
        await stack.disposeAsync();
        throw error;
      });
      await Promise.all([meter.follow(pids), pause(20).then(() => stack.disposeAsync())]);
      return 1;
    },
    steps: { warm: 1 },
  };
}

function idling(pids: readonly number[], { isQuick }: Setting): Work {
  return {
    meter: meterOf(pids),
    step: () => pause(1_000, 1),
    check: async () => assert.ok((await meterOf(pids).peakBytes()) > 0, "the program has ended"),
    // V8 collects the garbage of a start once, some 32 s after it.
    steps: isQuick ? { warm: 1, measured: 2 } : { warm: 35, measured: 15 },
  };
}

const nothing = async (_: Setting, stack: AsyncDisposableStack) => ({ meter: meterOf([]), stack });
const exporter = { beside: "a bare Node with a server and a timer", size: 20 };
const startOurHost = (setting: Setting, stack: AsyncDisposableStack) =>
  startHost({ ...setting, isOurs: true }, stack);

/** Two stages for each program. */
export const programStages = [
  ...programs.flatMap(({ name, beside, size, start }) => [
    stage({
      ...{ beside, size, start: nothing },
      rows: [
        {
          ...{ name: `start-${name}`, unit: "start" },
          work: (_, setting) => starting((stack) => start(setting, stack)),
        },
      ],
    }),
    stage({
      ...{ beside, size, isPaced: true, start: nothing },
      rows: [
        {
          ...{ name: `idle-${name}`, unit: "second" },
          work: async ({ stack }, setting) => idling(await start(setting, stack), setting),
        },
      ],
    }),
  ]),
  stage({
    ...{ ...exporter, start: startOurHost },
    rows: [
      {
        ...{ name: "start-exporter", unit: "start", required: Infinity },
        work: ({ endpoint }, { isOurs }) =>
          starting((stack) => startExporter(isOurs, endpoint, stack)),
      },
    ],
  }),
  stage({
    ...{ ...exporter, isPaced: true, start: startOurHost },
    rows: [
      {
        ...{ name: "idle-exporter", unit: "second", required: Infinity },
        work: async ({ endpoint, stack }, setting) =>
          idling(await startExporter(setting.isOurs, endpoint, stack), setting),
      },
    ],
  }),
];
