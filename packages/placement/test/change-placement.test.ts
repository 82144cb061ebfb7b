import assert from "node:assert/strict";
import { describe, test } from "node:test";

import {
  addInstances,
  createPlacement,
  placementProblems,
  removeInstances,
  replaceInstances,
  settle,
  shardsAt,
  type NewInstance,
  type Placement,
  type SwitchOptions,
} from "@quorate/placement";

import { fc } from "../../../test/support/property.ts";
import { layoutAt, type Layout } from "../src/layout.ts";

/** Makes instances from ids such as `a1` and `b1`, whose letter is the isolation group. */
function instances(...ids: readonly string[]): readonly NewInstance[] {
  return ids.map((id) => ({ id, url: `http://${id}:7203`, isolationGroup: id.slice(0, 1) }));
}

const nowMillis = Date.parse("2026-01-31T12:03:20Z");
const switchMillis = Date.parse("2026-01-31T12:04:00Z");
const options: SwitchOptions = { nowMillis };
const two = createPlacement(instances("a1", "b1", "a2", "b2"), { shards: 8 });

/** Each instance's shards as text, such as `4, 5 leaving`. */
function show({ instances: all }: Placement): Readonly<Record<string, string>> {
  const text = all.map(({ id, shards }) => [
    id,
    shards.map((each) => each.id + (each.state === "available" ? "" : ` ${each.state}`)).join(", "),
  ]);
  return Object.fromEntries(text);
}

describe("placement", () => {
  test("replicas have the same shards and different isolation groups", () => {
    assert.deepEqual(show(two), {
      ...{ a1: "0, 1, 2, 3", b1: "0, 1, 2, 3" },
      ...{ a2: "4, 5, 6, 7", b2: "4, 5, 6, 7" },
    });
  });

  test("neighbours in the list become replicas, unless they share an isolation group", () => {
    const setsOf = (...ids: readonly string[]): readonly number[] =>
      createPlacement(instances(...ids)).instances.map(({ shardSet }) => shardSet);
    assert.deepEqual(setsOf("a1", "b1", "c1", "d1"), [1, 1, 2, 2]);
    assert.deepEqual(
      createPlacement(instances("a1", "a2", "b1", "b2")).instances.map(({ id }) => id),
      ["a1", "b1", "a2", "b2"],
    );
  });

  test("new instances take over shards at the start of a window, and every shard always has an owner", () => {
    const added = addInstances(two, instances("a3", "b3"), options);
    assert.deepEqual(show(added), {
      a1: "0, 1, 2, 3 leaving",
      b1: "0, 1, 2, 3 leaving",
      a2: "4, 5, 6, 7 leaving",
      b2: "4, 5, 6, 7 leaving",
      a3: "3 initializing, 7 initializing",
      b3: "3 initializing, 7 initializing",
    });
    const [, , , , a3] = added.instances;
    const expected = { id: 7, state: "initializing", cutoverMillis: switchMillis, source: "a2" };
    assert.deepEqual(a3?.shards[1], expected);
    assert.deepEqual([...(shardsAt(added, "a1", switchMillis - 1) ?? [])], [0, 1, 2, 3]);
    assert.deepEqual([...(shardsAt(added, "a1", switchMillis) ?? [])], [0, 1, 2]);
    assert.equal(shardsAt(added, "a4", switchMillis), undefined);
  });

  test("a move is forgotten once the former owner has had time to send its last window", () => {
    const removed = removeInstances(two, ["a1", "b1"], options);
    const minutes = (count: number): Placement => settle(removed, switchMillis + count * 60_000);
    assert.equal(show(minutes(0))["a1"], "0 leaving, 1 leaving, 2 leaving, 3 leaving");
    assert.equal(show(minutes(0))["a2"], "0, 1, 2, 3, 4, 5, 6, 7");
    assert.deepEqual(Object.keys(show(minutes(15))), ["a1", "b1", "a2", "b2"]);
    assert.deepEqual(minutes(16).instances[0]?.shards[0], {
      id: 0,
      state: "available",
      cutoverMillis: 0,
    });
  });

  test("a replaced instance hands its shards to the new one, and can come back", () => {
    const replaced = replaceInstances(two, ["a1"], instances("c1"), options);
    assert.deepEqual([...(shardsAt(replaced, "c1", switchMillis) ?? [])], [0, 1, 2, 3]);
    assert.deepEqual([...(shardsAt(replaced, "a1", switchMillis) ?? [])], []);
    assert.deepEqual(replaced.instances[1]?.shards[0]?.source, "a1");
    assert.deepEqual(replaceInstances(replaced, ["c1"], instances("a1"), options), two);
  });

  test("an invalid change fails with a message that names every problem", () => {
    const change = (act: () => Placement, message: RegExp): void => assert.throws(act, { message });
    change(
      () => createPlacement(instances("a1", "b1", "a2"), { shards: 8 }),
      /^Cannot create a placement: 3 instances have weight 1 \("a1", "b1", "a2"\), expected a multiple of 2/,
    );
    change(
      () => createPlacement(instances("a1", "a2"), { shards: 8 }),
      /2 of the instances "a1", "a2" are in isolation group "a", expected at most 1/,
    );
    change(
      () => createPlacement([], { shards: 0 }),
      /number of shards is 0, expected .* from 1 to/,
    );
    change(() => createPlacement([], { shards: 8 }), /none is named/);
    change(() => createPlacement(instances("a1", "b1", "b1", "a1")), /"b1" is named twice/);
    change(
      () => createPlacement(instances("a1", "b1", "a2", "b2"), { shards: 1 }),
      /2 shard sets cannot share 1 shards/,
    );
    const url = { id: "a 1", url: "10.0.0.7", isolationGroup: "" };
    change(() => createPlacement([url], { replicas: 1 }), /with spaces.*has the URL.*no isolation/);
    change(
      () => addInstances(two, instances("a1", "b1"), options),
      /"a1" is in the placement already/,
    );
    change(
      () => removeInstances(two, ["c1"], options),
      /"c1" is not in the placement, which has "a1"/,
    );
    change(
      () => removeInstances(two, ["a1"], options),
      /"b1" would have no replica without "a1"; remove all of them, or replace those that leave/,
    );
    change(() => removeInstances(two, ["a1", "b1", "a2", "b2"], options), /nobody would be left/);
    change(
      () => replaceInstances(two, ["a1"], instances("b3"), options),
      /"b3" and "b1" are replicas in shard set 1, but both are in isolation group "b"/,
    );
    change(() => replaceInstances(two, ["a1"], [], options), /1 are to leave and 0 to come/);
    change(() => replaceInstances(two, ["a1"], instances("a2"), options), /"a2" is in shard set 2/);
    const heavy = instances("c1").map((each) => ({ ...each, weight: 3 }));
    change(() => replaceInstances(two, ["a1"], heavy, options), /have the weights 3 and 1/);
    const removed = removeInstances(two, ["a1", "b1"], options);
    change(
      () => addInstances(removed, instances("a1", "c1"), options),
      /shard set 1 is still giving away shards of "a1"/,
    );
  });
});

