/**
 * Two minutes under the judge at shortened intervals: an incident, a killed leader and a change of
 * rules.
 */
import assert from "node:assert/strict";
import { join } from "node:path";
import type { TestContext } from "node:test";
import { setTimeout as pause } from "node:timers/promises";
import { fileURLToPath } from "node:url";
import { ChildProgram } from "../child-program.ts";
import { ClusterProcesses } from "../cluster-processes.ts";
import { until } from "../deadline.ts";
import { freePorts } from "../free-port.ts";
import { Judge } from "./judge.ts";

const commands = fileURLToPath(new URL("../../../node_modules/.bin/", import.meta.url));
const timeoutMillis = 120_000;
const latenessSeconds = 8;

/** @param marginSeconds - How long the machine may stall without failing the test. */
export async function playShortDay(context: TestContext, binary: string, marginSeconds: number) {
  await using cluster = await ClusterProcesses.start(1);
  const endpoints = `--endpoints=${cluster.endpoints.join()}`;
  const [address = "", ...addresses] = (await freePorts(3)).map((port) => `127.0.0.1:${port}`);
  const replicaUrls = addresses.map((each) => `http://${each}`);
  const startReplica = async (index: number): Promise<ChildProgram> => {
    const words = [
      ...[`${commands}quorate-aggregator`, endpoints, `--id=a${index}`, "--originals=send"],
      ...[
        `--listen-url=${replicaUrls[index]}`,
        `--data-dir=${join(cluster.directory, `a${index}`)}`,
      ],
      ...[`--remote-write-url=http://${address}/api/v1/write`, `--lateness=${latenessSeconds}s`],
      "--leader-ttl=3s",
    ];
    const program = new ChildProgram(process.execPath, words, { timeoutMillis });
    await program.errorOutput(/"serving"/);
    await waitFor(replicaUrls[index], /leader|follower/);
    return program;
  };
  await using first = await startReplica(0);
  await waitFor(replicaUrls[0], /leader/);
  await using second = await startReplica(1);
  await using judge = await Judge.start({
    ...{ binary, directory: cluster.directory, replicaUrls, fleetHost: "127.0.0.1" },
    ...{ scrapeSeconds: 1, rangeSeconds: 16, marginSeconds },
    remoteWrite: { queue_config: { batch_send_deadline: "300ms" } },
    results: { address },
    quoratectl: async (words) => {
      const all = [`${commands}quoratectl`, ...words, endpoints, "--command-timeout=60s"];
      const end = await ChildProgram.run(process.execPath, all, { timeoutMillis });
      assert.equal(end.code, 0, end.stderr);
      return end.stdout;
    },
  });
  await judge.warmUp();
  const beginMillis = Date.now();
  await pause(3_000);
  {
    using _incident = judge.fleet.incident();
    await pause(15_000);
    first.signal("SIGKILL");
    await pause(15_000);
  }
  await judge.changeRules();
  await pause(30_000);
  const { faults, notes } = await judge.verdict();
  for (const note of notes) context.diagnostic(note);
  const lines = faults.map(
    ({ atMillis, says }) => `${(atMillis - beginMillis) / 1_000} s: ${says}`,
  );
  if (lines.length > 0) {
    context.diagnostic(`0 s is ${new Date(beginMillis).toISOString()}`);
    for (const replica of [first, second])
      context.diagnostic(await replica.errorOutput(/"serving"/));
  }
  assert.deepEqual(lines, []);
}

async function waitFor(url: string | undefined, wanted: RegExp): Promise<void> {
  await until(timeoutMillis, `${url} to be ${wanted}`, async () => {
    const { state } = (await (await fetch(`${url}/status`)).json()) as { state: string };
    return wanted.test(state) || pause(100, undefined);
  });
}
