/**
 * A server with shortcuts must send the same bytes as `node:http` alone, and have the same effects.
 */
import assert from "node:assert/strict";
import { createServer } from "node:http";
import { Duplex } from "node:stream";
import { test } from "node:test";
import { setImmediate as nextTurn } from "node:timers/promises";
import * as fc from "fast-check";
import { type Access, createRouter, guardOf, HttpError, PreparedResponse } from "@quorate/http";
import { readBody, route } from "@quorate/http";
import { damage, fuzz, fuzzDamage } from "../../../test/support/fuzz.ts";
import { addShortcut } from "../src/shortcut.ts";

const done = new PreparedResponse(200, { "X-Done": "yes" }, Buffer.from("done"));
const open: Access<string> = {
  name: "open",
  admit: (_request, serve) => serve("all"),
  everybody: () => "all",
};
const closed: Access<string> = {
  name: "closed",
  admit: () => Promise.reject(new HttpError(403, "No token")),
};

/** Sends chunks on one connection. A response to `/slow` waits for the last of them. */
async function exchange(chunks: readonly Uint8Array[], hasShortcut: boolean, isReading = true) {
  const effects: string[] = [];
  let received = "";
  let shortcutCount = 0;
  let release = (): void => undefined;
  const released = new Promise<void>((resolve) => (release = resolve));
  const beat = (path: string, query: URLSearchParams): void => {
    if (query.has("bad")) throw new HttpError(400, "Bad");
    effects.push(`${path} ${String(query)}`);
  };
  const routes = Object.entries({ "/beat/*": open, "/closed": closed }).map(([path, access]) =>
    route({
      ...{ methods: ["PUT"] as const, path, access, isPrepared: true },
      handle: (call) => (beat(call.path, call.query), done.send(call.response)),
      shortcut: (target) => {
        if (target.query.has("change")) return undefined;
        beat(target.path, target.query);
        shortcutCount += 1;
        return done;
      },
    }),
  );
  const slow = route({
    ...{ methods: "any" as const, path: "/slow", access: open, isPrepared: true },
    handle: ({ response }) => released.then(() => done.send(response)),
  });
  const body = route({
    ...{ methods: "any" as const, path: "/body", access: open, isPrepared: true },
    handle: async ({ request, response }) => {
      effects.push(String(await readBody(request, 1_000)));
      done.send(response);
    },
  });
  const guard = guardOf({ listenHost: "127.0.0.1" });
  const router = createRouter([{ routes: [...routes, slow, body] }], { guard });
  const server = createServer({ keepAliveTimeout: 600_000 }, router);
  if (hasShortcut) addShortcut(server, router.shortcut ?? assert.fail());
  const socket = new Duplex({
    read: () => undefined,
    write: (chunk: Buffer, _encoding, callback) => {
      received += chunk.toString("latin1");
      if (isReading || shortcutCount === 0) callback();
    },
  });
  server.emit("connection", socket);
  for (const chunk of chunks) {
    if (!socket.destroyed) socket.push(chunk);
    await nextTurn();
  }
  release();
  await nextTurn();
  const isOpen = socket.writable;
  socket.destroy();
  received = received.replaceAll(/Date: \w{3}, \d\d \w{3} \d{4} [\d:]{8} GMT/g, "Date");
  return { seen: { received, effects, isOpen }, shortcutCount };
}

const heartbeat = "PUT /beat/a HTTP/1.1\r\nHost: localhost\r\n\r\n";
const toBytes = (text: string): Buffer => Buffer.from(text, "latin1");
const mostly = <Value>(usual: Value, ...others: Value[]): fc.Arbitrary<Value> =>
  fc.oneof({ arbitrary: fc.constant(usual), weight: 6 }, fc.constantFrom(...others));

const headers = [
  ...["Content-Length: 0", "content-length: 00", "Content-Length: +0", "Content-Length: 3"],
  ...["Content-Length : 3", "Content-Length:", "Content-Length: ", "Transfer-Encoding: chunked"],
  ...["Connection: Keep-Alive", "Connection: close", "Connection: keep-alive, close"],
  ...["Proxy-Connection: close", "Connection: upgrade\r\nUpgrade: h2c", "Expect: 100-continue"],
  ...["Origin: http://other.example", "Origin: ", "Host: other.example", "Accept-Encoding: gzip"],
  ...[" folded", "A: b\nConnection: close", "A: \0", "A: \xe9", `A: ${"b".repeat(17_000)}`],
];
const request = fc
  .tuple(
    mostly("PUT", "GET", "HEAD", "OPTIONS", "CONNECT", "put", "\r\nPUT"),
    mostly(
      "/beat/a",
      "/beat/%2F?a=b+c",
      "/beat/a?bad",
      "/beat/a?change",
      "/closed",
      "/slow",
      "/body",
      "/",
      "http://a/beat/a",
      "/beat/a#b",
    ),
    mostly("HTTP/1.1", "HTTP/1.0", "HTTP/1.11", "HTTP/1.1 "),
    mostly(["Host: localhost"], [], ["Host: other.example"], ["Host: "], ["HOST: [::1]:1 "]),
    fc.oneof(fc.constant([]), fc.array(fc.constantFrom(...headers), { maxLength: 2 })),
  )
  .map(([method, url, version, host, more]) =>
    [`${method} ${url} ${version}`, ...host, ...more, "", ""].join("\r\n"),
  );
/** After each of these, what looks like a heartbeat is none. */
const beginnings = [
  `PUT /body HTTP/1.1\r\nHost: localhost\r\nContent-Length: ${heartbeat.length}\r\n\r\n`,
  `PUT /beat/a HTTP/1.1\r\nHost: localhost\r\nContent-Length: ${heartbeat.length + 1}\r\n\r\na`,
  `PUT /beat/a HTTP/1.1\r\nHost: localhost\r\nTransfer-Encoding: chunked\r\n\r\n${heartbeat.length.toString(16)}\r\n`,
  `${heartbeat}PUT /closed HTTP/1.1\r\nA: `,
  "OUT",
];
const piece = fc.oneof(
  { arbitrary: fc.constant([toBytes(heartbeat)]), weight: 6 },
  { arbitrary: request.map((text) => [toBytes(text)]), weight: 4 },
  fc.constantFrom(...beginnings).map((text) => [toBytes(text)]),
  fc.tuple(request, request).map((both) => [toBytes(both.join(""))]),
  fc
    .tuple(request, fc.nat(60))
    .map(([text, at]) => [text.slice(0, at), text.slice(at)].map(toBytes)),
  fc.tuple(request, fuzzDamage).map(([text, how]) => [damage(toBytes(text), how)]),
);

fuzz(
  "shortcuts change nothing that a client sees",
  { inputs: fc.array(piece, { maxLength: 6 }), runs: 400 },
  async (pieces) => {
    const chunks = [toBytes(heartbeat), ...pieces.flat(), toBytes(heartbeat)];
    assert.deepEqual((await exchange(chunks, true)).seen, (await exchange(chunks, false)).seen);
  },
);

test("a shortcut is taken from the second request on, also after a body that came apart", async () => {
  const chunks = [heartbeat, heartbeat, beginnings[0] ?? "", heartbeat, heartbeat].map(toBytes);
  assert.equal((await exchange(chunks, true)).shortcutCount, 2);
});

test("a client that does not read its responses gets no more shortcuts", async () => {
  const chunks = Array.from({ length: 5 }, () => toBytes(heartbeat));
  assert.equal((await exchange(chunks, true, false)).shortcutCount, 1);
});
