import assert from "node:assert/strict";
import { createSocket } from "node:dgram";
import { once } from "node:events";
import { readFileSync } from "node:fs";
import { createServer, type RequestListener } from "node:http";
import { createSecureServer, createServer as createHttp2Server } from "node:http2";
import { createServer as createHttpsServer } from "node:https";
import { type AddressInfo, createServer as createTcpServer, type Server } from "node:net";
import { join } from "node:path";
import { test, type TestContext } from "node:test";
import { Server as GrpcServer, ServerCredentials, status as grpcStatus } from "@grpc/grpc-js";
import { parseCheck } from "@quorate/consul-api";
import {
  type ActiveProbe,
  AllowedTargets,
  type ProbeResult,
  runProbe,
  runScript,
  type Status,
  Thresholds,
} from "@quorate/registry";
import { probeOf as runProbeOf } from "../src/prober.ts";

const probeOf = (check: object) =>
  runProbeOf(parseCheck({ Name: "c", Interval: "1s", ...check }).definition) as ActiveProbe;
const [cert, key] = ["server", "server-key"].map((name) =>
  readFileSync(join(import.meta.dirname, `../../grpc/test/testdata/${name}.pem`)),
);

function probe(
  check: object,
  networks = ["127.0.0.1"],
  deadline = new AbortController().signal,
): Promise<ProbeResult> {
  return runProbe(probeOf(check), new AllowedTargets(networks), deadline);
}

async function listen(context: TestContext, server: Server): Promise<string> {
  await once(server.listen(0, "127.0.0.1"), "listening");
  context.after(() => void server.close());
  return `127.0.0.1:${(server.address() as AddressInfo).port}`;
}

const serve = (context: TestContext, listener: RequestListener) =>
  listen(context, createServer(listener));

test("an HTTP check passes for 2xx, warns for 429, and follows redirects", async (context) => {
  const host = await serve(context, ({ url = "" }, response) => {
    response.writeHead(Number(url.slice(1)), { Location: url === "/307" ? "/307" : "/204" }).end();
  });
  const statuses = [];
  for (const code of [200, 429, 500, 302, 307])
    statuses.push((await probe({ HTTP: `http://${host}/${code}` })).status);
  assert.deepEqual(statuses, ["passing", "warning", "critical", "passing", "critical"]);
  assert.equal(
    (await probe({ HTTP: `http://${host}/302`, DisableRedirects: true })).status,
    "critical",
  );
});

test("an HTTP check sends what it was given, and its output repeats no secret", async (context) => {
  let request = "";
  const host = await serve(context, ({ method, url, headers }, response) => {
    request = `${method} ${url} ${headers.host} ${headers.authorization} ${headers["content-length"]}`;
    response.writeHead(401, request).end(request);
  });
  const { output } = await probe({
    HTTP: `http://u:secret@${host}/?key=secret`,
    Method: "post",
    Header: { Host: ["web"] },
    Body: "{}",
  });
  assert.equal(request, "POST /?key=secret web Basic dTpzZWNyZXQ= 2");
  assert.equal(output, `HTTP POST http://${host}/?key=xxxxx: 401 Unauthorized`);
});

test("an HTTP check shows no endless body", async (context) => {
  const host = await serve(context, (_, response) => void response.write("x".repeat(9_000)));
  const { output } = await probe({ HTTP: `http://${host}/`, Header: { Host: ["web"] } });
  assert.match(output, /200 OK Output: x{4000,4096}$/);
});

