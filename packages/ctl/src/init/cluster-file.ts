/** The list of hosts that the operator writes. */
import { isIP } from "node:net";
import { dirname, resolve } from "node:path";
import { nearestName } from "@quorate/encoding";
import { parseDuration } from "@quorate/platform";
import { parseHttpUrl } from "@quorate/program";
import { isNode, LineCounter, parseDocument } from "yaml";
import { z } from "zod";
import { Failure } from "../program/failure.ts";

/** The roles, in the order in which a host starts them. */
export const roles = ["member", "agent", "aggregator", "router"] as const;

/** A program that a host runs. */
export type Role = (typeof roles)[number];

/** Settings of a program, by the names of its flags. */
export type ProgramSettings = Readonly<Record<string, unknown>>;

/** A machine of the cluster. */
export interface Host {
  readonly name: string;
  /** The IP address or DNS name at which the other hosts reach it. */
  readonly address: string;
  /** Further addresses and names for its certificates, such as a load balancer's. */
  readonly names: readonly string[];
  readonly roles: readonly Role[];
  readonly ports: Readonly<Record<"client" | "peer" | "aggregator" | "router", number>>;
  /** The operator's settings: those for all hosts, overridden by the host's own. */
  readonly settings: Readonly<Partial<Record<Role, ProgramSettings>>>;
}

/** The key prefixes that a user may read, and those that it may read and write. */
export interface Grants {
  readonly read: readonly string[];
  readonly write: readonly string[];
}

/** A certificate authority of the operator. Its paths are absolute. */
export interface GivenAuthority {
  readonly certFile: string;
  readonly signer:
    | { readonly keyFile: string }
    | { readonly command: string; readonly directory: string };
}

/** A checked list of hosts. */
export interface Cluster {
  readonly hosts: readonly Host[];
  /** The applications that use the store directly, by the names of their users. */
  readonly clients: Readonly<Record<string, Grants>>;
  /** The programs that find services through the agents' API. None if there are no agents. */
  readonly tokens: readonly string[];
  readonly receiver: string | undefined;
  readonly authority: GivenAuthority | undefined;
  readonly lifetimeMillis: number;
}

/** A map with known keys, whose error suggests the key that was probably meant. */
function map<Shape extends z.ZodRawShape>(shape: Shape): z.ZodObject<Shape, z.core.$strict> {
  const keys = Object.keys(shape);
  return z.strictObject(shape, {
    error: (issue) => {
      if (issue.code !== "unrecognized_keys") return `expected a map with ${keys.join(", ")}`;
      const [key = ""] = issue.keys;
      return `unknown key "${key}": expected ${nearestName(key, keys) ?? keys.join(", ")}`;
    },
  });
}

function textLike(isValid: (text: string) => boolean, expected: string): z.ZodString {
  const error = `expected ${expected}`;
  return z.string({ error }).refine(isValid, { error });
}

function listOf<Item extends z.ZodType>(item: Item): z.ZodArray<Item> {
  return z.array(item, { error: "expected a list such as [a, b]" });
}

/** Names become folders, users and common names, of which the last hold 64 characters. */
export const namePattern: RegExp = /^[a-z\d][a-z\d._-]{0,52}$/;

const expectedName = 'a name of at most 53 small letters, digits, ".", "_" and "-"';

function named<Value extends z.ZodType>(value: Value): z.ZodRecord<z.ZodString, Value> {
  return z.record(z.string().regex(namePattern), value, {
    error: ({ code }) =>
      code === "invalid_key"
        ? `expected ${expectedName}`
        : "expected a map with an entry for each name",
  });
}

function isAddress(text: string): boolean {
  if (isIP(text) !== 0) return !/^[0.:]+$|%/.test(text);
  return /^(?=.{1,253}$)([a-z\d][a-z\d-]*\.)*[a-z][a-z\d-]*$/i.test(text);
}

const portError = { error: "expected a port from 1024 to 65535" };
const port = z.int(portError).min(1_024, portError).max(65_535, portError).optional();
const word = textLike((text) => text !== "", "a text");
const prefix = word.refine((text) => !/\*(\/|$)/.test(text), {
  error: ({ input }) =>
    `"*" is no wildcard: expected the start of the keys, such as "${String(input).replace(/\*.*/s, "") || "shop/"}"`,
});
/** A path that a shell script and a systemd unit can name without quotes. */
const path = textLike(
  (text) => /^(\/[\w.+@-]+)+\/?$/.test(text),
  "an absolute path without spaces",
);
const programSettings = z
  .looseObject(
    {
      "data-dir": path.nullish(),
      "wal-dir": path.optional(),
      "backup-dir": path.nullish(),
      "audit-log": path.optional(),
      prefix: z.never({ error: "the roles are made for the default: remove it" }).optional(),
    },
    { error: "expected a map from the names of flags to their values" },
  )
  .optional();
const settings = map({
  member: programSettings,
  agent: programSettings,
  aggregator: programSettings,
  router: programSettings,
}).default({});

