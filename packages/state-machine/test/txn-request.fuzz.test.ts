/** Transactions of clients are counted before they are decoded (S11). */
import assert from "node:assert/strict";
import { test } from "node:test";
import { DecodeError, decodeTxnRequest, encodeTxnRequest, type TxnRequestInit } from "@quorate/api";
import { checkTxnRequest, decodeBoundedTxn, RequestError } from "@quorate/state-machine";
import { damage, fuzz, fuzzDamage } from "../../../test/support/fuzz.ts";
import { growsLinearly } from "../../../test/support/growth.ts";
import { fc } from "../../../test/support/property.ts";

const range = { request: { case: "requestRange", value: { key: Buffer.alloc(40, 1) } } } as const;
const isRefusal = (error: unknown): boolean =>
  error instanceof RequestError || error instanceof DecodeError;

/** A transaction with so many operations at each level. */
function tree([width, ...rest]: readonly number[]): TxnRequestInit {
  const inner =
    rest.length === 0 ? range : ({ request: { case: "requestTxn", value: tree(rest) } } as const);
  return { success: Array.from({ length: width ?? 0 }, () => inner) };
}

function read(bytes: Uint8Array): void {
  checkTxnRequest(decodeBoundedTxn(bytes, 128), 128);
}

test("decodeBoundedTxn refuses too many operations or levels, and nothing less", () => {
  const levels = (count: number): number[] => Array.from({ length: count }, () => 1);
  for (const widths of [[128], [64, 64], [31, 32, 32], levels(32)])
    read(encodeTxnRequest(tree(widths)));
  for (const widths of [[129], [32, 32, 32], levels(33), levels(60)]) {
    const bytes = encodeTxnRequest(tree(widths));
    assert.throws(
      () => decodeBoundedTxn(bytes, 128),
      { code: "too-many-operations" },
      widths.join(),
    );
  }
});

fuzz(
  "a transaction, damaged or not, is decoded as without the count, or refused",
  {
    inputs: fc.tuple(fc.array(fc.nat(5), { maxLength: 4 }), fc.array(fuzzDamage, { maxLength: 2 })),
    runs: 500,
  },
  ([widths, damages]) => {
    const bytes = damages.reduce<Uint8Array>(damage, encodeTxnRequest(tree(widths)));
    try {
      assert.deepEqual(decodeBoundedTxn(bytes, 128), decodeTxnRequest(bytes));
      read(bytes);
    } catch (error) {
      assert.ok(damages.length > 0 && isRefusal(error), String(error));
    }
  },
);

growsLinearly<Uint8Array>("reading a transaction takes linear time", {
  shapes: {
    "empty operations": (size) => Buffer.alloc(size, Buffer.of(18, 0)),
    "unknown fields": (size) => Buffer.alloc(size, Buffer.of(80, 0)),
    "nested operations": (size) => encodeTxnRequest(tree([size / 2 ** 16, 32, 32])),
    "a long key": (size) => encodeTxnRequest({ compare: [{ key: Buffer.alloc(size, 1) }] }),
  },
  read,
  isRefusal,
});
