/**
 * Deletes Consul's keys that have ended with their session. Readers already see them as missing. A
 * key stays for its lock delay, because a contender learns of that delay from it.
 */
import { decodeKeyValue, kvRowKey, parseEntryHeader } from "@quorate/api";
import type { Member } from "@quorate/member";
import { type Key, keyFromBytes, keyToBytes, prefixRangeEnd } from "@quorate/mvcc";
import { anyAuthRevision } from "../services/auth/user-proposal.ts";
import { deletion } from "../services/concurrency/owner-queue.ts";
import { keyOf, proposeAsRoot, txnIf } from "./root-requests.ts";

const perStep = { reads: 500, bytes: 256 * 1024, deletions: 200 };
/** The search pauses while this many keys wait for their deletion. */
const maxFound = 10_000;
const maxDelayMillis = 60_000;

/** Goes round and round the keys below one prefix, a page at a time. */
export class EndedKeys {
  readonly #member: Member;
  readonly #root: string;
  readonly #found = new Map<Key, { session: Key; modRevision: number; dueMillis: number }>();
  #next: Key | undefined;

  /** @param root - The prefix of `kv/` and `sessions/`. */
  constructor(member: Member, root: string) {
    this.#member = member;
    this.#root = root;
  }

  /**
   * Reads the next page, and deletes keys that are due. A key whose deletion fails is found again.
   */
  async step(nowMillis: number): Promise<void> {
    if (this.#found.size < maxFound) this.#search(nowMillis);
    const due = [...this.#found].filter(([, { dueMillis }]) => dueMillis < nowMillis);
    const deletions = due.slice(0, perStep.deletions).map(([key, { session, modRevision }]) => {
      this.#found.delete(key);
      const txn = txnIf(
        [
          [key, modRevision],
          [session, 0],
        ],
        [deletion(keyToBytes(key))],
      );
      return proposeAsRoot(this.#member, anyAuthRevision, txn);
    });
    await Promise.all(deletions);
  }

  #search(nowMillis: number): void {
    const { store } = this.#member.state;
    const prefix = keyOf(kvRowKey(this.#root, "kv", ""));
    const cursor = store.openRange({ key: this.#next ?? prefix, rangeEnd: prefixRangeEnd(prefix) });
    for (const bytes of cursor.next(perStep.reads, perStep.bytes)) {
      const { key: name, value, modRevision } = decodeKeyValue(bytes);
      const key = keyFromBytes(name);
      this.#next = `${key}\0`;
      const holder = parseEntryHeader(value)?.header.holder;
      if (holder?.behavior !== "delete" || this.#found.has(key)) continue;
      const session = keyOf(kvRowKey(this.#root, "sessions", holder.id));
      if (store.versionOf(session) !== undefined) continue;
      const dueMillis = nowMillis + Math.min(holder.lockDelayMillis, maxDelayMillis);
      this.#found.set(key, { session, modRevision, dueMillis });
    }
    if (cursor.isDone) this.#next = undefined;
  }
}
