/** Random requests and watches, the same to both stores: what no scenario thought of. */
import assert from "node:assert/strict";
import { services, WatchCreateRequestFilterType as Filter, type WatchResponse } from "@quorate/api";
import { inTurn } from "../../support/in-turn.ts";
import { keyCount, leaseIds, RandomRequests } from "./random-requests.ts";
import { compareStores, type Scenario } from "./scenario.ts";
import type { WatchSession } from "./watch-session.ts";

const scenario = compareStores();
const requestCount = 300;
const watchCount = 25;

type Event = WatchResponse["events"][number];

for (const seed of inTurn([1, 2, 3, 4, 5, 6, 7, 8], 2)) {
  scenario(`Random requests of seed ${seed}`, async (s) => {
    const draw = RandomRequests.of(s, seed);
    let newest = 0;
    for (let count = 0; count < requestCount; count += 1) newest = await draw.send(s, newest);
    assert.ok(newest > requestCount / 10);
    for (const id of leaseIds) await s.call(services.lease.leaseRevoke, { id });
    await s.all();
  });
}

for (const seed of inTurn([901, 902, 903])) {
  scenario(`Random watches of seed ${seed}`, async (s) => {
    const draw = RandomRequests.of(s, seed);
    const before = await write(s, draw, 120);
    const watches = Array.from({ length: watchCount }, (_, index) => {
      return drawWatch(s, draw, index, before - s.base);
    });
    const session = s.watch();
    for (const { from, to, ...rest } of watches) session.createRaw(from, { ...rest, end: to });
    const seen = new Map<bigint, Event[]>(watches.map(({ watchId }) => [watchId, []]));
    let created = 0;
    while (created < watchCount) created += await readOne(session, seen);
    const newest = await write(s, draw, 60);
    // Another stream tells the whole history.
    const whole = s.watch();
    await whole.created("", { end: s.endOf(""), startRevision: s.at(1), prevKv: true });
    const all: Event[] = [];
    while (all.at(-1)?.kv?.modRevision !== newest) all.push(...(await whole.nextQuietly()).events);
    s.note("events", all);
    for (const watch of watches) {
      const expected = expectedOf(watch, all, before);
      const own = seen.get(watch.watchId) ?? [];
      while (own.length < expected.length) await readOne(session, seen);
      assert.deepEqual(own, expected, JSON.stringify({ ...watch, watchId: `${watch.watchId}` }));
    }
  });
}

/** Makes random changes; returns the newest revision then. */
async function write(s: Scenario, draw: RandomRequests, count: number): Promise<number> {
  return await s.quietly(async () => {
    for (let change = 0; change < count; change += 1) {
      if (draw.once(3)) await s.txn(draw.txn(0, 0, "put"));
      else if (draw.once(3)) await s.call(services.kv.deleteRange, draw.delete());
      else await s.call(services.kv.put, draw.put());
    }
    // The last revision is of a key that all can see.
    return s.succeeds(await s.put("0", "last")).header?.revision ?? 0;
  });
}

interface RandomWatch {
  readonly watchId: bigint;
  readonly from: string;
  readonly to: string;
  readonly startRevision: number;
  readonly filters: readonly number[];
  readonly prevKv: boolean;
}

function drawWatch(s: Scenario, draw: RandomRequests, index: number, newest: number): RandomWatch {
  const first = draw.below(keyCount);
  const isRange = !draw.once(3);
  return {
    watchId: BigInt(index + 1),
    from: s.key(String(first)),
    to: isRange ? s.key(String(first + 1 + draw.below(keyCount - first))) : "",
    // Some begin in the future, some now.
    startRevision: draw.once(4) ? 0 : s.at(1 + draw.below(newest + 10)),
    filters: draw.once(4) ? [draw.pick([Filter.NOPUT, Filter.NODELETE])] : [],
    prevKv: draw.once(2),
  };
}

/** Reads one answer; returns 1 when it says that a watch was created. */
async function readOne(session: WatchSession, seen: Map<bigint, Event[]>): Promise<number> {
  const { created, canceled, watchId, events } = await session.nextQuietly();
  assert.equal(canceled, false);
  seen.get(watchId)?.push(...events);
  return created ? 1 : 0;
}

/** What the watch has to see of all events, by the words of the protocol. */
function expectedOf(watch: RandomWatch, all: readonly Event[], created: number): readonly Event[] {
  const start = watch.startRevision === 0 ? created + 1 : watch.startRevision;
  const dropped = new Set<number>(watch.filters.map((filter) => (filter === Filter.NOPUT ? 0 : 1)));
  return all
    .filter(({ kv, type }) => {
      const key = Buffer.from(kv?.key ?? []).toString("latin1");
      const isInRange = watch.to === "" ? key === watch.from : key >= watch.from && key < watch.to;
      return isInRange && (kv?.modRevision ?? 0) >= start && !dropped.has(type);
    })
    .map((event) => (watch.prevKv ? event : { ...event, prevKv: undefined }));
}
