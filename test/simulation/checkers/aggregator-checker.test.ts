/** Gives the checkers of metrics made-up receivers: right ones, which must pass, and wrong ones. */
import assert from "node:assert/strict";
import { test } from "node:test";

import type { Sample } from "../../support/traffic/write-request.ts";
import { Coverage } from "../coverage.ts";
import {
  type Input,
  type ReceiverHistory,
  type Refusal,
  seriesOf,
} from "../history/aggregator-history.ts";
import { resultsOf, type RuleVersion } from "../history/aggregator-terms.ts";
import { checkResults } from "./aggregator-checker.ts";
import { inputSeriesOf } from "./aggregator-inputs.ts";
import { type Budget, checkOriginals } from "./aggregator-originals-checker.ts";

const timing = {
  ...{ windowMillis: 2_000, latenessMillis: 1_000 },
  ...{ beganMillis: 100, lastEndMillis: 30_000 },
};
const middleMillis = 16_000;
const seconds = Array.from({ length: 30 }, (_, second) => second);
const ends = seconds.slice(2, 16).map((window) => window * timing.windowMillis);
const labels = { __name__: "m:all", service: "cart" };

/** One pod has a sample in the middle of each second, which grows by 10. */
function inputsOf(pod: string, more: (atMillis: number) => Partial<Input> = () => ({})): Input[] {
  return seconds.map((second) => {
    const atMillis = 1_000 * second + 500;
    return {
      ...{
        labels: { __name__: "m", job: "pods", pod, service: "cart" },
        atMillis,
        value: 1_000 + 10 * second,
      },
      ...{ sentMillis: atMillis, ackedMillis: atMillis + 100 },
      ...{ scrapeMillis: 1_000, isOvertaken: false, isLeftOut: false },
      ...more(atMillis),
    };
  });
}

/** The second sender stalls for 4 s, and so misses a window. */
const stall = { fromMillis: 4_000, untilMillis: 8_000 };
const stalled = inputsOf("b", (at) => (4_000 < at && at < 8_000 ? { ackedMillis: 8_100 } : {}));
const sendersWith = (isStalling: boolean) => [
  { inputs: inputsOf("a"), stalls: [] },
  {
    inputs: isStalling ? stalled : inputsOf("b"),
    stalls: isStalling ? [stall] : [],
  },
];

function receiverOf(requests: readonly (readonly Sample[])[]): ReceiverHistory {
  const stored = new Map<string, Map<number, Sample["value"]>>();
  for (const sample of requests.flat()) {
    const values = stored.get(seriesOf(sample)) ?? new Map<number, Sample["value"]>();
    stored.set(seriesOf(sample), values);
    if (sample.atMillis > Math.max(...values.keys())) values.set(sample.atMillis, sample.value);
  }
  const arrivals = requests.map((samples) => ({ sender: "a1", atMillis: 40_000, samples }));
  return { name: "r1", takesCompanions: true, refusals: [], windows: [], stored, arrivals };
}

function judge(
  is: RuleVersion["is"],
  samples: readonly Sample[],
  { isStalling = false, cutovers = [0], repeated = [] as readonly Sample[] } = {},
): Coverage {
  const value = cutovers.map((cutoverMillis) => ({
    metric: "m",
    name: "m:all",
    is,
    keepsTotal: false,
    cutoverMillis,
  }));
  const results = resultsOf(
    { rules: [{ atMillis: 0, value }], placements: [] },
    ["cart"],
    timing,
    false,
  );
  const inputs = inputSeriesOf(sendersWith(isStalling), timing);
  const coverage = new Coverage();
  const { arrivals, ...rest } = receiverOf([samples, repeated]);
  const senders = arrivals.map((each, at) => (at === 0 ? each : { ...each, sender: "a2" }));
  checkResults({ inputs, results, timing, receiver: { ...rest, arrivals: senders } }, coverage);
  return coverage;
}