test("an HTTP check reads what Go's client reads, and only the status counts", async (context) => {
  const ok = "HTTP/1.1 200 OK\r\n";
  const cases = [
    ["HTTP/1.0 200\nA: b\n\nfine", "passing 200  Output: fine"],
    [`${ok}A: ${"a".repeat(100_000)}\r\n folded\r\nB : c\r\n\r\n`, "passing 200 OK Output: "],
    [`${ok}Content-Length: 6\r\n\r\nfine`, "passing 200 OK Output: fine"],
    [`${ok}Content-Length: 2\r\n\r\nfine`, "passing 200 OK Output: fi"],
    [`${ok}\r\nstays open`, "passing 200 OK Output: stays open"],
    [
      `${ok}Content-Length: 1\r\nTransfer-Encoding: chunked\r\n\r\n2\r\nfi\r\n2;x\r\nne\r\n0\r\n\r\n`,
      "passing 200 OK Output: fine",
    ],
    ["HTTP/1.1 103 Hints\r\n\r\nHTTP/1.1 503 Down\r\n\r\n", "critical 503 Down Output: "],
    [`${ok}A: b`, "critical the connection was closed without a response"],
    ["SSH-2.0\r\n", 'critical the response is not HTTP: "SSH-2.0"'],
  ] as const;
  const server = createTcpServer((socket) => {
    socket.on("error", () => undefined);
    socket.once("data", (request) => {
      const [text = ""] = cases[Number(/\d+/.exec(request.toString())?.[0])] ?? [];
      socket[text.endsWith("open") ? "write" : "end"](text);
    });
  });
  const host = await listen(context, server);
  for (const [at, [, expected]] of cases.entries()) {
    const { status, output } = await probe({ HTTP: `http://${host}/${at}` });
    assert.equal(`${status} ${output.replace(/^.*?: /, "")}`, expected, `case ${at}`);
  }
});

test("an HTTP check sends a body with GET, and headers in UTF-8", async (context) => {
  let request = "";
  const host = await serve(context, ({ headers }, response) => {
    const text = `${headers["content-length"]} ${String(headers["x-name"])}`;
    request = Buffer.from(text, "latin1").toString();
    response.end();
  });
  const check = { HTTP: `http://${host}/`, Body: "ping", Header: { "X-Name": ["東"] } };
  await probe(check);
  assert.equal(request, "4 東");
  const split = await probe({ ...check, Header: { A: ["b\r\nC: d"] } });
  assert.match(split.output, /the header "A" is not valid/);
});

test("a server that speaks only HTTP/2 passes HTTP and H2PING checks", async (context) => {
  const server = createSecureServer({ cert, key }, (_, response) => response.end("fine"));
  const secure = await listen(context, server);
  const plain = await listen(context, createHttp2Server());
  const { output } = await probe({ HTTP: `https://${secure}/`, TLSSkipVerify: true });
  assert.match(output, /200  Output: fine$/);
  assert.equal((await probe({ H2PING: secure, TLSSkipVerify: true })).status, "passing");
  assert.equal((await probe({ H2PING: plain, H2PingUseTLS: false })).status, "passing");
  const old = await serve(context, () => undefined);
  assert.equal((await probe({ H2PING: old, H2PingUseTLS: false })).status, "critical");
});

test("a UDP check passes with a response or in silence, and fails at a closed port", async () => {
  const server = createSocket("udp4");
  await once(server.bind(0, "127.0.0.1"), "listening");
  const check = { UDP: `127.0.0.1:${server.address().port}` };
  server.once("message", (_, { port, address }) => server.send("up", port, address));
  assert.match((await probe(check)).output, /Success/);
  const deadline = new AbortController();
  server.once("message", () => deadline.abort());
  assert.equal((await probe(check, undefined, deadline.signal)).status, "passing");
  await once(server.close(), "close");
  assert.equal((await probe(check)).status, "critical");
});

test("a script's exit code is its status, and its output is bounded", async () => {
  const run = (...args: string[]) => runScript(args, {}, new AbortController().signal);
  const node = (source: string) => run(process.execPath, "-e", source);
  assert.deepEqual(await node("console.log('up')"), { status: "passing", output: "up\n" });
  assert.deepEqual(await node("console.error('x'.repeat(1e6)); process.exitCode = 1"), {
    status: "warning",
    output: "x".repeat(4_096),
  });
  assert.equal((await node("process.exit(2)")).status, "critical");
  assert.deepEqual(await run("/no/such/script"), {
    status: "critical",
    output: "Cannot run the script: spawn /no/such/script ENOENT",
  });
});

test(
  "the deadline of a script ends its children, too",
  { skip: process.platform === "win32" },
  async (context) => {
    const deadline = new AbortController();
    const server = createTcpServer();
    const port = (await listen(context, server)).split(":")[1];
    const child = `require("net").connect(${port}, "127.0.0.1")`;
    const args = ["/bin/sh", "-c", '"$0" -e "$1" & wait', process.execPath, child];
    const result = runScript(args, {}, deadline.signal);
    const [socket] = await once(server, "connection");
    deadline.abort();
    await once(socket.resume(), "close");
    assert.match((await result).output, /^Timed out/);
  },
);

