/** Messages that are read or written without the generated codec must be equal to its results. */
import assert from "node:assert/strict";
import { test } from "node:test";
import {
  decodeLeaseKeepAliveRequest,
  decodeRangeRequest,
  decodeRangeResponse,
  decodeWatchResponse,
  encodeDeleteRangeResponse,
  encodeEvent,
  encodeKeyValue,
  encodeLeaseKeepAliveRequest,
  encodeLeaseKeepAliveResponse,
  encodePutResponse,
  encodeRangeRequest,
  encodeRangeResponse,
  encodeTxnResponse,
} from "@quorate/api";
import { toRevision, type WatchBatch } from "@quorate/mvcc";
import {
  highOfId,
  idOfHalves,
  lowOfId,
  toDeleteRangeResponse,
  toPutResponse,
  toTxnResponse,
  type AppliedDeleteRange,
  type AppliedOperation,
  type AppliedPut,
  type AppliedTxn,
} from "@quorate/state-machine";
import { fc } from "../../../test/support/property.ts";
import { LeaseRenewal } from "../../member/src/leases/lease-renewal.ts";
import { HeaderEncoder } from "../src/services/header.ts";
import { composeRenewals, RenewalReader } from "../src/services/lease/lease-renewal-codec.ts";
import { composePointResponse, composeRangeResponse } from "../src/services/kv/range-response.ts";
import { readPointRequest } from "../src/services/kv/range-request.ts";
import { composeWatchResponse, splitEvents } from "../src/services/watch/watch-response.ts";
import { WatchIds } from "../src/services/watch/watch-ids.ts";
import { encodeIdField, WatchMessages } from "../src/services/watch/watch-messages.ts";
import {
  composeDeleteRangeResponse,
  composePutResponse,
  composeTxnResponse,
} from "../src/services/kv/write-response.ts";

const ids = { clusterId: 2n ** 64n - 1n, memberId: 2n ** 63n + 5n };
const headers = new HeaderEncoder(ids);
const seed = 1;

const anyRevision = fc.oneof(fc.nat(300), fc.integer({ min: 1, max: Number.MAX_SAFE_INTEGER }));
const anyTerm = fc.integer({ min: 0, max: 100_000 });
const anyId = fc.oneof(
  fc.bigInt({ min: -(2n ** 63n), max: 2n ** 63n - 1n }),
  // Around each length of a varint, and of a half.
  fc
    .tuple(fc.integer({ min: 0, max: 63 }), fc.bigInt({ min: -2n, max: 2n }))
    .map(([bits, more]) => BigInt.asIntN(64, 2n ** BigInt(bits) + more)),
);
const anyKeyValue = fc.record({
  key: fc.uint8Array({ maxLength: 50 }),
  createRevision: anyRevision,
  modRevision: anyRevision,
  version: fc.nat(),
  // Long values are not copied into the answer.
  value: fc.constantFrom(0, 1, 200, 16_000, 17_000, 70_000).map((size) => Buffer.alloc(size, 7)),
  lease: anyId,
});
const anyPair = anyKeyValue.map(encodeKeyValue);
const anyPut: fc.Arbitrary<AppliedPut> = fc.record({
  kind: fc.constant("put" as const),
  revision: anyRevision,
  prevKv: fc.option(anyPair, { nil: undefined }),
});
const anyDeletion: fc.Arbitrary<AppliedDeleteRange> = fc.record({
  kind: fc.constant("delete-range" as const),
  revision: anyRevision,
  deleted: fc.nat(300),
  prevKvs: fc.array(anyPair, { maxLength: 3 }),
});
const anyRange = fc.record({
  kind: fc.constant("range" as const),
  result: fc.record({
    revision: anyRevision.map(toRevision),
    kvs: fc.array(anyPair, { maxLength: 3 }),
    more: fc.boolean(),
    count: fc.nat(100_000),
  }),
});
const { txn: anyTxn } = fc.letrec<{ txn: AppliedTxn; operation: AppliedOperation }>((tie) => ({
  operation: fc.oneof({ depthSize: "small" }, anyPut, anyDeletion, anyRange, tie("txn")),
  txn: fc.record({
    kind: fc.constant("txn" as const),
    revision: anyRevision,
    succeeded: fc.boolean(),
    isCut: fc.constant(false),
    operations: fc.array(tie("operation"), { maxLength: 4 }),
  }),
}));

function assertSame(actual: Uint8Array, expected: Uint8Array): void {
  assert.equal(Buffer.compare(actual, expected), 0, Buffer.from(actual).toString("hex"));
}