const resultOf = (valueAt: (endMillis: number) => number): Sample[] =>
  ends.map((atMillis) => ({ labels, atMillis, value: valueAt(atMillis) }));
const right = {
  Total: [{ labels, atMillis: 2_001, value: 0 }, ...resultOf((end) => (end - 2_000) / 50)],
  Sum: resultOf((end) => 2 * (990 + end / 100)),
  Max: resultOf((end) => 990 + end / 100),
};

type Bug = (samples: readonly Sample[]) => readonly Sample[];
const changed =
  (change: (value: number, atMillis: number) => Sample["value"]): Bug =>
  (samples) =>
    samples.map((each) => ({ ...each, value: change(Number(each.value), each.atMillis) }));
const bugs: Readonly<Record<string, Bug>> = {
  "is doubled": changed((value) => 2 * value),
  "stays 0": changed(() => 0),
  falls: changed((value, at) => (at < middleMillis ? value : value - 240)),
  "stands still": changed((value, at) => (at < middleMillis ? value : 240)),
  "is marked stale": changed((value, at) => (at === middleMillis ? "stale" : value)),
  "is too high by 1": changed((value, at) => (at < middleMillis ? value : value + 1)),
  "has one window 20 times too high": changed((value, at) =>
    at === middleMillis ? 20 * value : value,
  ),
  "jumps by 20 windows": changed((value, at) => (at < middleMillis ? value : value + 760)),
  "lacks one window": (samples) => samples.filter(({ atMillis }) => atMillis !== middleMillis),
  "stops early": (samples) => samples.slice(0, -1),
  "repeats one window with another value": (samples) => [
    ...samples,
    { labels, atMillis: middleMillis, value: 7 },
  ],
  "has a series that no rule makes": (samples) => [
    ...samples,
    { labels: { __name__: "other" }, atMillis: middleMillis, value: 7 },
  ],
};

for (const is of ["Total", "Sum", "Max"] as const) {
  test(`checkResults compares each window of a right ${is} with equality`, () => {
    assert.match(judge(is, right[is]).describeResults(), /: 14 compared with equality, 0 only/);
    judge(is, [...right[is], ...right[is]], { isStalling: true });
  });
  for (const [name, bug] of Object.entries(bugs)) {
    test(`checkResults rejects a ${is} that ${name}, also if a sender was late`, () => {
      for (const isStalling of [false, true])
        assert.throws(() => judge(is, bug(right[is]), { isStalling }), { name: "CheckFailure" });
    });
  }
}

test("checkResults lets late samples count later, but once, and no others", () => {
  const shifted = (less: number, more: number) =>
    changed((value, at) => value - (at >= 6_000 ? less : 0) + (at >= 10_000 ? more : 0))(
      right.Total,
    );
  assert.throws(() => judge("Total", shifted(20, 0), { isStalling: true }), { promise: "R8" });
  judge("Total", shifted(20, 20), { isStalling: true });
  assert.throws(() => judge("Total", shifted(20, 0)), { promise: "R8" });
  assert.throws(() => judge("Total", shifted(21, 0), { isStalling: true }), { promise: "R8" });
  assert.throws(() => judge("Total", shifted(0, 20), { isStalling: true }), { promise: "R8" });
});

type Samples = readonly (readonly [atMillis: number, value: Sample["value"]])[];

/**
 * Judges a total that keeps its inputs' name, lacks 20 of the stalled sender, and has `back` more
 * from 14 s on.
 */
