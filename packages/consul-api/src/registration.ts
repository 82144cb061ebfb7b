/** Services and checks as Consul's clients and files describe them. */
import { HttpError } from "@quorate/http";
import {
  type AgentProbe,
  type CheckDefinition,
  type Locality,
  maxCheckMillis,
  type NamedPort,
  type Probe,
  publicDetailsOf,
  type ServiceDefinition,
  type Status,
} from "@quorate/registry";
import { z } from "zod";
import { compiled, duration, fields, flag, parseWith, text } from "./consul-json.ts";

/** A service, and the statuses with which its new checks begin. */
export interface ServiceRegistration {
  readonly definition: ServiceDefinition;
  readonly statuses: ReadonlyMap<string, Status>;
}

/** A check that is registered by itself. */
export interface CheckRegistration {
  readonly definition: CheckDefinition;
  /** The id of the check's instance; empty for a check of the node. */
  readonly serviceId: string;
  readonly status: Status;
  readonly output: string;
}

/** Only the reader of the agent's own files passes these. */
export interface FileOptions {
  /** Gets each script check with its command, which is not part of the definition. */
  readonly onScript?: (check: CheckDefinition, args: readonly string[]) => void;
}

const name = z
  .string()
  .max(512)
  .refine((value) => !/[\p{Cc}\p{Cs}]/u.test(value), "expected no control characters")
  .default("");
const port = z.int().min(0).max(65_535).default(0);
const count = z.int().min(0).default(0);
/** As in Go, null in a list or a map is the empty value. Templates write it for what is not set. */
const element = z.preprocess((value) => value ?? "", z.string());
const texts = z.preprocess((value) => value ?? [], z.array(element)).default([]);

/** Metadata of a service or a node, within Consul's limits. */
const meta: z.ZodType<Record<string, string>> = z
  .record(
    z.string().regex(/^(?!consul-)[\w-]{1,128}$/),
    element.pipe(z.string().max(512)),
    "expected names of letters, digits, _ and -, not beginning with consul-",
  )
  .refine((pairs) => Object.keys(pairs).length <= 64, "expected at most 64 pairs")
  .default({});

/** Metadata as a catalog returns it, where Consul has added its own. */
export const storedMeta: z.ZodType<Record<string, string>> = z
  .record(z.string().max(128), element.pipe(z.string().max(512)))
  .refine((pairs) => Object.keys(pairs).length <= 128, "expected at most 128 pairs")
  .default({});

/** Where a service or a node runs; undefined if nothing is said. */
export const locality: z.ZodType<Locality | undefined> = fields({ region: name, zone: name })
  .optional()
  .transform((given) => (given?.region || given?.zone ? given : undefined));

const checkBody = fields({
  id: name,
  checkid: name,
  name,
  notes: text,
  output: text,
  serviceid: text,
  status: z.enum(["", "passing", "warning", "critical"]).default(""),
  ttl: duration,
  interval: duration,
  timeout: duration,
  deregistercriticalserviceafter: duration,
  successbeforepassing: count,
  failuresbeforewarning: count,
  failuresbeforecritical: count,
  http: text,
  method: z
    .string()
    .regex(/^[\w-]*$/)
    .default(""),
  header: z.record(z.string(), texts).default({}),
  body: text,
  disableredirects: flag,
  tcp: text,
  tcpusetls: flag,
  grpc: text,
  grpcusetls: flag,
  tlsservername: text,
  tlsskipverify: flag,
  args: texts,
  scriptargs: texts,
  script: text,
  dockercontainerid: text,
  udp: text,
  h2ping: text,
  h2pingusetls: z.boolean().optional(),
  osservice: text,
  aliasservice: text,
  aliasnode: text,
});

const serviceFields = {
  id: name,
  name,
  service: name,
  kind: z.enum(["", "typical"], "a service mesh is not supported").default(""),
  connect: fields({
    sidecarservice: z.never("a service mesh is not supported").optional(),
  }).optional(),
  address: name.refine(
    (value) => !/^(0\.0\.0\.0|\[?::\]?)$/.test(value),
    "expected an address that others can reach",
  ),
  port,
  ports: z.array(fields({ name, port, default: flag })).default([]),
  socketpath: name,
  locality,
  tags: texts,
  meta,
  weights: fields({ passing: port, warning: port }).optional(),
  taggedaddresses: z.record(z.string(), fields({ address: text, port })).default({}),
  enabletagoverride: flag,
  check: checkBody.optional(),
  checks: z.array(checkBody).default([]),
};
const serviceBody = fields(serviceFields);
const storedServiceBody = compiled(fields({ ...serviceFields, meta: storedMeta }));
const externalCheckBody = compiled(checkBody);
const externalDetails = fields({ definition: z.record(z.string(), z.unknown()).default({}) });

