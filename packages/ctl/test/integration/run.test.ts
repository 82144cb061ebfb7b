/** `quoratectl run` as a process, since signals and exit codes are what it is about. */
import assert from "node:assert/strict";
import { once } from "node:events";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { join } from "node:path";
import { after, before, test } from "node:test";
import { setTimeout as delay } from "node:timers/promises";
import { type Client, connect } from "@quorate/client";
import { ChildProgram } from "../../../../test/support/child-program.ts";
import { until } from "../../../../test/support/deadline.ts";
import { unboundPort } from "../../../../test/support/free-port.ts";
import {
  type MemberInProcess,
  startMemberInProcess,
} from "../../../../test/support/member-in-process.ts";
import { Registration } from "../../src/run/registration.ts";
import { quoratectl } from "../host.ts";

const main = join(import.meta.dirname, "../../bin/quoratectl.js");

let cluster: MemberInProcess;
let client: Client;
before(async () => {
  cluster = await startMemberInProcess(["--bcrypt-cost=4"]);
  client = connect({ endpoints: cluster.endpoints });
});
after(async () => {
  client.close();
  await cluster[Symbol.asyncDispose]();
});

function run(flags: string, script: string): ChildProgram {
  const words = `run --endpoints=${cluster.endpoints.join()} --address=127.0.0.1 ${flags}`.split(
    " ",
  );
  return new ChildProgram(process.execPath, [main, ...words, "--", "sh", "-c", script], {
    timeoutMillis: 60_000,
  });
}

test("a program is registered while its check passes, and out of service before it is stopped", async (t) => {
  let status = 503;
  const server = createServer((_request, response) => response.writeHead(status).end("busy"));
  await once(server.listen(0, "127.0.0.1"), "listening");
  t.after(() => server.close());
  const { port } = server.address() as AddressInfo;
  const key = `/quorate/registry/web/web:127.0.0.1:${port}`;
  await using program = run(
    `web --port=${port} --tag=blue --http=/up --interval=20ms --timeout=1m --drain=0s --ttl=1m`,
    `trap 'echo reloads >&2' HUP; trap 'echo stops >&2' INT; trap 'exit 7' TERM
     echo starts >&2; while :; do sleep 0.05; done`,
  );
  await program.errorOutput(/starts\n/);
  await program.errorOutput(/is not healthy yet: HTTP GET .* 503 .*busy\n.*is listed as critical/);
  const fields = async () => Object.keys(Object((await client.get(key))?.json()));
  assert.deepEqual(await fields(), ["unavailable"]);
  status = 200;
  await program.errorOutput(/is registered/);
  const row = (await client.get(key))?.text() ?? "";
  assert.ok(row.startsWith(`{"address":"127.0.0.1:${port}","metadata":{},"tags":["blue"]`), row);
  status = 500;
  await program.errorOutput(/is not healthy: .*\n.*is listed as critical/);
  assert.deepEqual(await fields(), ["unavailable"]);
  status = 200;
  await program.errorOutput(/is not healthy: .*\n.*is listed as critical.*\n.*is registered/);
  program.signal("SIGHUP");
  await program.errorOutput(/reloads\n/);
  assert.ok(await client.get(key));
  program.signal("SIGINT");
  await program.errorOutput(/reloads\n.*is deregistered.\nstops\n/);
  assert.equal(await client.get(key), undefined);
  program.signal("SIGTERM");
  assert.equal((await program.end()).code, 7);
});

test("a program without a check is registered while its port is open", async () => {
  const port = await unboundPort();
  await using program = run(
    `plain --port=${port} --interval=20ms --drain=0s --ttl=1m`,
    "exec sleep 600",
  );
  await program.errorOutput(/is not healthy yet: Nothing listens on port/);
  const server = createServer().listen(port, "127.0.0.1").unref();
  await program.errorOutput(/is registered/);
  server.close();
  await program.errorOutput(/is not healthy: Nothing listens.*\n.*is listed as critical/);
  program.signal("SIGTERM");
  assert.equal((await program.end()).code, 143);
});

test("Ctrl-C ends a drain", async () => {
  await using program = run("slow --drain=10m", "exec sleep 600");
  await program.errorOutput(/is registered/);
  program.signal("SIGTERM");
  await program.errorOutput(/is deregistered/);
  await delay(1_100);
  program.signal("SIGINT");
  assert.equal((await program.end()).code, 143);
});

test("a new output is stored within a minute, however long the check has failed", async (t) => {
  const minutes = [0, 60, 61.1];
  let wallMillis = 0;
  const server = createServer((_request, response) => {
    const minute = minutes.shift() ?? 61.1;
    wallMillis = 1 + 60_000 * minute;
    response.writeHead(503).end(`minute ${minute}`);
  });
  await once(server.listen(0, "127.0.0.1"), "listening");
  t.after(() => server.close());
  const url = `http://127.0.0.1:${(server.address() as AddressInfo).port}/`;
  const request = { url, method: "GET", headers: {}, body: "", followsRedirects: false };
  const probe = { kind: "http", ...request, tls: { serverName: "", skipVerify: false } } as const;
  const clock = { monotonicMillis: () => performance.now(), wallMillis: () => wallMillis };
  await using own = connect({ endpoints: cluster.endpoints, runtime: { clock } });
  const registration = new Registration(own, {
    instance: { service: "web", id: "a", address: "a:80", metadata: {}, tags: [] },
    ...{ prefix: "/late/", probe, intervalMillis: 10, timeoutMillis: 60_000, failures: 1 },
    ...{ ttlSeconds: 60, note: () => undefined },
  });
  registration.begin();
  await using _end = {
    [Symbol.asyncDispose]: () => registration.end().then(() => registration.close()),
  };
  await until(30_000, "the last output", async () => {
    const { kvs } = await client.range({ prefix: "/late/registry/" });
    return kvs.some((row) => row.text().includes("minute 61.1")) || undefined;
  });
});

