/** Sends results to a real Prometheus, including results that it already has. */
import assert from "node:assert/strict";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, test } from "node:test";
import { NodeClock, NodeRandom, NodeTimers } from "@quorate/platform";
import { RecordingLogger } from "../../../../test/support/platform/index.ts";
import { ChildProgram } from "../../../../test/support/child-program.ts";
import { within } from "../../../../test/support/deadline.ts";
import { freePorts } from "../../../../test/support/free-port.ts";
import { RemoteWriter } from "../../src/index.ts";
import { flushOf, minute } from "../remote-write/harness.ts";

test("Prometheus stores all results, except those that conflict with samples it has", async () => {
  const directory = mkdtempSync(join(tmpdir(), "quorate-remote-write-"));
  after(() => rmSync(directory, { recursive: true }));
  const [port = 0] = await freePorts(1);
  writeFileSync(join(directory, "prometheus.yml"), "");
  const address = `127.0.0.1:${port}`;
  await using _prometheus = new ChildProgram("prometheus", [
    `--config.file=${join(directory, "prometheus.yml")}`,
    `--storage.tsdb.path=${join(directory, "data")}`,
    `--web.listen-address=${address}`,
    "--web.enable-remote-write-receiver",
  ]);
  const query = async (expression: string): Promise<unknown> => {
    const parameters = new URLSearchParams({ query: expression, time: String(end / 1000) });
    const response = await fetch(`http://${address}/api/v1/query?${parameters}`);
    const { data } = (await response.json()) as { data: { result: { value: unknown[] }[] } };
    return data.result[0]?.value[1];
  };
  const writer = new RemoteWriter(
    { url: `http://${address}/api/v1/write` },
    {
      clock: new NodeClock(),
      timers: new NodeTimers(),
      random: new NodeRandom(),
      logger: new RecordingLogger(),
    },
  );
  after(() => writer.close());
  const stop = new AbortController();
  after(() => stop.abort());
  const send = async (endMillis: number, values: ReadonlyMap<string, number>): Promise<unknown> => {
    const sending = writer.send(flushOf(endMillis, values), stop.signal);
    const { accepted, refused } = await within(minute, "Prometheus", sending);
    const counts = Object.entries(refused).filter(([, count]) => count > 0);
    return { accepted, ...Object.fromEntries(counts) };
  };
  const end = Math.floor(Date.now() / minute) * minute;
  const values = new Map(Array.from({ length: 3000 }, (_, i) => [`m${i}`, i]));

  // Prometheus may still be starting; the writer then retries.
  const some = new Map([...values].slice(0, 500));
  assert.deepEqual(await send(end, some), { accepted: 500 });
  assert.deepEqual(await send(end, values), { accepted: 3000 });
  values.set("m5", 0.5).set("m2500", 0.5).set("new", 7);
  assert.deepEqual(await send(end, values), { accepted: 2999, duplicate: 2 });
  assert.deepEqual(await send(end - minute, some), { accepted: 0, "out-of-order": 500 });
  const old = await send(end - 600 * minute, values);
  assert.deepEqual(old, { accepted: 0, "out-of-bounds": 3001 });
  assert.equal(await query('count({__name__=~"m.*|new"})'), "3001");
  assert.equal(await query("m2500 + new"), "2507");
});
