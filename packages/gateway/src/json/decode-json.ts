import { messageFields, Reader, type MessageField } from "@quorate/api";

/** What JSON can hold. */
type JsonValue = boolean | number | string | JsonValue[] | { [name: string]: JsonValue };

/**
 * Turns an encoded message into JSON as etcd writes it: names as in the .proto file, 64-bit
 * integers as texts, bytes in base64, enums by name, and no fields that have their default.
 *
 * @param typeName - As in `messageFields`.
 * @throws DecodeError if the bytes are malformed.
 */
export function decodeJson(typeName: string, bytes: Uint8Array): string {
  return JSON.stringify(readMessage(typeName, new Reader(bytes)));
}

function readMessage(typeName: string, reader: Reader): Record<string, JsonValue> {
  const fields = messageFields[typeName] ?? [];
  const message: Record<string, JsonValue> = {};
  while (reader.offset < reader.end) {
    const tag = reader.tag();
    const field = fields.find(({ number }) => number === tag >>> 3);
    if (field === undefined) {
      reader.skip(tag);
    } else if (field.cardinality === "map") {
      message[field.name] = { ...objectOf(message[field.name]), ...readEntry(field, reader) };
    } else if (field.cardinality === "repeated") {
      const list = listOf(message[field.name]);
      // Numbers of a list come together, or each by itself.
      if ((tag & 7) === 2 && isPacked(field)) {
        const outerEnd = reader.enter();
        while (reader.offset < reader.end) list.push(readValue(field, reader));
        reader.leave(outerEnd);
      } else {
        list.push(readValue(field, reader));
      }
      message[field.name] = list;
    } else {
      message[field.name] = readValue(field, reader);
    }
  }
  return message;
}

function readEntry(field: MessageField, reader: Reader): Record<string, JsonValue> {
  const outerEnd = reader.enter();
  let key = "";
  let value: JsonValue = {};
  while (reader.offset < reader.end) {
    const tag = reader.tag();
    if (tag >>> 3 === 1) key = reader.string();
    else if (tag >>> 3 === 2) value = readValue(field, reader);
    else reader.skip(tag);
  }
  reader.leave(outerEnd);
  return Object.fromEntries([[key, value]]);
}

function readValue({ type }: MessageField, reader: Reader): JsonValue {
  if (typeof type === "object") {
    if ("message" in type) {
      const outerEnd = reader.enter();
      const message = readMessage(type.message, reader);
      reader.leave(outerEnd);
      return message;
    }
    const number = reader.int32();
    return Object.keys(type.enum).find((name) => type.enum[name] === number) ?? number;
  }
  switch (type) {
    case "bool":
      return reader.bool();
    case "bytes": {
      const { buffer, byteOffset, length } = reader.view();
      return Buffer.from(buffer, byteOffset, length).toString("base64");
    }
    case "int32":
      return reader.int32();
    case "uint32":
      return reader.uint32();
    case "int64":
      return reader.int64Exact().toString();
    case "uint64":
      return reader.uint64Exact().toString();
    case "string":
      return reader.string();
  }
}

function isPacked({ type }: MessageField): boolean {
  return typeof type === "object" ? "enum" in type : type !== "bytes" && type !== "string";
}

function listOf(value: JsonValue | undefined): JsonValue[] {
  return Array.isArray(value) ? value : [];
}

function objectOf(value: JsonValue | undefined): Record<string, JsonValue> {
  return typeof value === "object" && !Array.isArray(value) ? value : {};
}
