/**
 * Reads of keys and folders, from the store.
 *
 * The index of a key is its `ModifyIndex`. The store does not tell when a key was deleted, so the
 * index of anything else is a revision at which it had its present content: the one at which this
 * agent first saw that. A client may bring another, and then the store's history says whether it is
 * as good.
 */
import { createHash, hash } from "node:crypto";
import { crc32 } from "node:zlib";
import { type Client, EtcdError, type KeyValue } from "@quorate/client";
import { type Call, PreparedResponse } from "@quorate/http";
import { sleep } from "@quorate/platform";
import type { Catalog } from "@quorate/registry";
import { type Caller, filteredHeader, requireAccess } from "../acl/caller.ts";
import { type Span, spanBelow, spanOf } from "../acl/spans.ts";
import { type Patience, withPatience } from "../reads/patience.ts";
import { sendParts } from "../reads/send-parts.ts";
import type { StoreQuery, View } from "../reads/store-queries.ts";
import { Turns } from "../reads/turns.ts";
import { clientLeft } from "../reads/waiting.ts";
import type { KeyAccess, KeyRights } from "./key-rights.ts";
import { encodePair, type KvRows } from "./kv-rows.ts";
import { free } from "./orphans.ts";
import { examine, scan, type Scanned } from "./scan.ts";
import type { Sessions } from "./sessions.ts";
import { Snapshot } from "./snapshot.ts";

/** What a request asks for. */
export interface KeyRead {
  /** A prefix, for `recurse` and `keys`. */
  readonly key: string;
  readonly form: "pair" | "raw" | "recurse" | "keys";
  /** Where `keys` cuts names; empty for nowhere. */
  readonly separator: string;
  readonly isStale: boolean;
}

interface Reading extends KeyRead {
  readonly caller: Caller;
  readonly access: KeyAccess;
  readonly spans: readonly Span[];
  /** The revision up to which a list of names needs no values. */
  readonly lastingUpTo: number | undefined;
}

/** What a pass over the keys has found. */
interface Survey {
  readonly revision: number;
  readonly digest: string;
  /** The body of the response; undefined if it is too large to keep. */
  readonly body: Uint8Array | undefined;
  /** A larger body in parts, which no waiting request keeps in memory. */
  readonly parts: WeakRef<readonly Uint8Array[]> | undefined;
  readonly isEmpty: boolean;
  /** The highest `ModifyIndex` in the result. */
  readonly newest: number;
  readonly holders: ReadonlySet<string>;
  /** The first of them. */
  readonly orphans: readonly KeyValue[];
  /** Whether a list of names has seen all its rows, and none of them can end with a session. */
  readonly isLasting?: boolean;
}

/** What is kept of a result that was read lately. */
interface Memo {
  readonly digest: string;
  readonly index: number;
  /** The revision of the read, if its keys were lasting. */
  readonly lastingUpTo: number | undefined;
}

interface Watching {
  readonly since: number;
  readonly signal: AbortSignal;
  /** The keys whose changes count. @default all */
  readonly only?: ReadonlySet<string>;
}

/** A larger result is not kept for those who wait, and is sent in turns. */
const maxKeptLength = 2 * 1024 * 1024;
/** A larger result is read again for each response. One page of the store can be as large. */
const maxHeldLength = 16 * 1024 * 1024;
/** A larger one with locks is no semaphore, and too dear to read every few seconds. */
const maxLockLength = 256 * 1024;
const maxOrphans = 32;
/** With more holders than this, one watch of all sessions is used. */
const fewHolders = 8;
const maxMemos = 20_000;
const failedWatchMillis = 250;

/** Makes the queries for keys. */
export class KeyReads {
  /** Limits how many large responses are being sent. */
  readonly streams: Turns = new Turns(32);
  readonly #folders = new Turns(32);
  readonly #catalog: Catalog;
  readonly #rows: KvRows;
  readonly #sessions: Sessions;
  readonly #rights: KeyRights;
  /** The results that were read lately, by a hash of their name; and the generation before. */
  #memos = new Map<string, Memo>();
  #olderMemos = new Map<string, Memo>();