type CheckBody = z.output<typeof checkBody>;

/**
 * Reads a service.
 *
 * @param isExternal - Whether it is written to the catalog directly, perhaps as a Consul returned
 *   it.
 * @throws HttpError 400
 */
export function parseService(
  value: unknown,
  options: FileOptions = {},
  isExternal: boolean = false,
): ServiceRegistration {
  const body = parseWith(isExternal ? storedServiceBody : serviceBody, value);
  const service = body.name || body.service;
  if (service === "") throw new HttpError(400, "Missing service name");
  const id = body.id || service;
  const given = [...(body.check ? [body.check] : []), ...body.checks].filter(
    (check) => !isBlank(check),
  );
  const checks = given.map((check, at) => {
    const checkId =
      check.checkid || check.id || (given.length > 1 ? `service:${id}:${at + 1}` : `service:${id}`);
    return toRunCheck(check, checkId, check.name || `Service '${service}' check`, options);
  });
  const named = body.ports.map(
    (each) => [each.name, { address: body.address, port: each.port }] as const,
  );
  const definition: ServiceDefinition = {
    service,
    id,
    address: body.address,
    port: body.port || (body.ports.find((each) => each.default)?.port ?? 0),
    tags: body.tags,
    meta: body.meta,
    // Go's client sends zeros for weights that were not set.
    weights: body.weights?.passing ? body.weights : { passing: 1, warning: 1 },
    taggedAddresses: { ...Object.fromEntries(named), ...body.taggedaddresses },
    enableTagOverride: body.enabletagoverride,
    ...(body.ports.length > 0 && { ports: toPorts(body) }),
    ...(body.socketpath !== "" && { socketPath: body.socketpath }),
    ...(body.locality && { locality: body.locality }),
    checks,
  };
  const statuses = checks.map((check, at) => [check.id, given[at]?.status || "critical"] as const);
  return { definition, statuses: new Map(statuses) };
}

/**
 * Reads a check.
 *
 * @param isExternal - Whether nobody runs it, so that only its status counts.
 * @throws HttpError 400
 */
export function parseCheck(
  value: unknown,
  isExternal: boolean = false,
  options: FileOptions = {},
): CheckRegistration {
  const body = parseWith(isExternal ? externalCheckBody : checkBody, value);
  const id = body.checkid || body.id || body.name;
  if (id === "") throw new HttpError(400, "Missing check name");
  const definition = isExternal
    ? toDefinition(body, id, body.name || id, toExternalProbe(value))
    : toRunCheck(body, id, body.name || id, options);
  return {
    definition,
    serviceId: body.serviceid,
    status: body.status || "critical",
    output: body.output,
  };
}

/** `Definition` is kept, but without its secrets: all who find the service can read it. */
function toExternalProbe(value: unknown): Probe {
  const given = Object.entries(publicDetailsOf(parseWith(externalDetails, value).definition));
  const set = given.filter(([, each]) => each && each !== "0s");
  return { kind: "external", ...(set.length > 0 && { details: Object.fromEntries(set) }) };
}

function toPorts({ ports }: z.output<typeof serviceBody>): readonly NamedPort[] {
  const names = new Set(ports.map((each) => each.name.toLowerCase()));
  if (names.has("") || names.size < ports.length || ports.some((each) => each.port === 0))
    throw new HttpError(400, "Invalid Ports: expected a port and a name of its own for each");
  if (ports.filter((each) => each.default).length !== 1)
    throw new HttpError(400, "Invalid Ports: expected exactly one with Default");
  return ports.map((each) => ({ name: each.name, port: each.port, isDefault: each.default }));
}

function isBlank(check: CheckBody): boolean {
  return Object.values(check).every(
    (value) => !value || (typeof value === "object" && Object.keys(value).length === 0),
  );
}

