import assert from "node:assert/strict";
import { setImmediate } from "node:timers/promises";
import { test } from "node:test";
import { HandshakeQueue } from "../src/handshake-queue.ts";

test("handshakes leave the event loop room in between, hosts take turns, and those who left cost nothing", async () => {
  let now = 0;
  let longestMillis = 0;
  let begun: string[] = [];
  const queue = new HandshakeQueue(() => now);
  const handshakes = ["a1", "a2", "a3", "a4", "a5", "a6", "b1", "c1"].map((name) => ({
    host: name.charAt(0),
    begin: (waitedMillis: number) => {
      longestMillis = waitedMillis;
      begun.push(name);
      // As in node:tls, the work is done in the next tick.
      process.nextTick(() => (now += 4));
    },
  }));
  for (const handshake of handshakes) queue.add(handshake);
  queue.delete(handshakes[1] ?? assert.fail());
  const turns: string[][] = [];
  while (turns.at(-1)?.length !== 0) {
    await setImmediate();
    turns.push(begun);
    begun = [];
  }
  assert.deepEqual(turns, [["a1", "b1", "c1"], ["a3", "a4", "a5"], ["a6"], []]);
  assert.equal(longestMillis, 24);
});

test("handshakes pause while connections are accepted, but not for ever", async () => {
  const queue = new HandshakeQueue();
  let turns = 0;
  let hasBegun = false;
  queue.add({ host: "a", begin: () => (hasBegun = true) });
  for (; !hasBegun; turns += 1) {
    queue.noteAccepted();
    await setImmediate();
  }
  assert.equal(turns, 17);
});
