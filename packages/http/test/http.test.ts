import assert from "node:assert/strict";
import { once } from "node:events";
import { readFileSync } from "node:fs";
import { get } from "node:https";
import { join } from "node:path";
import {
  IncomingMessage,
  type OutgoingHttpHeaders,
  request,
  type RequestListener,
} from "node:http";
import { Socket } from "node:net";
import { hostname } from "node:os";
import { buffer, text } from "node:stream/consumers";
import { test } from "node:test";
import { gunzipSync } from "node:zlib";
import {
  type Access,
  anyone,
  type Call,
  createApp,
  createRouter,
  credentialsOf,
  guardOf,
  type GuardSettings,
  HttpError,
  HttpListener,
  PreparedResponse,
  readJson,
  respondWithJson,
  route,
} from "@quorate/http";
import { RecordingLogger } from "../../../test/support/platform/index.ts";
import { z } from "zod";

const nobody: Access<never> = {
  name: "nobody",
  admit: () => {
    throw new HttpError(401, "Sign in");
  },
};
const limits = { maxBytes: 20, maxDepth: 2, maxValues: 5 };
const routes = [
  route({
    methods: ["POST"],
    path: "/echo/:name",
    access: anyone,
    handle: async ({ request: given, response, parameters, query }) =>
      respondWithJson(response, 200, [
        parameters["name"],
        query.get("q"),
        await readJson(
          given,
          limits,
          z.unknown().refine((value) => value !== 0, "not 0"),
        ),
      ]),
  }),
  route({ methods: ["POST"], path: "/closed", access: nobody, handle: () => assert.fail() }),
  route({
    methods: ["POST"],
    path: "/throws",
    access: anyone,
    handle: () => assert.fail("internals"),
  }),
];

async function serve(handler: RequestListener) {
  const listener = new HttpListener(handler);
  const { port } = await listener.listen("127.0.0.1", 0);
  const send = (path: string, body: string, headers: OutgoingHttpHeaders) =>
    new Promise<IncomingMessage>((resolve, reject) => {
      request({ host: "127.0.0.1", port, path, method: "POST", headers }, resolve)
        .on("error", reject)
        .end(body);
    });
  return {
    send,
    post: async (path: string, body = "1", headers = {}): Promise<string> => {
      const response = await send(path, body, headers);
      return `${response.statusCode} ${(await text(response)).trim()}`;
    },
    [Symbol.asyncDispose]: () => listener.close(),
  };
}

