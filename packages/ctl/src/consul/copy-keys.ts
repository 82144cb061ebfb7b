/** Copies keys. It holds all their names in memory, but only a few batches of values. */
import { compare, op } from "@quorate/client";
import { decodeEntry, encodeEntry, maxValueBytes, parseWith } from "@quorate/consul-api";
import { counted } from "@quorate/operations";
import { z } from "zod";
import { Failure } from "../program/failure.ts";
import type { Counts, Job } from "./job.ts";
import { jsonOf, refusal } from "./source.ts";

/** Consul's limit on the operations in one transaction. */
const batchKeys = 64;
/**
 * Target size of a write. Even with one more value of 512 KiB, it stays below the store's default
 * request limit.
 */
const batchBytes = 768 * 1024;
const parallelBatches = 4;

const pair = z.object({
  Key: z.string(),
  Flags: z.string(),
  Value: z.string().nullable(),
  LockIndex: z.int().default(0),
  Session: z.string().optional(),
});
const outcome = z.object({
  Results: z.array(z.object({ KV: pair })).nullish(),
  Errors: z.array(z.object({ OpIndex: z.int(), What: z.string() })).nullish(),
});
const sessions = z.array(z.object({ ID: z.string(), Behavior: z.string() })).default([]);
type Pair = z.output<typeof pair>;

/** A row to write, unless it has changed since `revision`. */
interface Write {
  readonly name: string;
  readonly entry: Uint8Array;
  readonly revision: number;
}

/**
 * Plans to make the keys of the store equal to those of Consul. Those that differ are read again
 * then.
 */
export async function copyKeys(job: Job): Promise<void> {
  const listed = parseWith(z.array(z.string()).default([]), await job.source.get("kv/?keys"));
  const wanted = new Set<string>();
  // Only keys that are not UTF-8 can be listed under one name.
  for (const name of listed)
    if (wanted.has(name)) job.leaveOut(notText(name));
    else wanted.add(name);
  const behaviors = new Map<string, string>();
  const readSessions = async (path: string): Promise<void> => {
    for (const { ID, Behavior } of parseWith(sessions, await job.source.get(path)))
      behaviors.set(ID, Behavior);
  };
  await readSessions("session/list");
  let locked = 0;
  const problemOf = async ({ Key, Value, Session }: Pair): Promise<string | undefined> => {
    const bytes = Buffer.byteLength(Value ?? "", "base64");
    if (bytes > maxValueBytes)
      return `its value has ${bytes} bytes, and agents accept at most ${maxValueBytes}`;
    if (!Session) return undefined;
    if (!behaviors.has(Session)) await readSessions(`session/info/${encodeURIComponent(Session)}`);
    const behavior = behaviors.get(Session);
    if (behavior === undefined) return "its session has just ended; run the command again";
    if (behavior === "delete") {
      wanted.delete(Key);
      return "Consul deletes it with its session, and sessions are not copied";
    }
    locked += 1;
    return undefined;
  };

  const differing: string[] = [];
  const counts = job.countsOf("keys", wanted.size);
  await inBatches(job, [...wanted], async (pairs) => {
    for (const { name } of await findWrites(job, pairs, problemOf, counts)) differing.push(name);
  });
  if (locked > 0)
    job.leaveOut(`the locks on ${counted(locked, "key")}: sessions are not copied, the values are`);
  job.plan(async () => {
    const written = { added: 0, changed: 0, same: 0, extra: 0 };
    await inBatches(job, differing, async (pairs) => {
      await commit(job, await findWrites(job, pairs, problemOf, written));
    });
  });

  const root = rootOf(job);
  for await (const { kvs } of job.client.pages(
    { prefix: root },
    { keysOnly: true, pageSize: 100, signal: job.signal },
  )) {
    const extra = kvs
      .map((kv) => kv.keyText())
      .filter((key) => !wanted.has(key.slice(root.length)));
    if (job.isPruning) await prune(job, extra, counts);
    else counts.extra += extra.length;
  }
}

function rootOf({ prefix }: Job): string {
  return `${prefix}consul/kv/`;
}

/**
 * Consul's JSON has U+FFFD in place of each byte that is not UTF-8, so the real name is unknown.
 */
function notText(name: string): string {
  return `key ${JSON.stringify(name)}: its name is not UTF-8`;
}

/** Reads keys from Consul, and hands them over in batches that fit into one write. */
async function inBatches(
  job: Job,
  names: readonly string[],
  take: (pairs: readonly Pair[]) => Promise<void>,
): Promise<void> {
  let next = 0;
  const work = async (): Promise<void> => {
    while (next < names.length) {
      const pairs = await readPairs(job, names.slice(next, (next += batchKeys)));
      while (pairs.length > 0) {
        let bytes = 0;
        const end = pairs.findIndex(
          ({ Key, Value }) => (bytes += 3 * Key.length + 0.75 * (Value?.length ?? 0)) > batchBytes,
        );
        await take(pairs.splice(0, end < 0 ? pairs.length : Math.max(end, 1)));
      }
    }
  };
  await Promise.all(
    Array.from({ length: parallelBatches }, () => work().finally(() => (next = Infinity))),
  );
}

