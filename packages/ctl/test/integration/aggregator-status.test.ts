/** `quoratectl aggregator status` and `resign`, with instances that run. */
import assert from "node:assert/strict";
import { mkdtempSync, rmSync } from "node:fs";
import { createServer, type Server } from "node:http";
import type { AddressInfo } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, before, test } from "node:test";
import { connect } from "@quorate/client";
import { findInstances } from "@quorate/operations";
import { until } from "../../../../test/support/deadline.ts";
import { fileURLToPath } from "node:url";
import { HttpListener } from "@quorate/http";
import { ChildProgram } from "../../../../test/support/child-program.ts";
import type { ClusterProcesses } from "../../../../test/support/cluster-processes.ts";
import { startStore } from "../../../../test/support/store.ts";
import { quoratectl, type Outcome } from "../host.ts";

const main = fileURLToPath(
  new URL("../../../aggregator/bin/quorate-aggregator.js", import.meta.url),
);
const timeoutMillis = 120_000;
const scratch = mkdtempSync(join(tmpdir(), "quorate-status-"));

let store: ClusterProcesses;
/** A server that responds, but is not an aggregator. */
let other: Server;
before(async () => {
  store = await startStore("quorate");
  other = createServer((_request, response) => response.end("{}"));
  await new Promise<void>((resolve) => other.listen(0, "127.0.0.1", () => resolve()));
});
after(async () => {
  other.close();
  await store[Symbol.asyncDispose]();
  rmSync(scratch, { recursive: true });
});

function aggregator(...words: readonly string[]): Promise<Outcome> {
  const environment = {
    QUORATECTL_ENDPOINTS: store.endpoints.join(),
    QUORATECTL_COMMAND_TIMEOUT: "2m",
  };
  return quoratectl(["aggregator", ...words], { environment });
}

function start(id: string): Promise<{ program: ChildProgram; url: string }> {
  return run({
    id,
    "remote-write-url": `${urlOf(other)}/api/v1/write`,
    originals: "drop",
    "data-dir": join(scratch, id),
    lateness: "100ms",
    // A killed instance stays in the store until its lease expires.
    "leader-ttl": "10m",
  });
}

async function run(own: Record<string, string>): Promise<{ program: ChildProgram; url: string }> {
  const flags = { endpoints: store.endpoints.join(), "listen-url": "http://127.0.0.1:0", ...own };
  const words = Object.entries(flags).map(([name, value]) => `--${name}=${value}`);
  const program = new ChildProgram(process.execPath, [main, ...words], {
    timeoutMillis,
  });
  const [, url = ""] = /"url":"([^"]+)"/.exec(await program.errorOutput(/"serving".*\n/)) ?? [];
  return { program, url };
}

/**
 * Windows wait for a moment after a start or a stall, so that line depends on timing. It has a test
 * of its own.
 */
function withoutWaits({ stderr }: Outcome): string {
  return stderr.replaceAll(
    /^The windows of \S+ wait: (some process .*|.* after an outage)\n/gm,
    "",
  );
}

