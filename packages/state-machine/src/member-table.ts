// The members of the cluster, stored in two places that never repeat each other. Bucket `members`
// has names and addresses, and the ids of removed members, which are never used again. Bucket
// `meta` has the configuration (who votes) and the ids of awaited voters. Whether a member is a
// learner follows from those two.
//
// An awaited voter was added to vote, but receives the log like a learner until it has responded to
// the leader at its address. A member with a mistyped address would otherwise count in every
// majority and never respond.
import type { Backend, Key } from "@quorate/mvcc";
import { assert } from "@quorate/encoding";
import { ByteReader, ByteWriter, readRecord } from "./bytes.ts";
import {
  decodeConfiguration,
  emptyConfiguration,
  encodeConfiguration,
  idsOf,
  isLearnerIn,
  type MemberConfiguration,
} from "./configuration.ts";
import type { MemberAddress, MemberChange } from "./member-change.ts";
import { idOfRowKey, rowKeyOfId } from "./row-key.ts";

/** A member of the cluster. */
export interface MemberRecord {
  readonly id: bigint;
  /** The member's name; empty until it has started and published itself. */
  readonly name: string;
  /** The member's peer URLs, sorted. */
  readonly peerUrls: readonly string[];
  /** The member's client URLs; empty until it has started and published itself. */
  readonly clientUrls: readonly string[];
  /** Added as a learner: receives the log without a vote. */
  readonly isLearner: boolean;
}

/** What a member publishes about itself when it starts. */
export interface MemberAttributes {
  readonly memberId: bigint;
  readonly name: string;
  readonly clientUrls: readonly string[];
}

/** What the checks of membership changes need. */
export interface MemberView {
  /** The members, ascending by id. */
  readonly members: readonly MemberRecord[];
  /** Whether the id belonged to a member that was removed. */
  isRemoved(id: bigint): boolean;
}

/** The members, the removed ids and the configuration; each change is staged at once. */
export class MemberTable implements MemberView {
  readonly #backend: Backend;
  readonly #rows = new Map<bigint, MemberRow>();
  readonly #removed = new Set<bigint>();
  #awaitedVoters: ReadonlySet<bigint> = new Set();
  #configuration: MemberConfiguration = emptyConfiguration;
  #members: readonly MemberRecord[] | undefined;

  /** Starts empty; see {@link MemberTable.load}. */
  constructor(backend: Backend) {
    this.#backend = backend;
  }

