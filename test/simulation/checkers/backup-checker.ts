/** A snapshot holds the state after one entry of the log, whatever else went on (N1). */
import { decodeStored, isTombstoneKey, keyFromBytes, mainOf } from "@quorate/mvcc";
import { BoltReader } from "@quorate/server";
import type { StateMachine } from "@quorate/state-machine";
import type { Coverage } from "../coverage.ts";
import { TruthView } from "../history/truth-view.ts";
import type { Truth, TruthPair } from "../history/truth.ts";
import { check } from "./check-failure.ts";

/** What a restore must bring back. */
export interface Content {
  readonly revision: number;
  /** The pairs, by key. */
  readonly pairs: ReadonlyMap<string, TruthPair>;
  readonly leases: ReadonlySet<bigint>;
  readonly users: ReadonlySet<string>;
  readonly isAuthEnabled: boolean;
}

/** A snapshot, and what the store held when it was taken. */
export interface Backup {
  readonly file: Buffer;
  readonly content: Content;
}

/**
 * Compares a file with what the store really held at the entry that the file names.
 *
 * @returns That state.
 */
export function checkBackup(file: Buffer, truth: Truth, coverage: Coverage): Content {
  const readSync = (target: Uint8Array, position: number): number => file.copy(target, 0, position);
  const reader = new BoltReader({ readSync }, file.length);
  const rowsOf = (bucket: string): Map<string, Buffer> =>
    new Map([...reader.rows(bucket)].map(([key, row]) => [keyFromBytes(key), row]));
  const meta = rowsOf("meta");
  const index = Number(meta.get("consistent_index")?.readBigUInt64BE());
  const compacted = Number(meta.get("scheduledCompactRev")?.readBigUInt64BE() ?? 0);
  const model = modelAt(truth, index);
  const name = `the snapshot at entry ${index}`;
  const pairs = new Map<string, TruthPair>();
  const history: string[] = [];
  let revision = Math.max(1, compacted);
  for (const [rowKey, row] of rowsOf("key")) {
    const [key, pair] = pairOf(row);
    const main = mainOf(rowKey);
    if (isTombstoneKey(rowKey)) pairs.delete(key);
    else pairs.set(key, pair);
    if (main >= compacted) history.push(`${main} ${lineOf(key, pairs.get(key))}`);
    revision = Math.max(revision, main);
  }
  const found = {
    ...{ revision, pairs, users: new Set(rowsOf("authUsers").keys()) },
    leases: new Set([...reader.rows("lease")].map(([key]) => key.readBigInt64BE())),
    isAuthEnabled: rowsOf("auth").get("authEnabled")?.[0] === 1,
  };
  checkContent("N1", name, found, model);
  const events = truth.revisions
    .filter((one) => one.revision >= compacted && one.revision <= revision)
    .flatMap((one) =>
      one.events.map((e) => `${one.revision} ${lineOf(e.key, e.kind === "put" ? e : undefined)}`),
    );
  checkLines("N1", `the history in ${name}`, history, events);
  coverage.checked("N1");
  return model;
}

/** What a member holds now. */
export function contentOf({ store, leases, auth }: StateMachine): Content {
  const pairs = new Map<string, TruthPair>();
  const cursor = store.openRange({ key: "\0", rangeEnd: "\0" });
  while (!cursor.isDone) for (const row of cursor.next(1_000)) pairs.set(...pairOf(row));
  return {
    ...{ revision: store.currentRevision, pairs, isAuthEnabled: auth.isEnabled },
    leases: new Set([...leases.records()].map(({ id }) => id)),
    users: new Set(auth.users.keys()),
  };
}

/** @throws CheckFailure that names the first difference. */
export function checkContent(promise: string, name: string, found: Content, model: Content): void {
  checkLines(promise, name, linesOf(found), linesOf(model));
}

function modelAt(truth: Truth, index: number): Content {
  const revision = truth.revisions.findLast((one) => one.index <= index)?.revision ?? 1;
  const leases = new Set<bigint>();
  for (const { kind, leaseId } of truth.leases.filter((one) => one.index <= index)) {
    if (kind === "granted") leases.add(leaseId);
    else leases.delete(leaseId);
  }
  const users = new Set<string>();
  let isAuthEnabled = false;
  for (const { change } of truth.accessChanges.filter((one) => one.index <= index)) {
    if (change.method === "userAdd") users.add(change.request.name);
    else if (change.method === "userDelete") users.delete(change.request.name);
    else if (change.method === "authEnable") isAuthEnabled = true;
    else if (change.method === "authDisable") isAuthEnabled = false;
  }
  const pairs = new TruthView(truth).pairsAt("", revision);
  return { revision, pairs, leases, users, isAuthEnabled };
}

function pairOf(row: Uint8Array): [key: string, pair: TruthPair] {
  const { key, value, ...numbers } = decodeStored(row);
  return [keyFromBytes(key), { ...numbers, value: keyFromBytes(value) }];
}

function lineOf(key: string, pair: TruthPair | undefined): string {
  if (pair === undefined) return `delete ${JSON.stringify(key)}`;
  const { value, createRevision, modRevision, version, lease } = pair;
  return `key ${JSON.stringify([key, createRevision, modRevision, version, `${lease}`, value])}`;
}

function linesOf({ revision, pairs, leases, users, isAuthEnabled }: Content): readonly string[] {
  return [
    ...[...pairs].map(([key, pair]) => lineOf(key, pair)),
    ...[...leases].map((id) => `lease ${id}`),
    ...[...users].map((user) => `user ${user}`),
    `authentication ${isAuthEnabled ? "on" : "off"}`,
    `revision ${revision}`,
  ];
}

function checkLines(
  promise: string,
  name: string,
  found: readonly string[],
  wanted: readonly string[],
): void {
  const inFound = new Set(found);
  const inWanted = new Set(wanted);
  const missing = wanted.find((line) => !inFound.has(line));
  check(missing === undefined, promise, () => `${name} lacks ${missing?.slice(0, 200)}`);
  const extra = found.find((line) => !inWanted.has(line));
  check(extra === undefined, promise, () => `${name} should not have ${extra?.slice(0, 200)}`);
}
