import assert from "node:assert/strict";
import * as fc from "fast-check";
import { fuzz } from "../../../../test/support/fuzz.ts";
import { type Given, Harness } from "./harness.ts";
import { rulesOf } from "./rules-of.ts";

const ruleFiles = [
  "rules: [{ match: a_total, without: [pod], interval: 1m }]",
  "rules: [{ match: b, without: [pod], interval: 1m }, { match: a_total, by: [pod], interval: 30s }]",
  "rules: [{ match: a_total, without: [pod], interval: 1m }, { match: a_total, without: [pod, shop], interval: 20s }]",
  "rules: [{ match: a_total, without: [pod], interval: 1m, outputs: [total], record: all_total }]",
];
const series = ["a_total", "b"].flatMap((name) =>
  [1, 2, 3].map((pod) => `${name}{pod="${pod}",shop="${pod % 2}"}`),
);
const rare = <T extends string>(...events: T[]) =>
  fc.nat(24).map((choice): T | undefined => events[choice]);
const step = fc.tuple(
  rare("restart", "pause", "rules"),
  fc.array(rare("missing", "stale", "reset", "late", "new", "started"), {
    minLength: 6,
    maxLength: 6,
  }),
);

fuzz(
  "the shortcut for usual samples changes no result, through new pods, restarts, gaps and changes of rules",
  { inputs: fc.array(step, { minLength: 60, maxLength: 60 }), runs: 15 },
  (steps) => {
    let rules = rulesOf(ruleFiles[0] ?? "");
    const create = () => new Harness(rules, { passesOriginals: true, settlingMillis: 0 });
    const quick = create();
    const plain = create();
    plain.aggregation.tracker.ingestUsual = () => undefined;
    plain.aggregation.tracker.ingestUsualFirst = () => false;
    let seconds = 0;
    let changes = 0;
    const ids = [...series];
    for (const [event, fates] of steps) {
      seconds += event === "pause" ? 100 : 7;
      if (event === "rules") {
        rules = rulesOf(ruleFiles[++changes % ruleFiles.length] ?? "", rules, seconds + 3);
        for (const each of [quick, plain]) {
          each.rules = rules;
          each.aggregation.binder.invalidate();
        }
      }
      const samples = series.flatMap((first, at): Given[] => {
        const fate = fates[at];
        if (fate === "new" || fate === "started") ids[at] = first.replace('="', `="${seconds}-`);
        const notes = fate === "started" ? { startMillis: 1_000 * (seconds - 5) } : undefined;
        const time = fate === "late" ? seconds - 9 : seconds;
        const value = fate === "stale" ? fate : fate === "reset" ? 1 : 100 + (time * at) / 4;
        return fate === "missing" ? [] : [[ids[at] ?? first, time, value, notes]];
      });
      assert.deepEqual(quick.add(samples), plain.add(samples));
      // A marker is dated to its window's end. Only here can a rule end before that.
      for (const { passed } of [quick, plain])
        for (const [id, value] of Object.entries(passed)) if (value === "stale") delete passed[id];
      if (event === "restart") quick.restart();
      assert.deepEqual(quick.close(seconds - 10), plain.close(seconds - 10));
    }
    assert.deepEqual(Object.entries(quick.passed), Object.entries(plain.passed));
  },
);
