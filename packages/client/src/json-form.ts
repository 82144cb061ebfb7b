/**
 * Lets `JSON.stringify` take an object with ids of 64 bits, which it would refuse. They become
 * decimal texts, and bytes become base64, as in etcd's JSON API. Nothing else sees the added
 * method.
 *
 * @returns The same object.
 * @internal
 */
export function withJsonForm<Value extends object>(value: Value): Value {
  return Object.defineProperty(value, "toJSON", method);
}

const method: PropertyDescriptor = {
  configurable: true,
  writable: true,
  value(this: object): unknown {
    return jsonFormOf(this);
  },
};

/** Bytes in base64. @internal */
export function toBase64(bytes: Uint8Array): string {
  return bytes.toBase64();
}

function jsonFormOf(value: unknown): unknown {
  if (typeof value === "bigint") return String(value);
  if (value instanceof Uint8Array) return toBase64(value);
  if (Array.isArray(value)) return value.map(jsonFormOf);
  if (typeof value !== "object" || value === null) return value;
  return Object.fromEntries(Object.entries(value).map(([name, each]) => [name, jsonFormOf(each)]));
}