  constructor(catalog: Catalog, rows: KvRows, sessions: Sessions, rights: KeyRights) {
    this.#catalog = catalog;
    this.#rows = rows;
    this.#sessions = sessions;
    this.#rights = rights;
  }

  queryOf(read: KeyRead): StoreQuery {
    return {
      isStale: read.isStale,
      read: async (caller, patience, name) => {
        const { key } = read;
        requireAccess(caller, isFolder(read) ? "list" : "read", "key", key);
        const spans = isFolder(read)
          ? caller.readableSpans(key)
          : [spanOf(this.#rows.keyOf("kv", key))];
        return await this.#rights.use(caller, async (access) => {
          const { form, separator, isStale } = read;
          const lastingUpTo = form === "keys" ? this.#memoOf(idOf(name))?.lastingUpTo : undefined;
          const reading = { key, form, separator, isStale, caller, spans, access, lastingUpTo };
          let survey = await this.#survey(reading, patience);
          if (survey.orphans.length > 0 && (await this.#free(reading, survey, patience)))
            survey = await this.#survey(reading, patience);
          return this.#viewOf(reading, survey, name);
        });
      },
    };
  }

  /** Forgets the indexes, which mean nothing in a restored store. */
  clear(): void {
    this.#memos.clear();
    this.#olderMemos.clear();
  }

  /** @returns Whether it has freed keys of ended sessions. */
  async #free({ access, isStale }: Reading, survey: Survey, { call }: Patience): Promise<boolean> {
    const orphans = survey.orphans.filter((row) => access.mayFree(this.#rows.nameOf(row)));
    if (isStale || orphans.length === 0) return false;
    try {
      await free(access.client, this.#rows, orphans, call);
      return true;
    } catch (error) {
      // The result is right without it, as on a store that is over its quota.
      if (error instanceof EtcdError && !call.signal.aborted) return false;
      throw error;
    }
  }

  #survey(reading: Reading, patience: Patience, revision = 0): Promise<Survey> {
    const snapshot = new Snapshot(reading.access.client, patience, reading.isStale, revision);
    return isFolder(reading)
      ? this.#folders.run(patience.call.signal, () => this.#surveyFolder(reading, snapshot))
      : this.#surveyKey(reading, snapshot);
  }

  async #surveyKey({ key, form }: Reading, snapshot: Snapshot): Promise<Survey> {
    const rows = this.#rows;
    const found = await snapshot.rows([rows.keyOf("kv", key)]);
    const [only] = await examine({ rows, sessions: this.#sessions, snapshot }, [...found.values()]);
    const entry = only?.entry;
    const json = Buffer.from(entry === undefined ? "[]" : `[${encodePair(key, entry)}]`);
    const newest = entry?.modRevision ?? 0;
    return {
      revision: snapshot.revision,
      digest: digestOfPairs(newest, json.length, crc32(json)),
      // A copy, because the row is a view of a response with those of others.
      body: form === "raw" && entry !== undefined ? Buffer.from(entry.value) : json,
      parts: undefined,
      isEmpty: entry === undefined,
      newest,
      holders: new Set(entry?.holder && [entry.holder.id]),
      orphans: only?.isOrphan === true ? [only.row] : [],
    };
  }

  async #surveyFolder(reading: Reading, snapshot: Snapshot): Promise<Survey> {
    const names = reading.form === "keys" ? createHash("sha256") : undefined;
    const holders = new Set<string>();
    const orphans: KeyValue[] = [];
    let parts: Uint8Array[] | undefined = [];
    let length = 0;
    let newest = 0;
    let checksum = 0;
    let isLasting = names !== undefined;
    const note = ({ entry, row, isOrphan }: Scanned, isInFolder: boolean): void => {
      if (isInFolder || entry === undefined || entry.holder?.behavior === "delete")
        isLasting = false;
      if (isOrphan && orphans.length < maxOrphans) orphans.push(row);
      if (entry?.holder !== undefined) holders.add(entry.holder.id);
      newest = Math.max(newest, entry?.modRevision ?? 0);
    };
    for await (const part of this.#render(reading, snapshot, note)) {
      if (names === undefined) checksum = crc32(part, checksum);
      else names.update(part);
      length += part.length;
      if (length > maxHeldLength) parts = undefined;
      parts?.push(part);
    }
    const isKept = length <= maxKeptLength;
    return {
      revision: snapshot.revision || 1,
      digest: names?.digest("base64") ?? digestOfPairs(newest, length, checksum),
      body: parts && isKept ? Buffer.concat(parts) : undefined,
      parts: parts && !isKept ? new WeakRef(parts) : undefined,
      isEmpty: newest === 0,
      newest,
      holders,
      orphans,
      isLasting,
    };
  }

  /** A folder in JSON. */
  async *#render(
    { key: prefix, form, separator, spans, lastingUpTo }: Reading,
    snapshot: Snapshot,
    note?: (scanned: Scanned, isInFolder: boolean) => void,
  ): AsyncGenerator<Uint8Array, void, undefined> {
    const folderOf = (key: string): string | undefined => {
      const at = form === "keys" && separator !== "" ? key.indexOf(separator, prefix.length) : -1;
      return at < 0 ? undefined : key.slice(0, at + separator.length);
    };
    const parts = { rows: this.#rows, sessions: this.#sessions, snapshot, lastingUpTo };
    let last: string | undefined;
    yield Buffer.from("[");
    for await (const page of scan(parts, spans, folderOf)) {
      const comma = last === undefined ? "" : ",";
      const items: string[] = [];
      for (const scanned of page) {
        const { key, entry } = scanned;
        const folder = folderOf(key);
        note?.(scanned, folder !== undefined);
        const name = folder ?? key;
        if (entry === undefined || (form === "keys" && name === last)) continue;
        items.push(form === "keys" ? name : encodePair(key, entry));
        last = name;
      }
      const json = form === "keys" ? JSON.stringify(items).slice(1, -1) : items.join();
      if (json !== "") yield Buffer.from(comma + json);
    }
    yield Buffer.from("]");
  }

  #viewOf(reading: Reading, survey: Survey, name: string): View {
    const { revision, digest, newest, isEmpty, holders, orphans, body } = survey;
    const isExact = !isFolder(reading) && !isEmpty && orphans.length === 0;
    // Spring waits for its folders one after the other, also for those that do not exist. It gets
    // to one that has changed only because, in Consul, any write ends the wait for an empty one.
    const isSignal = reading.form === "recurse" && isEmpty;
    const index = isExact ? newest : isSignal ? revision : this.#indexOf(name, survey);
    const indexAfter = (known: number): number => (isExact || index > known ? index : revision);
    const comparisons = new Map<number, Promise<boolean>>();
    const wasSameAt = (known: number): Promise<boolean> => {
      const isSame = comparisons.get(known) ?? this.#wasSameAt(reading, digest, known);
      comparisons.set(known, isSame);
      return isSame;
    };
    return {
      digest,
      isSignal,
      showsLock:
        holders.size > 0 && (!isFolder(reading) || (body?.length ?? Infinity) <= maxLockLength),
      indexAfter,
      indexFor: async (known) => {
        if (isExact || known === 0 || known === index || known > revision) return index;
        const isSame = known === revision || (known >= newest && (await wasSameAt(known)));
        return isSame ? known : indexAfter(known);
      },
      follow: (listener, signal, known) => {
        const { key, caller, spans, access } = reading;
        const watched = isSignal ? caller.readableSpans(key.slice(0, key.indexOf("/") + 1)) : spans;
        const since = isSignal ? Math.min(known, revision) : revision;
        for (const span of watched)
          void this.#watch(access.client, span, { since, signal }).then(listener);
        // A lock ends with its session, before its key changes.
        const only = new Set([...holders].map((id) => this.#rows.keyOf("sessions", id)));
        const all = spanBelow(this.#rows.keyOf("sessions", ""));
        for (const span of only.size > fewHolders ? [all] : [...only].map(spanOf))
          void this.#watch(this.#catalog.client, span, { since, signal, only }).then(listener);
      },
      send: this.#senderOf(reading, survey),
    };
  }

  #memoOf(id: string): Memo | undefined {
    return this.#memos.get(id) ?? this.#olderMemos.get(id);
  }

  #indexOf(name: string, { digest, revision, isLasting }: Survey): number {
    const id = idOf(name);
    const last = this.#memoOf(id);
    const index = last?.digest === digest ? Math.min(last.index, revision) : revision;
    this.#memos.set(id, { digest, index, lastingUpTo: isLasting === true ? revision : undefined });
    if (this.#memos.size >= maxMemos) {
      this.#olderMemos = this.#memos;
      this.#memos = new Map();
    }
    return index;
  }

  async #wasSameAt(reading: Reading, digest: string, revision: number): Promise<boolean> {
    try {
      const survey = (patience: Patience): Promise<Survey> =>
        this.#survey({ ...reading, lastingUpTo: undefined }, patience, revision);
      return (await withPatience(this.#catalog, undefined, survey)).digest === digest;
    } catch (error) {
      if (error instanceof EtcdError && ["compacted", "future-revision"].includes(error.code))
        return false;
      throw error;
    }
  }

  /** Resolves at the first change after a revision, or when the watch has ended. */
  async #watch(client: Client, span: Span, { since, signal, only }: Watching): Promise<void> {
    try {
      for await (const { kv } of client.watch(span, { startRevision: since + 1, signal }))
        if (only?.has(kv.keyText()) !== false) return;
    } catch {
      // The read that follows meets the same trouble, and reports it.
      await sleep(client.runtime.timers, failedWatchMillis, signal);
    }
  }

  #senderOf(reading: Reading, { body, parts, isEmpty, revision }: Survey): View["send"] {
    const { key, form, caller, access, isStale } = reading;
    const isFiltered = isFolder(reading) && caller.user !== "" && !caller.canTree("read", key);
    const isMissing = isEmpty && !(form === "keys" && key === "");
    const type = {
      "Content-Type": isMissing || form === "raw" ? "text/plain" : "application/json",
    };
    const prepared =
      body && new PreparedResponse(isMissing ? 404 : 200, type, isMissing ? undefined : body);
    const stream = (call: Call, headers: readonly string[]): Promise<void> =>
      this.streams.run(clientLeft(call), () =>
        withPatience(this.#catalog, clientLeft(call), (patience) => {
          const snapshot = new Snapshot(access.client, patience, isStale, revision);
          const json = parts?.deref() ?? this.#render(reading, snapshot);
          return sendParts(call.response, headers, json, patience);
        }),
      );
    return (call, index, more) => {
      const headers = ["X-Consul-Index", String(index), ...more];
      if (isFiltered) headers.push(filteredHeader, "true");
      return prepared === undefined ? stream(call, headers) : prepared.send(call.response, headers);
    };
  }
}

/**
 * Tells pairs apart without a costly hash. A put raises the newest index, and without one they can
 * only get shorter. The checksum is for a store that was restored.
 */
function digestOfPairs(newest: number, length: number, checksum: number): string {
  return `${newest}-${length}-${checksum}`;
}

function idOf(name: string): string {
  return hash("sha256", name, "base64");
}

function isFolder({ form }: KeyRead): boolean {
  return form === "recurse" || form === "keys";
}
