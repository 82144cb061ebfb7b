import assert from "node:assert/strict";
import { once } from "node:events";
import { createServer as createHttpServer, type RequestListener } from "node:http";
import { type AddressInfo, createServer, type Socket } from "node:net";
import { text } from "node:stream/consumers";
import { test, type TestContext } from "node:test";
import { proxyFor, type Reach, reachProblem, send, unusedProxyWarning } from "../src/index.ts";
import { signIn } from "../src/client/sign-in.ts";

const store = new URL("https://eu.store.example/push");

test("proxyFor leaves out the hosts of no-proxy", () => {
  const cases = [
    [
      "https://eu.store.example",
      "* store.example .store.example *.example EU.store.example:443",
      "tore.example store.example:80 10.0.0.0/8",
    ],
    [
      "http://10.1.2.3:9090",
      "10.1.2.3 10.0.0.0/8 10.1.2.3:9090",
      "2.3 10.2.0.0/16 10.0.0.0/99 ::/0",
    ],
    ["http://[fd00::1]", "fd00::1 [fd00::1]:80 fd00::/8", "fd00::2 [fd00::1]:81"],
  ] as const;
  for (const [url, direct, others] of cases) {
    for (const entry of `${direct} ${others}`.split(" ")) {
      const proxy = proxyFor(new URL(url), { proxyUrl: "http://proxy:3128", noProxy: [entry] });
      assert.equal(proxy === undefined, direct.split(" ").includes(entry), `${url} ${entry}`);
    }
  }
});

test("the proxy variables are obeyed on request, and otherwise get a warning", () => {
  const environment = {
    https_proxy: "u:secret@secure:1",
    HTTP_PROXY: "http://plain:2",
    NO_PROXY: "own",
  };
  const hosts = ["https://a", "http://a", "https://own", "http://127.0.0.1"].map(
    (each) => new URL(each),
  );
  const obeying = { environment, proxyFromEnvironment: true };
  assert.deepEqual(
    hosts.map((url) => [
      proxyFor(url, obeying)?.host,
      unusedProxyWarning(url, { environment })?.split(" ")[0],
    ]),
    [
      ["secure:1", "https_proxy"],
      ["plain:2", "HTTP_PROXY"],
      [undefined, undefined],
      [undefined, undefined],
    ],
  );
  assert.equal(proxyFor(store, { environment }), undefined);
  assert.equal(unusedProxyWarning(store, obeying), undefined);
  assert.doesNotMatch(unusedProxyWarning(store, { environment }) ?? "secret", /secret/);
});

test("reachProblem says what is expected", () => {
  const oauth2 = { tokenUrl: "https://issuer", clientId: "a", clientSecret: "b" };
  const cases: readonly (readonly [Reach, RegExp])[] = [
    [{ proxyUrl: "socks5://u:secret@proxy" }, /^proxy-url is no HTTP proxy, [^@]*$/],
    [
      { proxyFromEnvironment: true, environment: { HTTPS_PROXY: "socks5://p" } },
      /^HTTPS_PROXY is no/,
    ],
    [{ proxyUrl: "http://proxy", proxyFromEnvironment: true }, /only one/],
    [{ sigv4: { region: "" } }, /sigv4-region/],
    [{ sigv4: { region: "eu-west-1" }, oauth2 }, /only one kind/],
    [{ oauth2: { ...oauth2, tokenUrl: "issuer" } }, /oauth2-token-url/],
    [{ oauth2: { ...oauth2, clientSecretFile: "file" } }, /either/],
  ];
  for (const [reach, expected] of cases) assert.match(reachProblem(store, reach) ?? "", expected);
  assert.equal(reachProblem(store, { oauth2 }), undefined);
});

