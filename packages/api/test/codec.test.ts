import assert from "node:assert/strict";
import { join } from "node:path";
import { describe, test } from "node:test";
import { fc } from "../../../test/support/property.ts";
import { testDataDirectory, type DataDrivenCommand } from "../../../test/support/platform/index.ts";
import {
  DecodeError,
  decodePutRequest,
  decodeRangeRequest,
  decodeTxnRequest,
  encodeHashResponse,
  encodeLeaseGrantRequest,
  encodeMemberRemoveRequest,
  encodePutRequest,
  encodeRangeRequest,
  encodeResponseHeader,
  encodeTxnRequest,
  emptyBytes,
  services,
  type TxnRequestInit,
} from "../src/index.ts";
import {
  arbitraryMessage,
  mergeModel,
  messageTypes,
  printMessage,
  serviceSchemas,
  toReflected,
} from "./generic-message.ts";

testDataDirectory(join(import.meta.dirname, "testdata"), () => runDecode);

/** `decode T`: prints the message of type T in the hex input, and its encoding if that differs. */
function runDecode({ name, positional, input }: DataDrivenCommand): string {
  assert.equal(name, "decode");
  const type = messageTypes.find(({ schema }) => schema.typeName === positional[0]);
  assert.ok(type !== undefined, `no type "${positional[0]}"`);
  const hex = input.replaceAll(/\(.*?\)|\s/g, "");
  assert.match(hex, /^([0-9a-f]{2})*$/);
  const bytes = Buffer.from(hex, "hex");
  try {
    const message = type.decode(bytes);
    const encoded = Buffer.from(type.encode(message)).toString("hex");
    const canonical = encoded === hex ? "" : `encodes as ${encoded || "nothing"}\n`;
    return `${printMessage(message)}\n${canonical}`.trim() || "(defaults)";
  } catch (error) {
    if (!(error instanceof DecodeError)) throw error;
    return error.message;
  }
}

describe("encoding", () => {
  test("leaves defaults out", () => {
    const empty = { key: emptyBytes, limit: 0, keysOnly: false, rangeEnd: undefined };
    assert.deepEqual(encodeRangeRequest(empty), new Uint8Array(0));
    assert.deepEqual(encodeLeaseGrantRequest({ id: 0n }), new Uint8Array(0));
  });

  test("writes a member of a oneof even if it is a default", () => {
    const request: TxnRequestInit = {
      compare: [{ targetUnion: { case: "version", value: 0 } }],
      success: [{ request: { case: "requestRange", value: {} } }],
    };
    assert.deepEqual([...encodeTxnRequest(request)], [0x0a, 2, 0x20, 0, 0x12, 2, 0x0a, 0]);
  });

  test("refuses numbers outside of the range of their type", () => {
    const notSafe = { name: "RangeError", message: /Cannot encode .*: expected/ };
    assert.throws(() => encodeRangeRequest({ limit: 2 ** 53 }), notSafe);
    assert.throws(() => encodeRangeRequest({ limit: 1.5 }), notSafe);
    assert.throws(() => encodeRangeRequest({ limit: Number.NaN }), notSafe);
    assert.throws(() => encodeRangeRequest({ sortOrder: 2 ** 31 }), notSafe);
    assert.throws(() => encodeHashResponse({ hash: 2 ** 32 }), notSafe);
    assert.throws(() => encodeHashResponse({ hash: -1 }), notSafe);
    assert.throws(() => encodeResponseHeader({ raftTerm: -1 }), notSafe);
    assert.throws(() => encodeLeaseGrantRequest({ id: 2n ** 63n }), notSafe);
    assert.throws(() => encodeMemberRemoveRequest({ id: -1n }), notSafe);
    assert.throws(() => encodeMemberRemoveRequest({ id: 2n ** 64n }), notSafe);
  });

  test("notices a message that changes while it is encoded", () => {
    let reads = 0;
    const request = {
      get key(): Uint8Array {
        return new Uint8Array(++reads > 1 ? 1 : 2);
      },
    };
    assert.throws(() => encodePutRequest(request), /wrote 3 bytes, expected 4/);
  });
});