/** A random change of the placement. `pick` selects the shard set that it applies to. */
const step = fc.record({
  kind: fc.constantFrom("add", "add", "remove", "replace", "return"),
  pick: fc.nat(100),
  weight: fc.integer({ min: 1, max: 5 }),
  leadMillis: fc.constantFrom(0, 10_000),
  pauseMillis: fc.constantFrom(0, 1_000, 30_000, 61_000, 200_000, 1_000_000),
  windowMillis: fc.constantFrom(undefined, undefined, 10_000, 60_000, 300_000),
});

test("any sequence of changes leaves each shard on one shard set, fairly, with the fewest moves", async () => {
  await fc.assert(
    fc.property(
      fc.record({
        shards: fc.integer({ min: 12, max: 40 }),
        replicas: fc.integer({ min: 1, max: 3 }),
        steps: fc.array(step, { maxLength: 12 }),
      }),
      ({ shards, replicas, steps }) => {
        let made = 0;
        const make = (weight: number, groups: readonly number[]): readonly NewInstance[] =>
          groups.map((group) => {
            const id = `i${(made += 1)}`;
            return { id, url: `http://${id}:1`, isolationGroup: `g${group}`, weight };
          });
        const groups = Array.from({ length: replicas }, (_, at) => at);
        let now = nowMillis;
        let placement = createPlacement(make(2, groups), { shards, replicas });
        for (const { kind, pick, weight, pauseMillis, ...given } of steps) {
          now += pauseMillis;
          const times = {
            ...{ nowMillis: now, leadMillis: given.leadMillis },
            ...(given.windowMillis !== undefined && { windowMillis: given.windowMillis }),
          };
          const sets = [...layoutAt(placement, Infinity).members.values()];
          const chosen = sets[pick % sets.length] ?? [];
          const staying = new Set(
            placement.instances.flatMap(({ id, shardSet }) =>
              sets.flat().includes(id) ? [shardSet] : [],
            ),
          );
          const [gone] = placement.instances.filter(({ shardSet }) => !staying.has(shardSet));
          let next = placement;
          if (kind === "add" && sets.length < 6) {
            next = addInstances(placement, make(weight, groups), times);
          } else if (kind === "remove" && sets.length > 1) {
            next = removeInstances(placement, chosen, times);
          } else if (kind === "replace") {
            const leaving = placement.instances.find(({ id }) => id === chosen[0]);
            const [candidate] = make(leaving?.weight ?? 0, [0]);
            assert.ok(leaving !== undefined && candidate !== undefined);
            const { isolationGroup } = leaving;
            next = replaceInstances(
              placement,
              [leaving.id],
              [{ ...candidate, isolationGroup }],
              times,
            );
          } else if (kind === "return" && gone !== undefined) {
            const back = placement.instances.filter(({ shardSet }) => shardSet === gone.shardSet);
            if (back.length === replicas) next = addInstances(placement, back, times);
          }
          if (next === placement) continue;
          checkChange(placement, next, times);
          // A replacement keeps the moves planned earlier, so its number of moves need not be
          // minimal.
          if (kind !== "replace") checkMoves(placement, next, times);
          placement = next;
        }
      },
    ),
    { numRuns: 100 },
  );
});

