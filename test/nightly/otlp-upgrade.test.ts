/**
 * A pair and two routers are upgraded while a pod exports OTLP through both routers: those of 0.6.0
 * one at a time, and earlier ones all at once.
 */
import assert from "node:assert/strict";
import { join } from "node:path";
import { test } from "node:test";
import { setTimeout as pause } from "node:timers/promises";
import { exportOf } from "../../packages/aggregator/test/input/otlp-export.ts";
import { AggregatorProgram } from "../support/aggregator-program.ts";
import { until } from "../support/deadline.ts";
import { buildRelease } from "../support/earlier-release.ts";
import { freePorts } from "../support/free-port.ts";
import { Prometheus } from "../support/prometheus.ts";

for (const commit of ["4647693e", "bdfbae34", "d54901d7"])
  test(`an upgrade from ${commit} neither counts an OTLP counter again nor doubles a gauge`, async (t) => {
    await using receiver = await Prometheus.start();
    const match = ["requests_total", "connections"];
    const setup = {
      rules: { rules: [{ match, by: ["job"], interval: "2s", gaps: "keep-total" }] },
      flags: [`--remote-write-url=${receiver.url}/api/v1/write`, "--originals=drop"],
      release: await buildRelease(commit),
    };
    await using first = await AggregatorProgram.start(setup);
    const urls = (await freePorts(3)).map((port) => `http://127.0.0.1:${port}`);
    const start = async (at: number) => {
      const program = await first.startOther(
        `p${at}`,
        urls[at] ?? "",
        at < 2 ? ["--role=router"] : setup.flags,
      );
      t.after(() => program[Symbol.asyncDispose]());
      return program;
    };
    const others = await Promise.all([0, 1, 2].map(start));
    let turn = 0;
    let value = 0;
    /** Sends three exports through each router. Each adds `increase` to the counter. */
    const send = async (collectors: number, increase = 10): Promise<void> => {
      for (const end = turn + 6; turn < end; turn++, await pause(1_000)) {
        const resource = { "service.instance.id": "7", "host.name": `${turn % collectors}` };
        const { bytes: body } = exportOf(resource, {
          seconds: Date.now() / 1_000,
          value: 1e6 + (value += increase),
        });
        const request = { method: "POST", headers: { "content-type": "application/json" }, body };
        await until(120_000, "an acknowledgement", async () => {
          const response = await fetch(`${urls[turn % 2]}/v1/metrics`, request);
          await response.text();
          return response.ok || (await pause(200, undefined));
        });
      }
    };
    const upgrade = async (at: number): Promise<void> => {
      await others[at]?.[Symbol.asyncDispose]();
      await start(at);
    };
    await send(1, 0);
    setup.release = join(import.meta.dirname, "../../node_modules/.bin");
    const oneByOne = [() => upgrade(0), () => upgrade(2), () => first.restart(), () => upgrade(1)];
    const allAtOnce = async (): Promise<void> => {
      for (const each of others) await each[Symbol.asyncDispose]();
      await first.restart();
      await Promise.all([0, 1, 2].map(start));
    };
    for (const step of commit === "d54901d7" ? oneByOne : [allAtOnce]) {
      await send(1);
      await step();
    }
    await send(3);
    const endMillis = Date.now() + 2_000;
    const samplesOf = async (name: string) =>
      [...(await receiver.samples(name)).values()].flatMap((each) => [...each]);
    const totals = await until(120_000, "the last results", async () => {
      await send(3, 0);
      const all = await samplesOf("requests_total");
      return all.some(([at]) => at > endMillis) ? all : undefined;
    });
    assert.equal(totals.at(-1)?.[1], value);
    assert.deepEqual(
      new Set((await samplesOf("connections")).map(([, each]) => each)),
      new Set([50]),
    );
  });