const schema = map({
  hosts: named(
    map({
      address: textLike(isAddress, "an IP address or a DNS name that the other hosts reach"),
      roles: listOf(z.enum(roles, { error: `expected one of ${roles.join(", ")}` })).min(1, {
        error: `expected at least one of ${roles.join(", ")}`,
      }),
      names: listOf(
        textLike((text) => isAddress(text.replace(/^\*\./, "a.")), "an IP address or a DNS name"),
      ).default([]),
      ports: map({ client: port, peer: port, aggregator: port, router: port }).default({}),
      settings,
    }),
  ),
  receiver: textLike(
    (text) => parseHttpUrl(text) !== undefined,
    "a URL such as http://10.0.0.9:9090/api/v1/write",
  ).optional(),
  clients: named(
    map({ read: listOf(prefix).default([]), write: listOf(prefix).default([]) }),
  ).default({}),
  tokens: listOf(textLike((text) => namePattern.test(text), expectedName)).default([
    "prometheus",
    "traefik",
  ]),
  authority: map({ cert: word, key: word.optional(), "sign-command": word.optional() }).optional(),
  "certificate-lifetime": textLike(
    (text) => (parseDuration(text) ?? 0) >= 3_600_000,
    "a duration of at least an hour, such as 90d",
  ).default("1y"),
  settings,
});

interface Problem {
  readonly path: readonly PropertyKey[];
  readonly message: string;
}

/** Parses and checks a list of hosts. @throws {@link Failure} with every problem and its line. */
export function parseCluster(file: string, text: string): Cluster {
  const lineCounter = new LineCounter();
  const document = parseDocument(text, { lineCounter, prettyErrors: false });
  const at = (offset = 0): string => `${file}:${lineCounter.linePos(offset).line}`;
  const failure = (lines: readonly string[]): Failure =>
    new Failure("invalidInput", lines.join("\n"));
  const describe = ({ path, message }: Problem): string => {
    // A key that is missing is reported at the map that lacks it.
    const nodes = path.map((_, index) => document.getIn(path.slice(0, index + 1), true));
    const where = path.length === 0 ? "" : ` ${path.join(".")}:`;
    return `${at(nodes.findLast(isNode)?.range?.[0])}:${where} ${message}`;
  };
  if (document.errors.length > 0)
    throw failure(document.errors.map(({ pos, message }) => `${at(pos[0])}: ${message}`));
  const parsed = schema.safeParse(document.toJS());
  if (!parsed.success) throw failure(parsed.error.issues.map(describe));
  const cluster = clusterOf(parsed.data, dirname(file));
  const problems = [...problemsOf(cluster)];
  const { authority } = parsed.data;
  if (authority && (authority.key === undefined) === (authority["sign-command"] === undefined))
    problems.push({ path: ["authority"], message: "expected either key or sign-command" });
  if (problems.length > 0) throw failure(problems.map(describe));
  return cluster;
}

/** The hosts that have a role. */
export function hostsWith({ hosts }: Cluster, role: Role): readonly Host[] {
  return hosts.filter((host) => host.roles.includes(role));
}

function clusterOf(given: z.infer<typeof schema>, directory: string): Cluster {
  const hosts = Object.entries(given.hosts).map(([name, host]): Host => {
    const own = roles.filter((role) => host.roles.includes(role));
    const { client = 2379, peer = 2380, aggregator = 7206 } = host.ports;
    const { router = own.includes("aggregator") ? 7205 : 7206 } = host.ports;
    return {
      ...host,
      name,
      roles: own,
      ports: { client, peer, aggregator, router },
      settings: Object.fromEntries(
        own.map((role) => [role, { ...given.settings[role], ...host.settings[role] }]),
      ),
    };
  });
  const { cert, key, "sign-command": command = "" } = given.authority ?? {};
  const signer = key === undefined ? { command, directory } : { keyFile: resolve(directory, key) };
  return {
    hosts,
    clients: given.clients,
    tokens: hosts.some((host) => host.roles.includes("agent")) ? [...new Set(given.tokens)] : [],
    receiver: given.receiver,
    authority: cert === undefined ? undefined : { certFile: resolve(directory, cert), signer },
    lifetimeMillis: parseDuration(given["certificate-lifetime"]) ?? 0,
  };
}

function* problemsOf(cluster: Cluster): Iterable<Problem> {
  if (hostsWith(cluster, "member").length === 0)
    yield { path: ["hosts"], message: "none has the role member: expected one, three or five" };
  const hasNoReceiver = ({ settings: { aggregator = {} } }: Host): boolean =>
    !(cluster.receiver ?? aggregator["remote-write-url"] ?? aggregator["remote-write"]);
  const aggregators = hostsWith(cluster, "aggregator");
  if (aggregators.some(hasNoReceiver))
    yield { path: ["receiver"], message: "expected the remote-write URL that aggregators send to" };
  if (aggregators.length === 0 && hostsWith(cluster, "router").length > 0)
    yield { path: ["hosts"], message: "routers only forward: expected an aggregator, too" };
  const isLocal = ({ address }: Host): boolean => /^(localhost|127\.[\d.]+|::1)$/i.test(address);
  const remote = cluster.hosts.find((host) => !isLocal(host));
  for (const { name, address } of remote ? cluster.hosts.filter(isLocal) : []) {
    const message = `${address} leads "${remote?.name}" to itself: expected an address that the other hosts reach`;
    yield { path: ["hosts", name, "address"], message };
  }
  const listeners = new Map<string, string>();
  for (const { name, address, roles: own, ports } of cluster.hosts) {
    for (const role of own.filter((each) => each !== "agent")) {
      for (const number of role === "member" ? [ports.client, ports.peer] : [ports[role]]) {
        const listener = `port ${number} of ${address}`;
        const other = listeners.get(listener);
        const message = `"${other}" has ${listener}, too: expected another address, or other ports`;
        if (other !== undefined) yield { path: ["hosts", name], message };
        listeners.set(listener, name);
      }
    }
  }
  for (const name of Object.keys(cluster.clients).filter((each) => /^(root$|quorate-)/.test(each)))
    yield {
      path: ["clients", name],
      message: "root and quorate-… are taken: expected another name",
    };
}
