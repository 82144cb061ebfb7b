/**
 * Requests on keys that the random ones do not make: limits of what is allowed, odd arguments,
 * and all ways in which a transaction can be refused.
 */
import { RangeRequestSortTarget as Target, services, type TxnRequestInit } from "@quorate/api";
import { allOperators, bytes, compare, del, op, put, range } from "./requests.ts";
import { compareStores, type Scenario } from "./scenario.ts";

const scenario = compareStores({ flags: ["--compaction-batch-limit", "50"] });
const { kv, lease, maintenance } = services;
const int64Max = 9_223_372_036_854_775_807n;

async function hashAt(s: Scenario, distance: number): Promise<void> {
  const { response } = await s.quietly(
    async () => await s.call(maintenance.hashKv, { revision: s.at(distance) }),
  );
  // As text: only the number itself may differ between other histories.
  s.note(`HashKV at ${distance}`, [response?.hash.toString(16), response?.compactRevision]);
}

// The first one, while both stores are new: an audit compares hashes of whole clusters.
scenario("HashKV is the same number for the same history, compacted or not", async (s) => {
  await s.grant(600, 7_800_001n);
  for (const value of ["1", "2", "3"]) await s.put("a", value, { lease: 7_800_001n });
  await s.put("\xff\0", "\0\xff");
  await s.delete("\xff\0");
  await s.txn({ success: [op.put(s.key("b"), ""), op.put(s.key("c"), "v".repeat(100_000))] });
  for (let distance = 1; distance <= 6; distance += 1) await hashAt(s, distance);
  // The second one is the revision of the deletion.
  for (const revision of [3, 5]) {
    await s.call(kv.compact, { revision: s.at(revision), physical: true });
    await hashAt(s, 6);
  }
  // What the compaction kept is overwritten, then deleted, until nothing is left.
  await s.put("a", "4");
  await hashAt(s, 7);
  await s.delete("b");
  await s.delete("", { end: s.endOf("") });
  for (const distance of [7, 8, 9]) await hashAt(s, distance);
});

scenario("Compact and HashKV at revisions that are compacted, current or to come", async (s) => {
  for (const value of ["1", "2", "3"]) await s.put("a", value);
  for (const revision of [s.at(9), s.at(2), s.at(2), s.at(1), 0, -3]) {
    await s.call(kv.compact, { revision, physical: true });
  }
  for (const distance of [1, 4]) await s.call(maintenance.hashKv, { revision: s.at(distance) });
  const { code } = await s.quietly(
    async () => await s.call(maintenance.hashKv, { revision: s.at(2) }),
  );
  s.sinceThen("the compacted revision itself has a hash", code, { etcd34: 11, etcd37: 0 });
  const old = op.range(s.key("a"), { revision: s.at(1) });
  await s.txn({ success: [op.put(s.key("a"), "4"), old] });
  await s.txn({ failure: [old] });
});

scenario("A key deleted and put again in the compacted revision stays", async (s) => {
  await s.put("a", "1");
  // A delete up to the last key is not seen as an overlap, so both happen in one revision.
  await s.txn({ success: [op.delete(s.key("a"), { end: "\0" }), op.put(s.key("a"), "2")] });
  await s.call(kv.compact, { revision: s.at(2), physical: true });
  await s.all({ revision: s.at(2) });
});

scenario("Requests that are refused for their key, value, lease or size", async (s) => {
  for (const parts of [{}, { ignoreValue: true }, { lease: 99n }]) {
    await s.call(kv.put, put("", "1", parts));
  }
  for (const parts of [{}, { end: "\0" }, { revision: s.at(99) }, { sortOrder: 9 }]) {
    await s.call(kv.range, range("", parts));
  }
  await s.call(kv.deleteRange, del("", { end: "\0" }));
  for (const id of [4_040_404n, -1n, int64Max]) await s.put("a", "1", { lease: id });
  await s.put("a", "2", { ignoreValue: true, ignoreLease: true, lease: 5n });
  await s.put("none", "", { ignoreLease: true });
  await s.put("a", "v".repeat(1_572_865));
  await s.put("a", "v".repeat(1_572_000));
  await s.delete("k".repeat(1_572_865));
  const large = ["a", "b"].map((key) => op.put(s.key(key), "v".repeat(800_000)));
  await s.txn({ success: large });
});

