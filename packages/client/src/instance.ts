/**
 * One running copy of a service, as the registry stores it.
 *
 * The row `<root><service>/<instance id>` holds JSON:
 *
 *   /quorate/registry/web/host-1:8080
 *     {"address":"10.0.0.1:8080","metadata":{"zone":"a"},"tags":["blue"]}
 *
 * The recipes write such rows and the exporter reads them. Any client may write there, so rows are
 * parsed strictly. An invalid row is reported, never thrown.
 */
import { isIPv6 } from "node:net";

/** A running copy of a service. */
export interface Instance {
  /** Name of the service: letters, digits, `.`, `_`, `-`; up to 128. */
  readonly service: string;
  /** Which copy of the service: letters, digits, `.`, `_`, `-`, `:`; up to 256. */
  readonly id: string;
  /** Where it is reached, such as `host:port` or a URL; up to 1,024 characters. */
  readonly address: string;
  /** Free text by key. When read from the registry, this object has no prototype. */
  readonly metadata: Readonly<Record<string, string>>;
  /** Labels to select by. */
  readonly tags: readonly string[];
}

const servicePattern = /^[A-Za-z0-9._-]{1,128}$/;
const idPattern = /^[A-Za-z0-9._:-]{1,256}$/;
const maxAddressLength = 1_024;
/** Keeps a row well below the store's request limit. */
const maxRowLength = 256 * 1_024;

/** Whether a text can name a service. */
export function isServiceName(name: string): boolean {
  return typeof name === "string" && servicePattern.test(name) && name !== "." && name !== "..";
}

/**
 * Checks whether an instance can be stored as a row.
 *
 * @returns One text for each invalid field, such as `id: expected letters, digits, . _ - :`.
 */
export function instanceProblems(instance: Instance): readonly string[] {
  const problems: string[] = [];
  if (!isServiceName(instance.service)) problems.push("service: expected letters, digits, . _ -");
  if (instance.id === undefined || !idPattern.test(instance.id))
    problems.push("id: expected letters, digits, . _ - :");
  problems.push(...bodyProblems(instance));
  if (problems.length === 0 && formatInstance(instance).length > maxRowLength) {
    problems.push(`instance: expected at most ${maxRowLength} characters of JSON`);
  }
  return problems;
}

/** The row's value. */
export function formatInstance(instance: Instance): string {
  const { address, metadata, tags } = instance;
  return JSON.stringify({ address, metadata, tags });
}

/**
 * Parses a row. Its field `port` becomes part of an address that has none.
 *
 * @param name - The key without the registry's root.
 * @returns The instance, or the reason why the row is invalid.
 */
export function parseInstance(
  name: string,
  text: string,
): { readonly instance: Instance } | { readonly problem: string } {
  const slash = name.indexOf("/");
  const service = name.slice(0, Math.max(slash, 0));
  const id = name.slice(slash + 1);
  if (!isServiceName(service) || !idPattern.test(id)) {
    return { problem: "the key is not <service>/<instance id>" };
  }
  if (text.length > maxRowLength) return { problem: "the value is too long" };
  let body: unknown;
  try {
    body = JSON.parse(text);
  } catch {
    return { problem: "the value is not JSON" };
  }
  if (typeof body !== "object" || body === null || Array.isArray(body)) {
    return { problem: "the value is not a JSON object" };
  }
  const fields: { address?: unknown; port?: unknown; metadata?: unknown; tags?: unknown } = body;
  const address = typeof fields.address === "string" ? withPort(fields.address, fields.port) : "";
  if (address === undefined) return { problem: "port: expected a number from 1 to 65535" };
  const candidate = {
    address,
    metadata: fields.metadata ?? {},
    tags: fields.tags ?? [],
  };
  const problems = bodyProblems(candidate);
  if (problems.length > 0) return { problem: problems.join("; ") };
  return {
    instance: {
      service,
      id,
      address,
      metadata: copyMetadata(candidate.metadata),
      tags: Array.isArray(candidate.tags) ? candidate.tags.map(String) : [],
    },
  };
}

/** Whether two instances are equal. */
export function isSameInstance(left: Instance, right: Instance): boolean {
  return (
    left.service === right.service &&
    left.id === right.id &&
    formatInstance(left) === formatInstance(right)
  );
}

/** @returns Undefined if the address needs the port, and that is invalid. */
function withPort(address: string, port: unknown): string | undefined {
  // Go writes 0 for a port that is not set.
  if (port === undefined || port === null || port === 0) return address;
  const [, start, rest = ""] = isIPv6(address)
    ? [address, `[${address}]`]
    : (/^((?:[a-z]+:\/\/)?(?:[\w.-]+|\[[^\]]+\]))([/?].*)?$/i.exec(address) ?? []);
  if (start === undefined) return address;
  const digits = typeof port === "number" || typeof port === "string" ? String(port) : "";
  return /^[1-9]\d*$/.test(digits) && Number(digits) < 65_536
    ? `${start}:${digits}${rest}`
    : undefined;
}

function bodyProblems(body: {
  readonly address: unknown;
  readonly metadata: unknown;
  readonly tags: unknown;
}): string[] {
  const { address, metadata, tags } = body;
  const problems: string[] = [];
  if (typeof address !== "string" || address === "" || address.length > maxAddressLength) {
    problems.push(`address: expected a string of up to ${maxAddressLength} characters`);
  }
  const isTextMap =
    typeof metadata === "object" &&
    metadata !== null &&
    !Array.isArray(metadata) &&
    Object.values(metadata).every((value) => typeof value === "string");
  if (!isTextMap) problems.push("metadata: expected an object of strings");
  if (!Array.isArray(tags) || !tags.every((tag) => typeof tag === "string")) {
    problems.push("tags: expected a list of strings");
  }
  return problems;
}

/**
 * Copies into an object without a prototype, so that `__proto__` or `constructor` is a key like any
 * other.
 */
function copyMetadata(metadata: unknown): Readonly<Record<string, string>> {
  const copy: Record<string, string> = Object.create(null);
  if (typeof metadata !== "object" || metadata === null) return copy;
  for (const [key, value] of Object.entries(metadata)) copy[key] = String(value);
  return copy;
}
