/**
 * Where the rows of a catalog and of its registry come from: from the parts that somebody has asked
 * for, or from mirrors of everything. The mirrors serve whole catalogs, and stores that serve no
 * parts, such as etcd.
 */
import {
  catalogParts,
  type Client,
  EtcdError,
  type KeyValue,
  Mirror,
  type MirrorUpdate,
  PartFollower,
  PartTable,
} from "@quorate/client";
import { FailureLog, messageOf, onAbort, sleep, within } from "@quorate/platform";
import { CatalogError } from "./errors.ts";
import type { ForeignRow } from "./foreign-rows.ts";
import type { Row } from "./rows.ts";

/** One of the two ranges. */
export interface SourceRange<Each> {
  readonly prefix: string;
  readonly parse: (kv: KeyValue) => Each;
  readonly onUpdate: (update: MirrorUpdate<Each>) => void;
}

/** The arguments of a {@link CatalogSource}. */
export interface SourceOptions {
  readonly own: SourceRange<Row>;
  readonly registry: SourceRange<ForeignRow>;
  readonly isPartial: boolean;
  /**
   * Called when parts have been loaded that were not in memory, not even as part of the whole
   * catalog.
   */
  readonly onLoaded: (parts: readonly string[], revision: number) => void;
  /** Called when a read has failed and will be retried. */
  readonly onError: (error: unknown) => void;
}

type Feed = Pick<Mirror<unknown>, "revision" | "ageMillis" | "waitFor" | "close"> & {
  sync(options: { readonly signal: AbortSignal }): Promise<boolean>;
};

interface Wanted {
  /** How many holders pin the part, which keeps it even without queries. */
  pins: number;
  /** Minutes since the part was last queried. */
  idleMinutes: number;
  /** The sequence number of the last query for this part. */
  asked: number;
  isLoaded: boolean;
  loading: { readonly done: Promise<void>; readonly end: () => void } | undefined;
}

/**
 * The idle time after which a part is dropped, and the time that a query waits for a part to load.
 */
const limits = {
  part: { idleMinutes: 60, loadMillis: 5_000 },
  whole: { idleMinutes: 10, loadMillis: 60_000 },
} as const;
/**
 * Queries may add this many parts. A member allows more, which leaves room for the agent's own
 * parts.
 */
const maxParts = 20_000;
/**
 * Anybody can query names that do not exist. After this many new parts, only this many empty ones
 * are kept.
 */
const maxEmptyParts = 1_000;
/**
 * A catalog older than this drops no parts. If all members are silent this long, queries do not
 * wait for parts.
 */
const awayMillis = 8_000;

/** The rows of a `Catalog`. */
export class CatalogSource {
  rows: ReadonlyMap<string, Row> = new Map();
  registryRows: ReadonlyMap<string, ForeignRow> = new Map();
  /** Whether it has all rows. */
  isWhole = false;
  /** Why the store refuses to send the rows; undefined if it sends them or is only unavailable. */
  problem: string | undefined;
  readonly #client: Client;
  readonly #options: SourceOptions;
  readonly #wanted = new Map<string, Wanted>();
  readonly #closed = new AbortController();
  readonly #started = Promise.withResolvers<void>();
  #follower: PartFollower | undefined;
  #questions = 0;
  #newParts = 0;
  /** The follower, or the mirrors of the two ranges. */
  #feeds: readonly [Feed, ...Feed[]];
  readonly #start: () => void;

