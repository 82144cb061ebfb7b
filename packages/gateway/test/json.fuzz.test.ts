/** No text crashes the JSON API or takes more than linear time (S11). */
import assert from "node:assert/strict";
import { messageFields, services } from "@quorate/api";
import { damage, fuzz, fuzzDamage } from "../../../test/support/fuzz.ts";
import { growsLinearly } from "../../../test/support/growth.ts";
import { fc } from "../../../test/support/property.ts";
import { decodeJson } from "../src/json/decode-json.ts";
import { encodeJson } from "../src/json/encode-json.ts";
import { JsonSplitter } from "../src/json/json-splitter.ts";
import { JsonError, parseJson } from "../src/json/parse-json.ts";

const isRefusal = (error: unknown): boolean => error instanceof JsonError;

/** Reads a body as a call does. */
function read(typeName: string, text: string, pieceLength: number): void {
  const splitter = new JsonSplitter(2 ** 22);
  for (let begin = 0; begin < text.length; begin += pieceLength) {
    splitter.push(text.slice(begin, begin + pieceLength));
    for (let value = splitter.next(); value !== undefined; value = splitter.next())
      decodeJson(typeName, encodeJson(typeName, parseJson(value, 2 ** 17)));
  }
  if (splitter.rest.trim() !== "") parseJson(splitter.rest, 2 ** 17);
}

const scalar = fc.oneof(
  fc.constantFrom("YQ==", "MOD", "constructor", "__proto__", "-1", 1e300, 2 ** 63, 1, true),
  fc.jsonValue({ maxDepth: 2 }),
);

/** Objects with the right names of fields, so that their values are looked at. */
function messages(typeName: string, depth: number): fc.Arbitrary<unknown> {
  const fields = (messageFields[typeName] ?? []).map(({ name, type, cardinality }) => {
    const isNested = typeof type === "object" && "message" in type && depth > 0;
    const value = isNested ? messages(type.message, depth - 1) : scalar;
    const list = fc.array(value, { maxLength: 2 });
    return [name, cardinality === "repeated" ? fc.oneof(list, value) : value] as const;
  });
  return fc.record(Object.fromEntries(fields), { requiredKeys: [] });
}

const typed = Object.keys(messageFields).map((name) =>
  fc.tuple(fc.constant(name), messages(name, 3)),
);

fuzz(
  "a body, damaged or not, is encoded or refused with a JsonError",
  {
    inputs: fc.tuple(fc.oneof(...typed), fc.array(fuzzDamage, { maxLength: 1 }), fc.nat(40)),
    runs: 1_500,
  },
  ([[typeName, value], damages, pieceLength]) => {
    const bytes = damages.reduce(damage, Buffer.from(JSON.stringify(value)));
    try {
      read(typeName, bytes.toString(), pieceLength + 1);
    } catch (error) {
      assert.ok(isRefusal(error), String(error));
    }
  },
);

fuzz("parseJson agrees with JSON.parse", { inputs: fc.jsonValue(), runs: 500 }, (value) => {
  const text = JSON.stringify(value);
  fc.pre(!/(?<![\d.])\d{16,20}(?![\d.e])/.test(text));
  assert.deepEqual(parseJson(text), JSON.parse(text));
});

const nested = (inner: string): string =>
  `${'{"success":[{"request_txn":'.repeat(30)}${inner}${"}]}".repeat(30)}`;

growsLinearly<string>("the JSON API takes linear time", {
  shapes: {
    "a long value": (size) => nested(`{"compare":[{"key":"${"A".repeat(size)}"}]}`),
    "a long number": (size) => `{"a":${"1".repeat(size)}.5}`,
    "many escapes": (size) => `{"a":"${'\\"'.repeat(size / 2)}"}`,
    "an open text": (size) => `{"a":"${'\\"'.repeat(size / 2)}`,
    "deep lists": (size) => `{"compare":${"[".repeat(size / 2)}${"]".repeat(size / 2)}}`,
    "many operations": (size) => `{"success":[${"{},".repeat(size / 3)}{}]}`,
    "many requests": (size) => "{}      ".repeat(size / 8),
  },
  read: (text) => read(services.kv.txn.requestType, text, 100),
  isRefusal,
  size: 2 ** 19,
});