function judgeCompanion(
  companion: Samples,
  { back = 0, takesCompanions = true, refusals = [] as readonly Refusal[] } = {},
): void {
  const rule = {
    metric: "m",
    name: "m",
    is: "Total",
    keepsTotal: false,
    cutoverMillis: 0,
  } as const;
  const changes = { rules: [{ atMillis: 0, value: [rule] }], placements: [] };
  const own = { __name__: "m", service: "cart" };
  const total = changed((value, at) => value - (at >= 6_000 ? 20 : 0) + (at >= 14_000 ? back : 0));
  const samples = [
    ...total(right.Total).map((each) => ({ ...each, labels: own })),
    ...companion.map(([atMillis, value]) => {
      return { labels: { ...own, pod: "quorate-late-1" }, atMillis, value };
    }),
  ];
  const history = {
    inputs: inputSeriesOf(sendersWith(true), timing),
    results: resultsOf(changes, ["cart"], timing, false),
    receiver: { ...receiverOf([samples]), takesCompanions, refusals },
  };
  checkResults({ ...history, timing }, new Coverage());
}

function companionOf(increase: number, endMillis = 6_000): Samples {
  return [
    [endMillis - 1_998, 0],
    [endMillis - 1, increase],
    [endMillis, increase],
    [endMillis + 1, "stale"],
  ];
}

test("checkResults adds a companion to its total, so that nothing is lost or counts twice", () => {
  judgeCompanion(companionOf(20));
  const wrong = [[], companionOf(19), companionOf(21), companionOf(20, 20_000)];
  for (const companion of wrong) assert.throws(() => judgeCompanion(companion), { promise: "R8" });
  for (const options of [{ back: 20 }, { takesCompanions: false }])
    assert.throws(() => judgeCompanion(companionOf(20), options), { promise: "R8" });
});

test("checkResults rejects a companion that lacks its 0, its repeated value or its marker, or that falls", () => {
  const whole = companionOf(20);
  const wrong = [0, 1, 3].map((place) => whole.toSpliced(place, 1));
  for (const companion of [...wrong, whole.toSpliced(1, 0, [5_000, 30])])
    assert.throws(() => judgeCompanion(companion), { promise: "R7" });
});

test("checkResults demands the increase of a refused companion soon after the refusal", () => {
  const refusedAt = (atMillis: number) => [
    { total: "m cart", fromMillis: 4_002, endMillis: 10_000, atMillis },
  ];
  judgeCompanion([], { back: 20, refusals: refusedAt(11_000) });
  const wrong = [{ refusals: refusedAt(11_000) }, { back: 20, refusals: refusedAt(9_000) }];
  for (const options of wrong) assert.throws(() => judgeCompanion([], options), { promise: "R8" });
});

test("checkResults rejects a window that counts a sample which was sent after it had arrived", () => {
  const sent = stalled.map((each) => ({ ...each, sentMillis: each.ackedMillis - 100 }));
  const senders = sendersWith(true).with(1, { inputs: sent, stalls: [stall] });
  for (const is of ["Total", "Sum"] as const) {
    const value = [{ metric: "m", name: "m:all", is, keepsTotal: false, cutoverMillis: 0 }];
    const changes = { rules: [{ atMillis: 0, value }], placements: [] };
    const arrivals = right[is].map((each) => {
      return { sender: "a1", atMillis: each.atMillis + 1_000, samples: [each] };
    });
    const receiver = { ...receiverOf([right[is]]), arrivals };
    const inputs = inputSeriesOf(senders, timing);
    const results = resultsOf(changes, ["cart"], timing, false);
    assert.throws(
      () => checkResults({ inputs, results, timing, receiver }, new Coverage()),
      /6000, expected/,
    );
  }
});

test("checkResults rejects a successor that repeats a window with a 0 which its predecessor left out", () => {
  const fallen = changed((value, at) => (at < middleMillis ? value : value - 240))(right.Total);
  const cutovers = [0, 14_000];
  const zero = { labels, atMillis: 14_001, value: 0 };
  judge("Total", fallen, { cutovers, repeated: fallen });
  assert.throws(() => judge("Total", fallen, { cutovers, repeated: [zero] }), { promise: "R6" });
  assert.throws(() => judge("Total", right.Total.slice(1)), { promise: "R7" });
});

