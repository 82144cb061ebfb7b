import assert from "node:assert/strict";
import { test } from "node:test";
import { closingOf, type ClosingView, type SendersView } from "../../src/decide/closing.ts";

/** Times are in seconds before now. The lateness is 15. */
interface Given {
  /** The entrances, each with how long it has been silent, and what it held then. */
  readonly entrances?: Readonly<
    Record<string, readonly [silent: number, held: number, isStopping?: true]>
  >;
  readonly outage?: readonly [age: number, isRecent: boolean];
  /** The age of the newest timestamp, and the time since it arrived. */
  readonly senders?: readonly [age: number, since: number, pace?: SendersView["pace"]];
  /**
   * The least age of a recent request's newest sample on arrival. @default that of the last request
   */
  readonly bestLag?: number;
  readonly backlog?: number;
}

/**
 * What is given; how far behind any window may close, and a complete one if samples need 2 s; the
 * reason.
 */
// prettier-ignore
const table: readonly (readonly [string, Given, number, number, RegExp?])[] = [
  ["all is well", {}, 15, 2],
  ["no sender has written", { senders: [Infinity, Infinity] }, 15, Infinity],
  ["samples need a little time", { senders: [2, 0] }, 15, 2],
  ["senders write once a minute", { senders: [50, 49] }, 15, 50],
  ["samples need long, or our clock is ahead", { senders: [9, 1] }, 23, 10, /arrive late/],
  ["the last batch has waited for its deadline", { senders: [5.5, 1], bestLag: 1 }, 15, 6.5],
  ["every batch is as old, or our clock is ahead", { senders: [5.5, 1] }, 19.5, 6.5, /arrive late/],
  ["prompt senders have become late", { senders: [9, 1], bestLag: 1 }, 23, 10, /arrive late/],
  ["prompt senders have become silent", { senders: [5, 4, "silent"] }, 20, 5, /are silent/],
  ["senders fall behind", { senders: [60, 4, "slow"] }, 75, 62, /all senders are behind/],
  ["senders are silent", { senders: [60, 60, "silent"] }, 75, 60, /all senders are silent/],
  ["a sender catches up", { backlog: 40 }, 55, 55, /p catches up/],
  ["a heartbeat is on its way", { entrances: { a: [0, 0], b: [0.5, 0] } }, 15.5, 2.5],
  ["an entrance holds a request", { entrances: { a: [0, 0], b: [0.5, 8] } }, 23.5, 10.5, /^b has not passed/],
  ["an entrance is silent", { entrances: { a: [0, 0], b: [10, 1] } }, 26, 13, /^b is silent/],
  ["one has stopped cleanly", { entrances: { a: [0, 0], b: [8, 0, true] } }, 23, 2, /^b is silent/],
  ["it had refused requests", { entrances: { a: [0, 0], b: [8, 3, true] } }, 26, 13, /^b is silent/],
  ["it was the only one", { entrances: { b: [8, 0, true] } }, 23, 10, /^b is silent/],
  ["its senders have moved", { entrances: { a: [0, 0], b: [11, 1] } }, 15, 2],
  ["they have moved to one that refuses them", { entrances: { a: [0, 25], b: [30, 1] } }, 46, 33, /^b is silent/],
  ["all entrances are silent", { entrances: { a: [95, 0], b: [100, 0] } }, 115, 102, /^b is silent/],
  ["an outage has just ended", { outage: [60, true] }, 75, 62, /time to retry/],
  ["only senders that back off may be missing", { outage: [70, false] }, 85, 2, /time to retry/],
  ["our clock is an hour ahead, and an entrance holds a request", { senders: [3_600, 0], entrances: { a: [0, 8] } }, 3_623, 3_610, /^a has not/],
];

for (const [name, given, behind, completeBehind, reason] of table) {
  test(`closingOf: ${name}`, () => {
    const {
      entrances = {},
      outage,
      senders: [age, since, pace = "steady"] = [0, 0],
      bestLag = age - since,
      backlog,
    } = given;
    const view: ClosingView = {
      ...{ clockMillis: 0, latenessMillis: 15_000 },
      entrances: Object.entries(entrances).map(([id, [silent, held, isStopping]]) => {
        return { name: id, silentMillis: 1_000 * silent, heldMillis: 1_000 * held, isStopping };
      }),
      outage: outage && { ageMillis: 1_000 * outage[0], isRecent: outage[1] },
      senders: {
        ...{ newestMillis: -1_000 * age, sinceMillis: 1_000 * since, pace },
        bestLagMillis: 1_000 * bestLag,
        backlogs: backlog ? [{ source: "p", reachedMillis: -1_000 * backlog }] : [],
      },
    };
    const any = closingOf(view);
    const complete = closingOf(view, 2_000);
    assert.deepEqual(
      [any.untilMillis / -1_000, complete.untilMillis / -1_000],
      [behind, completeBehind],
    );
    assert.match(any.reason ?? "none", reason ?? /^none$/);
  });
}