function urlOf(server: Server): string {
  return `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
}

/**
 * Waits until the store has the expected number of candidates, and one of them reports that it
 * leads.
 */
async function untilShown(rows: RegExp): Promise<Outcome> {
  const end = performance.now() + timeoutMillis;
  for (;;) {
    const outcome = await aggregator("status");
    if (rows.test(outcome.stdout)) return outcome;
    assert.ok(performance.now() < end, outcome.stdout + outcome.stderr);
    await new Promise((resolve) => setTimeout(resolve, 100));
  }
}

test("status lists all instances, and resign hands the leadership to another replica", async (t) => {
  const none = await aggregator("status");
  assert.deepEqual([none.code, none.stdout], [1, ""]);
  assert.match(none.stderr, /^Nobody leads shard set 0: none of its instances runs/);

  const a1 = await start("a1");
  const alone = await untilShown(/^a1 +0 +leader/m);
  assert.deepEqual([alone.code, withoutWaits(alone)], [0, ""]);
  assert.match(
    alone.stdout,
    /^ID +SHARD SET +STATE +IN SYNC +WINDOWS SENT UNTIL +LAG +SERIES +QUEUE +LAST ERROR OF A RECEIVER\n/,
  );
  const again = await aggregator("resign", "--url", a1.url);
  assert.match(again.stderr, /^"a1" still leads shard set 0: no other replica is in sync/);
  assert.equal(again.code, 1);

  const a2 = await start("a2");
  await untilShown(/^a1 +0 +leader +a1,a2 .*\na2 +0 +follower +a1,a2 /m);
  const resigned = await aggregator("resign", "--url", a1.url);
  assert.deepEqual([resigned.code, resigned.stderr], [0, '"a2" leads shard set 0 now.\n']);
  const twice = await aggregator("resign", "--url", a1.url);
  assert.deepEqual([twice.code, twice.stderr], [0, '"a1" does not lead: "a2" does.\n']);
  const json = await aggregator("status", "--url", `${a1.url},${a2.url}`, "-o", "json");
  assert.deepEqual(
    JSON.parse(json.stdout).map(({ id, leader }: Record<string, unknown>) => [id, leader]),
    ["a2", "a1"].map((id) => [id, { id: "a2", url: a2.url }]),
  );

  await using _a1 = a1.program;
  const router = await run({ id: "r1", role: "router" });
  t.after(() => router.program[Symbol.asyncDispose]());
  await untilShown(/^a1 .*\n\nROUTER +STATE +SAMPLES\nr1 +routing +0$/m);
  const byUrl = await aggregator("status", "--url", router.url, "-o", "json");
  assert.deepEqual(
    JSON.parse(byUrl.stdout).map(({ role }: Record<string, unknown>) => role),
    ["router"],
  );
  router.program.signal("SIGKILL");
  await router.program.end();
  // A leader would be replaced while the status is read, so it is the follower that dies.
  await untilShown(/^a2 +0 +leader +a2,a1 .*\na1 +0 +follower +a2,a1 /m);
  assert.equal((await aggregator("resign", "--url", a2.url)).code, 0);
  await untilShown(/^a1 +0 +leader +a1,a2 .*\na2 +0 +follower +a1,a2 /m);
  // The new leader deletes the older key of a2, which must live to write it again.
  await using client = connect({
    endpoints: store.endpoints,
    defaultDeadlineMillis: timeoutMillis,
  });
  await until(timeoutMillis, "a new key of a2", async () => {
    const { instances } = await findInstances(client);
    return instances.map(({ id }) => id).join() === "a1,a2" || undefined;
  });
  a2.program.signal("SIGKILL");
  await a2.program.end();
  const silent = await aggregator("status");
  assert.match(silent.stdout, /^a2 +0 +no answer/m);
  assert.match(
    withoutWaits(silent),
    /^Cannot reach http:\/\/127\.0\.0\.1:\d+: ECONNREFUSED, .*\nRouter "r1" does not respond: .*\n$/,
  );
  assert.equal(silent.code, 1);
  const doctor = await quoratectl([
    "doctor",
    `--endpoints=${store.endpoints.join()}`,
    "--command-timeout=2m",
  ]);
  assert.match(
    doctor.stdout,
    /Aggregators do not respond.\n {2}- "a2": Cannot reach [^\n]*\n {2}Start/,
  );
  assert.match(doctor.stdout, /CRITICAL: Routers do not respond.\n {2}- "r1": Cannot reach/);
});

test("errors say which instance is meant, and what would be right", async () => {
  const cases: readonly (readonly [number, readonly string[], RegExp])[] = [
    [128, ["status", "--url", "a1"], /--url has "a1": expected a URL such as http:/],
    [128, ["resign"], /--url is missing/],
    [1, ["status", "--url", urlOf(other)], /it answers 200, expected the status of an aggregator/],
    [4, ["resign", "--url", urlOf(other)], /^Cannot read the status of http:\/\/127/],
  ];
  for (const [code, words, message] of cases) {
    const outcome = await aggregator(...words);
    assert.match(outcome.stderr, message);
    assert.equal(outcome.code, code, words.join(" "));
  }
});

test("status says why windows wait", async (t) => {
  const windowsWaitFor = "10.0.0.7 catches up";
  const said = { id: "a2", state: "leader", leader: {}, queue: {}, receivers: [], windowsWaitFor };
  const listener = new HttpListener((_request, response) => response.end(JSON.stringify(said)));
  t.after(() => listener.close());
  const { port } = await listener.listen("127.0.0.1", 0);
  const { code, stderr } = await aggregator("status", `--url=http://127.0.0.1:${port}`);
  assert.equal(stderr, 'The windows of "a2" wait: 10.0.0.7 catches up\n');
  assert.equal(code, 0);
});

test("status reaches an instance that serves HTTPS with --cacert, --cert and --key", async (t) => {
  const pem = (name: string) =>
    join(import.meta.dirname, `../../../grpc/test/testdata/${name}.pem`);
  const said = { id: "a1", state: "leader", shardSet: 0, leader: null, queue: {}, receivers: [] };
  const listener = new HttpListener(
    (_request, response) => response.end(JSON.stringify(said)),
    undefined,
    { certFile: pem("server"), keyFile: pem("server-key"), clientCaFile: pem("ca") },
  );
  t.after(() => listener.close());
  const url = `--url=https://127.0.0.1:${(await listener.listen("127.0.0.1", 0)).port}`;
  const client = [`--cert=${pem("client")}`, `--key=${pem("client-key")}`];
  const trusted = await aggregator("status", url, ...client, `--cacert=${pem("ca")}`);
  assert.match(trusted.stdout, /^a1 +0 +leader/m, trusted.stderr);
  const untrusted = await aggregator("status", url, ...client, `--cacert=${pem("client")}`);
  assert.match(untrusted.stderr, /^Cannot reach https:.*(CERT|SIGNATURE)/);
});
