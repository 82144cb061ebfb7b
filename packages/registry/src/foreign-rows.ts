/**
 * Registrations that other programs write to the store, as instances of the catalog. Only the format
 * `registry` has a health state; in the others, to exist is to be healthy. The last part of a key is
 * the instance, and all between the prefix and that is the service.
 */
import { parseInstance, type KeyValue } from "@quorate/client";
import * as z from "zod";
import type { CheckState, ServiceDefinition } from "./definitions.ts";
import { problemOf, programStateOf } from "./rows.ts";
import { type Registered, toInstance } from "./self-registered.ts";
import { noResult } from "./states.ts";
import type { Instance, Origin } from "./views.ts";

/**
 * The formats, with their usual prefixes. `registry` is that of `Registry` in `@quorate/recipes`.
 */
export const foreignFormats = {
  registry: "/quorate/registry/",
  grpc: "",
  "go-zero": "",
  kratos: "/microservices/",
  "go-micro": "/micro/registry/",
  skydns: "/skydns/",
} as const;

/** Where another program registers, and how. */
export interface ForeignSource {
  readonly format: keyof typeof foreignFormats;
  readonly prefix: string;
}

/** A row of another program. */
export type ForeignRow =
  | { readonly kind: "instances"; readonly instances: readonly Instance[]; readonly lease: bigint }
  /**
   * A copy of a catalog instance that an agent wrote for users of `Registry`: see
   * `registry-copies.ts`.
   */
  | {
      readonly kind: "copy";
      readonly node: string;
      readonly id: string;
      readonly value: string;
      readonly lease: bigint;
    }
  | { readonly kind: "invalid"; readonly problem: string };

type Described = Pick<
  ServiceDefinition,
  "service" | "id" | "tags" | "meta" | "weights" | "maintenance"
>;

interface Found extends Partial<Described>, Pick<Registered, "nodeMaintenance"> {
  readonly kind?: Origin["kind"];
  readonly state?: CheckState | undefined;
  /** The instance's addresses, each `host:port` or a URL. The first is the main one. */
  readonly endpoints: readonly string[];
}

const meta = z
  .record(z.string(), z.unknown())
  .catch({})
  .transform((fields) =>
    Object.fromEntries(
      Object.entries(fields).map(([name, value]) => [
        name,
        typeof value === "string" ? value : JSON.stringify(value),
      ]),
    ),
  );
const version = z
  .string()
  .catch("")
  .transform((text) => (text === "" ? {} : { version: text }));
const copy = z.compile(z.object({ catalog: z.object({ node: z.string(), id: z.string() }) }));
const grpc = z.object({ Addr: z.string(), Metadata: meta });
const kratos = z.object({ version, metadata: meta, endpoints: z.array(z.string()).min(1) });
const goMicro = z.object({
  version,
  nodes: z.array(z.object({ id: z.string(), address: z.string(), metadata: meta })),
});
const skydns = z.object({
  host: z.string(),
  port: z.int().min(0).default(0),
  weight: z.int().min(0).max(65_535).default(0),
});

const readers: Record<ForeignSource["format"], (kv: KeyValue, prefix: string) => readonly Found[]> =
  {
    registry: (kv, prefix) => [readRegistryRow(kv, prefix)],
    grpc: (kv) => {
      const { Addr, Metadata } = grpc.parse(kv.json());
      return [{ endpoints: [Addr], meta: Metadata }];
    },
    "go-zero": (kv) => [{ endpoints: [kv.text().trim()] }],
    kratos: (kv) => {
      const row = kratos.parse(kv.json());
      return [{ endpoints: row.endpoints, meta: { ...row.version, ...row.metadata } }];
    },
    "go-micro": (kv) => {
      const row = goMicro.parse(kv.json());
      return row.nodes.map(({ id, address, metadata }) => ({
        id,
        endpoints: [address],
        meta: { ...row.version, ...metadata },
      }));
    },
    skydns: (kv) => {
      const { host, port, weight } = skydns.parse(kv.json());
      const endpoint = `${host.includes(":") ? `[${host}]` : host}:${port}`;
      return [{ endpoints: [endpoint], weights: { passing: weight || 1, warning: 1 } }];
    },
  };

/** Parses a row of another program; never throws. */
export function parseForeignRow({ format, prefix }: ForeignSource, kv: KeyValue): ForeignRow {
  try {
    const value = format === "registry" ? kv.text() : "";
    const { data } = value.includes('"catalog"') ? copy.safeParse(JSON.parse(value)) : {};
    if (data !== undefined) return { kind: "copy", ...data.catalog, value, lease: kv.lease };
    const instances = readers[format](kv, prefix).map((found) =>
      toInstance(toRegistered(found, kv, { format, prefix })),
    );
    return { kind: "instances", instances, lease: kv.lease };
  } catch (error) {
    return { kind: "invalid", problem: problemOf(error) };
  }
}

