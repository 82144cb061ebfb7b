/**
 * One running copy of a service, as the registry stores it.
 *
 * The row `<root><service>/<instance id>` holds JSON:
 *
 *   /quorate/registry/web/host-1:8080
 *     {"address":"10.0.0.1:8080","metadata":{"zone":"a"},"tags":["blue"]}
 *
 * It may also have a `weight`, a `check` and a `steering` (see `instance-state.ts`). While the
 * instance must get no traffic, all of that is inside `{"unavailable":…}`. A reader that knows no
 * health then finds no address, and so cannot call it.
 *
 * The row `<root><service>/` is the service's *witness*. It has no lease, and describes one running
 * instance, as `{"id":…,"unavailable":…}`. The last instance deletes it when it deregisters, so a
 * witness that is left alone shows a crash.
 *
 * The recipes write such rows and the exporter reads them. Any client may write there, so rows are
 * parsed strictly. An invalid row is reported, never thrown.
 */
import { isIPv6 } from "node:net";
import {
  fieldsOf,
  type InstanceState,
  isUnavailable,
  isWeight,
  readState,
  readSteering,
  type Steering,
} from "./instance-state.ts";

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
  /** The share of the traffic, from 1 to 65,535. @default 1 */
  readonly weight?: number | undefined;
}

/** A valid row of the registry. */
export interface InstanceRow extends InstanceState {
  readonly instance: Instance;
  /** Why the instance must not be called: it is unhealthy or in maintenance, or this is a witness. */
  readonly absence?: "unavailable" | "witness";
}

type Fields = Readonly<Record<string, unknown>>;

const servicePattern = /^[A-Za-z0-9._-]{1,128}$/;
const idPattern = /^[A-Za-z0-9._:-]{1,256}$/;
const keyProblem = "the key is not <service>/<instance id>";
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
  if (instance.weight !== undefined && !isWeight(instance.weight))
    problems.push("weight: expected a whole number from 1 to 65535");
  if (problems.length === 0 && formatInstance(instance).length > maxRowLength) {
    problems.push(`instance: expected at most ${maxRowLength} characters of JSON`);
  }
  return problems;
}

/** The row's value. */
export function formatInstance(instance: Instance, state: InstanceState = {}): string {
  return formatBody({ ...descriptionOf(instance), check: state.check }, state.steering);
}

/** The value of a witness that describes this instance. Its `check` says how the instance crashed. */
export function formatWitness(instance: Instance, check?: InstanceState["check"]): string {
  return JSON.stringify({ id: instance.id, unavailable: { ...descriptionOf(instance), check } });
}

/** The value of a valid row with other steering. Its other fields stay, also unknown ones. */
export function steerInstance(text: string, change: (present: Steering) => Steering): string {
  const body = bodyOf(fieldsOf(JSON.parse(text)));
  return formatBody(body, change(readSteering(body["steering"]) ?? {}));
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
): InstanceRow | { readonly problem: string } {
  const slash = name.indexOf("/");
  const service = name.slice(0, Math.max(slash, 0));
  const isWitness = slash === name.length - 1;
  if (!isServiceName(service) || !(isWitness || idPattern.test(name.slice(slash + 1))))
    return { problem: keyProblem };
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
  const outer = fieldsOf(body);
  const id = isWitness ? outer["id"] : name.slice(slash + 1);
  if (typeof id !== "string" || !idPattern.test(id)) return { problem: keyProblem };
  const fields = bodyOf(outer);
  const { address: given, port, metadata, tags, weight } = fields;
  const address = typeof given === "string" ? withPort(given, port) : "";
  if (address === undefined) return { problem: "port: expected a number from 1 to 65535" };
  const candidate = { address, metadata: metadata ?? {}, tags: tags ?? [] };
  const problems = bodyProblems(candidate);
  if (problems.length > 0) return { problem: problems.join("; ") };
  const state = readState(fields);
  const isAbsent = isWitness || fields !== outer || isUnavailable(state);
  return {
    ...state,
    ...(isAbsent && { absence: isWitness ? "witness" : "unavailable" }),
    instance: {
      service,
      id,
      address,
      metadata: copyMetadata(candidate.metadata),
      tags: Array.isArray(candidate.tags) ? candidate.tags.map(String) : [],
      ...(isWeight(weight) && { weight }),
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

function descriptionOf({ address, metadata, tags, weight }: Instance): Fields {
  return { address, metadata, tags, weight };
}

function formatBody(fields: Fields, steering: Steering | undefined): string {
  const body = { ...fields, steering: readSteering(steering) };
  return JSON.stringify(isUnavailable(readState(body)) ? { unavailable: body } : body);
}

function bodyOf(outer: Fields): Fields {
  return "address" in outer || !("unavailable" in outer) ? outer : fieldsOf(outer["unavailable"]);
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
