/**
 * In a container of 512 MiB, no single request ends a member, and what fits is served. In one of
 * 256 MiB, no number of lists does.
 */
import assert from "node:assert/strict";
import { once } from "node:events";
import { type ClientHttp2Session, connect, constants } from "node:http2";
import { createConnection } from "node:net";
import { test } from "node:test";
import { type RangeRequestInit, type RequestOpInit, services } from "@quorate/api";
import { ClusterProcesses } from "../support/cluster-processes.ts";
import { within } from "../support/deadline.ts";
import { MemoryCap } from "../support/memory-cap.ts";

const { kv, lease, maintenance, watch } = services;
const skip =
  process.platform === "linux" && process.getuid?.() === 0 ? false : "needs Linux and root";
const refused = /more than the \d+ MiB|too large for JSON/;
const ok = /^ok$/;
const either = RegExp(`${ok.source}|${refused.source}`);
const keyOf = (at: number): Buffer => Buffer.from(`/registry/pods/${String(at).padStart(9, "0")}`);
const first = (count: number) => ({ key: keyOf(0), rangeEnd: keyOf(count) });
const read = (value: RangeRequestInit): RequestOpInit => ({
  request: { case: "requestRange", value },
});

interface Method<Request> {
  readonly path: string;
  readonly encodeRequest: (request: Request) => Uint8Array;
}

function send<Request>(
  session: ClientHttp2Session,
  method: Method<Request>,
  request: NoInfer<Request>,
) {
  const headers = { ":method": "POST", "content-type": "application/grpc", te: "trailers" };
  const message = Buffer.concat([Buffer.alloc(5), method.encodeRequest(request)]);
  message.writeUInt32BE(message.length - 5, 1);
  return session.request({ ...headers, ":path": method.path }).end(message);
}

/** Discards the response. @returns "ok" at its end or after `enoughBytes`; else the error. */
function callAt<Request>(
  session: ClientHttp2Session,
  method: Method<Request>,
  request: NoInfer<Request>,
  enoughBytes = Infinity,
): Promise<string> {
  const stream = send(session, method, request);
  return new Promise<string>((resolve) => {
    const onStatus = (fields: Record<string, unknown>): void => {
      if (fields["grpc-status"] === "0") resolve("ok");
      else if ("grpc-status" in fields) resolve(decodeURIComponent(String(fields["grpc-message"])));
    };
    let bytes = 0;
    stream.on("response", onStatus).on("trailers", onStatus);
    stream.on("data", ({ length }: Buffer) => (bytes += length) >= enoughBytes && resolve("ok"));
    stream.on("error", (error) => resolve(String(error)));
    stream.on("close", () => resolve("the connection broke"));
  }).finally(() => stream.close(constants.NGHTTP2_CANCEL));
}