const crashed: CheckState = {
  ...noResult,
  output: "It has ended without deregistering, and no other instance is in service",
};

function readRegistryRow(kv: KeyValue, prefix: string): Found {
  const text = kv.text();
  const parsed = parseInstance(kv.keyText().slice(prefix.length), text);
  if ("problem" in parsed) throw new Error(parsed.problem);
  const { check, steering = {}, absence } = parsed;
  const { service, id, address, metadata, tags, weight = 1 } = parsed.instance;
  const { maintenance, nodeMaintenance, weights = { passing: weight, warning: 1 } } = steering;
  const described = { service, id, endpoints: [address], meta: metadata, tags, weights };
  const found = { ...described, ...(maintenance && { maintenance }), nodeMaintenance };
  if (absence === "witness") return { ...found, kind: "witness", state: check ?? crashed };
  if (absence && !maintenance && !nodeMaintenance && check?.status !== "critical")
    throw new Error("unavailable: expected a critical check, or maintenance");
  if (check !== undefined) return { ...found, kind: "steerable", state: check };
  const state = text.includes('"program"') ? programStateOf(kv) : undefined;
  // Such a program's row in the registry is healthy as long as it exists.
  return state && state.status !== "critical" ? { ...found, kind: "program", state } : found;
}

/**
 * The service and the instance that a key names. No part of the key is dropped from the service's
 * name: otherwise, whoever may write `shop/` could add `shop/bank/1` to the service `bank`.
 */
function namesOf(key: string, { format, prefix }: ForeignSource): { service: string; id: string } {
  const below = key.slice(prefix.length).replace(/^\//, "").split("/").length;
  // The prefix may be that of a single service, and so hold its name.
  const path = key.split("/").slice(-Math.max(2, below));
  const id = path.pop() ?? "";
  if (path.length === 0 || path.includes(""))
    throw new Error("the key does not end with <service>/<instance>");
  if (format !== "skydns") return { service: path.join("/"), id };
  // A SkyDNS key is a domain name in reverse. Unless the prefix names a zone, that is "local".
  const isLocal = prefix === foreignFormats.skydns && path.length > 1 && path[0] === "local";
  return { service: path.slice(Number(isLocal)).reverse().join("."), id };
}

function toRegistered(
  { endpoints, kind = "plain", state, nodeMaintenance, ...found }: Found,
  kv: KeyValue,
  source: ForeignSource,
): Registered {
  const { createRevision, modRevision, lease } = kv;
  const { service, id } = namesOf(kv.keyText(), source);
  const parsed = endpoints.map(parseEndpoint);
  const { address = "", port = 0 } = parsed[0] ?? {};
  const tagged = parsed.flatMap(({ scheme, ...each }) =>
    scheme === "" ? [] : [[scheme, each] as const],
  );
  const definition: ServiceDefinition = {
    service,
    id,
    address,
    port,
    tags: [],
    meta: {},
    weights: { passing: 1, warning: 1 },
    taggedAddresses: Object.fromEntries(tagged),
    enableTagOverride: false,
    checks: [],
    ...found,
  };
  return {
    origin: { key: kv.keyText(), kind, maintainedNode: nodeMaintenance?.node },
    definition,
    state: state ?? { ...noResult, status: "passing", output: "It is registered", by: "its key" },
    lease,
    nodeMaintenance,
    source: source.format,
    url: defaultPorts.has(parsed[0]?.scheme ?? "") ? endpoints[0] : undefined,
    createRevision,
    modRevision,
  };
}

function parseEndpoint(endpoint: string): { scheme: string; address: string; port: number } {
  const [, scheme = "", bracketed, plain, digits] =
    /^(?:([a-z][a-z0-9+.-]*):\/\/)?(?:\[([^\]]+)\]|([^\s:/?]+))(?::(\d{1,5}))?(?:[/?].*)?$/i.exec(
      endpoint,
    ) ?? [];
  const address = bracketed ?? plain;
  const port = digits === undefined ? (defaultPorts.get(scheme) ?? 0) : Number(digits);
  if (address === undefined || port > 65_535)
    throw new Error("the address is not host:port or a URL");
  return { scheme, address, port };
}

const defaultPorts = new Map([
  ["http", 80],
  ["https", 443],
]);
