/**
 * Which names exist, and which of their records answer a question (RFC 1034 §4.3.2).
 *
 * Which parts of the catalog a name needs depends on what is found, as with an alias. So look-ups
 * are generators: they yield the name of a part before they read it, and resume when the part is in
 * memory.
 */
import { catalogParts } from "@quorate/registry";
import { CatalogIndex, type CatalogReader } from "./catalog-index.ts";
import {
  type NodeFilter,
  CatalogRecords,
  emptyOwner,
  Owner,
  type OwnType,
} from "./catalog-records.ts";
import { types } from "./query.ts";
import {
  addressOfHex,
  encodeRecord,
  isHostName,
  noRecords,
  toHost,
  toRecordSet,
  toTarget,
  type RecordSet,
  type WireRecord,
} from "./records.ts";
import { drawRecord, type Result } from "./response.ts";

/** The part of `DnsOptions` that describes the zone. */
export interface ZoneOptions {
  /** This agent's node, which NS and SOA records name. */
  readonly node: string;
  /** The zone's name, with or without the final dot. @default "consul." */
  readonly zone?: string | undefined;
  /** A label that may precede the zone. @default "dc1" */
  readonly datacenter?: string | undefined;
  /** The TTL of positive responses; negative ones are never cached. @default 0 */
  readonly ttlSeconds?: number | undefined;
  /** Whether instances with a warning are left out. Protected ones stay. @default false */
  readonly isOnlyPassing?: boolean | undefined;
  /** A name gets only the instances of this availability zone, if it has any there. @default all */
  readonly preferredZone?: string | undefined;
  /** Why the catalog cannot be used yet, if so: queries then get SERVFAIL. */
  readonly problem?: (() => string | undefined) | undefined;
  /** Whether clients may read the key of a service or a node; REFUSED if not. @default always */
  readonly mayRead?: ((key: string) => boolean) | undefined;
  /**
   * Whether TXT records have all metadata of a node, and not only its `rfc1035-` entries.
   * @default always
   */
  readonly showsMetadata?: ((node: string) => boolean) | undefined;
  /** The nodes whose instances clients find just now. @default all */
  readonly nodeFilter?: (() => NodeFilter) | undefined;
}

type Lookup = Owner | "NXDOMAIN" | "REFUSED";
/** A look-up, which yields each part of the catalog that it is about to read. */
type Reading<Found> = Generator<string, Found, undefined>;

const kinds = new Set(["service", "node", "addr"]);
const outside: Result = { rcode: "REFUSED", isOutside: true };
const aliasesMax = 8;
const ttlMaxSeconds = 2 ** 31 - 1;
const ownTypes = ["SOA", "A", "AAAA", "SRV", "TXT", "NS"] as const;
/** The record sets to try for a type. ANY gets only one (RFC 8482 §4.1). */
const typesByCode = new Map<number, readonly OwnType[]>([
  ...ownTypes.map((type) => [types[type], [type]] as const),
  [types.ANY, ["SOA", "A", "AAAA"]],
]);
const aliasedTypes = new Set<number>([types.A, types.AAAA, types.CNAME, types.ANY]);

/** The names of a catalog. */
export class Zone {
  readonly #catalog: CatalogReader;
  readonly #options: ZoneOptions;
  readonly #labels: readonly string[];
  readonly #datacenter: string;
  readonly #ttl: number;
  readonly #records: CatalogRecords;
  readonly #index: CatalogIndex;
  readonly #apex: () => Owner;
  /** The SOA record with its owner name. */
  readonly #authority: Buffer;

