/** Bytes that no gRPC library sends, headers, and streams that only the newest etcd has. */
import assert from "node:assert/strict";
import { type RangeResponse, services, type WireErrorCode, wireErrors } from "@quorate/api";
import { connectRaw, frame, openRaw, rawOutcome } from "../../support/rpc/index.ts";
import { bytes, op, put, range, type RangeParts } from "./requests.ts";
import { compareStores, type Scenario } from "./scenario.ts";

const scenario = compareStores();
const { kv, lease, watch } = services;

/** Sends one message, or bytes that are none, without a gRPC library. */
async function raw(s: Scenario, path: string, message: Uint8Array): Promise<readonly unknown[]> {
  const session = await connectRaw(s.store.member.clientPort);
  try {
    const stream = openRaw(session, path, {});
    const outcome = rawOutcome(stream);
    stream.end(frame(Buffer.from(message)));
    const { httpStatus, grpcStatus, grpcMessage, body } = await outcome;
    return [httpStatus, grpcStatus, grpcMessage ?? "", body.length > 5];
  } finally {
    session.destroy();
  }
}

scenario("Methods that nobody knows, and messages too large for the transport", async (s) => {
  for (const path of ["KV/Nothing", "Nothing/Range", "KV/", "KV/range"]) {
    s.note(path, await raw(s, `/etcdserverpb.${path}`, Buffer.alloc(0)));
  }
  const large = kv.put.encodeRequest(put(s.key("a"), "v".repeat(2_097_152)));
  for (const message of [kv.range.encodeRequest(range(s.key("a"))), Buffer.alloc(0)]) {
    s.note("range", await raw(s, kv.range.path, message));
  }
  s.note("large", await raw(s, kv.put.path, large));
  await s.only37("etcd 3.4 calls a path without a method RESOURCE_EXHAUSTED", async () => {
    for (const path of ["/nothing", "/"]) {
      assert.equal((await raw(s, path, Buffer.alloc(0)))[1], "12");
    }
  });
});

scenario("A message that is none is refused, and the connection goes on", async (s) => {
  const broken = ["0a", "0a0561", "ff".repeat(11), "18", "0001", "0f", "0affffffff0f"];
  for (const hex of broken) {
    const call = async () => await s.callBytes(kv.range, Buffer.from(hex, "hex"));
    const { code, message } = await s.quietly(call);
    // What follows is the protocol library's own wording.
    s.note(hex, [code, message.startsWith("grpc: error unmarshalling request: ")]);
  }
  for (const method of [watch.watch, lease.leaseKeepAlive]) {
    const stream = s.stream(method);
    stream.send(Buffer.from("0a0561", "hex"));
    s.note(method.path, [await stream.next(), (await stream.end()).code]);
  }
  for (const method of [kv.range, kv.put, kv.deleteRange, kv.txn, lease.leaseRevoke] as const) {
    await s.callBytes(method as typeof kv.range, Buffer.alloc(0));
  }
});

scenario("Fields that are unknown, repeated, of another type, or too large", async (s) => {
  await s.put("a", "1");
  const known = Buffer.from(kv.range.encodeRequest(range(s.key("a"))));
  const twice = Buffer.from(kv.range.encodeRequest({ key: bytes("other"), limit: 7 }));
  await s.callBytes(kv.range, Buffer.concat([twice, known]));
  // limit (3) as bytes, key (1) as a number, an unknown field of each wire type.
  const fields = ["1a0105", "0805", "7805", "790102030405060708", "7a0105", "7d01020304"];
  const numbers = [`${"ff".repeat(8)}7f`, `${"ff".repeat(9)}01`];
  for (const field of ["18", "20", "50", "58"]) {
    fields.push(...numbers.map((number) => field + number));
  }
  for (const field of fields) {
    const sent = Buffer.concat([known, Buffer.from(field, "hex")]);
    const { code, response } = await s.quietly(async () => await s.callBytes(kv.range, sent));
    s.note(field, [code, response?.count]);
  }
});

scenario("Headers that clients send", async (s) => {
  const key = range(s.key("a"));
  for (const headers of [
    ...[{ hasleader: "true" }, { hasleader: "false" }],
    ...[{ "client-api-version": "3.4" }, { "unknown-header": "x" }],
  ]) {
    await s.call(kv.range, key, { headers });
  }
  await s.only37("etcd 3.4 checks a token also while auth is off", async () => {
    for (const headers of [{ token: "anything" }, { authorization: "Bearer anything" }]) {
      s.succeeds(await s.call(kv.range, key, { headers }));
    }
  });
});

/** What RangeStream answers, which came with 3.7: its model is the Range of the same store. */
async function stream(
  s: Scenario,
  parts: RangeParts,
  key = s.key(""),
): Promise<{ readonly chunks: readonly RangeResponse[]; readonly end: unknown }> {
  const request = range(key, { end: s.endOf(""), ...parts });
  const reader = s.serverStream(kv.rangeStream, kv.rangeStream.encodeRequest(request));
  const chunks: RangeResponse[] = [];
  for (let message = await reader.next(); message !== undefined; message = await reader.next()) {
    const { rangeResponse } = kv.rangeStream.decodeResponse(message);
    assert.ok(rangeResponse);
    chunks.push(rangeResponse);
  }
  return { chunks, end: await reader.end() };
}

scenario("RangeStream: all chunks together are the answer of Range", async (s) => {
  await s.range("");
  await s.only37("it came with 3.7", async () => {
    for (const count of [0, 100, 100]) {
      const puts = Array.from({ length: count }, (_, key) => op.put(s.key(`${key}`), "v"));
      s.succeeds(await s.txn({ success: puts }));
      for (const parts of [
        ...[{}, { limit: 7 }, { limit: 25 }, { keysOnly: true }, { countOnly: true }],
        ...[{ serializable: true }, { revision: s.at(0) }, { sortOrder: 1 }],
        ...[1, 2, 3, 4].map((sortTarget) => ({ sortTarget })),
      ]) {
        const { chunks, end } = await stream(s, parts);
        assert.deepEqual(end, { code: 0, message: "" });
        const whole = s.succeeds(await s.all(parts));
        const kvs = chunks.flatMap((chunk) => chunk.kvs);
        assert.deepEqual({ ...chunks.at(-1), kvs }, whole);
      }
    }
    for (let key = 0; key < 10; key += 1) await s.put(`large${key}`, "v".repeat(500_000));
    assert.ok((await stream(s, {})).chunks.length > 2, "large values come in several chunks");
  });
});

const refusals: ReadonlyArray<readonly [RangeParts, WireErrorCode]> = [
  [{ sortOrder: 2 }, "range-stream-sort"],
  [{ sortOrder: 1, sortTarget: 1 }, "range-stream-sort"],
  [{ minModRevision: 1 }, "range-stream-filter"],
  [{ maxModRevision: 1 }, "range-stream-filter"],
  [{ minCreateRevision: 1 }, "range-stream-filter"],
  [{ maxCreateRevision: 1 }, "range-stream-filter"],
  [{ sortOrder: 9 }, "invalid-sort-option"],
  [{ revision: 1_000_000 }, "future-revision"],
];

scenario("RangeStream refuses what it cannot stream", async (s) => {
  await s.put("a", "1");
  await s.only37("it came with 3.7", async () => {
    for (const [parts, error] of refusals) {
      assert.deepEqual(await stream(s, parts), { chunks: [], end: wireErrors[error] });
    }
    assert.deepEqual((await stream(s, {}, "")).end, wireErrors["key-empty"]);
  });
});
