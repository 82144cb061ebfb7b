import assert from "node:assert/strict";
import { test } from "node:test";
import { SimScheduler, SimTimers } from "@quorate/platform/sim";
import { SliceScheduler } from "../src/services/slice-scheduler.ts";

/** A member on which a read takes 5 ms, and a write lasts until it is released. */
function createMember() {
  const scheduler = new SimScheduler();
  const [begun, refused] = [[] as string[], [] as string[]];
  const order: number[] = [];
  let workMillis = 0;
  const clock = { monotonicMillis: () => scheduler.nowMillis + workMillis, wallMillis: () => 0 };
  const { clients } = new SliceScheduler(clock, new SimTimers(scheduler));
  const ask = (peer: string, count: number, { weight = 0, deadlineMillis = Infinity } = {}) =>
    Array.from({ length: count }, (_, at) => {
      const fail = () => refused.push(peer);
      const call = { peer, isCancelled: false, remainingMillis: () => deadlineMillis, fail };
      const begin = () => (begun.push(peer), order.push(at), (workMillis += weight === 0 ? 5 : 0));
      clients.admit(call as never, { weight, begin });
      return call;
    });
  return { scheduler, clients, begun, order, refused, ask };
}

test("a connection with many reads gets the same share as one with few, and is named", () => {
  const { scheduler, clients, begun, ask } = createMember();
  ask("greedy", 1_000);
  ask("modest", 3);
  scheduler.advance(1);
  assert.equal(begun.length, 1_003);
  assert.equal(begun.lastIndexOf("modest"), 7);
  const named = () => clients.greedyClients().map(({ call, requests }) => [call.peer, requests]);
  assert.deepEqual(named(), [["greedy", 801]]);
  scheduler.advance(30_000);
  assert.deepEqual(named(), []);
});

test("a read is not done if its caller has gone, or has little time left", () => {
  const { scheduler, begun, refused, ask } = createMember();
  for (const call of ask("gone", 100)) call.isCancelled = true;
  ask("hurried", 100, { deadlineMillis: 200 });
  scheduler.advance(1);
  assert.deepEqual([begun.length, refused.length], [2 + 30, 70]);
  assert.ok(!refused.includes("gone"));
});

test("the newest read goes first once the oldest has used a quarter of its time", () => {
  const { scheduler, order, ask } = createMember();
  ask("a", 20, { deadlineMillis: 80 });
  scheduler.advance(1);
  assert.deepEqual(order, [0, 1, 2, 3, 4, 5, 6, 19, 18, 17, 16, 15, 14, 13]);
});

test("a full queue refuses its own connection, and no other", () => {
  const { refused, ask } = createMember();
  ask("greedy", 60_000);
  ask("modest", 1);
  assert.deepEqual([new Set(refused), refused.length], [new Set(["greedy"]), 9_998]);
});

test("a connection gets a part of the writes in progress, and fewer begin while the member is busy", () => {
  const { scheduler, clients, begun, ask } = createMember();
  const finish = (delayMillis: number): number => {
    for (const peer of begun.splice(0)) clients.release(peer, 1, delayMillis);
    scheduler.advance(1);
    return begun.length;
  };
  ask("greedy", 20_000, { weight: 1 });
  assert.equal(begun.length, 1_024);
  ask("modest", 1, { weight: 1 });
  assert.equal(begun.at(-1), "modest");
  assert.deepEqual([finish(500), finish(500), finish(500)], [512, 256, 128]);
  assert.ok(finish(0) > 128);
});