/**
 * Plans to delete keys that Consul does not have. A key that a session has locked in this store
 * stays: deleting it would hand the lock to the next contender.
 */
async function prune(job: Job, keys: readonly string[], counts: Counts): Promise<void> {
  const { client, signal } = job;
  const free = new Map<string, number>();
  const look = async (key: string): Promise<void> => {
    const row = await client.get(key, { signal });
    if (row === undefined) return;
    const name = JSON.stringify(key.slice(rootOf(job).length));
    if (decodeEntry(row).holder === undefined) free.set(key, row.modRevision);
    else job.leaveOut(`key ${name}: a session here has locked it`);
  };
  await Promise.all(keys.map(look));
  counts.extra += free.size;
  const remove = ([key, revision]: readonly [string, number]): Promise<unknown> =>
    client
      .txn()
      .if(compare.modRevision(key, "==", revision))
      .then(op.delete(key))
      .commit({ signal });
  if (free.size > 0) job.plan(() => Promise.all(Array.from(free, remove)));
}

/**
 * Reads keys from Consul in a transaction, because not every key can be written in a URL. Keys that
 * were deleted since they were listed are skipped.
 */
async function readPairs(job: Job, names: readonly string[]): Promise<Pair[]> {
  if (names.length === 0) return [];
  const reply = await job.source.send(
    "txn",
    names.map((Key) => ({ KV: { Verb: "get", Key } })),
  );
  if (reply.status !== 200 && reply.status !== 409) throw refusal(job.source.origin, "txn", reply);
  const { Results, Errors } = parseWith(outcome, jsonOf(reply));
  if (reply.status === 200) return (Results ?? []).map(({ KV }) => KV);
  const rest = names.filter((_, at) => !Errors?.some(({ OpIndex }) => OpIndex === at));
  if (rest.length === names.length) throw refusal(job.source.origin, "txn", reply);
  for (const { OpIndex, What } of Errors ?? []) {
    const name = names[OpIndex] ?? "";
    if (!What.includes("doesn't exist")) job.leaveOut(`key ${JSON.stringify(name)}: ${What}`);
    else if (name.includes("\ufffd")) job.leaveOut(notText(name));
  }
  return await readPairs(job, rest);
}

/** Compares keys with the store. @param problemOf - Why a key cannot be copied, if it cannot. */
async function findWrites(
  job: Job,
  pairs: readonly Pair[],
  problemOf: (pair: Pair) => Promise<string | undefined>,
  counts: Counts,
): Promise<Write[]> {
  const problems = await Promise.all(pairs.map(problemOf));
  const { results } = await job.client
    .txn()
    .then(...pairs.map(({ Key }) => op.get(rootOf(job) + Key)))
    .commit({ signal: job.signal });
  return pairs.flatMap(({ Key: name, Flags: flags, Value, LockIndex }, at) => {
    const row = results[at]?.kvs[0];
    const present = row && decodeEntry(row);
    const value = Buffer.from(Value ?? "", "base64");
    // Resources are fenced by the lock index, so it must never fall.
    const lockIndex = Math.max(LockIndex, present?.lockIndex ?? 0);
    if (problems[at] !== undefined)
      job.leaveOut(
        `key ${JSON.stringify(name)}: ${problems[at]}${present ? "; the store has a version of it" : ""}`,
      );
    else if (
      present?.flags === flags &&
      present.lockIndex === lockIndex &&
      value.equals(present.value)
    )
      counts.same += 1;
    else if (present?.holder !== undefined)
      job.leaveOut(`key ${JSON.stringify(name)}: a session here has locked it`);
    else {
      counts[present === undefined ? "added" : "changed"] += 1;
      const entry = encodeEntry({ value, flags, lockIndex });
      return [{ name, entry, revision: present?.modRevision ?? 0 }];
    }
    return [];
  });
}

async function commit(job: Job, writes: readonly Write[]): Promise<void> {
  if (writes.length === 0) return;
  const root = rootOf(job);
  const { succeeded } = await job.client
    .txn()
    .if(...writes.map(({ name, revision }) => compare.modRevision(root + name, "==", revision)))
    .then(...writes.map(({ name, entry }) => op.put(root + name, entry)))
    .commit({ signal: job.signal });
  if (!succeeded)
    throw new Failure(
      "error",
      `Cannot copy the keys from ${JSON.stringify(writes[0]?.name)} on: somebody changed one here meanwhile; run the command again`,
    );
}
