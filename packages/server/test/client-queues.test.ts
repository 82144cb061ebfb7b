import assert from "node:assert/strict";
import { test } from "node:test";
import type { RpcCall } from "@quorate/grpc";
import { SimScheduler, SimTimers } from "../../../test/support/sim/index.ts";
import { type Client, weightOf } from "../src/services/client-queues.ts";
import { SliceScheduler } from "../src/services/slice-scheduler.ts";

/** A member on which a read takes 5 ms, and a write lasts until it is released. */
function createMember() {
  const scheduler = new SimScheduler();
  const begun = [] as string[];
  const refused = [] as string[];
  const order: number[] = [];
  let workMillis = 0;
  const clock = { monotonicMillis: () => scheduler.nowMillis + workMillis, wallMillis: () => 0 };
  const userOf = (call: RpcCall): string => call.peerCommonName ?? "";
  const { clients } = new SliceScheduler(clock, new SimTimers(scheduler), undefined, userOf);
  const writers: Client[] = [];
  /** @param name - A peer, which may begin with `USER@`. */
  const ask = (name: string, count: number, { weight = 0, deadlineMillis = Infinity } = {}) =>
    Array.from({ length: count }, (_, at) => {
      const [peer, peerCommonName] = name.split("@").reverse();
      const call = {
        ...{ peer, peerCommonName, header: () => undefined, isCancelled: false },
        ...{ remainingMillis: () => deadlineMillis, fail: () => refused.push(name) },
      };
      const begin = (client: Client): void => {
        begun.push(name);
        order.push(at);
        if (weight === 0) workMillis += 5;
        else writers.push(client);
      };
      clients.admit(call as never, { weight, begin });
      return call;
    });
  const standStill = (millis: number) => (workMillis += millis);
  const named = () => clients.greedyClients().map(({ call, requests }) => [call.peer, requests]);
  return { scheduler, clients, begun, order, refused, writers, ask, standStill, named };
}

test("a client with many reads gets the same share as one with few, and is named", () => {
  const { scheduler, begun, ask, named } = createMember();
  ask("greedy", 1_000);
  ask("modest", 3);
  scheduler.advance(1);
  assert.equal(begun.length, 1_003);
  assert.equal(begun.lastIndexOf("modest"), 8);
  assert.deepEqual(named(), [["greedy", 402]]);
  scheduler.advance(30_000);
  assert.deepEqual(named(), []);
});

test("many connections give a client no larger share, at another address or as another user", () => {
  for (const proxy of ["b:1", "proxy@a:1"]) {
    const { scheduler, begun, ask } = createMember();
    for (let port = 2; port < 62; port += 1) ask(`a:${port}`, 2);
    ask(proxy, 3);
    scheduler.advance(1);
    assert.equal(begun.lastIndexOf(proxy), 8, proxy);
  }
});

test("a client is not named for requests that have piled up while the member stood still", () => {
  const { scheduler, ask, standStill, named } = createMember();
  ask("modest", 300);
  standStill(2_000);
  scheduler.advance(1);
  assert.deepEqual(named(), []);
});

test("a client's writes wait neither for its own reads nor for another's large writes", () => {
  const { begun, ask } = createMember();
  for (let port = 0; port < 200; port += 1) ask(`job:${port}`, 1, { weight: 128 });
  ask("proxy", 1_000);
  const before = begun.length;
  ask("proxy", 50, { weight: 1 });
  assert.equal(begun.length - before, 50);
});

test("behind one proxy, each connection's writes get the same weight in turn", () => {
  const { scheduler, clients, begun, writers, ask } = createMember();
  ask("proxy:1", 1_000, { weight: 8 });
  ask("proxy:2", 100, { weight: 1 });
  begun.length = 0;
  for (const client of writers.splice(0, 4)) clients.release(client, 8, 0);
  scheduler.advance(1);
  const counts = ["proxy:1", "proxy:2"].map((peer) => begun.filter((each) => each === peer).length);
  assert.deepEqual(counts, [2, 16]);
});

test("a single large write waits no longer than in one queue for all connections", () => {
  const { scheduler, clients, begun, writers, ask } = createMember();
  const refill = () =>
    Array.from({ length: 200 }, (_, port) => ask(`proxy:${port}`, 10, { weight: 1 }));
  refill();
  ask("proxy:999", 1, { weight: 245 });
  refill();
  while (!begun.includes("proxy:999")) {
    for (const client of writers.splice(0)) clients.release(client, 1, 0);
    scheduler.advance(1);
  }
  assert.ok(begun.indexOf("proxy:999") <= 2_200, `after ${begun.indexOf("proxy:999")} others`);
});

test("a client has about 4 MiB of writes in progress, which a slow disk takes seconds for", () => {
  const { begun, ask } = createMember();
  ask("job", 1_000, { weight: weightOf(new Uint8Array(256 * 1024)) });
  assert.equal(begun.length, 16);
});

test("a member that stops refuses the reads that wait, but not the writes", () => {
  const { scheduler, clients, begun, refused, writers, ask } = createMember();
  ask("reader", 10);
  ask("writer", 2, { weight: 10_000 });
  clients.stop();
  clients.release(writers[0] ?? assert.fail(), 10_000, 0);
  scheduler.advance(1);
  assert.deepEqual([begun.join(), refused.length], ["reader,reader,writer,writer", 8]);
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

test("a client gets a part of the writes in progress, and fewer begin while the member is busy", () => {
  const { scheduler, clients, begun, writers, ask } = createMember();
  const finish = (delayMillis: number): number => {
    begun.length = 0;
    for (const client of writers.splice(0)) clients.release(client, 1, delayMillis);
    scheduler.advance(1);
    return begun.length;
  };
  ask("greedy", 20_000, { weight: 1 });
  assert.equal(begun.length, 1_024);
  ask("modest", 1, { weight: 1 });
  assert.equal(begun.at(-1), "modest");
  assert.deepEqual([500, 500, 500, 500, 500].map(finish), [512, 256, 128, 64, 64]);
  assert.ok(finish(0) > 64);
});