/** The time at which a change is expected to take effect. */
function switchOf(
  { windowMillis }: Placement,
  { nowMillis, leadMillis = 0 }: SwitchOptions,
): number {
  return (Math.floor((nowMillis + leadMillis) / windowMillis) + 1) * windowMillis;
}

function checkChange(before: Placement, after: Placement, times: SwitchOptions): void {
  assert.deepEqual(placementProblems(after), []);
  const { nowMillis: now, leadMillis = 0 } = times;
  const at = switchOf(after, times);
  assert.ok(at > now + leadMillis);
  // The layout before the switch must be unchanged, and the change complete at the switch.
  const instants = before.instances.flatMap(({ shards }) =>
    shards.flatMap(({ cutoverMillis, cutoffMillis = 0 }) => [cutoverMillis, cutoffMillis]),
  );
  for (const instant of [now - before.windowMillis + 1, now, at - 1, ...instants]) {
    if (instant >= at || instant <= now - before.windowMillis) continue;
    assert.deepEqual(sorted(layoutAt(after, instant)), sorted(layoutAt(before, instant)));
  }
  assert.deepEqual(layoutAt(after, at), layoutAt(after, Infinity));
}

function checkMoves(before: Placement, after: Placement, times: SwitchOptions): void {
  const last = layoutAt(after, Infinity);
  const weights = [...last.members].map(([set]) => {
    return [set, after.instances.find(({ shardSet }) => shardSet === set)?.weight ?? 0] as const;
  });
  const total = weights.reduce((sum, [, weight]) => sum + weight, 0);
  const present = layoutAt(before, switchOf(after, times) - 1).owners;
  const moves = last.owners.filter((set, shard) => set !== present[shard]).length;
  const shares = weights.map(([set, weight]) => {
    const exact = (after.shardCount * weight) / total;
    const count = last.owners.filter((owner) => owner === set).length;
    assert.ok(Math.abs(count - exact) < 1 || count === 1, `${count} shards instead of ${exact}`);
    return { had: present.filter((owner) => owner === set).length, exact };
  });
  assert.ok(moves <= fewestMoves(after.shardCount, shares), `${moves} moves`);
}

/**
 * The fewest moves that give every set a fair share, found by trying all ways to round the shares.
 */
function fewestMoves(
  shards: number,
  [first, ...others]: readonly { readonly had: number; readonly exact: number }[],
): number {
  if (first === undefined) return shards === 0 ? 0 : Infinity;
  const moves = [Math.floor(first.exact), Math.ceil(first.exact)].map((rounded) => {
    const share = Math.max(1, rounded);
    return Math.max(0, share - first.had) + fewestMoves(shards - share, others);
  });
  return Math.min(...moves);
}

function sorted({ members, owners }: Layout): object {
  return { owners, members: [...members].map(([set, ids]) => [set, [...ids].sort()]).sort() };
}
