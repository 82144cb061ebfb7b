/**
 * The rows of the catalog. Values are JSON; `%` and `/` in names are percent-encoded.
 *
 * ```text
 * <root>nodes/<node>                       NodeDefinition
 * <root>alive/<node>                       its holder, under the lease that the node's agents renew
 * <root>writes/<node>                      a number; with the row's version, the node's write count
 * <root>reaped/<node>/<id>                 the node whose agent removed it, under a lease
 * <root>requests/<node>/<id>               empty: the node's agent is to adopt this change
 * <root>services/<service>/<node>/<id>     ServiceDefinition
 * <root>services/<service>//<id>           under `quoratectl run` of 0.6.0, a program that is out of service
 * <root>states/<node>/<check id>           CheckState, under a lease unless it is critical
 * ```
 *
 * A check without a state is critical. So a status that nobody confirms ends by itself, in the
 * store, whatever has become of the agent. `expiries.ts` then writes a critical state with an empty
 * `by`; for a dead node, under the id of its agent's check.
 */
import type { KeyValue } from "@quorate/client";
import * as z from "zod";
import type {
  CheckDefinition,
  CheckState,
  NodeDefinition,
  Probe,
  ServiceDefinition,
} from "./definitions.ts";
import { noNode } from "./states.ts";

/** The default prefix of the catalog's rows. */
export const defaultCatalogRoot = "/quorate/catalog/";

/**
 * Most checks of one row. A registration and its checks' states must fit into a transaction of 128
 * operations.
 */
const maxChecks = 50;

/** Makes the keys below a root. */
export class CatalogKeys {
  readonly root: string;
  /** The prefix of the keys that encrypt the secrets of checks: beside the root. @internal */
  readonly checkKeysRoot: string;

  constructor(root: string = defaultCatalogRoot) {
    this.root = root;
    this.checkKeysRoot = root.replace(/[^/]*\/?$/, "check-keys/");
  }

  node(node: string): string {
    return this.#key("nodes", node);
  }

  alive(node: string): string {
    return this.#key("alive", node);
  }

  writes(node: string): string {
    return this.#key("writes", node);
  }

  reaped(node: string, id: string): string {
    return this.#key("reaped", node, id);
  }

  /** @param id - The id of an instance; empty for the node's own row. */
  request(node: string, id: string): string {
    return this.#key("requests", node, id);
  }

  /** The prefix of a service's rows: a permission for it is one for the service. */
  service(service: string): string {
    return this.#key("services", service, "");
  }

  instance(node: string, { service, id }: Pick<ServiceDefinition, "service" | "id">): string {
    return `${this.root}services/${escape(service)}/${escape(node)}/${escape(id)}`;
  }

  state(node: string, checkId: string): string {
    return `${this.root}states/${escape(node)}/${escape(checkId)}`;
  }

  #key(...parts: readonly string[]): string {
    return this.root + parts.map(escape).join("/");
  }
}

function escape(name: string): string {
  return /[%/]/.test(name) ? name.replace(/[%/]/g, encodeURIComponent) : name;
}

/** Decodes a part of a key into the name of a node, service, instance or check. */
export function unescape(part = ""): string {
  return part.includes("%") ? part.replace(/%2[5F]/g, decodeURIComponent) : part;
}

/** The revisions that every row has. */
export interface Stamp {
  readonly createRevision: number;
  readonly modRevision: number;
}

/**
 * A node's write count: how often its registrations were changed. It is `version` plus `offset`.
 */
export interface Writes extends Stamp {
  readonly version: number;
  /** Makes up for the versions that restores have lost. */
  readonly offset: number;
  /** The offset as it is stored. */
  readonly text: string;
}

/** The content of either of the two rows of a program under `quoratectl run` of 0.6.0. */
export interface Program extends Stamp {
  readonly definition: ServiceDefinition;
  readonly state: CheckState;
  readonly lease: bigint;
}

