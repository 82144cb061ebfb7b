import { isDeepStrictEqual } from "node:util";
import {
  type CarriedLeases,
  catalogParts,
  type Client,
  FirstRead,
  type KeyValue,
  Mirror,
  type MirrorUpdate,
} from "@quorate/client";
import { Deadline, sleep } from "@quorate/platform";
import { CatalogSource } from "./catalog-source.ts";
import type { Status } from "./definitions.ts";
import {
  foreignFormats,
  parseForeignRow,
  type ForeignRow,
  type ForeignSource,
} from "./foreign-rows.ts";
import { NodeRows, type OwnedCheck } from "./node-rows.ts";
import { type Change, Grace } from "./grace.ts";
import { CatalogKeys, defaultCatalogRoot, parseRow, type Row, type Writes } from "./rows.ts";
import { hostsOf, programInstance, SelfRegistered } from "./self-registered.ts";
import { ServiceGroup } from "./service-group.ts";
import { noLease } from "./states.ts";
import { type CheckOwner, StatusIndex } from "./status-index.ts";
import { Topics } from "./topics.ts";
import type { Instance, Node, Service } from "./views.ts";
import { CatalogError } from "./errors.ts";

/** Options of a {@link Catalog}. */
export interface CatalogOptions {
  /** Prefix of the catalog's rows. @default "/quorate/catalog/" */
  readonly root?: string;
  /** Where `Registry` of `@quorate/recipes` has its rows. @default "/quorate/registry/" */
  readonly registryRoot?: string;
  /** Registrations of other programs to show as well. @default none */
  readonly sources?: readonly ForeignSource[];
  /**
   * If instances fail together and the healthy share of their service falls below this value, they
   * stay available.
   * @default 0
   */
  readonly protectionThreshold?: number;
  /**
   * Holds only the parts that are kept or have been queried. Reading any other part throws: see
   * `acquire`.
   * @default false
   * @internal
   */
  readonly isPartial?: boolean;
}

/** Callbacks that are called after the views have changed. None of them may throw. */
export interface CatalogListener {
  /** Rows of the catalog itself have changed. This is called before the other callbacks. */
  readonly onRows?: (update: MirrorUpdate<Row>) => void;
  readonly onNode?: (node: Node) => void;
  readonly onInstance?: (previous: Instance | undefined, next: Instance | undefined) => void;
  /** An instance that registers itself, through `Registry` or `quoratectl run`, has changed. */
  readonly onRegistryInstance?: CatalogListener["onInstance"];
  /** A copy for users of `Registry` was written or deleted. */
  readonly onCopy?: (key: string, copy: Extract<ForeignRow, { kind: "copy" }>) => void;
  /** The catalog has all rows now. @internal */
  readonly onWhole?: () => void;
}

/** Whatever a catalog has in memory, complete or not. @internal */
export interface LoadedViews {
  /** A node. If it has rows, but none of its own, its `createRevision` is 0. */
  node(name: string): Node | undefined;
  nodes(): readonly Node[];
  services(): readonly Service[];
  /** Numbers that change whenever the nodes, or the definitions of instances, do. */
  readonly versions: { nodes: number; services: number };
}

/** The argument of {@link Catalog.standIn}. */
export interface StandIn {
  readonly node: string;
  /** The service's name, in lower case. */
  readonly service: string;
  /** The instance's address; empty to use the node's. */
  readonly address: string;
  readonly port: number;
  readonly tags: readonly string[];
}

/**
 * A subject of blocking queries: a service by name, a node by name, or a list of the whole catalog.
 */
export type Topic = `service:${string}` | `node:${string}` | "services" | "nodes" | "checks";

export function serviceTopic(name: string): Topic {
  return `service:${name.toLowerCase()}`;
}

/** The part that a topic needs. The topics of services and nodes have the names of their parts. */
export function partOf(topic: Topic): string {
  return topic === "services" || topic === "checks" ? catalogParts.whole : topic.toLowerCase();
}

const noService: Service = { instances: [], available: [], protected: new Set() };