for (const [count, valueBytes] of [
  [500_000, 200],
  [600, 1_000_000],
  [120_000, 5_000],
] as const)
  test(`${count} values of ${valueBytes} bytes`, { skip }, async (context) => {
    using cap = new MemoryCap(512 * 2 ** 20);
    await using cluster = await ClusterProcesses.start(1, { wrapper: () => cap.wrapper });
    const member = cluster.member(0);
    const settings = { initialWindowSize: 2 ** 22 };
    // Its streams get the error too.
    const at = connect(`http://${member.endpoint}`, { settings }, () =>
      at.setLocalWindowSize(2 ** 22),
    ).on("error", () => undefined);
    const expect = async (
      what: string,
      wanted: RegExp,
      response: Promise<string>,
    ): Promise<void> => {
      const text = await within(300_000, what, response.catch(String));
      assert.match(text, wanted, `${what}: ${text}\n${member.log.slice(-10).join("\n")}`);
      context.diagnostic(`${what}: ${text}; holds ${Math.round(member.heldMebibytes)} MiB`);
    };
    const puts = (from: number, length: number, fields: object): RequestOpInit[] =>
      Array.from({ length }, (_, index) => ({
        request: { case: "requestPut", value: { key: keyOf(from + index), lease: 1n, ...fields } },
      }));
    const json = async (keys: number): Promise<string> => {
      const [key, rangeEnd] = [0, keys].map((each) => keyOf(each).toString("base64"));
      const body = JSON.stringify({ key, rangeEnd });
      const response = await fetch(`http://${member.endpoint}/v3/kv/range`, {
        method: "POST",
        body,
      });
      const text = await response.text();
      return response.ok ? "ok" : text;
    };
    const all = first(count);
    const watchFrom = (startRevision: number, enoughBytes: number): Promise<string> => {
      const value = { ...all, startRevision, prevKv: true };
      return callAt(
        at,
        watch.watch,
        { requestUnion: { case: "createRequest", value } },
        enoughBytes,
      );
    };
    const keysIn = (megabytes: number): number => (megabytes * 1e6) / valueBytes;
    const whole = count > keysIn(512) ? refused : either;

    await expect("grant", ok, callAt(at, lease.leaseGrant, { id: 1n, ttl: 10_000 }));
    const step = Math.min(125, keysIn(1));
    for (let from = 0; from < count; from += step) {
      const success = puts(from, step, { value: Buffer.alloc(valueBytes, from) });
      assert.equal(await callAt(at, kv.txn, { success }), "ok");
    }
    await expect("everything", whole, callAt(at, kv.range, all));
    for (const megabytes of [20, 100, 250]) {
      const part = first(keysIn(megabytes));
      const okUpTo = (most: number): RegExp => (megabytes <= most ? ok : either);
      await expect(`${megabytes} MB`, okUpTo(100), callAt(at, kv.range, part));
      await expect("in a transaction", okUpTo(20), callAt(at, kv.txn, { success: [read(part)] }));
      await expect("as JSON", either, json(keysIn(megabytes)));
      if (keysIn(megabytes) >= count) break;
    }
    for (const sortTarget of [3, 4] as const)
      await expect("sorted", whole, callAt(at, kv.range, { ...all, sortTarget, sortOrder: 2 }));
    const lists = Array.from({ length: 12 }, () => callAt(at, kv.range, first(keysIn(30))));
    for (const list of lists) await expect("one of many lists", ok, list);
    await expect("5 MB as JSON", ok, json(keysIn(5)));
    await expect(
      "20 MB in a transaction",
      ok,
      callAt(at, kv.txn, { success: [read(first(keysIn(20)))] }),
    );
    await expect("stream", ok, callAt(at, kv.rangeStream, all));
    await expect(
      "compare",
      ok,
      callAt(at, kv.txn, { compare: [{ ...all, target: 3, result: 3 }] }),
    );
    await expect("history", ok, watchFrom(1, count * valueBytes));
    await expect("lease's keys", either, callAt(at, lease.leaseTimeToLive, { id: 1n, keys: true }));
    await expect("snapshot", ok, callAt(at, maintenance.snapshot, {}));
    await expect("hash", ok, callAt(at, maintenance.hash, {}));
    await expect("hash of keys", ok, callAt(at, maintenance.hashKv, {}));
    await expect("defragment", ok, callAt(at, maintenance.defragment, {}));
    for (const fields of [{ ignoreValue: true }, { prevKv: true }])
      await expect("puts", either, callAt(at, kv.txn, { success: puts(0, 128, fields) }));
    // More than the response that confirms the watch.
    const live = watchFrom(0, 60);
    await expect("a page", ok, callAt(at, kv.range, { ...all, limit: 10 }));
    if (whole === refused)
      await expect("delete", refused, callAt(at, kv.deleteRange, { ...all, prevKv: true }));
    await expect("revoke", ok, callAt(at, lease.leaseRevoke, { id: 1n }));
    await expect("watch of the deletion", ok, live);
    await expect(
      "the same from history",
      ok,
      watchFrom(count / step + (valueBytes < 1e6 ? 4 : 3), 60),
    );
    await expect("a write", ok, callAt(at, kv.put, { key: keyOf(0) }));
    assert.equal((await member.stop()).signal, "SIGTERM");
  });