/** A row as it was read. */
export type Row = Stamp & { readonly node: string } & (
    | { readonly kind: "node"; readonly definition: NodeDefinition }
    | { readonly kind: "alive"; readonly lease: bigint; readonly holder: string }
    | { readonly kind: "request"; readonly id: string }
    | ({ readonly kind: "writes" } & Writes)
    | { readonly kind: "reaped"; readonly id: string; readonly by: string }
    | { readonly kind: "instance"; readonly definition: ServiceDefinition }
    | ({ readonly kind: "program" } & Program)
    | {
        readonly kind: "state";
        readonly checkId: string;
        readonly state: CheckState;
        readonly lease: bigint;
      }
    | { readonly kind: "invalid"; readonly problem: string }
  );

/** Parses a row. It never throws, because anybody with the permission can write anything there. */
// Hot: a start reads all rows. The frequent kinds are built without a spread, which is slow.
export function parseRow(keys: CatalogKeys, kv: KeyValue): Row {
  const { createRevision, modRevision, lease, version } = kv;
  const key = kv.keyText();
  const parts = key.slice(keys.root.length).split("/");
  const kind = parts[0];
  const first = unescape(parts[1]);
  const second = unescape(parts[2]);
  const name = kind === "services" ? second : first;
  const stamp = { createRevision, modRevision, node: name };
  try {
    if (kind === "alive" && key === keys.alive(first))
      return { ...stamp, kind: "alive", lease, holder: kv.text() };
    if (kind === "requests" && key === keys.request(first, second))
      return { ...stamp, kind: "request", id: second };
    if (kind === "writes" && key === keys.writes(first)) {
      const offset = /^\d{1,15}$/.test(kv.text()) ? Number(kv.text()) : 0;
      return { ...stamp, kind: "writes", version, offset, text: kv.text() };
    }
    if (kind === "reaped" && key === keys.reaped(first, second))
      return { ...stamp, kind: "reaped", id: second, by: kv.text() };
    if (kind === "nodes" && key === keys.node(first))
      return { ...stamp, kind: "node", definition: schemas().node.parse(kv.json()) };
    if (kind === "states" && key === keys.state(first, second)) {
      const parsed = schemas().state.parse(kv.json());
      return {
        createRevision,
        modRevision,
        node: name,
        kind: "state",
        checkId: second,
        state: parsed,
        lease,
      };
    }
    const definition = schemas().service.parse(kv.json());
    const program = second === noNode ? programStateOf(kv) : undefined;
    if (program !== undefined && key === keys.instance(noNode, definition))
      return { ...stamp, kind: "program", definition, state: program, lease };
    if (key === keys.instance(second, definition))
      return { createRevision, modRevision, node: name, kind: "instance", definition };
    return { ...stamp, kind: "invalid", problem: "the key does not fit the value" };
  } catch (error) {
    return { ...stamp, kind: "invalid", problem: problemOf(error) };
  }
}

/** The state in either row of a program; undefined if the row has none. @throws SyntaxError */
export function programStateOf(kv: KeyValue): CheckState | undefined {
  return schemas().withProgram.safeParse(kv.json()).data?.program;
}

/** Why the row of an instance or a node would be skipped by its readers; undefined if it is not. */
export function findProblem(
  kind: "instance" | "node",
  definition: { readonly checks: readonly unknown[] },
): string | undefined {
  if (definition.checks.length > maxChecks) return `it has more than ${maxChecks} checks`;
  const { error } = schemas()[kind === "node" ? "node" : "service"].safeParse(definition);
  return error && problemOf(error);
}

/**
 * Validates an instance, and returns it as readers parse it, with its fields in that order. @throws
 * ZodError
 */
export function toServiceRow(value: unknown): ServiceDefinition {
  return schemas().service.parse(value);
}

/**
 * Validates a node, and returns it as readers parse it, with its fields in that order.
 * @throws ZodError
 */
export function toNodeRow(value: unknown): NodeDefinition {
  return schemas().node.parse(value);
}

/** Validates a probe. @throws ZodError */
export function toProbe(value: unknown): Probe {
  return schemas().probe.parse(value);
}