test("a failure ends only its own request, and JSON bodies are bounded", async () => {
  const logger = new RecordingLogger();
  const options = { guard: guardOf({ listenHost: "127.0.0.1" }), logger };
  await using server = await serve(createApp([{ routes }], options));
  for (const [path, body, expected] of [
    ["/throws", "", /^500 Internal Server Error$/],
    ["/closed", "", /^401 Sign in$/],
    ["/echo/a", "0", /^400 body: not 0$/],
    ["/echo/a", "{", /^400 The body is not JSON/],
    ["/echo/a", "1".repeat(21), /^413 .* 20 bytes/],
    ["/echo/a", "[[[1]]]", /^413 .* 2 levels/],
    ["/echo/a", "[1,2,3,4,5,6]", /^413 .* 5 JSON values/],
    ["/echo/a%2Fb/?q=1", '"[[[\\",,,,,,"', /^200 \["a\/b","1","\[\[\[\\",,,,,,"\]$/],
  ] as const)
    assert.match(await server.post(path, body), expected, `${path} ${body}`);
  assert.match(JSON.stringify(logger.records), /internals/);
  assert.equal(logger.records.length, 1);
});

function servePrepared(body: string) {
  const type = { "Content-Type": "application/json" };
  const prepared = new PreparedResponse(200, type, Buffer.from(body));
  const common = { methods: ["POST"], isPrepared: true } as const;
  const handle = ({ response }: Call) => prepared.send(response, ["X-More", "1"]);
  const table = {
    routes: [
      route({ ...common, path: "/open", access: anyone, handle }),
      route({ ...common, path: "/closed", access: nobody, handle }),
    ],
  };
  const guard = guardOf({ listenHost: "127.0.0.1", corsOrigins: ["http://ui.example"] });
  return serve(createRouter([table], { guard }));
}

test("a prepared route is behind the guard, and all its responses have the common headers", async () => {
  await using server = await servePrepared("1");
  for (const [path, given, status] of [
    ["/open", {}, 200],
    ["/open", { origin: "http://ui.example" }, 200],
    ["/open", { origin: "http://other.example" }, 403],
    ["/open", { host: "other.example" }, 421],
    ["/closed", {}, 401],
  ] as const) {
    const { statusCode, headers } = (await server.send(path, "", given)).resume();
    assert.equal(statusCode, status);
    assert.equal(headers["x-content-type-options"], "nosniff");
    assert.equal(headers["x-more"], status === 200 ? "1" : undefined);
    assert.equal("access-control-allow-origin" in headers, status === 200 && "origin" in given);
  }
});

test("PreparedResponse compresses only for a client that accepts gzip", async () => {
  const body = JSON.stringify("é".repeat(1_000));
  await using server = await servePrepared(body);
  for (const [accepted, isCompressed] of [
    ["gzip", true],
    ["br, GZIP ; q=0.05", true],
    ["gzip;q=0.0, br", false],
    ["identity", false],
  ] as const) {
    const response = await server.send("/open", "", { "accept-encoding": accepted });
    const bytes = await buffer(response);
    assert.equal(response.headers["content-encoding"], isCompressed ? "gzip" : undefined);
    assert.equal(String(isCompressed ? gunzipSync(bytes) : bytes), body, accepted);
  }
});

test("a listener with TLS serves only clients of its CA, and none once it is closed", async () => {
  const pem = (name: string) => join(import.meta.dirname, `../../grpc/test/testdata/${name}.pem`);
  const tls = { certFile: pem("server"), keyFile: pem("server-key"), clientCaFile: pem("ca") };
  const listener = new HttpListener((_request, response) => response.end("ok"), undefined, tls);
  const { port } = await listener.listen("127.0.0.1", 0);
  const ask = (options: object) =>
    new Promise<IncomingMessage>((resolve, reject) => {
      const ca = readFileSync(pem("ca"));
      get({ host: "127.0.0.1", port, ca, ...options }, resolve).on("error", reject);
    });
  await assert.rejects(ask({}), /certificate required/);
  const alice = { cert: readFileSync(pem("client")), key: readFileSync(pem("client-key")) };
  // Accepted before the next connection, but its handshake comes after the close.
  const socket = new Socket().connect(port, "127.0.0.1");
  await once(socket, "connect");
  assert.equal(await text(await ask(alice)), "ok");
  await listener.close();
  await assert.rejects(ask({ ...alice, socket, agent: false }), { code: /ECONNRESET|EPIPE/ });
});

test("guardOf accepts a program's own names, and others only where no page can use them", async () => {
  const local = { listenHost: "127.0.0.1" };
  const open = { listenHost: "0.0.0.0" };
  const cases: readonly (readonly [GuardSettings, host: string, origin: string, number])[] = [
    [local, "localhost:1", "http://localhost:1", 200],
    [local, "[::1]:1", "", 200],
    [local, hostname(), "", 200],
    [local, "other.example", "", 421],
    [local, "127.0.0.1", "http://other.example", 403],
    [local, "127.0.0.1", "null", 403],
    [{ ...local, corsOrigins: ["http://ui.example"] }, "127.0.0.1", "http://ui.example", 200],
    [{ ...local, hostAllowList: ["*"] }, "other.example", "http://other.example", 200],
    [{ ...local, corsOrigins: ["http://UI.example:80/"] }, "127.0.0.1", "http://ui.example", 200],
    [{ ...local, corsOrigins: ["http://ui.example/"] }, "127.0.0.1", "http://ui.example:81", 403],
    [{ ...local, corsOrigins: ["file:///"] }, "127.0.0.1", "null", 403],
    [{ ...local, hostAllowList: ["a1:7206"] }, "a1:7206", "", 200],
    [{ ...local, hostAllowList: ["http://A1.example:7206/"] }, "a1.example.:7206", "", 200],
    [open, "balancer", "", 200],
    [open, "other.example", "http://other.example", 421],
    [{ ...open, advertisedHost: "a1" }, "a1", "http://a1", 200],
    [{ ...open, hostAllowList: ["a1"] }, "balancer", "", 421],
    [{ ...open, hostAllowList: ["a1"] }, "10.0.0.7", "", 200],
  ];
  for (const [settings, host, origin, status] of cases) {
    await using server = await serve(createApp([{ routes }], { guard: guardOf(settings) }));
    const got = await server.post("/echo/a", "1", { host, ...(origin !== "" && { origin }) });
    assert.equal(Number(got.slice(0, 3)), status, `${JSON.stringify(settings)} ${host} ${origin}`);
  }
});

test("credentialsOf reads passwords and tokens, and nothing that the store takes for no token", () => {
  const read = (authorization: string) =>
    credentialsOf(Object.assign(new IncomingMessage(new Socket()), { headers: { authorization } }));
  assert.equal(read(""), undefined);
  assert.deepEqual(read(`basic ${btoa("a:b:c")}`), {
    kind: "password",
    user: "a",
    password: "b:c",
  });
  for (const header of ["Bearer a.1", "a.1"])
    assert.deepEqual(read(header), { kind: "token", token: "a.1" });
  for (const header of ["Bearer Bearer ", "Bearer ", `Basic ${btoa(":b")}`, "Digest a"])
    assert.throws(() => read(header), { status: 401 }, header);
});