/** Asks over a connection of its own, and reads no more than the beginning of the response. */
type Stall = (
  endpoint: string,
  range: ReturnType<typeof first>,
  held: { destroy(): void }[],
) => unknown;

function stallOn<Request>(
  method: Method<Request>,
  toRequest: (range: RangeRequestInit) => NoInfer<Request>,
): Stall {
  return (endpoint, range, held) => {
    const session = connect(`http://${endpoint}`).on("error", () => undefined);
    held.push(session);
    const stream = send(session, method, toRequest(range)).on("error", () => undefined);
    return new Promise((resolve) => stream.on("response", resolve).on("close", resolve));
  };
}

const stalls: Readonly<Record<string, Stall>> = {
  ranges: stallOn(kv.range, (range) => range),
  "sorted ranges": stallOn(
    kv.range,
    (range) => ({ ...range, sortTarget: 4, sortOrder: 2 }) as const,
  ),
  streams: stallOn(kv.rangeStream, (range) => range),
  transactions: stallOn(kv.txn, (range) => ({ success: [read(range)] })),
  JSON: (endpoint, { key, rangeEnd }, held) => {
    const { hostname, port } = new URL(`http://${endpoint}`);
    const socket = createConnection(Number(port), hostname).on("error", () => undefined);
    held.push(socket);
    const body = JSON.stringify({
      key: key.toString("base64"),
      rangeEnd: rangeEnd.toString("base64"),
    });
    socket.write(`POST /v3/kv/range HTTP/1.1\r\nHost: ${endpoint}\r\n`);
    socket.write(`Content-Length: ${body.length}\r\n\r\n${body}`);
    return once(socket, "readable").catch(() => undefined);
  },
};

test(
  "lists that nobody reads end no member of 256 MiB, and fail no short list",
  { skip },
  async (context) => {
    using cap = new MemoryCap(256 * 2 ** 20);
    await using cluster = await ClusterProcesses.start(1, { wrapper: () => cap.wrapper });
    const member = cluster.member(0);
    const at = connect(`http://${member.endpoint}`).on("error", () => undefined);
    const keysPerMegabyte = 100;
    for (let from = 0; from < 300 * keysPerMegabyte; from += keysPerMegabyte) {
      const success = Array.from({ length: keysPerMegabyte }, (_, index): RequestOpInit => {
        const value = { key: keyOf(from + index), value: Buffer.alloc(10_000, from) };
        return { request: { case: "requestPut", value } };
      });
      assert.equal(await callAt(at, kv.txn, { success }), "ok");
    }
    const expect = async (what: string, keys: number): Promise<void> => {
      const text = await within(60_000, what, callAt(at, kv.range, first(keys)));
      assert.equal(text, "ok", `${what}: ${text}\n${member.log.slice(-10).join("\n")}`);
    };
    for (const [kind, stall] of Object.entries(stalls)) {
      for (const [megabytes, clients] of [
        [300, 2],
        [40, 20],
        [7, 60],
        [1, 300],
      ] as const) {
        const what = `${clients} ${kind} of ${megabytes} MB`;
        const held: { destroy(): void }[] = [];
        // The ranges differ, since equal ones would share their bytes.
        const asked = Array.from({ length: clients }, (_, client) => {
          const range = {
            key: keyOf(client),
            rangeEnd: keyOf(client + megabytes * keysPerMegabyte),
          };
          return stall(member.endpoint, range, held);
        });
        await within(300_000, what, Promise.all(asked));
        await expect(`a short list beside ${what}`, 10);
        context.diagnostic(`${what}: holds ${Math.round(member.heldMebibytes)} MiB`);
        for (const connection of held) connection.destroy();
      }
    }
    await expect("a long list afterwards", 20 * keysPerMegabyte);
    assert.equal((await member.stop()).signal, "SIGTERM");
  },
);
