/** In a container of 512 MiB, no single request ends a member, and what fits is served. */
import assert from "node:assert/strict";
import { type ClientHttp2Session, connect, constants } from "node:http2";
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

/** Discards the response. @returns "ok" at its end or after `enoughBytes`; else the error. */
function callAt<Request>(
  session: ClientHttp2Session,
  method: { readonly path: string; readonly encodeRequest: (request: Request) => Uint8Array },
  request: NoInfer<Request>,
  enoughBytes = Infinity,
): Promise<string> {
  const headers = { ":method": "POST", "content-type": "application/grpc", te: "trailers" };
  const stream = session.request({ ...headers, ":path": method.path });
  return new Promise<string>((resolve) => {
    const message = Buffer.concat([Buffer.alloc(5), method.encodeRequest(request)]);
    message.writeUInt32BE(message.length - 5, 1);
    stream.end(message);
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
