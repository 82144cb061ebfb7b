import assert from "node:assert/strict";
import { once } from "node:events";
import { createServer as createHttpServer } from "node:http";
import type { AddressInfo } from "node:net";
import { test } from "node:test";
import { loadedRules } from "../src/advice/loaded-rules.ts";
import { ask } from "../src/series/prometheus.ts";

test("an error names the target of a redirect, and says why a token is refused", async (context) => {
  const server = createHttpServer(({ url = "" }, response) => {
    if (url === "/token") response.end('{"access_token":"hunter22"}');
    else if (url.startsWith("/old")) response.writeHead(307, { location: "/new?key=1" }).end();
    else response.writeHead(403).end('{"message":"hunter22 lacks\\na scope"}');
  }).listen(0, "127.0.0.1");
  context.after(() => server.close());
  await once(server, "listening");
  const base = `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
  const signed = { oauth2: { tokenUrl: `${base}/token`, clientId: "a", clientSecret: "b" } };
  for (const [path, reach, expected] of [
    ["/old", {}, ` (redirected to ${base}/new): it responds with 403, expected credentials`],
    [
      "/old",
      signed,
      ` (its redirect to ${base}/new is not followed): it responds with 307, expected the API of Prometheus`,
    ],
    ["/new", signed, ": it responds with 403 to the token of OAuth 2: xxxxx lacks a scope"],
  ] as const) {
    const asked = ask({ url: base + path, reach, signal: context.signal }, "query", []);
    await assert.rejects(asked, { message: `Cannot read from ${base}${expected}` });
  }
});

test("a response that breaks off is fetched again, and a partial list of rules is an error", async (context) => {
  let requests = 0;
  const server = createHttpServer(({ socket }, response) => {
    if (requests++ === 0) response.write("{", () => socket.end());
    else response.end('{"status":"success","warnings":["a ruler is away"]}');
  }).listen(0, "127.0.0.1");
  context.after(() => server.close());
  await once(server, "listening");
  const url = `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
  await assert.rejects(
    loadedRules({ url, signal: context.signal }),
    /its response is partial .* is away/,
  );
});