  /** Replaces the content by what the backend holds. */
  load(): void {
    this.#rows.clear();
    this.#removed.clear();
    this.#members = undefined;
    this.#backend.scan("members", { begin: "" }, (key, value) => {
      const id = idOfRowKey(key, 1);
      if (key.startsWith(removedPrefix)) this.#removed.add(id);
      else this.#rows.set(id, decodeRow(id, value));
      return true;
    });
    const bytes = this.#backend.get("meta", configurationKey);
    this.#configuration = bytes === undefined ? emptyConfiguration : decodeConfiguration(bytes);
    this.#awaitedVoters = new Set(decodeIds(this.#backend.get("meta", awaitedVotersKey)));
  }

  /** Who votes, as of the last configuration entry. */
  get configuration(): MemberConfiguration {
    return this.#configuration;
  }

  /** All members, ascending by id. */
  get members(): readonly MemberRecord[] {
    this.#members ??= [...this.#rows.values()]
      .map((row) => ({ ...row, isLearner: this.#isLearner(row.id) }))
      .sort((left, right) => (left.id < right.id ? -1 : 1));
    return this.#members;
  }

  /** Ids of removed members, ascending. */
  get removedIds(): readonly bigint[] {
    return [...this.#removed].sort((left, right) => (left < right ? -1 : 1));
  }

  /**
   * Members that were added to vote, but count as learners until they have responded to the leader.
   */
  get awaitedVoters(): ReadonlySet<bigint> {
    return this.#awaitedVoters;
  }

  isRemoved(id: bigint): boolean {
    return this.#removed.has(id);
  }

  /** The member with the id. */
  get(id: bigint): MemberRecord | undefined {
    return this.members.find((member) => member.id === id);
  }

  /**
   * Applies a configuration entry.
   *
   * @param change - undefined if the entry changes no names or addresses.
   * @remarks Never refuses: the leader checked before it proposed, and raft already acts on it.
   *   Afterwards the table must list exactly the members of the configuration, otherwise this stops
   *   the member. During a joint phase, leaving members may already be gone from the table.
   */
  apply(configuration: MemberConfiguration, change: MemberChange | undefined): void {
    this.#members = undefined;
    this.#configuration = configuration;
    this.#backend.put("meta", configurationKey, encodeConfiguration(configuration));
    if (change !== undefined) this.#applyChange(change);
    this.#updateAwaitedVoters(change);
    const ids = idsOf(configuration);
    for (const id of this.#rows.keys()) {
      assert(ids.has(id), `member ${id.toString(16)} is in the configuration`);
    }
    if (configuration.votersOutgoing.length > 0) return;
    for (const id of ids) {
      assert(this.#rows.has(id), `the configuration's ${id.toString(16)} is a member`);
    }
  }

  /** Stores name and client URLs. @returns false when there is no such member (any more). */
  publish({ memberId, name, clientUrls }: MemberAttributes): boolean {
    const row = this.#rows.get(memberId);
    if (row === undefined) return false;
    this.#put({ ...row, name, clientUrls });
    return true;
  }

  #isLearner(id: bigint): boolean {
    return isLearnerIn(this.#configuration, id) && !this.#awaitedVoters.has(id);
  }

  #updateAwaitedVoters(change: MemberChange | undefined): void {
    const before = this.#awaitedVoters;
    const added = change?.kind === "add" && !change.isLearner ? [change.member.id] : [];
    const after = [...before, ...added].filter((id) => isLearnerIn(this.#configuration, id));
    if (before.size === 0 && after.length === 0) return;
    this.#awaitedVoters = new Set(after);
    if (after.length === 0) this.#backend.delete("meta", awaitedVotersKey);
    else this.#backend.put("meta", awaitedVotersKey, encodeIds(after));
  }

  #applyChange(change: MemberChange): void {
    switch (change.kind) {
      case "bootstrap":
        for (const member of change.members) this.#putAddress(member);
        return;
      case "add":
      case "update":
        this.#putAddress(change.member);
        return;
      case "remove":
        this.#rows.delete(change.id);
        this.#removed.add(change.id);
        this.#backend.delete("members", memberPrefix + rowKeyOfId(change.id));
        this.#backend.put("members", removedPrefix + rowKeyOfId(change.id), new Uint8Array(0));
        return;
      case "promote":
        return;
    }
  }

  #putAddress({ id, peerUrls }: MemberAddress): void {
    const { name = "", clientUrls = [] } = this.#rows.get(id) ?? {};
    this.#put({ id, name, peerUrls, clientUrls });
  }

  #put(row: MemberRow): void {
    this.#members = undefined;
    this.#rows.set(row.id, row);
    const writer = new ByteWriter();
    writer.text(row.name);
    writer.texts(row.peerUrls);
    writer.texts(row.clientUrls);
    this.#backend.put("members", memberPrefix + rowKeyOfId(row.id), writer.finish());
  }
}

type MemberRow = Omit<MemberRecord, "isLearner">;

const memberPrefix: Key = "m";
const removedPrefix: Key = "r";
const configurationKey: Key = "configuration";
const awaitedVotersKey: Key = "awaitedVoters";

function encodeIds(ids: readonly bigint[]): Uint8Array {
  const writer = new ByteWriter();
  for (const id of ids) writer.u64(id);
  return writer.finish();
}

function decodeIds(bytes: Uint8Array = new Uint8Array(0)): readonly bigint[] {
  const reader = new ByteReader(bytes);
  return Array.from({ length: bytes.length / 8 }, () => reader.u64());
}

function decodeRow(id: bigint, value: Uint8Array): MemberRow {
  return readRecord(`row of member ${id.toString(16)}`, value, (reader) => {
    return { id, name: reader.text(), peerUrls: reader.texts(), clientUrls: reader.texts() };
  });
}
