import assert from "node:assert/strict";
import { test } from "node:test";
import { seriesFlags, SeriesState, StateArray } from "../../src/series/series-state.ts";

test("StateArray.snapshot is not affected by writes and growth between its blocks", () => {
  const states = new StateArray();
  const state = new SeriesState();
  const count = 100_000;
  states.grow(count);
  for (let row = 0; row < count; row++) states.write(row, state, row);
  for (const rows of [
    [0, 32_768, count - 1],
    [32_767, 65_536, count],
  ]) {
    const expected = Buffer.from(states.bytes(count));
    const change = (): void => {
      states.grow(states.capacity + 1);
      for (const row of rows) states.write(row, state, states.capacity);
    };
    const { totalBytes, blocks } = states.snapshot(count);
    const read: Buffer[] = [];
    change();
    for (const block of blocks) {
      read.push(Buffer.from(block));
      change();
    }
    assert.equal(totalBytes, expected.length);
    assert.ok(Buffer.concat(read).equals(expected));
  }
});

test("StateArray keeps the value of a series that ended in format 1, as it had no staleness marker", () => {
  const flags = seriesFlags.hasEnded | seriesFlags.mayHaveEnded;
  const state = Object.assign(new SeriesState(), { lastMillis: 5, lastValue: 7, flags });
  const states = new StateArray();
  states.grow(1);
  states.write(0, state, state.owner);
  assert.deepEqual(states.read(0, new SeriesState()), state);
});