/** A check that an agent runs, or takes heartbeats for. */
function toRunCheck(
  check: CheckBody,
  id: string,
  checkName: string,
  { onScript }: FileOptions,
): CheckDefinition {
  const args = check.args.length > 0 ? check.args : check.scriptargs;
  if (check.dockercontainerid || check.osservice)
    throw invalid("Docker and OSService checks are not supported");
  if ((args.length > 0 || check.script) && onScript === undefined)
    throw invalid("script checks are not supported in the API, only in the agent's service files");
  if (check.script) throw invalid("expected the command as a list in args, not in script");
  if (args[0] === "" || args.some((each) => each.includes("\0")))
    throw invalid("expected a program and its arguments in args");
  const definition = toDefinition(check, id, checkName, toProbe(check, args.length > 0));
  if (args.length === 0) return definition;
  const script = { ...definition, timeoutMillis: check.timeout || 30_000 };
  onScript?.(script, args);
  return script;
}

function toDefinition(
  check: CheckBody,
  id: string,
  checkName: string,
  probe: Probe,
): CheckDefinition {
  const isRun = probe.kind !== "external" || probe.runs !== undefined;
  if (isRun && /^(serfHealth$|_(service|node)_maintenance)/.test(id))
    throw invalid(`the id "${id}" is reserved`);
  const { failuresbeforecritical: critical, deregistercriticalserviceafter: after } = check;
  return {
    id,
    name: checkName,
    notes: check.notes,
    probe,
    intervalMillis: probe.kind === "ttl" ? check.ttl : Math.max(check.interval, 1_000),
    timeoutMillis: check.timeout || 10_000,
    thresholds: {
      passing: check.successbeforepassing,
      warning: check.failuresbeforewarning || critical,
      critical,
    },
    // As in Consul, at least a minute: a new check is critical until its first result.
    deregisterAfterMillis: after === 0 ? 0 : Math.max(after, 60_000),
  };
}

function toProbe(check: CheckBody, isScript: boolean): Probe {
  const { aliasnode: node, aliasservice: serviceId } = check;
  const target = [check.tcp, check.grpc, check.udp, check.h2ping].filter(Boolean);
  const kinds = [check.ttl, check.http, isScript, node || serviceId, ...target].filter(Boolean);
  if (kinds.length !== 1)
    throw invalid("expected exactly one of TTL, HTTP, TCP, UDP, GRPC, H2PING, an alias and Args");
  if (Math.max(check.ttl, check.interval, check.timeout) > maxCheckMillis)
    throw invalid("expected durations of at most a year");
  if (check.ttl > 0) return { kind: "ttl" };
  if (node || serviceId) return runs({ kind: "alias", node, serviceId });
  if (check.interval === 0)
    throw invalid("Interval must be > 0 for Script, HTTP, H2PING, TCP, UDP and GRPC checks");
  if (isScript) return runs({ kind: "script" });
  const tls = { serverName: check.tlsservername, skipVerify: check.tlsskipverify };
  if (check.http) {
    const { http: url, header: headers, body } = check;
    if (!/^https?:\/\//i.test(url) || !URL.canParse(url))
      throw invalid("expected a URL with http or https in HTTP");
    const method = check.method.toUpperCase() || "GET";
    return {
      kind: "http",
      url,
      method,
      headers,
      body,
      followsRedirects: !check.disableredirects,
      tls,
    };
  }
  const [given = ""] = target;
  const [, address, service = ""] = /^([^/]*:\d{1,5})(?:\/(.*))?$/.exec(given) ?? [];
  if (address === undefined) throw invalid(`expected host:port, not "${given}"`);
  if (check.udp) return runs({ kind: "udp", address });
  if (check.h2ping)
    return runs({ kind: "h2ping", address, ...(check.h2pingusetls !== false && { tls }) });
  if (check.tcp) return { kind: "tcp", address, ...(check.tcpusetls && { tls }) };
  return { kind: "grpc", address, service, ...(check.grpcusetls && { tls }) };
}

function runs(probe: AgentProbe): Probe {
  return { kind: "external", runs: probe };
}

function invalid(problem: string): HttpError {
  return new HttpError(400, `Invalid check: ${problem}`);
}