test("checkResults lets a total restart at a cut-over, and nowhere else", () => {
  const fallen = changed((value, at) => (at < middleMillis ? value : value - 240))(right.Total);
  const withZero = fallen.toSpliced(7, 0, { labels, atMillis: 14_001, value: 0 });
  for (const samples of [fallen, withZero]) {
    judge("Total", samples, { cutovers: [0, 14_000] });
    assert.throws(() => judge("Total", samples, { cutovers: [0, 10_000] }), { promise: "R7" });
  }
});

test("checkResults demands the marker of an ended rule from a new owner that knows a live input", () => {
  const rule = {
    metric: "m",
    name: "m:all",
    is: "Sum",
    keepsTotal: false,
    cutoverMillis: 0,
  } as const;
  const judgeMove = (knownMillis: number) => {
    const first = {
      endMillis: 4_000,
      rule,
      isCutover: false,
      knownMillis: 0,
      ownerBeganMillis: 100,
      sweptMillis: 0,
    };
    const moved = {
      endMillis: 6_000,
      rule: undefined,
      isCutover: true,
      knownMillis,
      ownerBeganMillis: 4_000,
    };
    const results = [
      {
        ...rule,
        service: "cart",
        dividedMillis: Infinity,
        windows: [first, { ...first, ...moved }],
      },
    ];
    const inputs = inputSeriesOf(sendersWith(false), timing);
    const receiver = receiverOf([right.Sum.slice(0, 1)]);
    checkResults({ inputs, results, timing, receiver }, new Coverage());
  };
  judgeMove(4_000);
  assert.throws(() => judgeMove(3_000), /expected a staleness marker/);
});

function judgeOriginals(requests: readonly (readonly Sample[])[], budget?: Budget): void {
  const inputs = inputSeriesOf(sendersWith(false), timing);
  const history = { inputs, timing, receiver: receiverOf(requests), passesOriginals: true, budget };
  checkOriginals(history, new Coverage());
}

test("checkOriginals rejects samples that are missing, invented, out of order or held up by old ones", () => {
  const a = inputsOf("a");
  const b = inputsOf("b");
  const old = b.slice(0, 10);
  const fresh = b.slice(10);
  judgeOriginals([a, old, old, fresh]);
  const wrong = [
    [a, b.toSpliced(5, 1)],
    [a, b, inputsOf("c")],
    [a, changed((value) => 2 * value)(b)],
    [a, fresh, old],
    [a, old, ...old.map((sample) => [sample]), fresh],
  ];
  for (const requests of wrong) assert.throws(() => judgeOriginals(requests), { promise: "R10" });
});

test("checkOriginals rejects a budget that admits too many series, too few, or one with a hole", () => {
  const a = inputsOf("a");
  const b = inputsOf("b");
  const budget = { job: "pods", share: 1, shardSets: 1 };
  judgeOriginals([b], budget);
  for (const requests of [[a, b], [], [a.toSpliced(5, 1)]])
    assert.throws(() => judgeOriginals(requests, budget), { promise: "R11" });
});

test("checkOriginals lets a series lose its place only at a move that closely follows its admission, or is unprepared", () => {
  const judgeMove = (cutoverMillis: number, lostMillis: number, ...unprepared: number[]) => {
    const moves = { cutoversMillis: [cutoverMillis], unpreparedMillis: new Set(unprepared) };
    const budget = { job: "pods", share: 1, shardSets: 2, ...moves };
    judgeOriginals([inputsOf("a").filter(({ atMillis }) => atMillis < lostMillis)], budget);
  };
  judgeMove(6_000, 6_000);
  assert.throws(() => judgeMove(6_000, 4_000), { promise: "R11" });
  assert.throws(() => judgeMove(14_000, 14_000), { promise: "R11" });
  judgeMove(14_000, 14_000, 14_000);
  assert.throws(() => judgeMove(14_000, 12_000, 14_000), { promise: "R11" });
  assert.throws(() => judgeMove(14_000, 14_000, 6_000), { promise: "R11" });
});
