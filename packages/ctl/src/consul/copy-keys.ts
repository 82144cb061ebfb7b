/** Copies keys. It holds all their names in memory, but only a few batches of values. */
import { compare, op } from "@quorate/client";
import { decodeEntry, encodeEntry, parseWith } from "@quorate/consul-api/internal";
import { counted } from "@quorate/operations/text";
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
  Session: z.string().optional(),
});
const outcome = z.object({
  Results: z.array(z.object({ KV: pair })).nullish(),
  Errors: z.array(z.object({ OpIndex: z.int(), What: z.string() })).nullish(),
});
type Pair = z.output<typeof pair>;

/** Makes the keys of the store equal to those of Consul. */
export async function copyKeys(job: Job): Promise<void> {
  const root = `${job.prefix}consul/kv/`;
  const names = parseWith(z.array(z.string()).default([]), await job.source.get("kv/?keys"));
  const counts = job.countsOf("keys", names.length);
  let [next, locked] = [0, 0];
  const work = async (): Promise<void> => {
    while (next < names.length) {
      const pairs = await readPairs(job, names.slice(next, (next += batchKeys)));
      locked += pairs.filter(({ Session }) => Session).length;
      while (pairs.length > 0) {
        let bytes = 0;
        const end = pairs.findIndex(
          ({ Key, Value }) => (bytes += 3 * Key.length + 0.75 * (Value?.length ?? 0)) > batchBytes,
        );
        await writePairs(
          job,
          root,
          pairs.splice(0, end < 0 ? pairs.length : Math.max(end, 1)),
          counts,
        );
      }
    }
  };
  await Promise.all(
    Array.from({ length: parallelBatches }, () => work().finally(() => (next = Infinity))),
  );
  if (locked > 0)
    job.leaveOut(`the locks on ${counted(locked, "key")}: sessions are not copied, the values are`);

  const known = new Set(names);
  for await (const { kvs } of job.client.pages(
    { prefix: root },
    { keysOnly: true, pageSize: 100, signal: job.signal },
  )) {
    const extra = kvs.filter((kv) => !known.has(kv.keyText().slice(root.length)));
    if (job.isPruning) await Promise.all(extra.map((kv) => prune(job, kv.keyText(), root, counts)));
    else counts.extra += extra.length;
  }
}

/**
 * Deletes a key that Consul does not have. A key that a session has locked in this store stays: deleting
 * it would hand the lock to the next contender.
 */
async function prune(job: Job, key: string, root: string, counts: Counts): Promise<void> {
  const row = await job.client.get(key, { signal: job.signal });
  if (row === undefined) return;
  if (decodeEntry(row).holder !== undefined)
    return job.leaveOut(
      `key ${JSON.stringify(key.slice(root.length))}: a session here has locked it`,
    );
  counts.extra += 1;
  const isUnchanged = compare.modRevision(key, "==", row.modRevision);
  if (!job.isDryRun) await job.client.txn().if(isUnchanged).then(op.delete(key)).commit();
}

/**
 * Reads keys from Consul in a transaction, because not every key can be written in a URL. Keys that were
 * deleted since they were listed are skipped.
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
  for (const { OpIndex, What } of Errors ?? [])
    if (!What.includes("doesn't exist"))
      job.leaveOut(`key ${JSON.stringify(names[OpIndex])}: ${What}`);
  return await readPairs(job, rest);
}

async function writePairs(
  job: Job,
  root: string,
  pairs: readonly Pair[],
  counts: Counts,
): Promise<void> {
  const { client, signal } = job;
  const { results } = await client
    .txn()
    .then(...pairs.map(({ Key }) => op.get(root + Key)))
    .commit({ signal });
  const writes = pairs.flatMap(({ Key, Flags: flags, Value }, at) => {
    const row = results[at]?.kvs[0];
    const present = row && decodeEntry(row);
    const value = Buffer.from(Value ?? "", "base64");
    if (present?.flags === flags && value.equals(present.value)) counts.same += 1;
    else if (present?.holder !== undefined)
      job.leaveOut(`key ${JSON.stringify(Key)}: a session here has locked it`);
    else {
      counts[present === undefined ? "added" : "changed"] += 1;
      const entry = encodeEntry({ value, flags, lockIndex: present?.lockIndex ?? 0 });
      return [{ key: root + Key, entry, revision: present?.modRevision ?? 0 }];
    }
    return [];
  });
  if (writes.length === 0 || job.isDryRun) return;
  const { succeeded } = await client
    .txn()
    .if(...writes.map(({ key, revision }) => compare.modRevision(key, "==", revision)))
    .then(...writes.map(({ key, entry }) => op.put(key, entry)))
    .commit({ signal });
  if (!succeeded)
    throw new Failure(
      "error",
      `Cannot copy the keys from ${JSON.stringify(pairs[0]?.Key)} on: somebody changed one here meanwhile; run the command again`,
    );
}
