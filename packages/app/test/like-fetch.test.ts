/**
 * Runs each situation through `app.fetch` and through the global `fetch`, whose outcomes must be
 * the same.
 */
import assert from "node:assert/strict";
import { createHash } from "node:crypto";
import { once } from "node:events";
import { createServer, type RequestListener } from "node:http";
import type { AddressInfo } from "node:net";
import { Readable } from "node:stream";
import { text } from "node:stream/consumers";
import { after, test } from "node:test";
import { gzipSync } from "node:zlib";
import { join } from "@quorate/app";
import { freePorts } from "../../../test/support/free-port.ts";
import { startMemberInProcess } from "../../../test/support/member-in-process.ts";

const respond: RequestListener = (request, response) => {
  const { pathname, searchParams } = new URL(request.url ?? "", "http://any");
  const to = searchParams.get("to");
  const status = Number(pathname.slice(1));
  void text(request).then(
    (body) => {
      const { method, url, headers } = request;
      if (pathname === "/hang") return undefined;
      if (pathname === "/half") return response.write("half");
      if (pathname === "/loop") return response.writeHead(302, { location: "/loop" }).end();
      if (pathname === "/zip")
        return response.setHeader("content-encoding", "gzip").end(gzipSync("zip"));
      if (status > 0) return response.writeHead(status, to === null ? {} : { location: to }).end();
      const echo = JSON.stringify({ method, url, headers, body });
      return response.end(echo.replaceAll(/formdata-undici-\d+/g, "boundary"));
    },
    () => undefined,
  );
};
const server = createServer(respond);
const other = createServer(respond);
const [own, elsewhere] = await Promise.all(
  [server, other].map(async (each) => {
    await once(each.listen(0, "127.0.0.1"), "listening");
    return `http://127.0.0.1:${(each.address() as AddressInfo).port}`;
  }),
);
const dead = `http://127.0.0.1:${(await freePorts(1))[0]}`;
const member = await startMemberInProcess();
const settings = { endpoints: member.endpoint, deadlineMillis: 60_000, ttlSeconds: 600 };
const app = await join({ ...settings, service: "echo", server, calls: ["echo"] });
after(async () => {
  for (const each of [server, other]) each.close().closeAllConnections();
  await app.close({ deadlineMillis: 100 });
  await member[Symbol.asyncDispose]();
});

const post = (body: RequestInit["body"], more: RequestInit = {}): RequestInit => ({
  method: "POST",
  body: body ?? null,
  ...more,
});
const stream = () => post(new Blob(["a", "b"]).stream(), { duplex: "half" });
const secrets = { headers: { authorization: "Bearer t", cookie: "a=b", "x-own": "1" } };
function form(): FormData {
  const data = new FormData();
  data.set("file", new Blob(["text"]), "a.txt");
  return data;
}
function abortedSoon(reason?: unknown): RequestInit {
  const controller = new AbortController();
  server.once("request", () => controller.abort(reason));
  return { signal: controller.signal };
}

// prettier-ignore
const situations: Readonly<Record<string, readonly [path: string, init?: () => RequestInit]>> = {
  "a query and a fragment": ["/é?a=1&b=%20#c"],
  "HEAD": ["/", () => ({ method: "HEAD" })],
  "a method in small letters": ["/", () => ({ method: "delete" })],
  "no body": ["/", () => post(null)],
  "a text": ["/", () => post("é")],
  "bytes": ["/", () => post(Buffer.from("0123").subarray(1, 3))],
  "a blob": ["/", () => post(new Blob(["a"], { type: "a/b" }))],
  "parameters": ["/", () => post(new URLSearchParams({ a: "b c" }))],
  "a form": ["/", () => post(form())],
  "a web stream": ["/", stream],
  "a stream of Node": ["/", () => post(Readable.from([Buffer.from("a")]), { duplex: "half" })],
  "a GET with a body": ["/", () => ({ body: "a" })],
  "headers as pairs": ["/", () => ({ headers: [["a", "1"], ["A", "2"]] })],
  "an invalid header": ["/", () => ({ headers: { a: "\n1\n2" } })],
  "a referrer": ["/", () => ({ referrer: "http://from.test/page" })],
  "the right hash": ["/zip", () => ({ integrity: `sha256-${createHash("sha256").update("zip").digest("base64")}` })],
  "a wrong hash": ["/zip", () => ({ integrity: "sha256-AAAA" })],
  "a compressed response": ["/zip"],
  "404": ["/404"],
  "503": ["/503"],
  ...Object.fromEntries([301, 302, 303, 307, 308].flatMap((status) => [
    [`a GET and ${status}`, [`/${status}?to=/next`, () => secrets]],
    [`a POST and ${status}`, [`/${status}?to=/next`, () => post("a", secrets)]],
    [`a PUT and ${status}`, [`/${status}?to=/next`, () => post("a", { method: "PUT" })]],
    [`a stream and ${status}`, [`/${status}?to=/next`, stream]],
  ])),
  "a form and 307": ["/307?to=/next", () => post(new URLSearchParams({ a: "b" }))],
  "a redirect to another host": [`/307?to=${elsewhere}/next`, () => post("a", secrets)],
  "a redirect there and back": [`/302?to=${elsewhere}/302?to=${own}/next`, () => secrets],
  "a redirect to a dead address": [`/302?to=${dead}/`],
  "a redirect to a file": ["/302?to=file:///none"],
  "a redirect to no URL": ["/302?to=http://["],
  "a redirect without a location": ["/302"],
  "a redirect that loops": ["/loop"],
  "a manual redirect": ["/302?to=/next", () => ({ redirect: "manual" })],
  "a forbidden redirect": ["/302?to=/next", () => ({ redirect: "error" })],
  "an earlier abort": ["/", () => ({ signal: AbortSignal.abort() })],
  "an abort": ["/hang", abortedSoon],
  "an abort with a reason": ["/hang", () => abortedSoon(new RangeError("enough"))],
  "a timeout": ["/hang", () => ({ signal: AbortSignal.timeout(20) })],
  "a timeout in the body": ["/half", () => ({ signal: AbortSignal.timeout(20) })],
};

const inputs = {
  "a text": (send, url, init) => send(url, init),
  "a URL": (send, url, init) => send(new URL(url), init),
  "a Request": (send, url, init) => send(new Request(url, init)),
  "a clone": (send, url, init) =>
    send(new Request(url, init).clone(), { signal: init?.signal ?? null }),
  "a Request with options": (send, url, init) => send(new Request(url), init),
} satisfies Record<string, (send: typeof fetch, url: string, init?: RequestInit) => unknown>;

async function outcomeOf(send: () => Promise<Response>): Promise<object> {
  try {
    const response = await send();
    const { status, redirected, url, headers } = response;
    const location = headers.get("location");
    return { status, redirected, url, location, body: await response.text() };
  } catch (error) {
    const { name, message } = error as Error;
    return { name, message };
  }
}

for (const [name, [path, init]] of Object.entries(situations))
  test(`app.fetch treats ${name} as fetch does`, async () => {
    for (const [input, call] of Object.entries(inputs))
      assert.deepEqual(
        { input, ...(await outcomeOf(() => call(app.fetch, `http://echo${path}`, init?.()))) },
        { input, ...(await outcomeOf(() => call(fetch, `${own}${path}`, init?.()))) },
      );
  });
