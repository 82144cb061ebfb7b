import assert from "node:assert/strict";
import { test } from "node:test";
import { DecodeError, decodePutRequest, encodePutRequest } from "@quorate/api";
import { keyFromBytes } from "@quorate/mvcc";
import {
  checkBatch,
  decodeBatch,
  encodeBatch,
  firstSequence,
  joinBatches,
  MalformedBatchError,
  PutCommand,
  maxRequestOverheadBytes,
  type ProposedRequest,
  type RequestKind,
} from "@quorate/state-machine";
import { fc } from "../../../test/support/property.ts";

const kinds: readonly RequestKind[] = [
  "put",
  "delete-range",
  "txn",
  "compact",
  "lease-grant",
  "lease-revoke",
  "lease-expire",
  "lease-checkpoint",
  "alarm",
  "member-attributes",
  "cluster-version",
];

const put = (sequence: number, text = "x"): ProposedRequest => ({
  sequence,
  kind: "put",
  authRevision: 0,
  bytes: Buffer.from(text),
});

test("decodeBatch gives back what encodeBatch and joinBatches were given", () => {
  const lists = [7n, 2n ** 64n - 1n].map((member) => ({
    member,
    requests: kinds.map((kind, index) => ({
      kind,
      sequence: firstSequence(member) + 300 * index,
      authRevision: Number.MAX_SAFE_INTEGER,
      bytes: new Uint8Array(index * 40).fill(index),
    })),
  }));
  const joined = joinBatches(lists.map(({ member, requests }) => encodeBatch(member, requests)));
  const decoded = decodeBatch(joined);
  assert.deepEqual(
    decoded.map((request) => ({ ...request, bytes: Uint8Array.from(request.bytes) })),
    lists.flatMap(({ member, requests }) => requests.map((request) => ({ member, ...request }))),
  );
  assert.equal(decoded[0]?.bytes.buffer, joined.buffer, "views into the entry, not copies");
  assert.deepEqual(decodeBatch(new Uint8Array(0)), [], "the entry of a new leader");
  assert.equal(joinBatches([joined]), joined, "a lone batch is not copied");
});

test("a request adds few bytes beside its own", () => {
  const one = encodeBatch(1n, [put(2 ** 52)]).length;
  const two = encodeBatch(1n, [put(2 ** 52), put(2 ** 52 + 1)]).length;
  assert.ok(two - one - 1 <= maxRequestOverheadBytes);
});

test("encodeBatch refuses an empty batch and sequences out of order", () => {
  assert.throws(() => encodeBatch(1n, []), /no requests/);
  assert.throws(() => encodeBatch(1n, [put(2), put(2)]), /not ascending/);
});

test("C34: a batch that is cut, of another version or of unknown kinds is refused", () => {
  const data = encodeBatch(7n, [put(5, "first"), put(9, "second")]);
  for (let length = 1; length < data.length; length += 1) {
    assert.throws(() => decodeBatch(data.subarray(0, length)), MalformedBatchError);
    assert.throws(() => checkBatch(data.subarray(0, length)), MalformedBatchError);
  }
  assert.throws(() => decodeBatch(data.with(0, 2)), /version is 2, expected 1/);
  assert.throws(() => decodeBatch(data.with(12, 200)), /unknown request kind 200/);
});

/** What is read of the bytes, or the message of the typed error that refuses them. */
function outcomeOf(read: () => unknown, expected: new (...given: never[]) => Error): unknown {
  try {
    return read();
  } catch (error) {
    assert.ok(error instanceof expected, String(error));
    return error.message;
  }
}

test("C34: damaged bytes are a batch or refused, by checkBatch as by decodeBatch", async () => {
  const data = encodeBatch(7n, [put(5, "first"), put(9, "second")]);
  const damaged = fc.tuple(fc.nat(data.length - 1), fc.nat(255), fc.uint8Array({ maxLength: 9 }));
  await fc.assert(
    fc.property(damaged, ([position, byte, tail]) => {
      const bytes = Buffer.concat([data.with(position, byte), tail]);
      const decoded = outcomeOf(() => decodeBatch(bytes), MalformedBatchError);
      const checked = outcomeOf(() => checkBatch(bytes), MalformedBatchError);
      assert.equal(checked, typeof decoded === "string" ? decoded : undefined);
    }),
    { numRuns: 1_000, seed: 1 },
  );
});

test("P8: PutCommand reads and refuses the same bytes as the codec", async () => {
  const viaCommand = (bytes: Uint8Array): unknown => {
    const command = new PutCommand(bytes);
    const { key, value, lease, prevKv, ignoreValue, ignoreLease } = command;
    assert.deepEqual([command.keyLength, command.valueLength], [key.length, value.length]);
    return { key, value, lease, prevKv, ignoreValue, ignoreLease };
  };
  const viaCodec = (bytes: Uint8Array): unknown => {
    const { key, value, ...rest } = decodePutRequest(bytes);
    return { key: keyFromBytes(key), value, ...rest };
  };
  const wholePut = fc
    .record({
      key: fc.uint8Array({ maxLength: 300 }),
      value: fc.constantFrom(0, 127, 128, 16_384).map((size) => new Uint8Array(size).fill(9)),
      lease: fc.bigInt({ min: -(2n ** 63n), max: 2n ** 63n - 1n }),
      ignoreLease: fc.boolean(),
    })
    .map((message) => [...encodePutRequest(message)]);
  const field = fc.constantFrom(
    ...["0a00", "0a0141", "1200", "120142", "0a810043", "1801", "18ff01", "2001", "2801", "3001"],
    ...["3801", "0a0501", "0a80808000", "0aff", "128280000102", "0b", "0a"],
  );
  const anyBytes = fc.oneof(
    wholePut,
    fc.array(field, { maxLength: 5 }).map((fields) => [...Buffer.from(fields.join(""), "hex")]),
    fc.array(fc.nat(255), { maxLength: 12 }),
  );
  await fc.assert(
    fc.property(anyBytes, (values) => {
      // Somewhere in a larger array, as requests come from a socket.
      const bytes = Uint8Array.from([1, 2, 3, ...values, 0x12, 0x12]).subarray(3, -2);
      assert.deepEqual(
        outcomeOf(() => viaCommand(bytes), DecodeError),
        outcomeOf(() => viaCodec(bytes), DecodeError),
      );
    }),
    { numRuns: 1_500, seed: 1 },
  );
});