scenario("Keys are any bytes, and an end of 0x00 is the end of all", async (s) => {
  for (const key of ["\xff", "\0", "\x7f", "\x80", "\xff\xff", "\0\0", "k".repeat(10_000)]) {
    await s.put(key, `\0\xff${key}`);
  }
  await s.all();
  for (const key of ["\xfe", "\xfea", "\xff\xff"]) await s.call(kv.put, put(key, "behind all"));
  for (const end of ["\0", "\0\0"]) {
    await s.call(kv.range, range("\xfe", { end }));
    await s.call(kv.deleteRange, del("\xfea", { end, prevKv: true }));
  }
});

scenario("Range: limits, keys only, every order, revisions of the past and to come", async (s) => {
  for (const key of ["d", "a", "c", "b", "a"]) await s.put(key, key);
  for (const limit of [-1, 4, 5, Number.MAX_SAFE_INTEGER]) await s.all({ limit });
  await s.all({ revision: Number.MAX_SAFE_INTEGER });
  await s.all({ minModRevision: -5, maxModRevision: -1 });
  for (const sortTarget of Object.values(Target)) {
    await s.all({ sortTarget, sortOrder: 2, limit: 2, keysOnly: true });
    // Without an order it cuts before it sorts.
    await s.all({ sortTarget, limit: 2 });
  }
  await s.put("a", "a", { lease: await s.grant(600, 7_700_001n) });
  const answer = await s.quietly(async () => await s.range("a", { keysOnly: true }));
  const [{ lease: id, ...pair } = { lease: -1n }] = answer.response?.kvs ?? [];
  s.note("keys only", pair);
  s.sinceThen("the index answers, which knows no lease", id, { etcd34: 7_700_001n, etcd37: 0n });
  await s.only37("etcd 3.4 ends its process at an unknown sort target", async () => {
    for (const parts of [{ sortOrder: 3 }, { sortTarget: 5, revision: s.at(99) }]) {
      s.fails(await s.range("a", parts), "invalid-sort-option");
    }
  });
});

scenario("Txn compares a missing key, a range, and values of another field", async (s) => {
  await s.put("a", "");
  await s.put("b", "6");
  for (const operator of allOperators) {
    for (const value of [-1, 0, 1]) {
      for (const field of ["version", "createRevision", "modRevision"] as const) {
        await s.txn({ compare: [compare.number(field, s.key("none"), operator, value)] });
      }
      await s.txn({ compare: [compare.lease(s.key("none"), operator, BigInt(value))] });
    }
    for (const [from, end] of [
      ["none", ""],
      ["a", "c"],
      ["x", "z"],
      ["z", "a"],
    ] as const) {
      const to = end === "" ? "" : s.key(end);
      await s.txn({ compare: [compare.value(s.key(from), operator, "", to)] });
    }
  }
  const key = bytes(s.key("a"));
  const targetUnion = { case: "version", value: 7 } as const;
  for (const target of [0, 1, 2, 3, 4, 9]) {
    for (const result of [0, 1, 2, 3, 9, -1]) await s.txn({ compare: [{ key, target, result }] });
    await s.txn({ compare: [{ key, target, targetUnion }] });
  }
});

scenario("Txn allows 128 operations in its longest list, nested ones included", async (s) => {
  const puts = (count: number) => {
    return Array.from({ length: count }, (_, index) => op.put(s.key(`k${index}`)));
  };
  const compares = (count: number) => {
    return Array.from({ length: count }, () => compare.value(s.key("a"), "=", ""));
  };
  const nested = (count: number) => {
    return op.txn({ success: Array.from({ length: count }, () => op.range(s.key("a"))) });
  };
  for (const request of [
    { success: puts(129) },
    { failure: puts(129) },
    { compare: compares(129) },
    { compare: compares(128), success: puts(128), failure: puts(128) },
    { success: [nested(127)] },
    { success: [nested(128)] },
    { success: [nested(126), nested(126)] },
    { success: [nested(126), nested(127)] },
    { compare: compares(100), success: [nested(29)] },
  ]) {
    await s.txn(request);
  }
});

