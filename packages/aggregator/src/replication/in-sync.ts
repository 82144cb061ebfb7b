/**
 * The store decides who leads a shard set, and which replicas are in sync. Both are in one key:
 *
 * ```text
 * shard-sets/0/in-sync    {"term":1800000000000,"leader":"a1/k3f","url":"http://a1:7206","members":["a1/k3f","a2/x9b"]}
 * ```
 *
 * Safety rests on two rules, and on no clock. An entry is committed only once all members have it.
 * And the key changes only by a transaction that compares its revision: the leader changes the
 * members, and a member begins the next term. A leader that has been replaced thus cannot commit
 * anything, since its successor no longer confirms its entries, and it can no longer remove the
 * successor from the set.
 */
import { type Client, compare, type KeyValue, Mirror, op, type Txn } from "@quorate/client";
import { inSyncPart, leaderPart, sentPart, shardSetPrefix } from "@quorate/placement";
import { parseFields } from "@quorate/platform";
import { idOf } from "../decide/election.ts";
import type { KeptFields } from "../storage/kept-fields.ts";

/** The value of the key. Replicas appear with the name of their log, which is `<id>/<random>`. */
export interface InSyncSet {
  /**
   * Greater than the term of any earlier leader. It starts as the Unix time, so it survives a
   * restore of the store.
   */
  readonly term: number;
  readonly leader: string;
  readonly url: string;
  readonly members: readonly string[];
  /** The last replicas to leave `members`, until they return. {@link SetKeys.write} keeps it. */
  readonly former?: readonly string[] | undefined;
  /** Whether `leader` is only asked to begin the next term. */
  readonly isOffered?: boolean | undefined;
}

/** A running instance, by its key below `leader/`. The oldest key is the leader's. */
export interface Candidate {
  readonly key: string;
  readonly id: string;
  readonly url: string;
  /** The name of its log; undefined for an instance that is too old to have one. */
  readonly replica: string | undefined;
  readonly createRevision: number;
}

/**
 * The in-sync set as saved in the data directory. Its members include any that a later write may
 * have added.
 */
export interface KeptSet extends InSyncSet {
  readonly shardSet: number;
  /** The revision of the key. */
  readonly revision: number;
}

export interface SetKeysOptions {
  /** The file of the {@link KeptSet}, and what it held at the start of the process. */
  readonly setFile: KeptFields;
  readonly keptSet: KeptSet | undefined;
  /** The prefix of all the aggregator's keys. */
  readonly prefix: string;
  readonly shardSet: number;
  /**
   * The revision of the last placement in which this instance has that shard set; 0 if there is no
   * placement.
   */
  placementRevision(): number;
}

const deadlineMillis = 2_000;

/** The URLs of a shard set's running replicas, the leader's first. @throws The store's error. */
export async function candidateUrls(
  client: Client,
  prefix: string,
  signal: AbortSignal,
): Promise<readonly string[]> {
  const sort = { by: "create-revision" } as const;
  const { kvs } = await client.range({ prefix: prefix + leaderPart }, { signal, sort });
  return kvs.map((kv) => String(parseFields(kv.text())["url"]));
}

export async function readKeptSet(file: KeptFields): Promise<KeptSet | undefined> {
  const fields = await file.read();
  const set = toSet(fields);
  const { shardSet, revision } = fields;
  const isWhole = typeof shardSet === "number" && typeof revision === "number";
  return set && isWhole ? { ...set, shardSet, revision } : undefined;
}

/** A local copy of a shard set's keys, and the writes to its in-sync set. */
export class SetKeys {
  readonly client: Client;
  readonly prefix: string;
  /** The set that the store has. */
  stored: InSyncSet | undefined;
  /**
   * The set of the latest term seen in the store. It survives a restore until the leader writes the
   * key again.
   */
  known: InSyncSet | undefined;
  kept: KeptSet | undefined;
  onChange: () => void = () => undefined;
  readonly #options: SetKeysOptions;
  readonly #mirror: Mirror<KeyValue>;
  readonly #key: string;
  /** The revision of the key's last change, and that of the store when it was read. */
  #revision = 0;
  #readRevision = 0;