  /** @throws RangeError for a zone, datacenter or TTL that DNS cannot express. */
  constructor(catalog: CatalogReader, options: ZoneOptions) {
    const { node, ttlSeconds = 0, isOnlyPassing = false } = options;
    const zone = (options.zone ?? "consul.").toLowerCase().replace(/\.$/, "");
    const datacenter = (options.datacenter ?? "dc1").toLowerCase();
    validate(zone, datacenter, ttlSeconds);
    this.#catalog = catalog;
    this.#options = options;
    this.#labels = zone.split(".");
    this.#datacenter = datacenter;
    this.#ttl = ttlSeconds;
    this.#records = new CatalogRecords({
      domain: `${datacenter}.${zone}`,
      ttlSeconds,
      isOnlyPassing,
      preferredZone: options.preferredZone,
    });
    this.#index = new CatalogIndex(catalog);
    const mname = this.#records.nameOf("node", node) ?? `ns.${zone}`;
    // The timers are Consul's. They and the serial concern only secondary servers.
    const timers = { serial: 1, refresh: 3_600, retry: 600, expire: 86_400, minimum: 0 };
    const data = { mname, rname: `hostmaster.${zone}`, ...timers };
    const soa = encodeRecord({ name: ".", type: "SOA", ttl: 0, data });
    const name = this.#labels.flatMap((label) => [label.length, ...Buffer.from(label)]);
    this.#authority = Buffer.from([...name, 0, ...soa.bytes]);
    this.#apex = () =>
      new Owner((type) =>
        type === "NS" ? [this.#nameServer(mname)] : type === "SOA" ? [soa] : [],
      );
  }

  /**
   * @param labels - In lower case.
   * @returns A promise only if a part of the catalog has to be read first.
   */
  resolve(labels: readonly string[], type: number): Result | Promise<Result> {
    const isInZone = this.#contains(labels);
    const address = isInZone ? undefined : addressOfReverseName(labels);
    if (!isInZone && address === undefined) return outside;
    if (this.#options.problem?.() !== undefined) return { rcode: "SERVFAIL" };
    if (address === undefined) return this.#run(this.#follow(labels, type, []));
    return this.#run(this.#reverse(address, type));
  }

  #run(reading: Reading<Result>): Result | Promise<Result> {
    for (;;) {
      const step = reading.next();
      if (step.done === true) return step.value;
      const loading = this.#catalog.acquire(step.value);
      if (loading !== undefined) return loading.then(() => this.#run(reading));
    }
  }

  /** Resolves a name of the zone. Stub resolvers rely on the server to follow aliases in it. */
  *#follow(
    labels: readonly string[],
    type: number,
    aliases: readonly WireRecord[],
  ): Reading<Result> {
    const owner = yield* this.#lookUp(labels.slice(0, -this.#labels.length));
    if (owner === "REFUSED") return { rcode: owner, isDenied: true };
    if (owner === "NXDOMAIN") return { rcode: owner, aliases, authority: this.#authority };
    const answers = select(owner, type);
    if (answers.records.length > 0) return { rcode: "NOERROR", aliases, answers };
    const hosts = aliasedTypes.has(type) ? aliasesOf(owner) : [];
    if (hosts.length === 0) return { rcode: "NOERROR", aliases, authority: this.#authority };
    if (aliases.length === aliasesMax) return { rcode: "SERVFAIL" };
    // A name can have only one CNAME record.
    const alias = drawRecord(hosts, 0);
    const next = alias.target?.name.toLowerCase().split(".") ?? [];
    const isFollowed = type === types.A || type === types.AAAA;
    if (isFollowed && this.#contains(next))
      return yield* this.#follow(next, type, [...aliases, alias]);
    return { rcode: "NOERROR", aliases: [...aliases, alias], isOutside: isFollowed };
  }

  #contains(labels: readonly string[]): boolean {
    const begin = labels.length - this.#labels.length;
    return this.#labels.every((label, index) => labels[begin + index] === label);
  }

  /** @param labels - Those before the zone; they are consumed. */
  *#lookUp(labels: string[]): Reading<Lookup> {
    if (labels.length === 0) return this.#apex();
    if (labels.at(-1) === this.#datacenter) labels.pop();
    const port = labels.at(-1) === "port" ? labels.splice(-2)[0] : undefined;
    const kind = kinds.has(labels.at(-1) ?? "") ? labels.pop() : undefined;
    if (labels.length === 0) return emptyOwner;
    if (port !== undefined && (kind === "node" || kind === "addr")) return "NXDOMAIN";
    if (kind === "node") return yield* this.#node(labels.join("."));
    if (kind === "addr") return this.#address(labels.join("."));
    if (labels.length <= 2 && labels.every((label) => label.startsWith("_")))
      return yield* this.#underscored(labels, kind === "service", port);
    return kind === "service" ? yield* this.#service(labels, port) : "NXDOMAIN";
  }

  /** `_name._tag` as in RFC 2782, or its parent `_tag`. */
  *#underscored(labels: readonly string[], canBeService: boolean, port?: string): Reading<Lookup> {
    const whole = labels.join(".");
    if (canBeService && (yield* this.#exists(whole))) return this.#tagged(whole, "", port);
    const [name = "", tag] = labels.map((label) => label.slice(1));
    if (tag === undefined) return emptyOwner;
    yield catalogParts.service(name);
    return this.#tagged(name, tag === "tcp" ? "" : tag, port);
  }

  /** Names and tags can both hold dots. The longest name that is registered wins. */
  *#service(labels: readonly string[], port?: string): Reading<Lookup> {
    let begin = 0;
    while (!(yield* this.#exists(labels.slice(begin).join("."))) && begin < labels.length - 1)
      begin++;
    const name = labels.slice(begin).join(".");
    const before = labels.slice(0, begin);
    let found = this.#tagged(name, before.join("."), port);
    // `<port>.port` may also stand first, unless a tag has that form.
    if (found === "NXDOMAIN" && port === undefined && before[1] === "port")
      found = this.#tagged(name, before.slice(2).join("."), before[0]);
    if (found === "NXDOMAIN" && before[0] === "port" && this.#hasPorts(name)) found = emptyOwner;
    return found === "NXDOMAIN" ? yield* this.#parent("service", labels.join(".")) : found;
  }

  /** A name that is not registered exists if there are names below it. */
  *#parent(kind: "node" | "service", name: string): Reading<Lookup> {
    yield catalogParts.below(kind, name);
    return this.#index.isParent(kind, name) ? emptyOwner : "NXDOMAIN";
  }

  #hasPorts(service: string): boolean {
    return this.#records.portsOf(this.#catalog.service(service)).size > 0;
  }

  *#exists(service: string): Reading<boolean> {
    yield catalogParts.service(service);
    return this.#catalog.service(service).instances.length > 0;
  }

  #tagged(name: string, tag: string, port?: string): Lookup {
    const service = this.#catalog.service(name);
    if (service.instances.length === 0)
      return this.#mayRead("service", name) ? "NXDOMAIN" : "REFUSED";
    const owners = this.#records.ofService(service, (each) => this.#mayRead("service", each), {
      nodes: this.#options.nodeFilter?.(),
      port,
    });
    return owners === undefined ? "REFUSED" : (owners.get(tag) ?? "NXDOMAIN");
  }

  *#node(name: string): Reading<Lookup> {
    yield catalogParts.node(name);
    const node = this.#index.node(name);
    if (!this.#mayRead("node", node?.name ?? name)) return "REFUSED";
    if (node !== undefined)
      return this.#records.ofNode(node, this.#options.showsMetadata?.(node.name) ?? true);
    return yield* this.#parent("node", name);
  }

  #address(hex: string): Lookup {
    const host = toHost(addressOfHex(hex) ?? "", this.#ttl);
    return host ? new Owner((type) => (host.type === type ? [host.record] : [])) : "NXDOMAIN";
  }

  /** The reverse zones are somebody else's, so an unknown address is refused, not denied. */
  *#reverse(address: string, type: number): Reading<Result> {
    yield catalogParts.address(address);
    const holders = this.#index.holdersOf(address);
    for (const kind of ["node", "service"] as const) {
      const names = [...(holders?.[kind] ?? [])]
        .filter((name) => this.#mayRead(kind, name))
        .flatMap((name) => this.#records.nameOf(kind, name) ?? []);
      if (names.length === 0) continue;
      if (type !== types.PTR && type !== types.ANY) return { rcode: "NOERROR" };
      const records = names.map((data) =>
        encodeRecord({ name: ".", type: "PTR", ttl: this.#ttl, data }),
      );
      return { rcode: "NOERROR", answers: toRecordSet(records) };
    }
    return outside;
  }

  #nameServer(fallback: string): WireRecord {
    const { node } = this.#options;
    const address = this.#mayRead("node", node) ? this.#catalog.node(node)?.definition.address : "";
    const host = toHost(address ?? "", this.#ttl);
    const target = host ? this.#records.targetOf(host, node) : toTarget(fallback);
    return encodeRecord({ name: ".", type: "NS", ttl: this.#ttl, data: target.name }, target);
  }

  #mayRead(kind: "node" | "service", name: string): boolean {
    return this.#options.mayRead?.(this.#catalog.keys[kind](name)) ?? true;
  }
}

function select(owner: Owner, code: number): RecordSet {
  for (const type of typesByCode.get(code) ?? []) {
    const set = owner.get(type);
    if (set.records.length > 0) return set;
  }
  return noRecords;
}

/** Host names count only where there is no IP address. */
function aliasesOf(owner: Owner): WireRecord[] {
  const hasAddress = owner.get("A").records.length + owner.get("AAAA").records.length > 0;
  return hasAddress ? [] : owner.get("CNAME").records;
}

function addressOfReverseName(labels: readonly string[]): string | undefined {
  const digits = labels.slice(0, -2).reverse();
  const zone = labels.slice(-2).join(".");
  if (zone === "in-addr.arpa" && digits.length === 4 && digits.every((each) => /^\d+$/.test(each)))
    return digits.join(".");
  return zone === "ip6.arpa" && digits.length === 32 ? addressOfHex(digits.join("")) : undefined;
}

function validate(zone: string, datacenter: string, ttlSeconds: number): void {
  if (!isHostName(datacenter) || datacenter.includes(".") || kinds.has(datacenter))
    throw new RangeError(
      `Cannot use datacenter "${datacenter}" in DNS: expected 1 to 63 letters, digits, "-" or "_", other than "service", "node" and "addr"`,
    );
  // The longest name that the zone itself makes is that of an IPv6 address.
  if (!isHostName(`${"0".repeat(32)}.addr.${datacenter}.${zone}`))
    throw new RangeError(
      `Cannot use DNS zone "${zone}": expected a domain name such as "consul.", of at most 214 characters with the datacenter`,
    );
  if (!Number.isInteger(ttlSeconds) || ttlSeconds < 0 || ttlSeconds > ttlMaxSeconds)
    throw new RangeError(
      `Cannot use DNS TTL ${ttlSeconds}: expected whole seconds from 0 to ${ttlMaxSeconds}`,
    );
}