test("a request that is given up leaves a proxy which never responds", async (context) => {
  const proxy = createServer().listen(0, "127.0.0.1");
  context.after(() => proxy.close());
  await once(proxy, "listening");
  const reach = { proxyUrl: `http://127.0.0.1:${(proxy.address() as AddressInfo).port}` };
  const stop = new AbortController();
  const failed = assert.rejects(send({ url: store, reach, signal: stop.signal }), /was cancelled/);
  const [socket] = (await once(proxy, "connection")) as [Socket];
  await once(socket, "data");
  stop.abort();
  await Promise.all([failed, once(socket, "close")]);
});

test("a token outlasts an outage of its issuer, until it expires", async (context) => {
  let isDown = false;
  // This issuer takes the secret only in the body, and echoes it when it fails.
  const issuer = createHttpServer((incoming, response) => {
    void text(incoming).then((body) => {
      response.statusCode = isDown ? 503 : body.includes("client_secret=hunter22") ? 200 : 401;
      response.end(JSON.stringify({ access_token: "t", expires_in: "100", error: "hunter22" }));
    });
  }).listen(0, "127.0.0.1");
  context.after(() => issuer.close());
  await once(issuer, "listening");
  const tokenUrl = `http://127.0.0.1:${(issuer.address() as AddressInfo).port}`;
  const reach = { oauth2: { tokenUrl, clientId: "a", clientSecret: "hunter22" } };
  let nowMillis = 0;
  const message = { method: "GET", url: store, headers: {}, body: undefined };
  const at = async (millis: number): Promise<unknown> => {
    nowMillis = millis;
    return (await signIn(reach, message, context.signal, () => nowMillis))?.headers[
      "authorization"
    ];
  };
  assert.equal(await at(0), "Bearer t");
  isDown = true;
  const renewing = once(issuer, "request");
  assert.equal(await at(60_000), "Bearer t");
  await renewing;
  await assert.rejects(at(100_000), /: it responds with 503$/);
});

async function serve(context: TestContext, listener: RequestListener): Promise<URL> {
  const server = createHttpServer(listener).listen(0, "127.0.0.1");
  context.after(() => server.close().closeAllConnections());
  await once(server, "listening");
  return new URL(`http://127.0.0.1:${(server.address() as AddressInfo).port}`);
}

test("an issuer may respond with a form, and with 201", async (context) => {
  const { href: tokenUrl } = await serve(context, (_, response) =>
    response.writeHead(201).end("access_token=a%2Bb&expires_in=60\n"),
  );
  const url = await serve(context, ({ headers }, response) => response.end(headers.authorization));
  const { body } = await send({ url, reach: { oauth2: { tokenUrl, clientId: "a" } } });
  assert.equal(await text(body), "Bearer a+b");
});

test("send retries as the server asks, and only if the caller allows it", async (context) => {
  const script = ["429:1", "429:1", "reset", "503", "200", "429:3600", "500", "404"];
  const url = await serve(context, ({ socket }, response) => {
    const [status, seconds] = script.shift()?.split(":") ?? [];
    if (status === "reset") socket.destroy();
    else response.writeHead(Number(status), seconds ? { "retry-after": seconds } : {}).end();
  });
  const waits: number[] = [];
  const request = {
    url,
    agent: false as const,
    onRetry: (_: string, ms: number) => waits.push(ms),
  };
  assert.equal((await send({ url, agent: false })).status, 429);
  assert.equal((await send(request)).status, 200);
  assert.equal((await send(request)).status, 429, "an hour is too long to wait");
  assert.equal((await send(request)).status, 404);
  assert.deepEqual(waits, [1_000, 500, 1_000, 250]);
});

test("a redirect to another origin does not get the credentials", async (context) => {
  const other = await serve(context, ({ headers }, response) =>
    response.end(headers.authorization),
  );
  const url = await serve(context, (_, response) =>
    response.writeHead(302, { location: other.href }).end(),
  );
  const headers = { authorization: "Bearer secret" };
  const { status, body } = await send({ url, headers, followsRedirects: true });
  assert.deepEqual([status, await text(body)], [200, ""]);
});