test("a check that gets no response is critical at its deadline, and hangs up", async (context) => {
  const deadline = new AbortController();
  let closed: Promise<unknown> | undefined;
  const host = await serve(context, (_, response) => {
    closed = once(response, "close");
    deadline.abort();
  });
  assert.deepEqual(await probe({ HTTP: `http://${host}/` }, undefined, deadline.signal), {
    status: "critical",
    output: `HTTP GET http://${host}/: timed out`,
  });
  await closed;
});

test("a certificate of an unknown CA fails a check unless it is not verified", async (context) => {
  const host = await listen(
    context,
    createHttpsServer({ cert, key }, (_, response) => response.end()),
  );
  assert.match((await probe({ HTTP: `https://${host}/` })).output, /certificate/);
  assert.equal((await probe({ HTTP: `https://${host}/`, TLSSkipVerify: true })).status, "passing");
});

test("a TCP check passes while the port takes connections", async (context) => {
  const server = createServer();
  const address = await listen(context, server);
  assert.equal((await probe({ TCP: address })).status, "passing");
  await once(server.close(), "close");
  assert.match((await probe({ TCP: address })).output, /ECONNREFUSED/);
});

test("a gRPC check passes only for a service that is SERVING", async (context) => {
  const server = new GrpcServer();
  const same = (bytes: Buffer) => bytes;
  const check = (
    call: { request: Buffer },
    done: (error: object | null, reply?: Buffer) => void,
  ) => {
    const name = call.request.subarray(3).toString();
    if (name === "unknown") done({ code: grpcStatus.NOT_FOUND, details: "no" });
    else done(null, Buffer.from([8, name === "down" ? 2 : 1]));
  };
  server.register("/grpc.health.v1.Health/Check", check, same, same, "unary");
  const port = await new Promise((resolve) =>
    server.bindAsync("127.0.0.1:0", ServerCredentials.createInsecure(), (_, bound) =>
      resolve(bound),
    ),
  );
  context.after(() => server.forceShutdown());
  const results = await Promise.all(
    ["", "/down", "/unknown"].map((name) => probe({ GRPC: `127.0.0.1:${String(port)}${name}` })),
  );
  assert.deepEqual(
    results.map(({ status, output }) => `${status} ${output.split(": ")[1]}`),
    ["passing SERVING", "critical NOT_SERVING", "critical status 5 no"],
  );
});

test("a check reaches a forbidden address neither by a name nor by a redirect", async (context) => {
  const host = await serve(context, (_, response) =>
    response.writeHead(302, { Location: `http://${host.replace(".1:", ".2:")}/` }).end(),
  );
  assert.match((await probe({ HTTP: `http://${host}/` })).output, /may not call 127\.0\.0\.2/);
  assert.match(
    (await probe({ TCP: host.replace("127.0.0.1", "localhost") }, ["127.0.0.2"])).output,
    /may not call/,
  );
});

test("the registration of a check is judged by its address, in any spelling", () => {
  const isRefused = (networks: string[], check: object) =>
    new AllowedTargets(networks).refusalOf(probeOf(check)) !== undefined;
  assert.ok(!isRefused(["127.0.0.0/30"], { TCP: "127.0.0.3:1" }));
  for (const HTTP of ["http://127.0.0.4/", "http://0x7f000004/", "http://[::ffff:127.0.0.4]/"])
    assert.ok(isRefused(["127.0.0.0/30"], { HTTP }), HTTP);
  assert.throws(() => new AllowedTargets(["10.0.0.0/33"]), /expected an address or a range/);
});

test("thresholds count results in a row; the first result counts at once", () => {
  const thresholds = new Thresholds({ passing: 2, warning: 2, critical: 3 });
  let status: Status | undefined;
  const seen = "+-+---+-++"
    .split("")
    .map((sign) => (status = thresholds.add(sign === "+" ? "passing" : "critical", status))[0]);
  assert.equal(seen.join(""), "ppppwccccp");
});
