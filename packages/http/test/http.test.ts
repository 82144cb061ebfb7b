import assert from "node:assert/strict";
import { IncomingMessage, request, type RequestListener } from "node:http";
import { Socket } from "node:net";
import { hostname } from "node:os";
import { text } from "node:stream/consumers";
import { test } from "node:test";
import {
  type Access,
  anyone,
  createRouter,
  credentialsOf,
  guardOf,
  type GuardSettings,
  HttpError,
  HttpListener,
  readJson,
  respondWithJson,
  route,
} from "@quorate/http";
import { createApp } from "@quorate/http/express";
import { RecordingLogger } from "@quorate/platform/testing";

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
        await readJson(given, limits),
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
  return {
    post: async (path: string, body = "1", headers = {}): Promise<string> => {
      const response = await new Promise<IncomingMessage>((resolve, reject) => {
        request({ host: "127.0.0.1", port, path, method: "POST", headers }, resolve)
          .on("error", reject)
          .end(body);
      });
      return `${response.statusCode} ${(await text(response)).trim()}`;
    },
    [Symbol.asyncDispose]: () => listener.close(),
  };
}

for (const name of ["createRouter", "createApp"]) {
  test(`${name} serves a table, and a failure ends only its request`, async () => {
    const logger = new RecordingLogger();
    const options = { guard: guardOf({ listenHost: "127.0.0.1" }), logger };
    await using server = await serve(
      name === "createApp" ? createApp({ routes }, options) : createRouter([{ routes }], options),
    );
    for (const [path, body, expected] of [
      ["/throws", "", /^500 Internal Server Error$/],
      ["/closed", "", /^401 Sign in$/],
      ["/none", "", /^404 /],
      ["/echo/%zz", "1", /^400 /],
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
}

test("guardOf accepts a program's own names, and others only where no page can use them", async () => {
  const [local, open] = [{ listenHost: "127.0.0.1" }, { listenHost: "0.0.0.0" }];
  const cases: readonly (readonly [GuardSettings, host: string, origin: string, number])[] = [
    [local, "localhost:1", "http://localhost:1", 200],
    [local, "[::1]:1", "", 200],
    [local, hostname(), "", 200],
    [local, "other.example", "", 421],
    [local, "127.0.0.1", "http://other.example", 403],
    [local, "127.0.0.1", "null", 403],
    [{ ...local, corsOrigins: ["http://ui.example"] }, "127.0.0.1", "http://ui.example", 200],
    [{ ...local, hostAllowList: ["*"] }, "other.example", "http://other.example", 200],
    [open, "balancer", "", 200],
    [open, "other.example", "http://other.example", 421],
    [{ ...open, advertisedHost: "a1" }, "a1", "http://a1", 200],
    [{ ...open, hostAllowList: ["a1"] }, "balancer", "", 421],
    [{ ...open, hostAllowList: ["a1"] }, "10.0.0.7", "", 200],
  ];
  for (const [settings, host, origin, status] of cases) {
    await using server = await serve(createRouter([{ routes }], { guard: guardOf(settings) }));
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
