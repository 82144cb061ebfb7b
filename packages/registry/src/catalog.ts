import { isDeepStrictEqual } from "node:util";
import { Mirror, type Client, type MirrorUpdate } from "@quorate/client";
import { Deadline } from "@quorate/platform";
import {
  foreignFormats,
  parseForeignRow,
  type ForeignRow,
  type ForeignSource,
} from "./foreign-rows.ts";
import { NodeRows, type OwnedCheck } from "./node-rows.ts";
import { programInstance } from "./programs.ts";
import { type Change, RestoreGrace } from "./restore-grace.ts";
import { CatalogKeys, parseRow, type Row, type Writes } from "./rows.ts";
import { ServiceGroup } from "./service-group.ts";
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
   * If instances fail together and the healthy share of their service falls below this value, they stay
   * available. @default 0
   */
  readonly protectionThreshold?: number;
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

/** A subject of blocking queries: a service by name, a node by name, or a list of the whole catalog. */
export type Topic = `service:${string}` | `node:${string}` | "services" | "nodes" | "checks";

export function serviceTopic(name: string): Topic {
  return `service:${name.toLowerCase()}`;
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
  readonly #threshold: number;
  readonly #own: Mirror<Row>;
  /** The mirrors of other programs' registrations. The first one follows the rows of `Registry`. */
  readonly #foreign: readonly Mirror<ForeignRow>[];
  readonly #foreignPrefixes: readonly string[];
  readonly #nodes = new Map<string, NodeRows>();
  readonly #writes = new Map<string, Writes>();
  readonly #services = new Map<string, ServiceGroup>();
  readonly #standIns = new Map<string, Service>();
  /** Programs that are out of service, by the key of their view. Each hides its row in the registry. */
  readonly #programs = new Map<string, Instance>();
  readonly #topics = new Topics();
  readonly #listeners = new Set<CatalogListener>();
  readonly #grace: RestoreGrace;

  constructor(client: Client, options: CatalogOptions = {}) {
    const { registryRoot = foreignFormats.registry, sources = [] } = options;
    const keys = new CatalogKeys(options.root);
    this.client = client;
    this.keys = keys;
    this.registryRoot = registryRoot;
    this.#threshold = options.protectionThreshold ?? 0;
    this.#grace = new RestoreGrace(client.runtime.timers, (changes) => {
      const topics = new Set<Topic>();
      this.#group(changes, topics);
      this.#publish(topics, this.#own.revision);
    });
    this.#own = new Mirror(client, { prefix: keys.root }, { parse: (kv) => parseRow(keys, kv) });
    this.#foreignPrefixes = [registryRoot, ...sources.map(({ prefix }) => prefix)];
    this.#foreign = [{ format: "registry", prefix: registryRoot } as const, ...sources].map(
      (source) =>
        new Mirror(
          client,
          { prefix: source.prefix },
          { parse: (kv) => parseForeignRow(source, kv) },
        ),
    );
  }

  /** How long ago a quorum confirmed that the whole catalog is current; `Infinity` before the first read. */
  get ageMillis(): number {
    return this.#foreign.reduce((age, each) => Math.max(age, each.ageMillis), this.#own.ageMillis);
  }

  /** Begins to follow the store. Resolves when everything has been read once, or it is closed. */
  async start(): Promise<void> {
    const { logger } = this.client.runtime;
    const follow = <Each>(
      mirror: Mirror<Each>,
      prefix: string,
      onUpdate: (update: MirrorUpdate<Each>) => void,
    ): void =>
      mirror.start({
        onUpdate,
        onError: (error) =>
          logger?.warn("cannot read the catalog", { prefix, error: String(error) }),
      });
    follow(this.#own, this.keys.root, (update) => this.#applyOwn(update));
    for (const [at, mirror] of this.#foreign.entries())
      follow(mirror, this.#foreignPrefixes[at] ?? "", (update) => this.#applyForeign(update));
    const mirrors = [this.#own, ...this.#foreign];
    await Promise.all(mirrors.map((mirror) => mirror.waitForChange(0)));
    this.#topics.raise(Math.max(...mirrors.map(({ changedRevision }) => changedRevision)));
  }

  /** The instances of a service; none for an unknown name. */
  service(name: string): Service {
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
    return Array.from(this.#services.values(), ({ view }) => view);
  }

  node(name: string): Node | undefined {
    const rows = this.#nodes.get(name);
    return rows?.isRegistered === true ? rows.view : undefined;
  }

  /** All registered nodes, sorted by name. */
  nodes(): readonly Node[] {
    return [...this.#nodes.keys()].sort().flatMap((name) => this.node(name) ?? []);
  }

  /** The instances of a node, by id. */
  instancesOf(node: string): ReadonlyMap<string, Instance> {
    return this.#nodes.get(node)?.instances ?? new Map();
  }

  /** A check that was registered on a node, and its instance unless it is the node's own. */
  check(node: string, checkId: string): OwnedCheck | undefined {
    return this.#nodes.get(node)?.check(checkId);
  }

  /** The row at a key of the registry. @internal */
  registryRow(key: string): ForeignRow | undefined {
    return this.#foreign[0]?.rows.get(key);
  }

  /** All rows of the registry, by key. @internal */
  registryRows(): ReadonlyMap<string, ForeignRow> {
    return this.#foreign[0]?.rows ?? new Map();
  }

  /** The row at a key below the catalog's root. @internal */
  rowOf(key: string): Row | undefined {
    return this.#own.rows.get(key);
  }

  /** The revision at which a row below the catalog's root was last written; 0 if there is none. @internal */
  revisionOf(key: string): number {
    return this.#own.rows.get(key)?.modRevision ?? 0;
  }

  /** The write count of a node. @internal */
  writesOf(node: string): Writes | undefined {
    return this.#writes.get(node);
  }

  /** A number that changes whenever the topic does: the index of a blocking query. */
  indexOf(topic: Topic): number {
    return this.#topics.indexOf(topic);
  }

  /** Calls back after each change of a topic. @returns A function that unsubscribes. */
  subscribe(topic: Topic, listener: () => void): () => void {
    return this.#topics.subscribe(topic, listener);
  }

  /** Tells a listener of every change from now on. */
  listen(listener: CatalogListener): void {
    this.#listeners.add(listener);
  }

  /** Waits until the catalog's own rows have reached a revision, such as that of a write, or time is up. */
  async waitFor(revision: number, timeoutMillis: number): Promise<void> {
    using deadline = this.#deadline(timeoutMillis);
    await this.#own.waitFor(revision, deadline.signal);
  }

  /** Waits until the catalog shows everything written before this call. @throws Errors of the store. */
  async sync(timeoutMillis: number): Promise<void> {
    using deadline = this.#deadline(timeoutMillis);
    const options = { signal: deadline.signal };
    const synced = await Promise.all(
      [this.#own, ...this.#foreign].map((mirror) => mirror.sync(options)),
    );
    if (synced.includes(false))
      throw new CatalogError(
        "outdated",
        "Cannot read the catalog: the store does not send its changes",
      );
  }

  /** A deadline of the timeout plus two round trips, so that a distant store gets longer. */
  #deadline(timeoutMillis: number): Deadline {
    return new Deadline(this.client.runtime.timers, timeoutMillis + 2 * this.client.responseMillis);
  }

  /** Stops following. Idempotent. */
  close(): void {
    for (const mirror of [this.#own, ...this.#foreign]) mirror.close();
    this.#grace.close();
  }

  /** Calls {@link Catalog.close}. */
  [Symbol.dispose](): void {
    this.close();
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
        topics.add("nodes").add("checks").add(`node:${rows.name}`);
      }
      if (rows.isEmpty) this.#nodes.delete(rows.name);
      return changed;
    });
    const shown = this.#grace.filter(update, changes);
    this.#group(shown, topics);
    // The grace period after a restore delays only the views of services, so nodes' topics have changed.
    if (shown !== changes) for (const { name } of touched) topics.add("checks").add(`node:${name}`);
    for (const { onRows, onNode, onInstance } of this.#listeners) {
      this.#tell(() => onRows?.(update));
      if (onNode) for (const node of nodes) this.#tell(() => onNode(node));
      if (onInstance) for (const change of changes) this.#tell(() => onInstance(...change));
    }
    this.#publish(topics, update.revision);
  }

  /** Calls a listener and logs its error. Otherwise one bad row would crash the process at every start. */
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
      const [first] = [...gone, ...come];
      if (first?.source === "registry") {
        if (!this.#programs.has(first.key)) this.#applyRegistered(gone[0], come[0], topics);
        continue;
      }
      this.#group(
        [
          ...gone.map((each): Change => [each, undefined]),
          ...come.map((each): Change => [undefined, each]),
        ],
        topics,
      );
    }
    this.#publish(topics, revision);
  }

  #applyProgram(previous: Row | undefined, row: Row | undefined, topics: Set<Topic>): void {
    const [gone, come] = [previous, row].map((each) =>
      each?.kind === "program" ? programInstance(this.registryRoot, each) : undefined,
    );
    const key = (come ?? gone)?.key ?? "";
    const inRegistry = this.registryRow(key.slice(0, key.indexOf("\0")));
    const [registered] = inRegistry?.kind === "instances" ? inRegistry.instances : [];
    const shown = this.#programs.get(key) ?? registered;
    if (come === undefined) this.#programs.delete(key);
    else this.#programs.set(key, come);
    this.#applyRegistered(shown, come ?? registered, topics);
  }

  #applyRegistered(
    previous: Instance | undefined,
    next: Instance | undefined,
    topics: Set<Topic>,
  ): void {
    this.#group([[previous, next]], topics);
    for (const { onRegistryInstance } of this.#listeners) onRegistryInstance?.(previous, next);
  }

  /** Puts changed instances into the groups of their services, and adds the affected topics to `topics`. */
  #group(changes: readonly Change[], topics: Set<Topic>): void {
    const nowMillis = this.client.runtime.clock.monotonicMillis();
    /** The previous instance. Consecutive instances mostly have the same topics, which are added once. */
    let last: Instance | undefined;
    const addTopics = (instance: Instance | undefined): void => {
      if (instance === undefined) return;
      const { definition, node } = instance;
      if (definition.service !== last?.definition.service || node.name !== last.node.name)
        topics.add(serviceTopic(definition.service)).add(`node:${node.name}`).add("checks");
      last = instance;
    };
    for (const [previous, next] of changes) {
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
    this.#topics.publish(topics, revision, (topic) => {
      if (topic.startsWith("node:")) return !this.#nodes.has(topic.slice("node:".length));
      return topic.startsWith("service:") && !this.#services.has(topic.slice("service:".length));
    });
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
