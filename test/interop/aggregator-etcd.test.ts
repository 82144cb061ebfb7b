/** A pair of aggregators whose store is a real etcd. */
import assert from "node:assert/strict";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, test } from "node:test";
import { setTimeout as pause } from "node:timers/promises";
import { connect } from "@quorate/client";
import { RuleStore } from "@quorate/rule-store";
import { parseRules, planChanges } from "@quorate/rules";
import { ChildProgram } from "../support/child-program.ts";
import { until } from "../support/deadline.ts";
import { freePorts } from "../support/free-port.ts";
import { Prometheus, remoteWrite } from "../support/prometheus.ts";
import { startStore } from "../support/store.ts";
import { encodeSamples } from "../support/traffic/write-request.ts";

const program = join(import.meta.dirname, "../../node_modules/.bin/quorate-aggregator");
const waitMillis = 120_000;
const folder = mkdtempSync(join(tmpdir(), "quorate-on-etcd-"));
after(() => rmSync(folder, { recursive: true }));

test("on etcd, aggregators follow the rules, and a replica continues the total of a killed leader", async () => {
  await using etcd = await startStore("etcd");
  await using receiver = await Prometheus.start();
  await using client = connect({ endpoints: etcd.endpoints, defaultDeadlineMillis: waitMillis });
  const store = new RuleStore(client);
  const options = { author: "test", cutoverNanos: 1n };
  const [rules = {}] = parseRules("rules: [{ match: orders_total, by: [], interval: 1s }]");
  await store.createNamespace("default", options);
  await store.change("default", (present) => planChanges(present, rules), options);
  const [first = "", second = ""] = (await freePorts(2)).map((port) => `http://127.0.0.1:${port}`);
  const start = async (id: string, url: string): Promise<ChildProgram> => {
    const flags = [
      ...[`--id=${id}`, `--listen-url=${url}`, `--data-dir=${folder}/${id}`],
      ...["--originals=drop", "--lateness=2s"],
      ...[
        `--endpoints=${etcd.endpoints.join()}`,
        `--remote-write-url=${receiver.url}/api/v1/write`,
      ],
    ];
    const own = new ChildProgram(process.execPath, [program, ...flags], {
      timeoutMillis: waitMillis,
    });
    await own.errorOutput(/"serving"/);
    return own;
  };
  let orders = 0;
  /**
   * Sends to an instance until the receiver has a total of at least `least`, and returns all
   * totals.
   */
  const totals = (url: string, least: number): Promise<readonly number[]> =>
    until(waitMillis, `a total of ${least}`, async () => {
      const atMillis = Date.now();
      const samples = ["a", "b"].map((pod) => ({
        labels: { __name__: "orders_total", pod },
        atMillis,
        value: orders,
      }));
      if ((await remoteWrite(url, encodeSamples(samples))).status === 204) orders += 1;
      await pause(250);
      const steps = { firstMillis: atMillis - 300_000, lastMillis: atMillis, stepMillis: 1_000 };
      const [values = new Map()] = (await receiver.evaluate("orders_total", steps)).values();
      return Math.max(...values.values()) >= least ? [...values.values()] : undefined;
    });

  await using leader = await start("a", first);
  await totals(first, 2);
  await using _follower = await start("b", second);
  await until(waitMillis, "a follower in sync", async () => {
    const status = (await (await fetch(`${second}/status`)).json()) as { inSync?: string[] };
    return status.inSync?.includes("b") || undefined;
  });
  await leader[Symbol.asyncDispose]();
  const all = await totals(second, 2 * orders + 10);
  assert.deepEqual(
    all,
    all.toSorted((one, other) => one - other),
  );
  assert.ok((all.at(-1) ?? Number.NaN) <= 2 * orders);
});
