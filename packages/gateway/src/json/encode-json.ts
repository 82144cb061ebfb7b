import {
  bytesSize,
  int32Size,
  int64ExactSize,
  messageDepthMax,
  messageFields,
  uint64ExactSize,
  Writer,
  type MessageField,
} from "@quorate/api";
import { JsonError } from "./parse-json.ts";

/**
 * Encodes a message that is given as JSON, in the mapping that protobuf defines: names as in the
 * .proto file or in camel case, 64-bit integers as numbers or texts, bytes in base64, enums by name
 * or number. Fields that are not known are ignored.
 *
 * @param typeName - As in `messageFields`.
 * @throws JsonError that names the field and what would be right.
 */
export function encodeJson(typeName: string, value: unknown): Uint8Array {
  const parts: Part[] = [];
  const writer = new Writer(encodeMessage(parts, typeName, value, { path: "", depth: 1 }));
  for (const part of parts) {
    if (typeof part === "number") writer.uint32(part);
    else if (typeof part === "bigint") writer.varintExact(part);
    else writer.view(part);
  }
  const { buffer, byteOffset, length } = writer.finish();
  return Buffer.from(buffer, byteOffset, length);
}

/** A tag or a length, an integer, or bytes, which are written with their length. */
type Part = number | bigint | Uint8Array;

/** Where a value is in the request. */
interface Place {
  readonly path: string;
  readonly depth: number;
}

// These functions append to `parts` and return the number of bytes that they added. So a value is
// copied once, however deep it lies.
function encodeMessage(
  parts: Part[],
  typeName: string,
  value: unknown,
  { path, depth }: Place,
): number {
  if (!isObject(value)) throw mistake(path, "an object", value);
  if (depth > messageDepthMax) {
    throw new JsonError(`the request has messages nested more than ${messageDepthMax} deep`);
  }
  let size = 0;
  for (const field of messageFields[typeName] ?? []) {
    const given = value[field.name] ?? value[toCamelCase(field.name)];
    if (given === undefined || given === null) continue;
    const place = { path: path === "" ? field.name : `${path}.${field.name}`, depth };
    if (field.cardinality === "map") {
      if (!isObject(given)) throw mistake(place.path, "an object", given);
      for (const [key, each] of Object.entries(given)) {
        const entry = { path: `${place.path}.${key}`, depth };
        const encodeEntry = (): number =>
          encodeField(parts, keyField, key, place) +
          encodeField(parts, { ...field, number: 2 }, each, entry);
        size += withLength(parts, field.number, encodeEntry);
      }
    } else if (field.cardinality === "repeated") {
      if (!Array.isArray(given)) throw mistake(place.path, "a list", given);
      for (const [index, each] of given.entries()) {
        size += encodeField(parts, field, each, { path: `${place.path}[${index}]`, depth });
      }
    } else {
      size += encodeField(parts, field, given, place);
    }
  }
  return size;
}

const keyField: MessageField = { number: 1, name: "key", type: "string" };

function encodeField(
  parts: Part[],
  { number, type }: MessageField,
  value: unknown,
  { path, depth }: Place,
): number {
  if (typeof type === "object") {
    if ("message" in type) {
      const inner = { path, depth: depth + 1 };
      return withLength(parts, number, () => encodeMessage(parts, type.message, value, inner));
    }
    const isName = typeof value === "string" && Object.hasOwn(type.enum, value);
    if (!isName && typeof value !== "number") {
      throw mistake(path, `one of ${Object.keys(type.enum).join(", ")}`, value);
    }
    return addVarint(parts, number, toInteger(isName ? type.enum[value] : value, "int32", path));
  }
  switch (type) {
    case "bool":
      if (typeof value !== "boolean") throw mistake(path, "true or false", value);
      return addVarint(parts, number, value ? 1n : 0n);
    case "string":
      if (typeof value !== "string") throw mistake(path, "text", value);
      return addBytes(parts, number, Buffer.from(value));
    case "bytes":
      return addBytes(parts, number, decodeBase64(value, path));
    default:
      return addVarint(parts, number, toInteger(value, type, path));
  }
}

const ranges = {
  int32: [-(2n ** 31n), 2n ** 31n - 1n],
  uint32: [0n, 2n ** 32n - 1n],
  int64: [-(2n ** 63n), 2n ** 63n - 1n],
  uint64: [0n, 2n ** 64n - 1n],
} as const;

function toInteger(value: unknown, type: keyof typeof ranges, path: string): bigint {
  const isNumber = typeof value === "number" && Number.isInteger(value);
  if (!isNumber && !(typeof value === "string" && /^-?\d{1,20}$/.test(value))) {
    throw mistake(path, "an integer", value);
  }
  const integer = BigInt(value);
  const [least, most] = ranges[type];
  if (integer < least || integer > most) {
    throw mistake(path, `an integer from ${least} to ${most}`, value);
  }
  return integer;
}

/** Both alphabets are valid, with padding or without. */
function decodeBase64(value: unknown, path: string): Uint8Array {
  const isBase64 = typeof value === "string" && /^[\w+/-]*={0,2}$/.test(value);
  if (!isBase64 || value.replace(/=+$/, "").length % 4 === 1) {
    throw mistake(path, "bytes in base64", value);
  }
  return Buffer.from(value, "base64");
}

function withLength(parts: Part[], number: number, encodeContent: () => number): number {
  // Holds the place of the length until it is known.
  const index = parts.push(number * 8 + 2, 0) - 1;
  const size = encodeContent();
  parts[index] = size;
  return int32Size(number * 8) + bytesSize(size);
}

function addBytes(parts: Part[], number: number, bytes: Uint8Array): number {
  parts.push(number * 8 + 2, bytes);
  return int32Size(number * 8) + bytesSize(bytes.length);
}

function addVarint(parts: Part[], number: number, value: bigint): number {
  parts.push(number * 8, value);
  return int32Size(number * 8) + (value < 0n ? int64ExactSize(value) : uint64ExactSize(value));
}

function mistake(path: string, expected: string, value: unknown): JsonError {
  const text = JSON.stringify(value);
  const shown = text.length > 60 ? `${text.slice(0, 60)}...` : text;
  return new JsonError(`${path === "" ? "the request" : path}: expected ${expected}, got ${shown}`);
}

const camelCaseNames = new Map<string, string>();

/** The other name that protobuf allows in JSON: `range_end` is `rangeEnd`. */
function toCamelCase(name: string): string {
  let camelCase = camelCaseNames.get(name);
  if (camelCase === undefined) {
    camelCase = name.replace(/_(.)/g, (_match, letter: string) => letter.toUpperCase());
    camelCaseNames.set(name, camelCase);
  }
  return camelCase;
}

function isObject(value: unknown): value is Readonly<Record<string, unknown>> {
  return typeof value === "object" && value !== null && !Array.isArray(value);
}
