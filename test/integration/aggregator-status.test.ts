/** What real aggregators tell anonymous callers, `quoratectl` and the doctor. */
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { connect } from "@quorate/client";
import { diagnose } from "@quorate/operations";
import type { AggregatorStatus } from "@quorate/placement";
import { NodeFileSystem } from "@quorate/platform";
import { RecordingLogger } from "../support/platform/index.ts";
import { RuleStore } from "@quorate/rule-store";
import { AggregatorProcess } from "../../packages/aggregator/src/aggregator-process.ts";
import { commandLine } from "../../packages/aggregator/src/options.ts";
import { ChildProgram } from "../support/child-program.ts";
import { until } from "../support/deadline.ts";
import { type MemberInProcess, startMemberInProcess } from "../support/member-in-process.ts";

const root = join(import.meta.dirname, "../..");
const pem = (name: string): string => join(root, "packages/grpc/test/testdata", `${name}.pem`);
const waitMillis = 60_000;
const auth = { user: "root", password: "secret" };

/** Creates an instance with its own connection to the store. */
function instanceOf(
  { endpoints, directory }: MemberInProcess,
  id: string,
  flags: readonly string[],
) {
  const common = [`--id=${id}`, `--data-dir=${directory}/${id}`, "--remote-write-url=none"];
  const parsed = commandLine.parse([...common, ...flags], {});
  assert.ok(parsed.kind === "run");
  const client = connect({ endpoints, auth });
  const dependencies = { client, files: new NodeFileSystem(), logger: new RecordingLogger() };
  const aggregator = new AggregatorProcess(parsed.options, dependencies);
  return {
    started: aggregator.start(),
    [Symbol.asyncDispose]: () => aggregator.close().finally(() => client.close()),
  };
}

test("replicas trust the CAs of --cacert, and the doctor names one that cannot start without", async () => {
  await using cluster = await startMemberInProcess();
  await using client = connect({ endpoints: cluster.endpoints });
  const https = [
    "--listen-url=https://127.0.0.1:0",
    `--tls-cert-file=${pem("server")}`,
    `--tls-key-file=${pem("server-key")}`,
  ];
  await using leader = instanceOf(cluster, "a1", https);
  await leader.started;
  await until(waitMillis, "a leader", async () => {
    const { kvs } = await client.range({ prefix: "quorate-aggregator/shard-sets/0/leader/" });
    return kvs[0];
  });
  await using trusting = instanceOf(cluster, "a2", [...https, `--cacert=${pem("ca")}`]);
  await trusting.started;
  await using _distrusting = instanceOf(cluster, "a3", https);
  const { details } = await until(waitMillis, "the finding", async () => {
    const { findings } = await diagnose(client, { tls: { ca: readFileSync(pem("ca")) } });
    return findings.find(({ code }) => code === "aggregator-cannot-start");
  });
  assert.match(details.join(), /^"a3": .* from a CA in --cacert$/);
});

test("once the store has users, only they see the texts of /status", async () => {
  await using cluster = await startMemberInProcess(["--bcrypt-cost=4"]);
  await using client = connect({ endpoints: cluster.endpoints, auth });
  await new RuleStore(client).createNamespace("payroll", { author: "test" });
  await client.put("_kv/default_env//ruleset/payroll", "no rules");
  await using instance = instanceOf(cluster, "a1", ["--listen-url=http://127.0.0.1:0"]);
  const url = await instance.started;
  const read = async (password?: string) => {
    const headers = password && { authorization: `Basic ${btoa(`root:${password}`)}` };
    return await (await fetch(`${url}/status`, { ...(headers && { headers }) })).text();
  };
  assert.match(await read(), /payroll/);

  await client.auth.userAdd({ name: "root", password: auth.password });
  await client.auth.roleAdd({ name: "root" });
  await client.auth.userGrantRole({ user: "root", role: "root" });
  await client.auth.authEnable({});
  for (const text of [await read(), await read("wrong")]) {
    assert.doesNotMatch(text, /payroll/);
    const { isRedacted, rules } = JSON.parse(text) as AggregatorStatus;
    assert.equal(isRedacted, true);
    assert.equal(rules?.unreadable?.filter(({ key }) => key !== "").length, 1);
  }
  await until(
    waitMillis,
    "the details",
    async () => /payroll/.exec(await read(auth.password))?.[0],
  );
  await until(waitMillis, "the doctor's details", async () => {
    const { findings } = await diagnose(client, {});
    return findings.find(
      ({ code, details }) => code === "aggregator-misconfigured" && /payroll/.test(details.join()),
    );
  });
  await using ctl = new ChildProgram(process.execPath, [
    join(root, "node_modules/.bin/quoratectl"),
    `--endpoints=${cluster.endpoints.join()}`,
    `--user=root:${auth.password}`,
    ...["aggregator", "status", "--output=json"],
  ]);
  assert.match((await ctl.end()).stdout, /payroll/);
});
