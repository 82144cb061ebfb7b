/** One pass through each real program, around one cluster of three. */
import assert from "node:assert/strict";
import { Resolver } from "node:dns/promises";
import { join } from "node:path";
import { after, describe, test } from "node:test";
import { connect } from "@quorate/client";
import type { AggregatorStatus } from "@quorate/placement";
import { RuleStore } from "@quorate/rule-store";
import { parseRules, planChanges } from "@quorate/rules";
import {
  longWindowMillis,
  Receiver,
  rules,
  Sender,
  windowMillis,
} from "../integration/compatibility/scrapes.ts";
import { startAgent } from "../support/agent-program.ts";
import { checkLoad } from "../support/check-load.ts";
import { ChildProgram } from "../support/child-program.ts";
import { ClusterProcesses } from "../support/cluster-processes.ts";
import { leaderOf } from "../support/cluster-requests.ts";
import { until } from "../support/deadline.ts";
import { freePorts } from "../support/free-port.ts";
import { Load } from "../support/load.ts";

const waitMillis = 120_000;
const cluster = await ClusterProcesses.start(3);
after(() => cluster.close());
const endpoints = `--endpoints=${cluster.endpoints.join()}`;

function start(command: string, ...words: readonly string[]): ChildProgram {
  const program = join(import.meta.dirname, "../../node_modules/.bin", command);
  return new ChildProgram(process.execPath, [program, endpoints, ...words], {
    timeoutMillis: waitMillis,
  });
}

async function quoratectl(...words: readonly string[]): Promise<string> {
  const { code, stdout, stderr } = await start(
    "quoratectl",
    "--command-timeout=2m",
    ...words,
  ).end();
  assert.equal(code, 0, stderr);
  return stdout;
}

test("a cluster keeps every acknowledged write when its leader is killed", async () => {
  await using load = new Load("smoke", cluster.endpoints);
  await load.acknowledged(20);
  const leader = await leaderOf(cluster);
  await leader.kill();
  await load.acknowledged(20);
  await leader.start();
  await load.stop();
  await checkLoad(cluster.endpoints, load);
});

describe("on that cluster", { concurrency: true }, () => {
  test("the command line writes, reads and lists the members", async () => {
    await quoratectl("put", "greeting", "hello");
    assert.equal(await quoratectl("get", "greeting"), "greeting\nhello\n");
    assert.deepEqual((await quoratectl("member", "list")).match(/\bm\d\b/g)?.sort(), [
      "m0",
      "m1",
      "m2",
    ]);
  });

  test("an agent resolves a service from its registration to its deregistration", async () => {
    await using agent = await startAgent([endpoints, "--node-ttl=5m"]);
    const resolver = new Resolver();
    resolver.setServers([`127.0.0.1:${agent.dnsPort}`]);
    const put = (path: string, body = "") =>
      until(waitMillis, path, async () => {
        const response = await fetch(`${agent.url}/v1/agent/service/${path}`, {
          method: "PUT",
          body,
        });
        return response.ok || undefined;
      });
    const resolves = (expected: string) =>
      until(waitMillis, `DNS to respond with ${expected}`, async () => {
        const found = await resolver.resolve4("db.service.consul").catch(({ code }) => code);
        return String(found) === expected || undefined;
      });
    await put("register", '{"Name":"db","Address":"10.0.0.7","Port":5432}');
    await resolves("10.0.0.7");
    await put("deregister/db");
    await resolves("ENOTFOUND");
  });

  test("a pair of aggregators sends exact results through the death of its leader", async () => {
    await using client = connect({
      endpoints: cluster.endpoints,
      defaultDeadlineMillis: waitMillis,
    });
    const store = new RuleStore(client);
    const change = { author: "test", cutoverNanos: 1n };
    const [document = {}] = parseRules(JSON.stringify({ rules }));
    await store.createNamespace("default", change);
    await store.change("default", (present) => planChanges(present, document), change);
    await using receiver = new Receiver();
    const flags = [`--remote-write-url=${await receiver.listen()}`, "--originals=send"];
    const urls = (await freePorts(2)).map((port) => `http://127.0.0.1:${port}`);
    const startReplica = (at: number) =>
      start(
        "quorate-aggregator",
        `--id=a${at}`,
        `--listen-url=${urls[at]}`,
        `--data-dir=${cluster.directory}/a${at}`,
        ...flags,
      );
    await using first = startReplica(0);
    await using second = startReplica(1);
    await Promise.all([first, second].map((each) => each.errorOutput(/"serving"/)));

    const endAfter = (millis: number) => millis * Math.ceil(Date.now() / millis);
    const firstMillis = endAfter(windowMillis);
    await using sender = new Sender(urls, firstMillis);
    const reach = (end: number) =>
      until(waitMillis, "the results", async () => receiver.hasReached(end) || undefined);
    // Aggregation begins with the first whole window after the first sample.
    const beginMillis = firstMillis + windowMillis;
    await reach(beginMillis + windowMillis);
    const leading = await until(
      waitMillis,
      "a leader with a follower that is in sync",
      async () => {
        const { inSync = [] } = (await (
          await fetch(`${urls[0]}/status`)
        ).json()) as AggregatorStatus;
        return inSync.length === 2 ? inSync[0] : undefined;
      },
    );
    await (leading === "a0" ? first : second)[Symbol.asyncDispose]();
    const endMillis = endAfter(longWindowMillis);
    await reach(endMillis);
    const span = { firstMillis, beginMillis, endMillis, mayRestart: false };
    assert.deepEqual([...sender.problems(endMillis), ...receiver.problems(span)], []);
  });
});