scenario("Txn is refused for an operation in either branch, or at any depth", async (s) => {
  await s.put("a", "1");
  const unknown = [op.put(s.key("b"), "1"), op.put(s.key("c"), "1", { lease: 4_040_405n })];
  const future = op.range(s.key("a"), { revision: s.at(9) });
  for (const operations of [
    [op.put("", "1")],
    [op.range("")],
    [op.delete("")],
    [op.txn({ compare: [compare.lease("", "=", 0n)] })],
    [{}],
    [op.put(s.key("a"), "2", { ignoreValue: true })],
    [op.put(s.key("a"), "2", { ignoreLease: true, lease: 5n })],
    [op.put(s.key("new"), "", { ignoreValue: true })],
    unknown,
    [future],
    // The revision which the transaction itself makes is still to come.
    [op.put(s.key("a"), "3"), op.range(s.key("a"), { revision: s.at(2) })],
  ]) {
    await s.txn({ success: operations });
    await s.txn({ failure: operations });
    await s.txn({ success: [op.txn({ success: operations })] });
    await s.txn({ success: [op.txn({ failure: operations })] });
  }
  await s.all();
});

/** Lists of operations that may touch one key twice, and transactions around them. */
function overlaps(s: Scenario): readonly TxnRequestInit[] {
  const [a, b, c] = ["a", "b", "c"].map((name) => s.key(name)) as [string, string, string];
  const putA = op.put(a);
  const deleteA = op.delete(a);
  const deleteRange = op.delete(a, { end: c });
  const lists = [
    [putA, putA],
    [putA, deleteA],
    [deleteA, putA],
    [op.put(b), deleteRange],
    [deleteRange, op.put(c)],
    [op.delete(a, { end: "\0" }), op.put(b, "kept")],
    [deleteA, deleteRange],
    [op.range(a), putA, op.range(a)],
  ];
  const within = (operation: typeof putA) => op.txn({ success: [operation] });
  return [
    ...lists.map((success) => ({ success })),
    { failure: [putA, putA] },
    { success: [putA], failure: [putA] },
    { success: [putA, within(putA)] },
    { success: [putA, op.txn({ failure: [putA] })] },
    { success: [op.txn({ success: [putA], failure: [putA] })] },
    { success: [within(putA), within(putA)] },
    { success: [within(deleteA), within(putA)] },
    { success: [within(putA), within(deleteA)] },
    { success: [within(putA), deleteA] },
    { success: [op.txn({ failure: [deleteRange] }), op.put(b)] },
    { success: [within(within(putA)), putA] },
  ];
}

scenario("Txn may put a key once, and not delete it beside", async (s) => {
  for (const request of overlaps(s)) {
    await s.put("a", "1");
    await s.put("b", "2");
    await s.txn(request);
    await s.all();
  }
});

scenario(
  "Txn compares nested ones with the state before it, and reads its own writes",
  async (s) => {
    await s.put("a", "old");
    await s.txn({
      success: [
        op.put(s.key("a"), "new", { prevKv: true }),
        op.txn({
          compare: [compare.value(s.key("a"), "=", "old")],
          success: [op.put(s.key("seen"), "old"), op.txn({ success: [op.range(s.key("seen"))] })],
          failure: [op.put(s.key("seen"), "new")],
        }),
        op.range(s.key("a")),
        op.range(s.key("a"), { revision: s.at(1) }),
        // The nested put is checked against the state before.
        op.txn({ success: [op.put(s.key("n"), "1")] }),
      ],
    });
    await s.all();
  },
);

scenario("LeaseGrant: ids and times of all sizes", async (s) => {
  for (const id of [1n, -1n, 9_007_199_254_740_993n, int64Max, -int64Max - 1n]) {
    await s.call(lease.leaseGrant, { id, ttl: 600 });
    await s.call(lease.leaseGrant, { id, ttl: 600 });
    await s.call(lease.leaseRevoke, { id });
  }
  const times = [-1, 0, 1, 2, 3, 9_000_000_000, 9_000_000_001, Number.MAX_SAFE_INTEGER];
  for (const [index, ttl] of times.entries()) {
    await s.call(lease.leaseGrant, { id: BigInt(8_100_000 + index), ttl });
  }
  for (const id of [4_141_414n, 0n, -5n]) {
    await s.call(lease.leaseRevoke, { id });
    await s.call(lease.leaseTimeToLive, { id, keys: true });
  }
});