test("responses to writes equal those of the codec, including nested transactions", async () => {
  await fc.assert(
    fc.property(anyPut, anyDeletion, anyTxn, anyTerm, (put, deletion, txn, raftTerm) => {
      const headerOf = ({ revision }: { revision: number }) => ({ ...ids, revision, raftTerm });
      assertSame(
        composePutResponse(headers, put, raftTerm),
        encodePutResponse({ ...toPutResponse(put), header: headerOf(put) }),
      );
      assertSame(
        composeDeleteRangeResponse(headers, deletion, raftTerm),
        encodeDeleteRangeResponse({
          ...toDeleteRangeResponse(deletion),
          header: headerOf(deletion),
        }),
      );
      assertSame(
        composeTxnResponse(headers, txn, raftTerm),
        encodeTxnResponse({ ...toTxnResponse(txn), header: headerOf(txn) }),
      );
    }),
    { seed, numRuns: 200 },
  );
});

test("responses to ranges equal those of the codec, for one key and for many", async () => {
  await fc.assert(
    fc.property(anyRevision, anyTerm, fc.array(anyKeyValue), fc.boolean(), (...args) => {
      const [revision, raftTerm, kvs, more] = args;
      const header = { ...ids, revision, raftTerm };
      const count = kvs.length;
      const rows = kvs.map(encodeKeyValue);
      const answer = composeRangeResponse(headers, { header, kvs: rows, more, count });
      assertSame(Buffer.concat(answer), encodeRangeResponse({ header, kvs, more, count }));
      const point = composePointResponse(headers.field(revision, raftTerm), rows[0]);
      // The fields of an answer with a long row come in another order.
      const ordered = encodeRangeResponse(decodeRangeResponse(Buffer.concat(point)));
      const one = { header, kvs: kvs.slice(0, 1), count: Math.min(1, count) };
      assertSame(ordered, encodeRangeResponse(one));
    }),
    { seed, numRuns: 100 },
  );
});

test("readPointRequest accepts exactly the requests for one key at the current revision", async () => {
  const request = fc.record(
    {
      ...{ key: fc.uint8Array({ maxLength: 300 }), rangeEnd: fc.uint8Array({ maxLength: 2 }) },
      ...{ limit: fc.nat(2), revision: fc.nat(2), sortOrder: fc.nat(2), maxModRevision: fc.nat(2) },
      ...{ serializable: fc.boolean(), keysOnly: fc.boolean(), countOnly: fc.boolean() },
    },
    { requiredKeys: ["key"] },
  );
  const damaged = fc.uint8Array({ maxLength: 12 }).map((tail) => Uint8Array.from([0x0a, ...tail]));
  await fc.assert(
    fc.property(fc.oneof(request.map(encodeRangeRequest), damaged), (bytes) => {
      const found = { keyBegin: 0, keyEnd: 0, isSerializable: false };
      const isPoint = readPointRequest(bytes, found);
      if (isPoint) {
        const { key, serializable, ...rest } = decodeRangeRequest(bytes);
        assertSame(bytes.subarray(found.keyBegin, found.keyEnd), key);
        assert.equal(found.isSerializable, serializable);
        const { rangeEnd, ...numbers } = rest;
        assert.ok(rangeEnd.length === 0 && Object.values(numbers).every((each) => !each));
      } else if (bytes.length > 2) {
        // What the codec itself writes for one key is never passed over.
        let plain: Uint8Array | undefined;
        try {
          const { key, serializable } = decodeRangeRequest(bytes);
          if (key.length > 0) plain = encodeRangeRequest({ key, serializable });
        } catch {
          // It cannot be decoded at all.
        }
        assert.ok(plain === undefined || Buffer.compare(plain, bytes) !== 0);
      }
    }),
    { seed, numRuns: 2_000 },
  );
});

test("responses to watches decode to their fields", async () => {
  await fc.assert(
    fc.property(anyId, anyRevision, (id, revision) => {
      const event = encodeEvent({ kv: { key: Buffer.from("k"), modRevision: revision } });
      const chunks = composeWatchResponse(headers, {
        ...{ id, revision, raftTerm: 2, isCreated: true, isCanceled: true, isFragment: true },
        ...{ compactRevision: revision, cancelReason: "gone", events: [event, event] },
      });
      const { header, events, ...rest } = decodeWatchResponse(Buffer.concat(chunks));
      assert.deepEqual(header, { ...ids, revision, raftTerm: 2 });
      assert.equal(events.length, 2);
      assert.deepEqual(rest, {
        ...{ watchId: id, created: true, canceled: true, fragment: true },
        ...{ compactRevision: revision, cancelReason: "gone" },
      });
    }),
    { seed },
  );
});

test("splitEvents keeps order and gives each part at least one event", () => {
  const events = [10, 300, 5, 5, 5].map((length) => new Uint8Array(length));
  const lengths = splitEvents(events, 20).map((part) => part.map(({ length }) => length));
  assert.deepEqual(lengths, [[10], [300], [5, 5], [5]]);
});

test("WatchIds chooses 0, 1, 2 …, skips ids in use, and refuses a requested one that is in use", () => {
  const watchIds = new WatchIds();
  const take = (wanted: bigint): bigint | undefined => {
    const id = watchIds.choose(wanted);
    if (id !== undefined) watchIds.use(id, Number(id & 0xffn), wanted !== 0n);
    return id;
  };
  const taken = [0n, 2n, 0n, 0n, 2n, -7n, 0n].map(take);
  assert.deepEqual(taken, [0n, 2n, 1n, 3n, undefined, -7n, 4n]);
  assert.deepEqual([watchIds.release(2n), watchIds.release(2n)], [2, undefined]);
  assert.equal(take(2n), 2n);
});