/** Says in a few words why a value could not be read. */
export function problemOf(error: unknown): string {
  const [issue] = error instanceof z.ZodError ? error.issues : [];
  if (issue !== undefined) return `${issue.path.join(".") || "the value"}: ${issue.message}`;
  const isOurs = error instanceof Error && !(error instanceof SyntaxError);
  return isOurs ? error.message : "the value is not JSON";
}

interface Schemas {
  readonly service: z.ZodType<ServiceDefinition>;
  readonly node: z.ZodType<NodeDefinition>;
  readonly probe: z.ZodType<Probe>;
  readonly state: z.ZodType<CheckState>;
  readonly withProgram: z.ZodType<{ readonly program: CheckState }>;
}

let made: Schemas | undefined;

/** Building the schemas takes 25 ms, so it is deferred until a program reads its first row. */
function schemas(): Schemas {
  return (made ??= makeSchemas());
}

function makeSchemas(): Schemas {
  const text = z.string();
  const count = z.number().min(0);
  const port = z.int().min(0).max(65_535);
  const texts = z.record(text, text);
  const locality = z.object({ region: text, zone: text }).optional();
  const maintenance = z.object({ reason: text, sinceMillis: count, by: text }).optional();

  const probe = makeProbeSchema();
  const check: z.ZodType<CheckDefinition> = z.object({
    id: text,
    name: text,
    notes: text,
    probe,
    intervalMillis: count,
    timeoutMillis: count,
    thresholds: z.object({ passing: count, warning: count, critical: count }),
    deregisterAfterMillis: count,
    isFromFile: z.boolean().optional(),
  });
  const checks = z.array(z.unknown()).max(maxChecks).pipe(z.array(check));

  const service = z.compile(
    z.object({
      service: text.min(1),
      id: text.min(1),
      address: text,
      port,
      tags: z.array(text),
      meta: texts,
      weights: z.object({ passing: port, warning: port }),
      taggedAddresses: z.record(text, z.object({ address: text, port })),
      enableTagOverride: z.boolean(),
      ports: z.array(z.object({ name: text, port, isDefault: z.boolean() })).optional(),
      socketPath: text.optional(),
      locality,
      checks,
      maintenance,
      isFromFile: z.boolean().optional(),
    }),
  );

  const node = z.object({
    id: text.optional(),
    address: text,
    taggedAddresses: texts,
    meta: texts,
    locality,
    isExternal: z.boolean(),
    checks,
    maintenance,
  });

  const state = z.compile(
    z.object({
      status: z.enum(["passing", "warning", "critical"]),
      output: text,
      sinceMillis: count,
      by: text,
      ttlSeconds: count,
    }),
  );

  return { service, node, probe, state, withProgram: z.object({ program: state }) };
}

function makeProbeSchema(): z.ZodType<Probe> {
  const text = z.string();
  const tls = z.object({ serverName: text, skipVerify: z.boolean() });
  // The probe that an agent runs. A kind from a later release is ignored, so the row stays
  // readable.
  const runs = z
    .discriminatedUnion("kind", [
      z.object({ kind: z.literal("script") }),
      z.object({ kind: z.literal("udp"), address: text }),
      z.object({ kind: z.literal("h2ping"), address: text, tls: tls.optional() }),
      z.object({ kind: z.literal("alias"), node: text, serviceId: text }),
    ])
    .optional()
    .catch(undefined);

  return z.discriminatedUnion("kind", [
    z.object({ kind: z.literal("ttl") }),
    z.object({
      kind: z.literal("external"),
      details: z.record(text, z.unknown()).optional(),
      runs,
    }),
    z.object({
      kind: z.literal("http"),
      url: text,
      method: text,
      headers: z.record(text, z.array(text)),
      body: text,
      followsRedirects: z.boolean(),
      tls,
    }),
    z.object({ kind: z.literal("tcp"), address: text, tls: tls.optional() }),
    z.object({ kind: z.literal("grpc"), address: text, service: text, tls: tls.optional() }),
  ]);
}
