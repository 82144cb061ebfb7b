import { messageOf } from "@quorate/platform";

/** Levels of objects and lists. A transaction takes three for each of its 32 levels. */
const maxJsonDepth = 128;

/** JSON that is not the form of a message. */
export class JsonError extends Error {
  override readonly name = "JsonError";
}

/**
 * Parses one value. Integers that a double cannot hold become texts, so that ids of 64 bits stay
 * exact.
 *
 * @param maxValues - Most fields and list elements, at all levels together.
 * @throws JsonError; for too many values or levels, before any of them is built.
 */
export function parseJson(text: string, maxValues: number = Infinity): unknown {
  let exact = "";
  let copied = 0;
  for (const [begin, end] of scan(text, maxValues)) {
    exact += `${text.slice(copied, begin)}"${text.slice(begin, end)}"`;
    copied = end;
  }
  try {
    return JSON.parse(exact + text.slice(copied));
  } catch (error) {
    throw new JsonError(`the request is not JSON: ${messageOf(error)}`);
  }
}

/** Checks the limits, and finds where long integers begin and end. */
function scan(text: string, maxValues: number): readonly (readonly [number, number])[] {
  const integers: [number, number][] = [];
  const number = /[\d.eE+-]+/y;
  let depth = 0;
  let values = 0;
  for (let offset = 0; offset < text.length; offset += 1) {
    const character = text.charAt(offset);
    if (character === '"') {
      offset += 1;
      while (offset < text.length && text[offset] !== '"') offset += text[offset] === "\\" ? 2 : 1;
    } else if (character === "{" || character === "[") {
      depth += 1;
      values += 1;
    } else if (character === "}" || character === "]") {
      depth -= 1;
    } else if (character === ",") {
      values += 1;
    } else if (character === "-" || (character >= "0" && character <= "9")) {
      number.lastIndex = offset;
      const found = number.exec(text)?.[0] ?? character;
      if (/^-?\d{16,20}$/.test(found)) integers.push([offset, offset + found.length]);
      offset += found.length - 1;
    }
    if (depth > maxJsonDepth)
      throw new JsonError(`the request is nested more than ${maxJsonDepth} levels deep`);
    if (values > maxValues)
      throw new JsonError(`the request has more than ${maxValues} fields and list elements`);
  }
  return integers;
}
