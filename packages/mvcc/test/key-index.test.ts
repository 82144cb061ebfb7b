import assert from "node:assert/strict";
import { test } from "node:test";
import { fc } from "../../../test/support/property.ts";
import { FoundVersion } from "../src/key-index/key-history.ts";
import { KeyIndex } from "../src/key-index/key-index.ts";

interface Version {
  readonly key: string;
  readonly main: number;
  readonly isTombstone: boolean;
  /** Puts it into another index, as the store does when it opens. */
  readonly restore: (index: KeyIndex) => void;
}

/** All versions in a plain list: slow and obvious. */
class SlowIndex {
  versions: Version[] = [];

  newest(key: string, revision: number): Version | undefined {
    return this.versions.findLast((v) => v.key === key && v.main <= revision);
  }

  isAlive(key: string, revision: number): boolean {
    return this.newest(key, revision)?.isTombstone === false;
  }

  /** Removes what nobody can read at `bound` or later, and says what it was. */
  compact(bound: number): readonly string[] {
    const isKept = (v: Version): boolean =>
      v.main >= bound || (!v.isTombstone && this.newest(v.key, bound) === v);
    const kept = new Set(this.versions.filter(isKept));
    const dropped = this.versions.filter((v) => !kept.has(v));
    this.versions = [...kept];
    return dropped.map((v) => `${v.main}.0${v.isTombstone ? "t" : ""}`);
  }
}

const keys = ["a", "b", "aa", "ab", "ba", "bb"];
const operation = fc.record({
  kind: fc.constantFrom("put", "put", "put", "put", "put", "delete", "delete", "delete", "compact"),
  key: fc.constantFrom(...keys),
  behind: fc.nat(100),
});

test("KeyIndex agrees with a list of all versions, through compactions and a rebuild", async () => {
  const property = fc.property(fc.array(operation, { maxLength: 120, size: "max" }), (all) => {
    const index = new KeyIndex(4);
    const slow = new SlowIndex();
    /** Create revision and version of each put. */
    const lives = new Map<number, string>();
    let revision = 1;
    let compacted = 1;
    for (const { kind, key, behind } of all) {
      const main = revision + 1;
      if (kind === "put") {
        const previous = slow.newest(key, revision);
        const before = previous?.isTombstone === false ? lives.get(previous.main) : undefined;
        const [create = main, version = 0] = before?.split(" ").map(Number) ?? [];
        const put = index.put(key, main, 0);
        assert.deepEqual([put.create, put.version], [create, version + 1]);
        lives.set(main, `${create} ${version + 1}`);
        const restore = (to: KeyIndex): void => to.restorePut(key, main, 0, create, version + 1);
        slow.versions.push({ key, main, isTombstone: false, restore });
        revision = main;
      } else if (kind === "delete") {
        const isAlive = slow.isAlive(key, revision);
        assert.equal(index.delete(key, main, 0), isAlive);
        if (!isAlive) continue;
        const restore = (to: KeyIndex): void => to.restoreTombstone(key, main, 0);
        slow.versions.push({ key, main, isTombstone: true, restore });
        revision = main;
      } else {
        compacted = Math.max(compacted, revision - behind);
        assert.deepEqual(compactAll(index, compacted).sort(), [...slow.compact(compacted)].sort());
      }
    }
    const rebuilt = new KeyIndex(4);
    for (const { restore } of slow.versions) restore(rebuilt);
    for (const each of [index, rebuilt]) {
      for (let at = compacted; at <= revision; at++) {
        const alive = keys.filter((key) => slow.isAlive(key, at));
        for (const key of keys) {
          const { main } = slow.newest(key, at) ?? { main: 0 };
          const wanted = alive.includes(key) ? `${main}.0 ${lives.get(main)}` : undefined;
          assert.equal(lifeOf(each, key, at), wanted, `key ${key} at ${at}`);
        }
        assert.equal(each.countAt("\0", "\0", at, new FoundVersion()), alive.length);
      }
      const live = keys.filter((key) => slow.isAlive(key, revision));
      assert.equal(each.liveSize, live.length);
      for (const end of ["\0", "b", "ab", "bbbb"]) {
        const wanted = live.filter((key) => key >= "aa" && (end === "\0" || key < end)).length;
        assert.equal(each.countLive("aa", end), wanted, `count [aa, ${end})`);
      }
    }
    assert.equal(rebuilt.size, index.size);
  });
  await fc.assert(property, { numRuns: 100, seed: 1 });
});

test("KeyIndex holds any number of keys in order through inserts and removals", async () => {
  const steps = fc.array(fc.tuple(fc.boolean(), fc.nat(400)), {
    minLength: 200,
    maxLength: 1500,
    size: "max",
  });
  const property = fc.property(steps, fc.constantFrom(4, 5, 8), (all, nodeSize) => {
    const index = new KeyIndex(nodeSize);
    const alive = new Set<string>();
    let revision = 1;
    for (const [isPut, number] of all) {
      const key = `k${number}`;
      if (isPut) {
        index.put(key, ++revision, 0);
        alive.add(key);
      } else if (alive.delete(key)) {
        index.delete(key, ++revision, 0);
        compactAll(index, ++revision);
      }
      assert.equal(index.liveSize, alive.size);
    }
    const seen: string[] = [];
    index.visit("\0", "\0", (key, history) => {
      if (!history.isEnded) seen.push(key);
      return true;
    });
    const sorted = [...alive].sort();
    assert.deepEqual(seen, sorted);
    for (const [at, key] of sorted.entries()) {
      assert.equal(index.countLive("\0", key), at);
      assert.equal(index.countLive(key, "\0"), sorted.length - at);
    }
  });
  await fc.assert(property, { numRuns: 15, seed: 1 });
});

test("KeyHistory keeps a tombstone at the compact revision beside a new put", () => {
  const index = new KeyIndex();
  index.put("k", 2, 0);
  index.delete("k", 3, 0);
  index.put("k", 3, 1);
  assert.deepEqual(compactAll(index, 3), ["2.0"]);
  assert.equal(lifeOf(index, "k", 3), "3.1 3 1");
  assert.deepEqual(compactAll(index, 4), ["3.0t"]);
  assert.equal(lifeOf(index, "k", 4), "3.1 3 1");
});

/** Revision, create revision and version of a key that is alive. */
function lifeOf(index: KeyIndex, key: string, revision: number): string | undefined {
  const found = new FoundVersion();
  if (index.find(key)?.findAt(revision, found) !== true) return undefined;
  return `${found.main}.${found.sub} ${found.create} ${found.version}`;
}

/** Compacts in small slices; returns the versions that were dropped. */
function compactAll(index: KeyIndex, bound: number): string[] {
  const dropped: string[] = [];
  let begin: string | undefined = "\0";
  while (begin !== undefined) {
    const budget = { maxKeys: 2, maxVersions: 2 };
    begin = index.compactSlice(begin, bound, budget, (main, sub, isTombstone) => {
      dropped.push(`${main}.${sub}${isTombstone ? "t" : ""}`);
    });
  }
  return dropped;
}
