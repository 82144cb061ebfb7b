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
  type Route,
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

const pages: RouteTable = { routes: [...healthRoutes(() => undefined), echo("GET", "/page/")] };

function api(...routes: readonly Route[]): RouteTable {
  return {
    root: "/api",
    routes: [echo("GET", "/a.b"), ...routes],
    respondWithError: (response, { status, message }) =>
      respondWithText(response, status, `api: ${message}`),
  };
}

const commonCases = {
  "GET /readyz": "200 ok",
  "HEAD /readyz": "200",
  "POST /readyz": "405 GET Method Not Allowed",
  "GET /readyz/?verbose": "200 ok",
  "GET /readyz//": "404 404 page not found",
  "GET /page": "404 404 page not found",
  "GET /page/": "200 /page/",
  "GET /page//": "404 404 page not found",
  "GET /READYZ": "404 404 page not found",
  "GET /%72eadyz": "404 404 page not found",
  "GET /api": "404 api: 404 page not found",
  "GET /apis": "404 404 page not found",
  "GET /API/a.b": "404 404 page not found",
  "GET /api/axb": "404 api: 404 page not found",
  "PUT /api/a.b/": "405 GET api: Method Not Allowed",
};

test("createRouter has literal paths and prefixes", (context) => {
  const head = route({
    methods: ["HEAD"],
    path: "/own-head",
    access: anyone,
    handle: ({ response }) => void response.writeHead(204).end(),
  });
  const table = api(
    echo("GET", "/kv/*"),
    echo("GET", "/kv"),
    echo("GET", "/kv/shadowed"),
    echo("GET", "/own-head"),
    head,
  );
  assert.throws(() => createRouter([users], { guard }), /:name has a parameter/);
  return expect(context, createRouter([pages, table], { guard }), {
    ...commonCases,
    "HEAD /api/own-head": "204",
    "GET /api/kv": "200 /kv",
    "GET /api/kv/": "200 /kv/*",
    "GET /api/kv/shadowed": "200 /kv/*",
    "PUT /api/kv/a/b": "405 GET api: Method Not Allowed",
  });
});

const users = api(
  echo("GET", "/users/:name"),
  echo("GET", "/users/shadowed"),
  echo("POST", "/users/new"),
  echo("PUT", "/users/:name"),
);

for (const [name, router] of Object.entries({
  createApp: createApp([pages, users], { guard }),
  "a table on demand": createRouter([pages], { guard, onDemand: [users] }),
}))
  test(`${name} responds alike, and has parameters`, (context) => {
    assert.ok(router.routes.some(({ path }) => path === "/api/users/:name"));
    return expect(context, router, {
      ...commonCases,
      "DELETE /api/users/a/": "405 GET, PUT api: Method Not Allowed",
      "DELETE /api/users/new": "405 GET, POST, PUT api: Method Not Allowed",
      "GET /api/users/": "404 api: 404 page not found",
      "GET /api/users/shadowed": "200 /users/:name shadowed",
      "PUT /api/users/a%2Fb%2541/": "200 /users/:name a/b%41",
      "GET /api/users/%zz": "400 api: The path is not URL-encoded",
    });
  });