  /** Follows the keys until the signal aborts. */
  constructor(options: SetKeysOptions, client: Client, signal: AbortSignal) {
    this.prefix = shardSetPrefix(options.prefix, options.shardSet);
    this.#options = options;
    this.client = client;
    if (options.keptSet?.shardSet === options.shardSet) this.kept = options.keptSet;
    this.#key = keyOf(options.prefix, options.shardSet);
    this.#mirror = new Mirror(client, { prefix: this.prefix }, { parse: (kv) => kv, signal });
    this.#mirror.start({
      onUpdate: ({ revision, isReload }) => {
        if (isReload) this.#readRevision = 0;
        this.#note(this.#mirror.rows.get(this.#key), revision);
      },
    });
  }

  /** The set to follow: the known one, or the kept one until the store has been read. */
  get latest(): InSyncSet | undefined {
    return this.#readRevision === 0 ? this.kept : this.known;
  }

  /** The running instances, oldest first. */
  get candidates(): readonly Candidate[] {
    return this.#below(leaderPart)
      .flatMap(([key, kv]) => {
        const { id, url, replica } = parseFields(kv.text());
        if (typeof id !== "string" || typeof url !== "string") return [];
        const name = typeof replica === "string" ? replica : undefined;
        return { key, id, url, replica: name, createRevision: kv.createRevision };
      })
      .sort((one, other) => one.createRevision - other.createRevision);
  }

  /** How far receivers have got, by `progressId`, as the store has it. */
  get sent(): ReadonlyMap<string, number> {
    const begin = this.prefix.length + sentPart.length;
    return new Map(this.#below(sentPart).map(([key, kv]) => [key.slice(begin), Number(kv.text())]));
  }

  /** Waits until the copy has all changes up to a revision. */
  async waitFor(revision: number, signal: AbortSignal): Promise<void> {
    await this.#mirror.waitFor(revision, signal);
  }

  /**
   * Replaces the in-sync set, unless that or the placement has changed unnoticed. A shard set that
   * a placement dissolves thus keeps its last members, which have all that it has committed.
   *
   * @throws The store's error; the write may still happen then.
   */
  async write(set: InSyncSet, signal: AbortSignal): Promise<boolean> {
    const txn = this.#guarded();
    const former = formerOf(this.stored, set);
    const { kept } = this;
    if (kept?.leader === set.leader && set.members.some((each) => !kept.members.includes(each))) {
      // A new member may begin a term, so a leader that restarts without the store must know of it.
      const wider = { ...kept, members: [...new Set([...kept.members, ...set.members])] };
      if (!(await this.#options.setFile.write(wider)) || this.kept !== kept) return false;
      this.kept = wider;
    }
    const { results, succeeded, revision } = await txn
      .then(op.put(this.#key, JSON.stringify({ ...set, former })), op.get(this.#key))
      .else(op.get(this.#key))
      .commit({ signal, deadlineMillis });
    const read = results.at(-1);
    this.#note(read !== undefined && "kvs" in read ? read.kvs[0] : undefined, revision);
    return succeeded;
  }

  /** Deletes keys of candidates, which then write new ones, unless the in-sync set has changed. */
  async delete(candidates: readonly Candidate[], signal: AbortSignal): Promise<void> {
    const { revision } = await this.#guarded()
      .then(...candidates.map(({ key }) => op.delete(key)))
      .commit({ signal, deadlineMillis });
    await this.waitFor(revision, signal);
  }

  /** A transaction that fails if the placement has changed unnoticed. */
  txn(): Txn {
    const { prefix, placementRevision } = this.#options;
    return this.client
      .txn()
      .if(compare.modRevision(`${prefix}placement`, "==", placementRevision()));
  }

  /** Reads the in-sync set of another shard set. @throws The store's error. */
  async read(shardSet: number, signal: AbortSignal): Promise<InSyncSet | undefined> {
    return parseSet(await this.client.get(keyOf(this.#options.prefix, shardSet), { signal }));
  }

  #guarded(): Txn {
    return this.txn().if(compare.modRevision(this.#key, "==", this.#revision));
  }

  #below(part: string): readonly (readonly [string, KeyValue])[] {
    return [...this.#mirror.rows].filter(([key]) => key.startsWith(this.prefix + part));
  }

  #note(kv: KeyValue | undefined, readRevision: number): void {
    // The watch can be behind the response to a transaction.
    if (readRevision >= this.#readRevision) {
      this.#readRevision = readRevision;
      this.#revision = kv?.modRevision ?? 0;
      this.stored = parseSet(kv);
      if ((this.stored?.term ?? -1) >= (this.known?.term ?? 0)) this.known = this.stored;
      const isKept = this.kept?.revision === this.#revision && this.kept.term === this.known?.term;
      if (this.known !== undefined && !isKept) {
        const { shardSet, setFile } = this.#options;
        void setFile.write((this.kept = { ...this.known, shardSet, revision: this.#revision }));
      }
    }
    this.onChange();
  }
}

function formerOf(before: InSyncSet | undefined, { members }: InSyncSet): InSyncSet["former"] {
  const ids = members.map(idOf);
  return [before?.members, before?.former]
    .map((names = []) => names.filter((each) => !ids.includes(idOf(each))))
    .find((names) => names.length > 0);
}

function keyOf(prefix: string, shardSet: number): string {
  return shardSetPrefix(prefix, shardSet) + inSyncPart;
}

/** Parses the key; undefined if it is missing, or another program has written it. */
function parseSet(kv: KeyValue | undefined): InSyncSet | undefined {
  return toSet(parseFields(kv?.text() ?? "{}"));
}

function toSet(fields: Readonly<Record<string, unknown>>): InSyncSet | undefined {
  const { term, leader, url, members } = fields;
  const hasMembers = Array.isArray(members) && members.every((each) => typeof each === "string");
  const hasLeader = typeof leader === "string" && typeof url === "string";
  return typeof term === "number" && hasLeader && hasMembers
    ? (fields as unknown as InSyncSet)
    : undefined;
}