  constructor(client: Client, options: SourceOptions) {
    this.#client = client;
    this.#options = options;
    const { own, registry } = options;
    const prefix = own.prefix.replace(/catalog\/$/, "");
    if (!options.isPartial || prefix === own.prefix || registry.prefix !== `${prefix}registry/`) {
      const { mirrors, start } = this.#mirror();
      this.#feeds = mirrors;
      this.#start = start;
      return;
    }
    const tables = [
      new PartTable(own.prefix, own.parse, own.onUpdate),
      new PartTable(registry.prefix, registry.parse, registry.onUpdate),
    ] as const;
    this.rows = tables[0].rows;
    this.registryRows = tables[1].rows;
    const failures = new FailureLog((reason) => this.#warn(own.prefix, reason));
    const follower = new PartFollower(client, prefix, tables, {
      onComplete: (parts) => this.#complete(parts),
      onResumed: () => {
        this.problem = undefined;
        failures.succeeded();
      },
      onUnsupported: () => {
        client.runtime.logger?.info(
          "the store serves no parts of the catalog; following all of it",
        );
        this.#mirror().start();
      },
      onError: (error) => {
        options.onError(error);
        const isTransient = error instanceof EtcdError && error.isTransient;
        if (!isTransient)
          this.problem = `This agent cannot follow the catalog: ${messageOf(error)}`;
        // Log an outage only once: each member would give another reason, and losing one member is
        // routine.
        if (!isTransient || (failures.reason === undefined && this.#isAway)) failures.failed(error);
      },
    });
    this.#follower = follower;
    this.#feeds = [follower];
    this.#start = () => {
      follower.start();
      void this.#keepDropping();
    };
  }

  get revision(): number {
    return this.#feeds[0].revision;
  }

  get ageMillis(): number {
    return this.#feeds.reduce((age, { ageMillis }) => Math.max(age, ageMillis), 0);
  }

  /** Whether a member sends the rows, but no quorum confirms them. */
  get isStale(): boolean {
    return this.#follower?.isStale === true;
  }

  /** The follower of parts; undefined if the rows are mirrored. */
  get follower(): Pick<PartFollower, "carried" | "probe"> | undefined {
    return this.#follower;
  }

  /** Resolves when the parts that are kept, or all rows, have been read once, or it is closed. */
  start(): Promise<void> {
    this.#start();
    onAbort(this.#client.closed, this.#started.resolve);
    return this.#client.closed.aborted ? Promise.resolve() : this.#started.promise;
  }

  /** Whether the rows of a part are all there, and kept current. */
  has(part: string): boolean {
    return this.#follower === undefined || this.isWhole || this.hasOwn(part);
  }

  /** Whether a part has been read by itself. */
  hasOwn(part: string): boolean {
    return this.#wanted.get(part)?.isLoaded === true;
  }

  /**
   * Records a query for a part, and loads the part if it is not in memory.
   *
   * @returns Undefined if the part is in memory. The promise rejects with a `CatalogError` if no
   *   member sends the part in time.
   */
  // Hot: once for every query.
  acquire(part: string): Promise<void> | undefined {
    if (this.#follower === undefined) return undefined;
    let wanted = this.#wanted.get(part);
    const whole = wanted === undefined && this.isWhole && this.#wanted.get(catalogParts.whole);
    if (whole && whole.pins > 0) {
      // The whole catalog serves this request, and must outlast it even if its holder lets go.
      whole.idleMinutes = Math.min(whole.idleMinutes, limits.whole.idleMinutes - 1);
      // A service still gets its own part, so that it stays in memory when the whole catalog is
      // dropped.
      if (!part.startsWith("service:")) return undefined;
    }
    if (wanted === undefined && this.#makeRoom()) wanted = this.#want(part, 0);
    if (wanted !== undefined) {
      wanted.idleMinutes = 0;
      wanted.asked = ++this.#questions;
    }
    return this.isWhole || wanted?.isLoaded === true ? undefined : this.#load(part, wanted);
  }

  /**
   * Follows a part until the returned function is called.
   * @param isAsked - Whether the part then stays in memory as it would after a query.
   */
  keep(part: string, isAsked: boolean): () => void {
    if (this.#follower === undefined) return () => undefined;
    const wanted = this.#wanted.get(part) ?? this.#want(part, Infinity);
    wanted.pins += 1;
    return () => {
      wanted.pins -= 1;
      if (isAsked) wanted.idleMinutes = 0;
      if (wanted.pins === 0 && wanted.idleMinutes === Infinity) this.#drop([part]);
    };
  }

  async waitFor(revision: number, signal: AbortSignal): Promise<void> {
    await this.#feeds[0].waitFor(revision, signal);
  }

  /** @returns False if the signal aborted first. */
  async sync(signal: AbortSignal): Promise<boolean> {
    return !(await Promise.all(this.#feeds.map((feed) => feed.sync({ signal })))).includes(false);
  }

  close(): void {
    this.#closed.abort();
    for (const feed of this.#feeds) feed.close();
    this.#started.resolve();
    for (const { loading } of this.#wanted.values()) loading?.end();
  }

  /** Makes mirrors. Once both have read their ranges, they take the place of a follower. */
  #mirror(): { readonly mirrors: readonly [Feed, Feed]; readonly start: () => void } {
    const { own, registry, onLoaded } = this.#options;
    const { signal } = this.#closed;
    const create = <Each>({ prefix, parse }: SourceRange<Each>, known: ReadonlyMap<string, Each>) =>
      new Mirror(this.#client, { prefix }, { parse, known, signal });
    const mirrors = [create(own, this.rows), create(registry, this.registryRows)] as const;
    const follow = <Each>(mirror: Mirror<Each>, { prefix, onUpdate }: SourceRange<Each>): void =>
      mirror.start({
        onUpdate: (update) => {
          this.rows = mirrors[0].rows;
          this.registryRows = mirrors[1].rows;
          onUpdate(update);
          if (this.isWhole || mirrors.some(({ changedRevision }) => changedRevision === 0)) return;
          this.#feeds = mirrors;
          this.#follower = undefined;
          this.isWhole = true;
          onLoaded([catalogParts.whole], Math.max(...mirrors.map(({ revision }) => revision)));
          this.#started.resolve();
          for (const { loading } of this.#wanted.values()) loading?.end();
        },
        onError: (error) => {
          this.#options.onError(error);
          this.#warn(prefix, error);
        },
      });
    const start = (): void => {
      this.isWhole = false;
      follow(mirrors[0], own);
      follow(mirrors[1], registry);
    };
    return { mirrors, start };
  }

  /** Drops the least recently queried empty parts. @returns Whether a query may add a part. */
  #makeRoom(): boolean {
    if (++this.#newParts >= maxEmptyParts) {
      this.#newParts = 0;
      const empty = [...this.#wanted]
        .filter(([name, { pins }]) => pins === 0 && this.#follower?.isEmpty(name))
        .sort(([, one], [, other]) => other.asked - one.asked);
      this.#drop(empty.slice(maxEmptyParts).map(([name]) => name));
    }
    return this.#wanted.size < maxParts;
  }

  #want(part: string, idleMinutes: number): Wanted {
    const wanted = { pins: 0, idleMinutes, asked: 0, isLoaded: false, loading: undefined };
    this.#wanted.set(part, wanted);
    this.#follower?.add(part);
    return wanted;
  }

  async #load(part: string, wanted: Wanted | undefined): Promise<void> {
    if (wanted === undefined)
      throw new CatalogError("outdated", `Cannot follow more than ${maxParts} services and nodes`);
    if (!this.#isUnserved) {
      if (wanted.loading === undefined) {
        const { promise, resolve } = Promise.withResolvers<true>();
        const done = this.#awaitPart(part, promise).finally(() => (wanted.loading = undefined));
        wanted.loading = { done, end: () => resolve(true) };
      }
      await wanted.loading.done;
    }
    if (!this.has(part))
      throw new CatalogError(
        "outdated",
        "No cluster leader: this agent has not been asked for that lately, and the store does not send it",
      );
  }

  /** Waits until a part is loaded, its time is up, or the store turns out to be away. */
  async #awaitPart(part: string, loaded: Promise<true>): Promise<void> {
    const { runtime, closed, responseMillis } = this.#client;
    const seconds = (limitsOf(part).loadMillis + 2 * responseMillis) / 1_000;
    for (let second = 0; second < Math.round(seconds) && !this.#isUnserved; second += 1)
      if ((await within(runtime.timers, 1_000, loaded, closed)) === true || closed.aborted) return;
  }

  #complete(parts: readonly string[]): void {
    const wasWhole = this.isWhole;
    this.isWhole ||= parts.includes(catalogParts.whole);
    for (const wanted of parts.flatMap((part) => this.#wanted.get(part) ?? [])) {
      wanted.isLoaded = true;
      wanted.loading?.end();
    }
    if (!wasWhole) this.#options.onLoaded(parts, this.revision);
    this.#started.resolve();
  }

  async #keepDropping(): Promise<void> {
    const { runtime, closed } = this.#client;
    const ended = AbortSignal.any([this.#closed.signal, closed]);
    while (await sleep(runtime.timers, 60_000, ended)) {
      if (this.#isAway) continue;
      const idle = [...this.#wanted].filter(([part, wanted]) => {
        wanted.idleMinutes += 1;
        return wanted.pins === 0 && wanted.idleMinutes > limitsOf(part).idleMinutes;
      });
      this.#drop(idle.map(([part]) => part));
    }
  }

  #drop(parts: readonly string[]): void {
    if (this.#follower === undefined || parts.length === 0) return;
    for (const part of parts) {
      this.#wanted.get(part)?.loading?.end();
      this.#wanted.delete(part);
    }
    if (parts.includes(catalogParts.whole)) this.isWhole = false;
    this.#follower.remove(parts);
  }

  get #isAway(): boolean {
    return this.ageMillis > awayMillis + 2 * this.#client.responseMillis;
  }

  get #isUnserved(): boolean {
    return this.#isAway && (this.#follower?.silenceMillis ?? Infinity) > awayMillis;
  }

  #warn(prefix: string, error: unknown): void {
    this.#client.runtime.logger?.warn("cannot read the catalog", {
      prefix,
      error: messageOf(error),
    });
  }
}

function limitsOf(part: string): (typeof limits)[keyof typeof limits] {
  return part === catalogParts.whole ? limits.whole : limits.part;
}
