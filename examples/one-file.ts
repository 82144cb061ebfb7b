/**
 * One aggregator, one file: the aggregator starts in an empty folder, sums the series of three
 * pods, and keeps its rules through a broken file and a kill. It has no receiver here, so the
 * example reads the results at `/results`.
 *
 *     node examples/one-file.ts
 */
import { copyFile, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { fileURLToPath } from "node:url";
import { patienceMillis, Program, runDemo, temporaryDirectory } from "./programs.ts";

const directory = temporaryDirectory();
const rulesFile = join(directory, "rules.yaml");
await runDemo(play);

async function play(): Promise<void> {
  await writeFile(
    rulesFile,
    "rules: [{ match: carts_open, without: [pod], interval: 1s, type: gauge }]",
  );
  const first = startAggregator();
  await showSum(first, 2);

  console.log("Breaking the file, and killing the aggregator.");
  await writeFile(rulesFile, "rules: [{ match: carts_");
  await first.line(/Cannot use the rules file/);
  await first.kill();
  const second = startAggregator();
  const url = await showSum(second, 5);
  await second.line(/Cannot use the rules file/);
  const metrics = await (await fetch(`${url}/metrics`)).text();
  console.log(/^quorate_aggregator_rules_file_rejected .*/m.exec(metrics)?.[0]);

  console.log("Replacing the file with another rule.");
  await copyFile(new URL("rules/without-pods.yaml", import.meta.url), rulesFile);
  await second.line(/Applied the rules file/);
  const endpoints = `--endpoints=unix:${join(directory, "data/store.sock")}`;
  for (const command of [["aggregator", "status"], ["rules", "history"], ["doctor"]]) {
    const words = [pathOf("quoratectl.js"), endpoints, ...command];
    console.log(await new Program("quoratectl", words, {}).output());
  }
  await second.stop();
}

function pathOf(program: string): string {
  return fileURLToPath(new URL(`../dist/bin/${program}`, import.meta.url));
}

function startAggregator(): Program {
  const words = [
    pathOf("quorate-aggregator.js"),
    `--rules-file=${rulesFile}`,
    "--remote-write-url=none",
    `--data-dir=${join(directory, "data")}`,
    "--listen-url=http://127.0.0.1:0",
    "--lateness=1s",
  ];
  return new Program("the aggregator", words, {});
}

/** Sends `value` for each of three pods until the sum appears. @returns The aggregator's URL. */
async function showSum(aggregator: Program, value: number): Promise<string> {
  const [, url = ""] = await aggregator.line(/"msg":"serving","url":"([^"]+)"/);
  const expected = new RegExp(`^carts_open\\S* ${3 * value}\\b`, "m");
  const signal = AbortSignal.timeout(patienceMillis);
  for (;;) {
    await sendGauge(url, value, signal);
    const [result] = expected.exec(await (await fetch(`${url}/results`, { signal })).text()) ?? [];
    if (result !== undefined) {
      console.log(`Three pods with ${value} each: ${result}`);
      return url;
    }
    await sleep(500, undefined, { signal });
  }
}

/** Sends one sample for each pod, as OTLP in JSON. */
async function sendGauge(url: string, value: number, signal: AbortSignal): Promise<void> {
  const dataPoints = ["a", "b", "c"].map((pod) => ({
    attributes: [{ key: "pod", value: { stringValue: pod } }],
    timeUnixNano: `${Date.now()}000000`,
    asDouble: value,
  }));
  const metrics = [{ name: "carts_open", gauge: { dataPoints } }];
  const response = await fetch(`${url}/v1/metrics`, {
    method: "POST",
    headers: { "content-type": "application/json" },
    body: JSON.stringify({ resourceMetrics: [{ scopeMetrics: [{ metrics }] }] }),
    signal,
  });
  await response.arrayBuffer();
}