describe("decoding", () => {
  test("gives views into the input, which may be a part of a larger buffer", () => {
    const buffer = Buffer.from("....\n\u0003abc\u0012\u0001v....", "latin1");
    const request = decodePutRequest(buffer.subarray(4, 12));
    assert.deepEqual(request.key, Uint8Array.of(0x61, 0x62, 0x63));
    assert.equal(request.key.buffer, buffer.buffer);
    buffer[6] = 0x7a;
    assert.equal(request.key[0], 0x7a);
  });

  test("shares nothing that can change between messages", () => {
    const first = decodeTxnRequest(emptyBytes);
    const second = decodeTxnRequest(emptyBytes);
    first.compare.push({
      result: 0,
      target: 0,
      key: emptyBytes,
      targetUnion: undefined,
      rangeEnd: emptyBytes,
    });
    assert.deepEqual(second.compare, []);
    assert.equal(decodeRangeRequest(emptyBytes).key.length, 0);
  });

  test("takes nesting up to the limit and no further", () => {
    // Each transaction in a transaction is two messages: an operation and the transaction.
    const nested = (messages: number): TxnRequestInit =>
      messages <= 2
        ? { success: messages === 2 ? [{}] : [] }
        : { success: [{ request: { case: "requestTxn", value: nested(messages - 2) } }] };
    assert.equal(decodeTxnRequest(encodeTxnRequest(nested(99))).success.length, 1);
    assert.equal(decodeTxnRequest(encodeTxnRequest(nested(100))).success.length, 1);
    assert.throws(() => decodeTxnRequest(encodeTxnRequest(nested(101))), {
      code: "malformed-message",
      message: /nested too deeply/,
    });
  });

  test("refuses nesting as deep as a large request allows, without recursion into it", () => {
    // Each level is 12 (success) or 22 (request_txn), the length, and all that follows.
    const levels: Uint8Array[] = [];
    for (let level = 0, size = 0; size < 2_000_000 || level % 2 === 1; level++) {
      const head = Uint8Array.from([level % 2 === 0 ? 0x22 : 0x12, ...varint(size)]);
      levels.push(head);
      size += head.length;
    }
    assert.throws(() => decodeTxnRequest(Buffer.concat(levels.reverse())), DecodeError);
  });

  test("merges a message that occurs half a million times, in linear time or for ever", () => {
    // 12 success { 22 request_txn { 12 success {} } x 500,000 }
    const occurrence = Buffer.from([0x22, 0x02, 0x12, 0x00]);
    const body = Buffer.alloc(500_000 * occurrence.length, occurrence);
    const bytes = Buffer.concat([Uint8Array.of(0x12, ...varint(body.length)), body]);
    const operation = decodeTxnRequest(bytes).success[0]?.request;
    assert.equal(operation?.case === "requestTxn" && operation.value.success.length, 500_000);
  });
});

function varint(value: number): readonly number[] {
  return value < 128 ? [value] : [(value % 128) | 0x80, ...varint(Math.floor(value / 128))];
}

// protobufjs reads the .proto files by reflection, so it is an independent implementation.
describe("every type of the .proto files", () => {
  test("encodes to the bytes of protobufjs, and decodes to itself or to a merger", async () => {
    for (const { schema, encode, decode, reflected } of messageTypes) {
      const arbitrary = arbitraryMessage(schema, 2);
      const property = fc.property(arbitrary, arbitrary, (first, second) => {
        const bytes = encode(first);
        const expected = reflected.encode(toReflected(schema, first)).finish();
        assert.equal(Buffer.from(bytes).toString("hex"), Buffer.from(expected).toString("hex"));
        assert.deepEqual(decode(bytes), first);
        const both = Buffer.concat([bytes, encode(second)]);
        assert.deepEqual(decode(both), mergeModel(schema, first, second));
      });
      await fc.assert(property, { numRuns: 10, seed: 1 });
    }
  });

  test("is decoded from damaged bytes or refused with DecodeError", async () => {
    const damaged = fc.constantFrom(...messageTypes).chain((type) => {
      const whole = arbitraryMessage(type.schema, 2).map((message) => type.encode(message));
      return fc.record({
        type: fc.constant(type),
        bytes: fc.oneof(whole, fc.uint8Array({ maxLength: 40 })),
        changes: fc.array(fc.tuple(fc.nat(), fc.nat(255)), { maxLength: 3 }),
        end: fc.nat(),
      });
    });
    const property = fc.property(damaged, ({ type, bytes, changes, end }) => {
      const copy = Uint8Array.from(bytes);
      for (const [place, value] of changes) if (copy.length > 0) copy[place % copy.length] = value;
      for (const input of [copy, copy.subarray(0, end % (copy.length + 1))]) {
        try {
          const message = type.decode(input);
          assert.deepEqual(type.decode(type.encode(message)), message);
        } catch (error) {
          if (!(error instanceof DecodeError)) throw error;
        }
      }
    });
    await fc.assert(property, { numRuns: 400, seed: 1 });
  });

  test("is known to the service that uses it", () => {
    const declared = serviceSchemas.flatMap(({ methods }) =>
      methods.map(({ path, kind, request, response }) => [path, kind, request, response]),
    );
    const generated = Object.values(services)
      .flatMap((methods) => Object.values(methods))
      .map(({ path, kind, requestType, responseType }) => [path, kind, requestType, responseType]);
    assert.deepEqual(generated.sort(), declared.sort());
  });
});
