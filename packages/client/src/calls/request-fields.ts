import { messageFields } from "@quorate/api";

import { toBytes } from "../bytes.ts";
import { checkOptions } from "../option-names.ts";

/**
 * Checks the request of a bare RPC, and turns texts into bytes where the protocol has bytes.
 *
 * @param type - The name of its message.
 * @throws {@link InvalidArgumentError} for a field that the message does not have.
 * @internal
 */
export function toRequest(doing: string, type: string, given: unknown, path: string = ""): object {
  const fields = messageFields[type] ?? [];
  // A response, or a member of the list, may be passed on as a request.
  const passedOn = type.startsWith("Member") ? (messageFields["Member"] ?? []) : [];
  const names = Object.fromEntries(
    [...fields, ...passedOn].map(({ name }) => [camelOf(name), true]),
  );
  checkOptions(doing, given, Object.defineProperty(names, "header", { value: true }), path);
  return Object.fromEntries(
    fields.map((field) => {
      const name = camelOf(field.name);
      const value: unknown = Reflect.get(Object(given), name);
      if (field.type === "bytes" && typeof value === "string") return [name, toBytes(value)];
      if (value === undefined || typeof field.type === "string" || "enum" in field.type)
        return [name, value];
      return [name, toRequest(doing, field.type.message, value, `${path}${name}.`)];
    }),
  );
}

/** The name that a field has in the codecs: `range_end` is `rangeEnd`, `peerURLs` is `peerUrls`. */
function camelOf(name: string): string {
  return name
    .replace(/(?<=[A-Z])[A-Z]+|^./g, (letters) => letters.toLowerCase())
    .replace(/_(.)/g, (_, letter: string) => letter.toUpperCase());
}
