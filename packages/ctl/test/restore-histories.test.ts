/**
 * `restore` after seeded histories of an application's writes and deletions, one mistake,
 * compactions and backups. It brings back exactly what the mistake took, or writes nothing and fails.
 */
import assert from "node:assert/strict";
import { join } from "node:path";
import { after, test } from "node:test";
import { connect, op } from "@quorate/client";
import { SeededRandom } from "../../../test/support/sim/index.ts";
import { startMemberInProcess } from "../../../test/support/member-in-process.ts";
import { atStore } from "./at-store.ts";

const seeds = 20;
const member = await startMemberInProcess();
const client = connect({ endpoints: member.endpoint, defaultDeadlineMillis: 120_000 });
const { run, ok } = atStore(() => member.endpoint);
after(async () => {
  client.close();
  await member[Symbol.asyncDispose]();
});

/** The keys with one prefix, and a model of them that knows which deletion was the mistake. */
class History {
  readonly prefix: string;
  /** What has happened, for the message of a failure. */
  readonly story: string[] = [];
  readonly present = new Map<string, string>();
  /** What the mistake took, without the keys that the application has written since. */
  readonly lost = new Map<string, string>();
  /** The flags of the sources from before the mistake. */
  readonly sources: string[] = [];
  revision = 0;
  compacted = 0;
  readonly #random: SeededRandom;

  constructor(prefix: string, random: SeededRandom) {
    this.prefix = prefix;
    this.#random = random;
  }

  async write(numbers: readonly number[]): Promise<void> {
    const value = `after ${this.revision}`;
    const keys = [...new Set(numbers)].map((number) => this.prefix + number);
    const puts = keys.map((key) => op.put(key, value));
    ({ revision: this.revision } = await client
      .txn()
      .then(...puts)
      .commit());
    for (const key of keys) {
      this.present.set(key, value);
      this.lost.delete(key);
    }
    this.story.push(`${this.revision}: put ${keys.join()}`);
  }

  /** Deletes some of the present keys in one request. */
  async delete(count: number, who: "application" | "mistake"): Promise<void> {
    const keys = this.#random.shuffle([...this.present.keys()]).slice(0, count);
    ({ revision: this.revision } = await client
      .txn()
      .then(...keys.map((key) => op.delete(key)))
      .commit());
    for (const key of keys) {
      if (who === "mistake") this.lost.set(key, this.present.get(key) ?? "");
      this.present.delete(key);
    }
    this.story.push(`${this.revision}: the ${who} deletes ${keys.join()}`);
  }

  /** One thing that happens on an ordinary day. */
  async step(): Promise<void> {
    const random = this.#random;
    const kind = random.pick(["write", "write", "delete", "delete", "batch", "compact"] as const);
    if (kind === "write") await this.write([random.nextInt(80), random.nextInt(80)]);
    else if (kind === "compact") await this.#compact();
    else await this.delete(kind === "batch" ? random.between(2, 14) : 1, "application");
  }

  async backUp(): Promise<void> {
    const isExport = this.#random.chance(0.7);
    const file = join(member.directory, `${this.revision}.${isExport ? "jsonl" : "db"}`);
    await ok(isExport ? `export ${this.prefix} -f ${file}` : `snapshot save ${file}`);
    this.sources.push(`--backup ${file}`);
  }

  async #compact(): Promise<void> {
    if (this.compacted === this.revision) return;
    await client.compact(this.revision);
    this.compacted = this.revision;
    this.story.push(`compact ${this.revision}`);
  }
}

/** @returns Whether the restore has succeeded. */
async function checkRestore(history: History, flags: string): Promise<boolean> {
  const { prefix, present, lost, story } = history;
  const before = (await client.range(prefix)).revision;
  const { code, stderr } = await run(`restore ${prefix} ${flags} --yes`);
  story.push(`restore ${flags} ends with ${code}: ${stderr}`);
  const { kvs, revision } = await client.getAll({ prefix });
  if (code !== 0) {
    assert.deepEqual([code, revision], [1, before], story.join("\n"));
    return false;
  }
  for (const [key, value] of lost) present.set(key, value);
  lost.clear();
  assert.deepEqual(new Map(kvs.map((kv) => [kv.keyText(), kv.text()])), present, story.join("\n"));
  return true;
}

const outcomes = new Set<string>();

for (let seed = 1; seed <= seeds; seed += 1)
  test(`seed ${seed}`, async () => {
    const random = new SeededRandom(BigInt(seed));
    const history = new History(`seed-${seed}/`, random);
    const steps = async (): Promise<void> => {
      for (let left = random.pick([0, 0, 1, 2, 4]); left > 0; left -= 1) await history.step();
    };
    await history.write(Array.from({ length: 70 }, (_, number) => number));
    await history.backUp();
    await steps();
    if (random.chance(0.3)) await history.backUp();

    const first = history.revision + 1;
    const requests = random.pick([1, 1, 3, 8]);
    const size = requests === 1 ? random.pick([1, 2, 20]) : 1;
    for (let request = 0; request < requests; request += 1) await history.delete(size, "mistake");
    const exact = `--deleted-in ${first}-${history.revision}`;
    await steps();

    const isInHistory = history.compacted < first;
    const before = `--rev ${first - 1}`;
    // The first restore that succeeds is the one that writes, so the order varies.
    for (const flags of random.shuffle([...history.sources, before])) {
      const hasSucceeded = await checkRestore(history, flags);
      outcomes.add(`${flags.split(" ")[0]} ${hasSucceeded ? "succeeds" : "fails"}`);
      if (flags === before && size > 1)
        assert.equal(hasSucceeded, isInHistory, history.story.join("\n"));
    }
    assert.equal(await checkRestore(history, exact), isInHistory, history.story.join("\n"));
    outcomes.add(`--deleted-in ${isInHistory ? "succeeds" : "fails"}`);

    // The application goes on with the restored keys, and the operator repeats the command.
    await history.delete(2, "application");
    await checkRestore(history, random.pick([exact, before, ...history.sources]));
  });

test("the seeds let each kind of source both succeed and fail", () => {
  assert.equal(outcomes.size, 6, [...outcomes].join());
});
