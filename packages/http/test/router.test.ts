import assert from "node:assert/strict";
import { test, type TestContext } from "node:test";
import {
  anyone,
  createApp,
  createRouter,
  guardOf,
  healthRoutes,
  HttpListener,
  type Method,
  respondWithText,
  route,
  type Router,
  type RouteTable,
} from "@quorate/http";

const guard = guardOf({ listenHost: "127.0.0.1" });

/** A route that responds with its own path and the values of its parameters. */
function echo(method: Method, path: string) {
  return route({
    methods: [method],
    path,
    access: anyone,
    handle: ({ response, parameters }) =>
      respondWithText(response, 200, [path, ...Object.values(parameters)].join(" ")),
  });
}

/** Sends each request, and compares the status, `Allow` and the body of its response. */
async function expect(context: TestContext, router: Router, cases: Record<string, string>) {
  const listener = new HttpListener(router);
  const { port } = await listener.listen("127.0.0.1", 0);
  context.after(() => listener.close());
  for (const [request, expected] of Object.entries(cases)) {
    const [method = "", path] = request.split(" ");
    const response = await fetch(`http://127.0.0.1:${port}${path}`, { method });
    const parts = [response.status, response.headers.get("allow"), await response.text()];
    assert.equal(parts.filter(Boolean).join(" ").trim(), expected, request);
  }
}

const tables: readonly RouteTable[] = [
  { routes: [...healthRoutes(() => undefined), echo("GET", "/page/")] },
  {
    root: "/api",
    routes: [
      echo("GET", "/users/:name"),
      echo("GET", "/users/shadowed"),
      echo("PUT", "/users/:name"),
      echo("GET", "/users/:name/keys/*"),
      echo("GET", "/kv/*"),
      echo("GET", "/kv"),
      echo("GET", "/a.b/:id"),
      echo("GET", "/own-head"),
      route({
        methods: ["HEAD"],
        path: "/own-head",
        access: anyone,
        handle: ({ response }) => void response.writeHead(204).end(),
      }),
    ],
    respondWithError: (response, { status, message }) =>
      respondWithText(response, status, `api: ${message}`),
  },
];

for (const create of [createRouter, createApp])
  test(`${create.name} has the one grammar of paths and the one dispatch`, (context) =>
    expect(context, create(tables, { guard }), {
      "GET /readyz": "200 ok",
      "HEAD /readyz": "200",
      "HEAD /api/own-head": "204",
      "POST /readyz": "405 GET Method Not Allowed",
      "DELETE /api/users/a/": "405 GET, PUT api: Method Not Allowed",
      "GET /readyz/?verbose": "200 ok",
      "GET /readyz//": "404 404 page not found",
      "GET /page": "404 404 page not found",
      "GET /page//": "404 404 page not found",
      "GET /READYZ": "404 404 page not found",
      "GET /%72eadyz": "404 404 page not found",
      "GET /api/users/": "404 api: 404 page not found",
      "GET /api/axb/1": "404 api: 404 page not found",
      "GET /api/users/shadowed": "200 /users/:name shadowed",
      "PUT /api/users/a%2Fb%2541/": "200 /users/:name a/b%41",
      "GET /api/users/%zz": "400 api: The path is not URL-encoded",
      "GET /api/users/a/keys/b/c": "200 /users/:name/keys/* a",
      "GET /api/kv": "200 /kv",
      "GET /api/kv/": "200 /kv/*",
    }));

test("createApp also accepts the further path syntax of express", (context) =>
  expect(context, createApp([{ routes: [echo("GET", "/a{/:b}.:type")] }], { guard }), {
    "GET /a.json": "200 /a{/:b}.:type json",
    "GET /a/%2541.json/": "200 /a{/:b}.:type %41 json",
    "GET /a/%zz.json": "400 The path is not URL-encoded",
    "PUT /a.json": "405 GET Method Not Allowed",
    "GET /a": "404 404 page not found",
  }));
