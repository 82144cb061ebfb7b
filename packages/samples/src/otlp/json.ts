import { isUtf8 } from "node:buffer";
import { assertNever } from "@quorate/encoding";
import { InputError } from "../input-error.ts";
import type { InputBudget } from "../input-limits.ts";
import { type JsonNode, parseJson } from "../json-node.ts";
import { brackets, JsonScanner } from "../json-scanner.ts";
import { MessageBuffer } from "../message-buffer.ts";
import type { Scratch } from "../scratch.ts";
import { JsonRepeats, repeatGroups } from "./json-repeats.ts";
import { type Field, type Message, request, type Scalar } from "./schema.ts";

/**
 * Converts an OTLP request from JSON to protobuf, so that one reader serves both encodings.
 *
 * @param title - The name of the format, for error messages.
 * @returns Bytes that are valid until `scratch` is used for the next request.
 * @throws InputError with the JSON path of a value that has the wrong type.
 */
export function toProtobuf(
  bytes: Uint8Array,
  title: string,
  budget: InputBudget,
  scratch: Scratch,
): Uint8Array {
  const convert = (text: Uint8Array): Uint8Array => {
    const json = new JsonScanner(text, title, budget);
    const buffer = new MessageBuffer(scratch.take("converted", text.length));
    new Converter(json, buffer, budget, scratch).message(request);
    json.end();
    return buffer.bytes();
  };
  try {
    if (isUtf8(bytes)) return convert(bytes);
  } catch (error) {
    if (!(error instanceof SyntaxError || error instanceof InputError)) throw error;
  }
  // `parseJson` says what is wrong with the syntax or the size. It also settles what senders rarely
  // write: a byte order mark, bytes that are not UTF-8, and a name twice, of which the last counts.
  const parsed = parseJson(bytes, title, budget);
  // This refuses what is no object, before it is written again.
  parsed.get("resourceMetrics");
  return convert(Buffer.from(parsed.toText()));
}

// Hot: runs for every value of OTLP in JSON.
class Converter {
  readonly #json: JsonScanner;
  readonly #buffer: MessageBuffer;
  readonly #budget: InputBudget;
  readonly #repeats: JsonRepeats;
  readonly #maxListLength: number;

  constructor(json: JsonScanner, buffer: MessageBuffer, budget: InputBudget, scratch: Scratch) {
    this.#repeats = new JsonRepeats(json, buffer, scratch);
    this.#json = json;
    this.#buffer = buffer;
    this.#budget = budget;
    this.#maxListLength = budget.max(listLimit);
  }

  message({ fields, jsonNames }: Message): void {
    const json = this.#json;
    const { object } = brackets;
    if (json.peek() !== object) return absent(json.node(), "an object");
    let seen = 0;
    for (let count = 0, more = json.enter(object); more; more = json.next(object)) {
      const index = json.member(jsonNames, count++);
      const field = index < 0 ? undefined : fields[index];
      if (field === undefined) {
        json.skip();
        continue;
      }
      if ((seen & (1 << index)) !== 0) throw new SyntaxError(`"${field.name}" occurs twice`);
      seen |= 1 << index;
      if (json.peek() === startOfNull) json.skip();
      else if (field.name === "explicitBounds") this.#repeating(field, boundsGroup);
      else if (field.isRepeated) this.#list(field);
      else this.#value(field);
    }
  }

  #list(field: Field): void {
    const json = this.#json;
    const { list } = brackets;
    if (json.peek() !== list) return absent(json.node(), "a list");
    for (let index = 0, more = json.enter(list); more; more = json.next(list)) {
      json.element(index);
      if (field.name === "attributes") this.#repeating(field, index % boundsGroup);
      else this.#value(field);
      if (++index > this.#maxListLength) this.#budget.check(listLimit, index);
    }
  }

  /** Converts an attribute or a list of bounds, unless its text was there before. */
  #repeating(field: Field, group: number): void {
    const json = this.#json;
    if (this.#repeats.take(field, group)) return;
    const { offset, values } = json;
    const written = this.#buffer.length;
    if (group === boundsGroup) this.#list(field);
    else this.#value(field);
    this.#repeats.keep(field, group, offset, values, written);
  }

  #value({ type, tag }: Field): void {
    // JSON holds bytes as Base64, which is also how a label shows them. So write the text as
    // `stringValue`.
    if (type === "string" || type === "bytes") this.#text(type === "bytes" ? 0x0a : tag);
    else if (typeof type === "string") this.#scalar(type, tag);
    else {
      const begin = this.#buffer.open(tag);
      this.message(type());
      this.#buffer.close(begin);
    }
  }

  #text(tag: number): void {
    const text = this.#json.plainText();
    if (text === undefined) this.#buffer.string(tag, this.#json.node().text());
    else this.#buffer.text(tag, text);
  }

  #scalar(type: Exclude<Scalar, "string" | "bytes">, tag: number): void {
    const json = this.#json;
    const buffer = this.#buffer;
    switch (type) {
      case "fixed64":
      case "sfixed64":
        return this.#fixed64(tag, type === "sfixed64");
      case "double": {
        const value = json.plainNumber();
        return buffer.double(tag, Number.isNaN(value) ? json.node().number() : value);
      }
      case "uint32":
        return buffer.integer(tag, this.#integer(32, false));
      case "sint32": {
        const value = Number(this.#integer(32, true));
        return buffer.integer(tag, ((value << 1) ^ (value >> 31)) >>> 0);
      }
      case "uint64":
      case "int64":
        return buffer.integer(tag, this.#integer(64, type === "int64"));
      case "id": {
        // Ignore a trace or span id that is not hexadecimal. Some senders use Base64; their samples
        // are still accepted.
        const id = json.plainText()?.toString() ?? json.node().text();
        if (!/[^\da-f]/i.test(id)) buffer.string(tag, id, "hex");
        return;
      }
      case "bool":
        return buffer.integer(tag, Number(json.node().boolean()));
      case "temporality":
        return buffer.integer(tag, temporalityOf(json.node()));
      default:
        return assertNever(type);
    }
  }

  #integer(bits: number, hasSign: boolean): number | bigint {
    const max = bits === 32 ? 2 ** 31 - 1 : Number.MAX_SAFE_INTEGER;
    const value = this.#json.plainInteger(hasSign ? -max : 0, max);
    return Number.isNaN(value) ? integerOf(this.#json.node(), bits, hasSign) : value;
  }

  #fixed64(tag: number, hasSign: boolean): void {
    const json = this.#json;
    const value = json.plainInteger(hasSign ? -9e18 : 0, 9e18);
    if (Number.isNaN(value)) return this.#buffer.fixed64(tag, integerOf(json.node(), 64, hasSign));
    // The value is rounded, but by far less than 2^32.
    const low = json.lowBits >>> 0;
    this.#buffer.halves(tag, low, Math.floor((value - low) / 2 ** 32 + 0.5));
  }
}

const listLimit = "values in one JSON list";
const boundsGroup = repeatGroups - 1;
const startOfNull = 0x6e;

/** Accepts null where an object or list is expected, and refuses anything else. */
function absent(node: JsonNode, expected: string): void {
  if (node.exists) node.fail(expected);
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