function batchOf(revision: number, events: readonly Uint8Array[]): WatchBatch {
  const sizeBytes = events.reduce((sum, event) => sum + event.length, 0);
  return { revision: toRevision(revision), events, sizeBytes };
}

test("WatchMessages encodes the same as composeWatchResponse, in any order of calls", async () => {
  const events = fc.array(fc.uint8Array({ minLength: 1, maxLength: 400 }), { minLength: 1 });
  const batch = fc.tuple(fc.integer({ min: 1, max: 2 ** 40 }), events);
  const step = fc.tuple(fc.nat(2), fc.integer({ min: 1, max: 2 }), anyId);
  await fc.assert(
    fc.property(fc.tuple(batch, batch, batch), fc.array(step), (made, steps) => {
      const batches = made.map(([revision, each]) => batchOf(revision, each));
      const messages = new WatchMessages(headers);
      for (const [index, raftTerm, id] of steps) {
        const chosen = batches[index] ?? assert.fail();
        assertSame(
          Buffer.concat(messages.compose(chosen, raftTerm, encodeIdField(id))),
          Buffer.concat(composeWatchResponse(headers, { ...chosen, id, raftTerm })),
        );
      }
    }),
    { seed },
  );
});

test("WatchMessages encodes events once for all watchers", () => {
  const messages = new WatchMessages(headers);
  const batch = batchOf(5, [Buffer.alloc(100, "e")]);
  const [first, second] = [0n, 1n].map((id) => messages.compose(batch, 1, encodeIdField(id)));
  assert.equal(first?.at(-1), second?.at(-1));
});

/** The id in a request, or the error. */
function outcome(read: () => bigint): string {
  try {
    return String(read());
  } catch (error) {
    return String(error);
  }
}

test("RenewalReader reads every request as the codec does, even malformed ones", async () => {
  const reader = new RenewalReader();
  const check = (bytes: Uint8Array): void => {
    const read = outcome(() => {
      reader.read(bytes);
      return idOfHalves(reader.idHigh, reader.idLow);
    });
    const expected = outcome(() => decodeLeaseKeepAliveRequest(bytes).id);
    assert.equal(read, expected, Buffer.from(bytes).toString("hex"));
  };
  const cases = {
    "no field": "",
    "a varint that is cut": "08ffff",
    "a long zero": "08808000",
    "ten bytes with too high a number": "08ffffffffffffffffff7f",
    "eleven bytes": "08ffffffffffffffffffff01",
    "the field twice": "08050806",
    "the field behind an unknown one": "10010807",
    "an unknown field of bytes": "08071a03616263",
    "another type": "0a0108",
    "field number 0": "0005",
  };
  for (const hex of Object.values(cases)) check(Buffer.from(hex, "hex"));
  const byte = fc.oneof(fc.constantFrom(0x08, 0x80, 0x00, 0xff, 0x7f), fc.nat(255));
  const bytes = fc.array(byte, { maxLength: 14, size: "max" });
  await fc.assert(
    fc.property(anyId, bytes, (id, each) => {
      check(encodeLeaseKeepAliveRequest({ id }));
      check(Uint8Array.from([0x08, ...each]));
    }),
    { seed, numRuns: 2_000 },
  );
});

test("composeRenewals encodes and frames all responses in order, as the codec does", async () => {
  const answer = fc.record({
    id: anyId,
    ttl: fc.oneof(fc.nat(300), fc.nat(9_000_000_000)),
    revision: anyRevision,
  });
  const owner = { handleRenewed: (): void => undefined };
  await fc.assert(
    fc.property(fc.array(answer, { minLength: 1 }), fc.nat(), anyTerm, (answers, from, term) => {
      const renewals = answers.map(({ id, ttl, revision }) => {
        const renewal = new LeaseRenewal(highOfId(id), lowOfId(id), revision, owner);
        renewal.finish(ttl);
        return renewal;
      });
      const begin = from % renewals.length;
      const expected = answers.slice(begin).map(({ id, ttl, revision }) => {
        const header = { ...ids, revision, raftTerm: term };
        const message = encodeLeaseKeepAliveResponse({ header, id, ttl });
        return Buffer.concat([Buffer.of(0, 0, 0, 0, message.length), message]);
      });
      const range = { begin, end: renewals.length };
      assertSame(composeRenewals(headers, term, renewals, range), Buffer.concat(expected));
    }),
    { seed, numRuns: 500 },
  );
});

test("a point response copies a row that the store may have only lent", () => {
  const row = new Uint8Array(8 * 1024).fill(1);
  const chunks = composePointResponse(new Uint8Array(0), row);
  const before = Buffer.concat(chunks);
  row.fill(2);
  assert.ok(before.equals(Buffer.concat(chunks)));
});