/**
 * All services of a store, in memory. It keeps what it knew while the store is away; `ageMillis`
 * says how old that is. Reads cost nothing but a look-up.
 *
 * @example
 * ```ts
 * import { Catalog } from "@quorate/registry";
 *
 * using catalog = new Catalog(client);
 * await catalog.start();
 * console.log(catalog.service("web").available.map(({ address }) => address));
 * ```
 */
export class Catalog implements Disposable {
  readonly client: Client;
  readonly keys: CatalogKeys;
  readonly registryRoot: string;
  /** Rows that are skipped, by key, with the reason. */
  readonly invalid: Map<string, string> = new Map();
  /** @internal */
  readonly loaded: LoadedViews = {
    node: (name) => this.#nodes.get(name)?.view,
    nodes: () => [...this.#nodes.values()].flatMap(({ view }) => view ?? []),
    services: () => Array.from(this.#services.values(), ({ view }) => view),
    versions: { nodes: 0, services: 0 },
  };
  readonly #threshold: number;
  readonly #source: CatalogSource;
  /** The mirrors of other programs' registrations, by prefix. */
  readonly #foreign: readonly (readonly [string, Mirror<ForeignRow>])[];
  /** The node that is kept for good. Its rows may be read before they are there. */
  #ownNode: string | undefined;
  /** The names of the nodes, by their lower case. */
  readonly #spellings = new Map<string, string>();
  readonly #nodes = new Map<string, NodeRows>();
  readonly #writes = new Map<string, Writes>();
  readonly #services = new Map<string, ServiceGroup>();
  readonly #standIns = new Map<string, Service>();
  readonly #selfRegistered = new SelfRegistered();
  readonly #byStatus = {
    nodes: new StatusIndex<Node>(),
    instances: new StatusIndex<Instance>(),
    /** The instances that register themselves, as their services show them after the grace period. */
    grouped: new StatusIndex<Instance>(),
  };
  readonly #topics = new Topics();
  readonly #listeners = new Set<CatalogListener>();
  readonly #grace: Grace;
  readonly #closed = new AbortController();
  /** The pending calls of `start`. */
  readonly #firstReads = new Set<FirstRead>();
  #following: Promise<void> | undefined;
  #isRead = false;

  constructor(client: Client, options: CatalogOptions = {}) {
    const { registryRoot = foreignFormats.registry, sources = [] } = options;
    const keys = new CatalogKeys(options.root);
    this.client = client;
    this.keys = keys;
    this.registryRoot = registryRoot;
    this.#threshold = options.protectionThreshold ?? 0;
    this.#grace = new Grace(client.runtime.timers, (changes) => {
      const topics = new Set<Topic>();
      this.#group(changes, topics);
      this.#publish(topics, this.#source.revision);
    });
    const registry = { format: "registry", prefix: registryRoot } as const;
    this.#source = new CatalogSource(client, {
      own: {
        prefix: keys.root,
        parse: (kv) => parseRow(keys, kv),
        onUpdate: (update) => this.#applyOwn(update),
      },
      registry: {
        prefix: registryRoot,
        parse: (kv) => parseForeignRow(registry, kv),
        onUpdate: (update) => this.#applyForeign(update),
      },
      isPartial: options.isPartial === true,
      onLoaded: (parts, revision) => this.#handleLoaded(parts, revision),
      onError: (error) => this.#failFirstReads(error),
    });
    this.#foreign = sources.map(({ prefix, format }) => {
      const parse = (kv: KeyValue): ForeignRow => parseForeignRow({ prefix, format }, kv);
      return [prefix, new Mirror(client, { prefix }, { parse })];
    });
  }

  /**
   * How long ago a quorum confirmed that the whole catalog is current; `Infinity` before the first
   * read.
   */
  get ageMillis(): number {
    const { ageMillis } = this.#source;
    return this.#foreign.reduce((age, [, each]) => Math.max(age, each.ageMillis), ageMillis);
  }

  /** Whether it has all rows in memory. @internal */
  get isWhole(): boolean {
    return this.#source.isWhole;
  }

  /** Whether a member sends the rows, but no quorum confirms them. @internal */
  get isStale(): boolean {
    return this.#source.isStale;
  }

  /** Why the store refuses to send the rows; undefined if it does not. @internal */
  get problem(): string | undefined {
    return this.#source.problem;
  }

  /** Whether probes of a stream renew the leases of {@link Catalog.keepOwnNode}. @internal */
  get hasProbes(): boolean {
    return this.#source.follower !== undefined;
  }

  /** Sends such a probe soon. @internal */
  probe(): void {
    this.#source.follower?.probe("urgent");
  }

  /**
   * Begins to follow the store. Resolves when everything has been read once, or the catalog is
   * closed.
   *
   * @throws ServerError or TransportError if the store refuses the client. The catalog keeps
   *   retrying until it is closed.
   */
  start(): Promise<void> {
    const prefixes = [
      this.keys.root,
      this.registryRoot,
      ...this.#foreign.map(([prefix]) => prefix),
    ];
    const isUsual = prefixes.join() === [defaultCatalogRoot, foreignFormats.registry].join();
    const flag = isUsual ? ["--discover"] : undefined;
    const first = new FirstRead(this.client, {
      doing: "read the catalog",
      access: "read",
      prefixes,
      flag,
    });
    this.#firstReads.add(first);
    first.promise.catch(() => this.#firstReads.delete(first));
    if (this.#isRead) first.succeed();
    else void this.follow();
    return first.promise;
  }

  /** Works like {@link Catalog.start}, but waits while the store refuses the client. @internal */
  follow(): Promise<void> {
    return (this.#following ??= this.#follow());
  }

  async #follow(): Promise<void> {
    const { logger } = this.client.runtime;
    const started = this.#source.start();
    void this.#watchContact();
    for (const [prefix, mirror] of this.#foreign)
      mirror.start({
        onUpdate: (update) => this.#applyForeign(update),
        onError: (error) => {
          this.#failFirstReads(error);
          logger?.warn("cannot read the catalog", { prefix, error: String(error) });
        },
      });
    await Promise.all([started, ...this.#foreign.map(([, mirror]) => mirror.waitForChange(0))]);
    const revisions = this.#foreign.map(([, { changedRevision }]) => changedRevision);
    this.#topics.raise(Math.max(0, ...revisions));
    this.#isRead = true;
    for (const first of this.#firstReads) first.succeed();
    this.#firstReads.clear();
  }

  /** Tells the grace period when the store is away, which no update shows. */
  async #watchContact(): Promise<void> {
    const {
      runtime: { clock, timers },
      clusterChoice,
      closed,
    } = this.client;
    const ended = AbortSignal.any([this.#closed.signal, closed]);
    clusterChoice.listen((isReplaced) => {
      if (isReplaced) this.#grace.noteAbsence(clock.monotonicMillis());
    }, ended);
    while (await sleep(timers, 1_000, ended))
      this.#grace.noteAge(this.#lateMillis, clock.monotonicMillis());
  }

  /** The age of the rows, apart from what a distant store needs anyway. */
  get #lateMillis(): number {
    return this.#source.ageMillis - 2 * this.client.responseMillis;
  }

  #failFirstReads(error: unknown): void {
    for (const first of this.#firstReads) first.fail(error);
  }

  /** Follows a part until the returned function is called. @internal */
  keep(part: string): () => void {
    return this.#source.keep(part, false);
  }

  /**
   * Follows an agent's own node, and renews its leases on the way. Call it before the start.
   * @internal
   */
  keepOwnNode(name: string, leases: CarriedLeases): void {
    if (this.#source.follower !== undefined) this.#source.follower.carried = leases;
    this.#ownNode = name;
    this.keep(catalogParts.node(name));
  }

  /** Whether a part is in memory. @internal */
  has(part: string): boolean {
    return this.#source.has(part);
  }

  /**
   * Loads parts into memory, where they stay as long as they are queried. Call it before reading
   * them.
   *
   * @returns Undefined if all are in memory. The promise rejects with a `CatalogError` if no member
   *   sends them in time.
   * @internal
   */
  acquire(...parts: readonly string[]): Promise<unknown> | undefined {
    const loads = parts.flatMap((part) => this.#source.acquire(part) ?? []);
    return loads.length === 0 ? undefined : Promise.all(loads);
  }

  /** Acquires parts and then reads them, synchronously if they are in memory. @internal */
  read<Result>(
    parts: readonly string[],
    read: () => Result | Promise<Result>,
  ): Result | Promise<Result> {
    const loading = this.acquire(...parts);
    return loading === undefined ? read() : loading.then(read);
  }

  /**
   * Keeps readers from mistaking a missing part for an empty one. @throws CatalogError @internal
   */
  need(part: string): void {
    if (this.has(part)) return;
    const problem = `This agent has not read the part ${JSON.stringify(part)} of the catalog`;
    throw new CatalogError("outdated", problem);
  }

  /** The instances of a service; none for an unknown name. */
  service(name: string): Service {
    this.need(catalogParts.service(name));
    return (
      this.#services.get(name.toLowerCase())?.view ??
      this.#standIns.get(name.toLowerCase()) ??
      noService
    );
  }

  /**
   * Gives a service one passing placeholder instance while it has no other. The placeholder is not
   * stored, and only {@link Catalog.service} returns it.
   */
  standIn({ node: name, service, address, port, tags }: StandIn): void {
    const found = this.node(name);
    if (found === undefined) return;
    const node = { ...found, checks: found.checks.slice(0, 1) };
    const plain = { tags, meta: {}, taggedAddresses: {}, checks: [], enableTagOverride: false };
    const definition = {
      ...plain,
      service,
      id: service,
      address,
      port,
      weights: { passing: 1, warning: 1 },
    };
    const { createRevision, modRevision } = node;
    const instance: Instance = {
      key: this.keys.instance(name, definition),
      definition,
      node,
      checks: [],
      address: address || node.definition.address,
      status: "passing",
      source: "catalog",
      createRevision,
      modRevision,
    };
    this.#standIns.set(service, { ...noService, instances: [instance], available: [instance] });
  }

  /** All services that have an instance. */
  services(): readonly Service[] {
    this.need(catalogParts.whole);
    return this.loaded.services();
  }

  /** The node of this name, or else one whose name differs only in case. @internal */
  findNode(name: string): Node | undefined {
    return this.node(name) ?? this.node(this.#spellings.get(name.toLowerCase()) ?? name);
  }

  node(name: string): Node | undefined {
    this.#needNode(name);
    const rows = this.#nodes.get(name);
    return rows?.isRegistered === true ? rows.view : undefined;
  }

  /** The name of the node that has this name, or else this address; the host if there is none. */
  nodeNameOf(host: string): string {
    this.need(catalogParts.nodes);
    if (this.#nodes.get(host)?.isRegistered === true) return host;
    return this.#selfRegistered.nodeAt(host)?.name ?? host;
  }

  /** All registered nodes, sorted by name. */
  nodes(): readonly Node[] {
    this.need(catalogParts.nodes);
    const registered = this.loaded.nodes().filter(({ createRevision }) => createRevision > 0);
    return registered.sort((one, other) => (one.name < other.name ? -1 : 1));
  }

  /**
   * All instances that stand on a node, also those that have registered themselves. It needs the
   * parts of {@link Catalog.acquireHost}.
   * @internal
   */
  instancesOn(node: string): readonly Instance[] {
    return [...this.instancesOf(node).values(), ...this.#selfRegistered.on(node)];
  }

  /**
   * The nodes and instances that have a check with one of these statuses, in no order. O(results).
   * @internal
   */
  checkOwners(statuses: readonly Status[]): readonly CheckOwner[] {
    this.need(catalogParts.whole);
    const { nodes, instances, grouped } = this.#byStatus;
    const isOnNode = ({ origin, node }: Instance): boolean =>
      origin?.kind !== "witness" && this.node(node.name) !== undefined;
    const isShown = (each: Instance): boolean =>
      this.#services.get(each.definition.service.toLowerCase())?.shows(each) === true;
    return [
      ...nodes.find(statuses),
      ...instances.find(statuses).filter(isOnNode),
      // No node lists these: their host has none, or they have crashed.
      ...grouped.find(statuses).filter((each) => !isOnNode(each) && isShown(each)),
    ];
  }

  /** Acquires a node, and the instances that have registered themselves on its host. @internal */
  acquireHost(name: string): Promise<unknown> | undefined {
    const hosts = () => this.acquire(...hostsOf(this.findNode(name)).map(catalogParts.address));
    return this.acquire(catalogParts.node(name))?.then(hosts) ?? hosts();
  }

  /** The instances in memory that have registered themselves. @internal */
  selfRegistered(): readonly Instance[] {
    return this.#selfRegistered.all();
  }

  /** The instances that were registered on a node, by id. */
  instancesOf(node: string): ReadonlyMap<string, Instance> {
    this.#needNode(node);
    return this.#nodes.get(node)?.instances ?? new Map();
  }

  /** A check that was registered on a node, and its instance unless it is the node's own. */
  check(node: string, checkId: string): OwnedCheck | undefined {
    this.#needNode(node);
    return this.#nodes.get(node)?.check(checkId);
  }

  /** The row at a key of the registry. @internal */
  registryRow(key: string): ForeignRow | undefined {
    return this.#source.registryRows.get(key);
  }

  /** All rows of the registry, by key. @internal */
  registryRows(): ReadonlyMap<string, ForeignRow> {
    return this.#source.registryRows;
  }

  /** The row at a key below the catalog's root. @internal */
  rowOf(key: string): Row | undefined {
    return this.#source.rows.get(key);
  }

  /**
   * The revision at which a row below the catalog's root was last written; 0 if there is none.
   * @internal
   */
  revisionOf(key: string): number {
    return this.#source.rows.get(key)?.modRevision ?? 0;
  }

  /** The write count of a node. @internal */
  writesOf(node: string): Writes | undefined {
    this.#needNode(node);
    return this.#writes.get(node);
  }

  /** A number that changes whenever the topic does: the index of a blocking query. */
  indexOf(topic: Topic): number {
    this.need(partOf(topic));
    return this.#topics.indexOf(topic.toLowerCase());
  }

  /** Calls back after each change of a topic. @returns A function that unsubscribes. */
  subscribe(topic: Topic, listener: () => void): () => void {
    const release = this.#source.keep(partOf(topic), true);
    const unsubscribe = this.#topics.subscribe(topic.toLowerCase(), listener);
    return () => {
      if (unsubscribe()) release();
    };
  }

  /** Tells a listener of every change from now on. */
  listen(listener: CatalogListener): void {
    this.#listeners.add(listener);
  }

  /**
   * Waits until the catalog's own rows have reached a revision, such as that of a write, or time is
   * up.
   */
  async waitFor(revision: number, timeoutMillis: number): Promise<void> {
    using deadline = this.#deadline(timeoutMillis);
    await this.#source.waitFor(revision, deadline.signal);
  }

  /**
   * Waits until the catalog shows everything written before this call. @throws Errors of the store.
   */
  async sync(timeoutMillis: number): Promise<void> {
    using deadline = this.#deadline(timeoutMillis);
    const { signal } = deadline;
    const synced = await Promise.all([
      this.#source.sync(signal),
      ...this.#foreign.map(([, mirror]) => mirror.sync({ signal })),
    ]);
    if (synced.includes(false))
      throw new CatalogError(
        "outdated",
        "No cluster leader: the store does not send the changes of the catalog",
      );
  }

  /** A deadline of the timeout plus two round trips, so that a distant store gets longer. */
  #deadline(timeoutMillis: number): Deadline {
    return new Deadline(this.client.runtime.timers, timeoutMillis + 2 * this.client.responseMillis);
  }

  /** Stops following. Idempotent. */
  close(): void {
    this.#closed.abort();
    this.#source.close();
    for (const [, mirror] of this.#foreign) mirror.close();
    this.#grace.close();
  }

  /** Calls {@link Catalog.close}. */
  [Symbol.dispose](): void {
    this.close();
  }

  #needNode(name: string): void {
    if (name !== this.#ownNode && !this.isWhole) this.need(catalogParts.node(name));
  }

  /** What was deleted before a part was read is unknown, so its topics count as changed. */
  #handleLoaded(parts: readonly string[], revision: number): void {
    const topics = parts.filter((part) => /^(service:|node:|nodes$)/.test(part));
    this.#topics.publish(topics, revision, (topic) => this.#isGone(topic));
    if (!this.isWhole) return;
    this.#topics.raise(revision, (topic) => this.#source.hasOwn(topic));
    for (const { onWhole } of this.#listeners) this.#tell(() => onWhole?.());
  }

  #applyOwn(update: MirrorUpdate<Row>): void {
    const nowMillis = this.client.runtime.clock.wallMillis();
    const touched = new Set<NodeRows>();
    const topics = new Set<Topic>();
    for (const { key, row, previous, revision } of update.changes) {
      this.#noteInvalid(key, row);
      const { node: name, kind } = row ?? previous ?? {};
      if (name === undefined || (update.isReload && isDeepStrictEqual(row, previous))) continue;
      if (row?.kind === "program" || previous?.kind === "program")
        this.#applyProgram(previous, row, topics);
      if (kind === "program") continue;
      if (row?.kind === "writes") this.#writes.set(name, row);
      else if (kind === "writes") this.#writes.delete(name);
      if (kind === "writes" || kind === "reaped" || kind === "request") continue;
      const rows = this.#nodes.get(name) ?? new NodeRows(name);
      this.#nodes.set(name, rows);
      touched.add(rows);
      if (previous !== undefined && previous.kind !== row?.kind)
        rows.delete(key, previous, revision, nowMillis);
      if (row !== undefined) rows.set(key, row, nowMillis);
    }
    const nodes: Node[] = [];
    const changes = [...touched].flatMap((rows) => {
      const before = rows.view;
      const changed = rows.refresh();
      if (rows.view !== before && rows.view !== undefined) {
        nodes.push(rows.view);
        this.#byStatus.nodes.set(rows.name, rows.isRegistered ? rows.view : undefined);
        topics.add("nodes").add("checks").add(`node:${rows.name}`);
      }
      const lower = rows.name.toLowerCase();
      if (rows.isEmpty) this.#nodes.delete(rows.name);
      if (!rows.isEmpty) this.#spellings.set(lower, rows.name);
      else if (this.#spellings.get(lower) === rows.name) this.#spellings.delete(lower);
      return changed;
    });
    for (const [previous, next] of changes) this.#byStatus.instances.replace(previous, next);
    const { clusterId } = this.client.clusterChoice.known.state;
    const shown = this.#grace.filter(update, { clusterId, lateMillis: this.#lateMillis }, changes);
    this.#group(shown, topics);
    for (const { name, isRegistered, view } of touched)
      for (const change of this.#selfRegistered.setNode(name, isRegistered ? view : undefined))
        this.#applyRegistered(change, topics);
    // The grace period delays only the views of services, so the topics of nodes change now.
    if (shown !== changes) for (const { name } of touched) topics.add("checks").add(`node:${name}`);
    for (const { onRows, onNode, onInstance } of this.#listeners) {
      this.#tell(() => onRows?.(update));
      if (onNode) for (const node of nodes) this.#tell(() => onNode(node));
      if (onInstance) for (const change of changes) this.#tell(() => onInstance(...change));
    }
    this.#publish(topics, update.revision);
  }

  /**
   * Calls a listener and logs its error. Otherwise one bad row would crash the process at every
   * start.
   */
  #tell(call: () => void): void {
    try {
      call();
    } catch (error) {
      const { logger } = this.client.runtime;
      logger?.error("cannot handle a change of the catalog", { error: String(error) });
    }
  }

  #applyForeign({ changes, revision, isReload }: MirrorUpdate<ForeignRow>): void {
    const topics = new Set<Topic>();
    for (const { key, row, previous } of changes) {
      this.#noteInvalid(key, row);
      const copy = [row, previous].find((each) => each?.kind === "copy");
      if (copy !== undefined) for (const { onCopy } of this.#listeners) onCopy?.(key, copy);
      if (isReload && isDeepStrictEqual(row, previous)) continue;
      const gone = previous?.kind === "instances" ? previous.instances : [];
      const come = row?.kind === "instances" ? row.instances : [];
      const next = new Map(come.map((each) => [each.key, each]));
      for (const each of new Set([...gone, ...come].map((instance) => instance.key)))
        this.#applyRegistered(this.#selfRegistered.set(each, "registered", next.get(each)), topics);
    }
    this.#publish(topics, revision);
  }

  #applyProgram(previous: Row | undefined, row: Row | undefined, topics: Set<Topic>): void {
    const [gone, come] = [previous, row].map((each) =>
      each?.kind === "program" ? programInstance(this.registryRoot, each) : undefined,
    );
    const key = (come ?? gone)?.key ?? "";
    this.#applyRegistered(this.#selfRegistered.set(key, "program", come), topics);
  }

  #applyRegistered([previous, next]: Change, topics: Set<Topic>): void {
    this.#byStatus.instances.replace(previous, next);
    if ((previous ?? next)?.source !== "registry") return this.#group([[previous, next]], topics);
    const group = this.#services.get(previous?.definition.service.toLowerCase() ?? "");
    const nowMillis = this.client.runtime.clock.monotonicMillis();
    const moment = {
      lateMillis: this.#lateMillis,
      nowMillis,
      hasLease: previous?.checks[0]?.lease !== noLease,
      isLast: (group?.healthyCount ?? 0) <= 1,
    };
    this.#group(this.#grace.filterRegistered([previous, next], moment), topics);
    for (const { onRegistryInstance } of this.#listeners)
      this.#tell(() => onRegistryInstance?.(previous, next));
  }

  /**
   * Puts changed instances into the groups of their services, and adds the affected topics to
   * `topics`.
   */
  #group(changes: readonly Change[], topics: Set<Topic>): void {
    const nowMillis = this.client.runtime.clock.monotonicMillis();
    /**
     * The previous instance. Consecutive instances mostly have the same topics, which are added
     * once.
     */
    let last: Instance | undefined;
    const addTopics = (instance: Instance | undefined): void => {
      if (instance === undefined) return;
      const { definition, node } = instance;
      if (definition.service !== last?.definition.service || node.name !== last.node.name)
        topics.add(serviceTopic(definition.service)).add(`node:${node.name}`).add("checks");
      last = instance;
    };
    for (const [previous, next] of changes) {
      if ((previous ?? next)?.origin !== undefined) this.#byStatus.grouped.replace(previous, next);
      if (previous !== undefined && previous.key !== next?.key) {
        const name = previous.definition.service.toLowerCase();
        const group = this.#services.get(name);
        group?.delete(previous.key, nowMillis);
        if (group?.isEmpty === true) this.#services.delete(name);
      }
      if (next !== undefined) {
        const name = next.definition.service.toLowerCase();
        const group = this.#services.get(name) ?? new ServiceGroup(this.#threshold);
        this.#services.set(name, group);
        group.set(next, nowMillis);
      }
      // The list of services can be filtered by node metadata, so a changed node changes it, too.
      const isSameNode = previous?.node.definition === next?.node.definition;
      if (previous?.definition !== next?.definition || !isSameNode) topics.add("services");
      addTopics(previous);
      addTopics(next);
    }
  }

  #publish(topics: ReadonlySet<Topic>, revision: number): void {
    if (topics.has("nodes")) this.loaded.versions.nodes += 1;
    if (topics.has("services")) this.loaded.versions.services += 1;
    const held = [...topics].filter((topic) => this.has(partOf(topic)));
    const names = held.map((topic) => topic.toLowerCase());
    this.#topics.publish(names, revision, (topic) => this.#isGone(topic));
  }

  #isGone(topic: string): boolean {
    if (topic.startsWith("node:")) return !this.#spellings.has(topic.slice("node:".length));
    return topic.startsWith("service:") && !this.#services.has(topic.slice("service:".length));
  }

  #noteInvalid(key: string, row: Row | ForeignRow | undefined): void {
    if (row?.kind !== "invalid") this.invalid.delete(key);
    else if (this.invalid.get(key) !== row.problem) {
      this.invalid.set(key, row.problem);
      this.client.runtime.logger?.warn("a row of the catalog is skipped", {
        key,
        problem: row.problem,
      });
    }
  }
}