test("if run is killed its instance expires, and a second run with the same id waits for that", async () => {
  const key = "/quorate/registry/job/one";
  await using first = run("job --id=one --ttl=2s", "exec sleep 600");
  await first.errorOutput(/is registered/);
  await using second = run(
    "job --id=one --ttl=1m --drain=0s --grace=10ms",
    "trap '' TERM; echo starts >&2; sleep 600",
  );
  await second.errorOutput(/its id is in use/);
  first.signal("SIGKILL");
  // The program has the same pipes, so it has ended, too.
  await first.end();
  await second.errorOutput(/is registered/);
  await second.errorOutput(/starts\n/);
  second.signal("SIGTERM");
  assert.equal((await second.end()).code, 137);
  assert.equal(await client.get(key), undefined);
});

test("the exit code of a crash is shown, with its time", async () => {
  const environment = { QUORATECTL_ENDPOINTS: cluster.endpoints.join() };
  const ctl = (line: string) => quoratectl(line.split(" "), { environment });
  await using program = run(
    "three --id=t --ttl=1m",
    "trap 'exit 3' HUP; echo starts >&2; while :; do sleep 0.05; done",
  );
  await program.errorOutput(/starts\n/);
  await program.errorOutput(/is registered/);
  program.signal("SIGHUP");
  await program.errorOutput(/Instance "t" has crashed/);
  assert.equal((await program.end()).code, 3);
  const { stdout } = await ctl("services show three");
  assert.match(stdout, /^t .* critical +\d{4}-.*The program has ended with code 3/m);
  assert.equal((await ctl("services deregister t")).code, 0);
});

test("run deregisters a program that exits, and does not start one that it may not register", async () => {
  const environment = {
    QUORATECTL_ENDPOINTS: cluster.endpoints.join(),
    PATH: process.env["PATH"] ?? "",
  };
  const check = async (code: number, line: string, message: RegExp): Promise<void> => {
    const outcome = await quoratectl(["run", "--address=127.0.0.1", ...line.split(" ")], {
      environment,
    });
    assert.match(outcome.stderr, message);
    assert.equal(outcome.code, code, line);
  };
  await check(1, "job -- false", /ended with 1/);
  await check(0, "job -- true", /^/);
  await check(127, "job -- ./missing", /^Cannot run ".\/missing"/);
  await check(128, "job true", /then -- and the command/);
  await check(128, "a/b -- true", /service: expected letters/);
  await check(128, "job --tcp -- true", /--port is missing/);
  for (const prefix of ["/quorate/catalog/", "/quorate/registry/"])
    assert.equal((await client.range({ prefix })).count, 0);
  for (const name of ["root", "ann"]) await client.auth.userAdd({ name, password: "secret" });
  await client.auth.userGrantRole({ user: "root", role: "root" });
  await client.auth.authEnable({});
  await check(
    4,
    "job --user=ann:secret -- true",
    /^Cannot register "\/quorate\/registry\/job\/.*permission denied/,
  );
});

test("a user who may write only the service's part of the registry is listed as critical too", async (t) => {
  await using root = connect({
    endpoints: cluster.endpoints,
    auth: { user: "root", password: "secret" },
  });
  const [key, rangeEnd] = ["/", "0"].map((end) => Buffer.from(`/quorate/registry/old${end}`));
  await root.auth.roleAdd({ name: "old" });
  await root.auth.roleGrantPermission({ name: "old", perm: { permType: 2, key, rangeEnd } });
  await root.auth.userGrantRole({ user: "ann", role: "old" });
  const server = createServer();
  await once(server.listen(0, "127.0.0.1"), "listening");
  t.after(() => server.close());
  const { port } = server.address() as AddressInfo;
  await using program = run(
    `old --user=ann:secret --id=a --port=${port} --tcp --interval=20ms --timeout=1m --drain=0s --ttl=1m`,
    "exec sleep 600",
  );
  await program.errorOutput(/is registered/);
  const row = async () => (await root.get("/quorate/registry/old/a"))?.text() ?? "";
  assert.match(await row(), /^{"address":.*"status":"passing"/);
  server.close();
  await program.errorOutput(/is listed as critical/);
  assert.match(await row(), /^{"unavailable":.*"status":"critical"/);
  program.signal("SIGTERM");
  assert.equal((await program.end()).code, 143);
  assert.equal((await root.range({ prefix: "/quorate/registry/old/" })).count, 0);
});
