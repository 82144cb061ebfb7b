/** The console's API with its member, beside the requests that Consul's own pages make. */
import assert from "node:assert/strict";
import { ChildProgram } from "../../support/child-program.ts";
import { until } from "../../support/deadline.ts";
import { freePorts } from "../../support/free-port.ts";
import { type Api, startCatalog, withKeys } from "./consul-rows.ts";
import { meterOf } from "./meter.ts";
import { commandOf, countIn, send } from "./programs.ts";
import { calls, type Row, type Setting, stage } from "./stage.ts";

/** Starts a store with `size` instances, as many keys, and a lock. */
async function start(setting: Setting, stack: AsyncDisposableStack): Promise<Api> {
  const api = await withKeys(await startCatalog(setting, stack), setting);
  const session = JSON.parse(String((await api.put("session/create", { Name: "holder" })).body));
  await api.put(`kv/locks/holder?acquire=${session.ID}`);
  if (!setting.isOurs) return api;
  const address = `127.0.0.1:${(await freePorts(1))[0]}`;
  const [node, ctl] = commandOf("quoratectl");
  const words = [ctl, "console", `--endpoints=${api.endpoint}`, `--listen=${address}`];
  const program = stack.use(new ChildProgram(node, words));
  const get = (path: string) => send("GET", `http://${address}/console/api/${path}`);
  await until(60_000, "the console", () => get("services").catch(() => undefined));
  return { ...api, get, meter: meterOf([program.pid, ...api.pids.slice(1)]) };
}

function row(name: string, ours: string, theirs: string, expected: string): Row<Api> {
  return {
    ...{ name: `console-${name}`, unit: "request" },
    work: ({ get }, { isOurs }) => ({
      ...calls(async () => assert.ok(countIn(await get(isOurs ? ours : theirs), expected) > 0)),
      lanes: 2,
    }),
  };
}

const rows = [
  row("services", "services", "internal/ui/services", '"s-0"'),
  row("service", "service?name=s-7", "health/service/s-7", "i-75"),
  row("nodes", "nodes", "internal/ui/nodes", '"node-1"'),
  row("folders", "keys?prefix=/quorate/consul/kv/", "kv/?keys&separator=/", "settings/"),
  row("locks", "queues", "session/list", "holder"),
];

/** The stage of the console. */
export const consoleStages = [stage({ beside: "Consul", size: 300, start, rows })];
