/**
 * What the port of `--metrics-address` shows. `test/integration/access` tries it with users and credentials.
 */
import assert from "node:assert/strict";
import { createServer } from "node:net";
import { join } from "node:path";
import { test } from "node:test";
import { connect, op } from "@quorate/client";
import { startAgent } from "../../../../test/support/agent-process.ts";
import { ChildProgram } from "../../../../test/support/child-program.ts";
import { until } from "../../../../test/support/deadline.ts";
import { freePorts } from "../../../../test/support/free-port.ts";
import { startMemberInProcess } from "../../../../test/support/member-in-process.ts";

const quoratectl = join(import.meta.dirname, "../../../../node_modules/.bin/quoratectl");

async function startWithPort(endpoints: readonly string[]) {
  const [port] = await freePorts(1);
  const agent = await startAgent(endpoints, `--metrics-address=127.0.0.1:${port}`);
  return { ...agent, instancesUrl: `http://127.0.0.1:${port}/metrics/instances` };
}

/** Waits until this many instances have a state. @returns The labels of each, without the state. */
function untilInState(url: string, state: string, count: number): Promise<readonly string[]> {
  const pattern = new RegExp(`(?<=^quorate_instance_state{).*(?=,state="${state}"} 1$)`, "gm");
  return until(120_000, `${count} ${state} instances`, async () => {
    const found = (await (await fetch(url)).text()).match(pattern) ?? [];
    return found.length === count ? found : undefined;
  });
}

test("an instance has its state and its names, and no tag, metadata or address", async () => {
  await using cluster = await startMemberInProcess();
  await using agent = await startWithPort(cluster.endpoints);
  const service = {
    Name: "web",
    ID: "a",
    Address: "10.1.2.3",
    Tags: ["blue", "metrics"],
    Meta: { k: "v" },
  };
  const request = { method: "PUT", body: JSON.stringify(service) };
  assert.equal((await fetch(`${agent.url}/v1/agent/service/register`, request)).status, 200);

  await untilInState(agent.instancesUrl, "passing", 1);
  const text = await (await fetch(`${agent.instancesUrl}?service=web`)).text();
  const start = 'quorate_instance_state{service="web",node="host",id="a",instance="a"';
  assert.deepEqual(text.match(/^\w.*/gm), [
    `${start},state="passing"} 1`,
    `${start},state="warning"} 0`,
    `${start},state="critical"} 0`,
    `${start},state="maintenance"} 0`,
  ]);
  for (const guess of ["blue", "red"])
    assert.equal((await fetch(`${agent.instancesUrl}?tag=${guess}`)).status, 400, guess);
  // This agent checks no tokens, so nobody can show that the addresses are meant for them.
  for (const path of ["/sd", "/sd?token=any"])
    assert.equal((await fetch(new URL(path, agent.instancesUrl))).status, 403, path);
});

test("names that hold an address are hidden, and each instance keeps its own series", async () => {
  await using cluster = await startMemberInProcess();
  await using client = connect({ endpoints: cluster.endpoints, defaultDeadlineMillis: 60_000 });
  const puts = ["10.1.2.3:80", "10.1.2.4:80"].map((address) =>
    op.put(`/quorate/registry/web/${address}`, JSON.stringify({ address })),
  );
  await client
    .txn()
    .then(...puts)
    .commit();
  await using one = await startWithPort(cluster.endpoints);
  await using other = await startWithPort(cluster.endpoints);

  const shown = await untilInState(one.instancesUrl, "passing", 2);
  assert.equal(new Set(shown).size, 2);
  assert.doesNotMatch(shown.join(), /10\.1\.2/);
  assert.deepEqual(await untilInState(other.instancesUrl, "passing", 2), shown);
});

test("a program under quoratectl run keeps its hidden id when its health changes", async (t) => {
  await using cluster = await startMemberInProcess();
  await using agent = await startWithPort(cluster.endpoints);
  const [port] = await freePorts(1);
  await using _program = new ChildProgram(process.execPath, [
    ...[quoratectl, `--endpoints=${cluster.endpoint}`, "run", "web", "--ttl=5m"],
    ...[`--address=127.0.0.1:${port}`, "--tcp", "--interval=100ms"],
    // It ends with its input, which the test's process holds.
    ...["--", process.execPath, "-e", "process.stdin.resume()"],
  ]);
  const critical = await untilInState(agent.instancesUrl, "critical", 1);
  assert.doesNotMatch(critical.join(), /127\.0\.0\.1/);

  const server = createServer((socket) => socket.destroy()).listen(port, "127.0.0.1");
  t.after(() => server.close());
  assert.deepEqual(await untilInState(agent.instancesUrl, "passing", 1), critical);
});
