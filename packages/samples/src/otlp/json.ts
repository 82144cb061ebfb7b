import { assertNever } from "@quorate/encoding";
import type { InputBudget } from "../input-limits.ts";
import type { JsonNode } from "../json-node.ts";
import { MessageBuffer } from "../message-buffer.ts";
import type { Message, Scalar } from "./schema.ts";

/**
 * Converts an OTLP request from JSON to protobuf, so that one reader serves both encodings.
 *
 * @throws InputError with the JSON path of a value that has the wrong type.
 */
export function toProtobuf(node: JsonNode, message: Message, budget: InputBudget): Uint8Array {
  const buffer = new MessageBuffer();
  writeMessage(node, message, buffer, budget);
  return buffer.bytes();
}

function writeMessage(
  node: JsonNode,
  message: Message,
  buffer: MessageBuffer,
  budget: InputBudget,
): void {
  for (const name of node.names()) {
    const field = message.byName.get(name);
    if (field === undefined) continue;
    const member = node.get(name);
    if (!member.exists) continue;
    const { tag, type } = field;
    if (field.isRepeated) budget.check("values in one JSON list", member.length);
    for (const value of field.isRepeated ? member.list() : [member]) {
      if (typeof type === "string") writeScalar(value, type, tag, buffer);
      else {
        const begin = buffer.open(tag);
        writeMessage(value, type(), buffer, budget);
        buffer.close(begin);
      }
    }
  }
}

function writeScalar(node: JsonNode, type: Scalar, tag: number, buffer: MessageBuffer): void {
  switch (type) {
    case "string":
      return buffer.string(tag, node.text());
    case "bytes":
      // JSON holds bytes as Base64, which is also how a label shows them. So write the text as
      // `stringValue`.
      return buffer.string(0x0a, node.text());
    case "id":
      // Ignore a trace or span id that is not hexadecimal. Some senders use Base64; their samples
      // are still accepted.
      if (!/[^\da-f]/i.test(node.text())) buffer.string(tag, node.text(), "hex");
      return;
    case "bool":
      return buffer.integer(tag, Number(node.boolean()));
    case "temporality":
      return buffer.integer(tag, temporalityOf(node));
    case "double":
      return buffer.double(tag, node.number());
    case "uint32":
      return buffer.integer(tag, integerOf(node, 32, false));
    case "sint32": {
      const value = integerOf(node, 32, true);
      return buffer.integer(tag, (value << 1n) ^ (value >> 31n));
    }
    case "uint64":
    case "int64":
      return buffer.integer(tag, integerOf(node, 64, type === "int64"));
    case "fixed64":
    case "sfixed64":
      return buffer.fixed64(tag, integerOf(node, 64, type === "sfixed64"));
    default:
      return assertNever(type);
  }
}

function integerOf(node: JsonNode, bits: number, hasSign: boolean): bigint {
  const value = node.integer();
  const fitted = hasSign ? BigInt.asIntN(bits, value) : BigInt.asUintN(bits, value);
  if (fitted === value) return value;
  return node.fail(`a whole number of ${bits} bits${hasSign ? "" : " without sign"}`);
}

function temporalityOf(node: JsonNode): number {
  switch (node.scalar()) {
    case 1:
    case "AGGREGATION_TEMPORALITY_DELTA":
      return 1;
    case 2:
    case "AGGREGATION_TEMPORALITY_CUMULATIVE":
      return 2;
    default:
      return node.fail("1 (delta) or 2 (cumulative)");
  }
}
