/**
 * The judge's functions, given made-up receivers: they must accept the right ones and reject all
 * others.
 */
import assert from "node:assert/strict";
import { describe, test } from "node:test";
import type { Matrix } from "../prometheus.ts";
import { type Delay, judgeAges, judgeSamples } from "./deliveries.ts";
import { rulesOf } from "./rules.ts";
import { judgeTotals, type TotalsOptions } from "./totals.ts";
import { type Excuse, excusesOfGap, type Fault, judgeAlert, judgeRate } from "./verdicts.ts";

/** The value for a second, or none. */
type Series = (second: number) => number | undefined;
type Cases<Input> = Readonly<Record<string, Input>>;

const seconds = Array.from({ length: 30 }, (_, index) => 10 * (index + 1));
const times = seconds.map((second) => second * 1_000);

function valuesOf(series: Series, earlierMillis = 0): Map<number, number> {
  return new Map(
    seconds.flatMap((second) => {
      const value = series(second);
      return value === undefined ? [] : [[second * 1_000 - earlierMillis, value] as const];
    }),
  );
}

function check<Input>(
  judge: (input: Input) => { readonly faults: readonly Fault[] },
  right: Cases<Input>,
  wrong: Cases<Input>,
): void {
  for (const [name, input] of Object.entries(right))
    test(`accepts ${name}`, () => assert.deepEqual(judge(input).faults, []));
  for (const [name, input] of Object.entries(wrong))
    test(`rejects ${name}`, () => assert.notDeepEqual(judge(input).faults, []));
}

/** One series up to a second, and another from then on. */
function then(first: Series, from: number, rest: Series): Series {
  return (second) => (second < from ? first : rest)(second);
}

/** Another value for some seconds. */
function except(series: Series, first: number, last: number, other: Series): Series {
  return then(series, first, then(other, last + 1, series));
}

const none: Series = () => undefined;

describe("judgeTotals", () => {
  // Two old counters rise by 10 in each window of 10 s. Their first samples are in the first
  // window.
  const pod: Series = (second) => 5_000 + second;
  const since = (begin: number): Series => {
    return (second) => 2 * (second - begin);
  };
  const total = since(10);
  const plus = (more: number): Series => since(10 - more / 2);
  const moved = { movesMillis: [100_000] };
  const removed = { withoutRule: [{ beginMillis: 100_000, endMillis: 150_000 }] };
  const busy = { marginMillis: 20_000 };
  const away = { other: except(pod, 110, 130, none) };
  const spread: Series = (second) => (second <= 130 ? second + 80 : 3 * second - 190);
  const withoutGap = then(total, 110, then(spread, 140, plus(-30)));
  const companion = (rate: number) => ({ late: except(none, 100, 130, (at) => rate * (at - 100)) });
  const allAway = { ...away, one: away.other };
  // The second pod is away when the rule returns, and has its next sample in the window that ends
  // at 180.
  const awayAtReturn = { ...removed, other: except(pod, 140, 170, none) };
  const afterReturn = (rest: Series): Series => {
    const alone: Series = (second) => second - 150;
    return then(total, 110, then(none, 160, then(alone, 190, rest)));
  };
  const zeroAt = (second: number) => ({ extra: [second * 1_000 + 1, 0] as const });
  type Case = readonly [
    Series,
    (Partial<TotalsOptions> & {
      one?: Series;
      other?: Series;
      late?: Series;
      extra?: readonly [number, number];
    })?,
  ];
  const judge = ([
    received,
    { one = pod, other = pod, late = none, extra, ...options } = {},
  ]: Case) => {
    const inputs: Matrix = new Map([
      ['__name__="a",instance="1"', valuesOf(one, 7_000)],
      ['__name__="a",instance="2"', valuesOf(other, 3_000)],
    ]);
    const points = [...valuesOf(received), ...(extra ? [extra] : [])];
    const totals = new Map([['__name__="a"', new Map(points.sort(([a], [b]) => a - b))]]);
    totals.set('__name__="a",instance="quorate-late-1"', valuesOf(late));
    return judgeTotals(inputs, totals, {
      ...{ windowMillis: 10_000, scrapeMillis: 10_000, firstMillis: 30_000, lastMillis: 300_000 },
      ...{ marginMillis: 0, movesMillis: [], withoutRule: [], ...options },
    });
  };
  const doubled = then(total, 20, (second) => 4 * (second - 10));
  const wrong: Cases<Series> = {
    "a doubled total": doubled,
    "a total that stays 0": () => 0,
    "a total that falls to 0": then(total, 100, since(100)),
    "a total that falls": then(total, 100, plus(-22)),
    "a total that restarts": then(total, 110, since(100)),
    "a total that goes stale": then(total, 200, () => total(190)),
    "a total that ends": then(total, 200, none),
    "a total that begins late": then(none, 50, since(40)),
    "a total that counts the first values": plus(10_000),
    "a missing result": except(total, 100, 100, none),
    "a window that is counted twice": then(total, 100, plus(20)),
    "no results": none,
  };
  check<Case>(
    judge,
    {
      "the exact total": [total, zeroAt(0)],
      "a total whose shard stays": [total, moved],
      "a restart at a move": [then(total, 110, since(100)), moved],
      "the same, with a 0": [then(total, 110, since(100)), { ...moved, ...zeroAt(100) }],
      "a restart when the rule returns": [then(total, 110, then(none, 160, since(150))), removed],
      "a total that goes on when the rule returns": [
        then(total, 110, then(none, 160, plus(-100))),
        removed,
      ],
      "an input that counts from its first sample under the rule": [
        afterReturn(since(165)),
        awayAtReturn,
      ],
      "a gap's whole increase": [except(total, 110, 130, (second) => second + 80), away],
      "a gap's increase in a companion": [withoutGap, { ...away, ...companion(1) }],
      "no results while all inputs are away": [except(total, 110, 130, none), allAway],
      "a total that trails within the margin": [except(total, 100, 100, plus(-20)), busy],
    },
    {
      ...Object.fromEntries(
        Object.entries(wrong).flatMap(([name, series]): [string, Case][] => [
          [name, [series]],
          [`${name}, with a margin`, [series, busy]],
          [`${name}, long before a move`, [series, { movesMillis: [250_000] }]],
        ]),
      ),
      "a gap's increase that never comes": [withoutGap, away],
      "a gap's increase in shares": [except(total, 110, 160, spread), away],
      "a total that leads its inputs": [total, allAway],
      "a companion that is short": [withoutGap, { ...away, ...companion(0.9) }],
      "a companion that has too much": [withoutGap, { ...away, ...companion(1.1) }],
      "a companion beside shares": [except(total, 110, 160, spread), { ...away, ...companion(1) }],
      "a companion without a gap": [total, companion(1)],
      "a hole that is filled at once": [except(total, 110, 130, () => total(140)), allAway],
      "a hole that is filled and counted again": [then(total, 140, plus(60)), allAway],
      "a gap's increase that comes twice": [then(total, 110, then(spread, 160, plus(30))), away],
      "a total that is short of 1": [then(total, 100, plus(-1))],
      "a window that is not counted": [then(total, 100, plus(-20))],
      "a second result in a window": [total, { extra: [95_000, 180] }],
      "a 0 between two right results": [total, zeroAt(100)],
      "a 0 at a move, without a restart": [total, { ...moved, ...zeroAt(100) }],
      "a fall at a move that is no restart": [then(total, 110, since(50)), moved],
      "a restart that lacks its window": [then(total, 110, since(110)), moved],
      "results without a rule": [then(total, 160, since(150)), removed],
      "a total that counts the time without a rule": [except(total, 110, 150, none), removed],
      "a doubled total of a changed rule": [
        then(
          total,
          110,
          then(none, 160, (second) => 4 * (second - 150)),
        ),
        removed,
      ],
      "an input that does not count after its first sample under the rule": [
        afterReturn((second) => second - 150),
        awayAtReturn,
      ],
      "an input that counts only from its second sample under the rule": [
        afterReturn(since(170)),
        awayAtReturn,
      ],
      "none of a gap's increase": [
        then(
          total,
          110,
          then((at) => at + 80, 140, plus(-40)),
        ),
        away,
      ],
    },
  );
});

describe("judgeSamples", () => {
  const gauge: Series = (second) => second % 7;
  const matrixOf = (series: Series): Matrix => new Map([["a", valuesOf(series)]]);
  const judge = (received: Matrix) => judgeSamples(matrixOf(gauge), received, () => true);
  check(
    judge,
    { "the same samples": matrixOf(gauge) },
    {
      "doubled values": matrixOf((second) => 2 * (second % 7)),
      zeros: matrixOf(() => 0),
      "a missing sample": matrixOf(except(gauge, 100, 100, none)),
      "a sample repeated at another time": new Map([["a", valuesOf(gauge).set(100_001, 2)]]),
      "a further series": new Map([...matrixOf(gauge), ["b", valuesOf(gauge)]]),
      "no series": new Map(),
    },
  );
});

describe("judgeAges", () => {
  const prompt: Series = (second) => second - 1;
  const stalled = (last: number): Series => except(prompt, 110, last, () => 99);
  const failover: Delay = { atMillis: 100_000, extraMillis: 20_000 };
  const next: Delay = { ...failover, atMillis: 125_000 };
  const judge = ([newest, ...delays]: readonly [Series, ...Delay[]]) => {
    const looks = [...valuesOf(newest)].map(([atMillis, second]) => {
      return { atMillis, newestMillis: second * 1_000 };
    });
    return judgeAges(looks, 15_000, delays);
  };
  check(
    judge,
    {
      "a prompt receiver": [prompt],
      "a stall within a trouble's limit": [stalled(120), failover],
      "a stall through two troubles in a row": [stalled(140), failover, next],
    },
    {
      "a stall beyond the limit of two troubles": [stalled(150), failover, next],
      "a receiver that is always behind": [(second) => second - 6],
      "a stall without a trouble": [stalled(110)],
      "a stall beyond a trouble's limit": [stalled(130), failover],
      "a stall before the trouble": [stalled(110), { ...failover, atMillis: 130_000 }],
      "a stall long after the trouble": [stalled(110), { ...failover, atMillis: 50_000 }],
      "a stall beyond a lasting delay": [
        stalled(110),
        { atMillis: 0, extraMillis: 1_000, lasts: true },
      ],
      "a time in which nobody looked": [except(prompt, 100, 110, none)],
    },
  );
});

describe("the rules", () => {
  const ruleOf = (name: string) => rulesOf(40).find((each) => each.name === name) ?? assert.fail();
  const terms = { stepMillis: 10_000, delayMillis: 25_000, lagMillis: 20_000, blindMillis: [] };
  const span = { beginMillis: 100_000, endMillis: 150_000 };
  const changed: Excuse = { ...span, metric: "requests_total", lower: 0.5, upper: 1.5 };
  const late: Excuse = { ...span, lower: 0, upper: 1, isLate: true };
  type Case = readonly [Series, ...Excuse[]];

  describe("judgeRate", () => {
    const steady: Series = () => 100;
    const off = (value?: number, last = 150): Series => except(steady, 100, last, () => value);
    const matrixOf = (series: Series): Matrix => new Map([["a", valuesOf(series)]]);
    const judge = ([received, ...excuses]: Case) => {
      const sides = [matrixOf(steady), matrixOf(received)] as const;
      return judgeRate(ruleOf("job:requests:rate"), sides, times, { ...terms, excuses });
    };
    check<Case>(
      judge,
      { "a rate within 5 %": [off(96)], "a dip at a change of its rule": [off(60), changed] },
      {
        "a doubled rate": [off(200, 100)],
        "a dip": [off(90, 100)],
        "a missing rate": [off(undefined, 100)],
        "a doubled rate at a change of its rule": [off(200), changed],
        "0 at a change of its rule": [off(0), changed],
        "a dip that outlasts the change": [off(60, 160), changed],
        "a dip at a change of another rule": [off(60), { ...changed, metric: "workers" }],
        "a spike while results are late": [off(120), late],
      },
    );
    // An incident begins as most pods become unreachable.
    const raw = matrixOf(
      then(
        steady,
        50,
        then(
          () => 20,
          250,
          () => 300,
        ),
      ),
    );
    const excuses = [
      { beginMillis: 50_000, endMillis: 260_000, lower: 0.1, upper: 1.1, isGap: true },
    ];
    check<readonly [value: number, isHindsight: boolean]>(
      ([value, isHindsight]) => {
        const results = matrixOf(
          except(
            then(steady, 50, () => 300),
            60,
            60,
            () => value,
          ),
        );
        return judgeRate(ruleOf("job:requests:rate"), [raw, results], times, {
          ...terms,
          excuses,
          isHindsight,
        });
      },
      { "a gap that is filled at its true rate": [300, true] },
      {
        "a gap that is filled twice": [600, true],
        "a gap that is filled before it ends": [300, false],
      },
    );
    // Pods are away from 100 s to 140 s, and a range has four windows.
    check<readonly [results: Series, share: number, isHindsight?: boolean]>(
      ([results, share, isHindsight = true]) => {
        const gap = { beginMillis: 100_000, endMillis: 140_000, share, hasIncident: false };
        const lengths = { scrapeMillis: 10_000, windowMillis: 10_000, rangeMillis: 40_000 };
        const sides = [matrixOf(steady), matrixOf(results)] as const;
        return judgeRate(ruleOf("job:requests:rate"), sides, times, {
          ...terms,
          excuses: excusesOfGap(gap, lengths),
          isHindsight,
        });
      },
      {
        "a window of all pods that counts twice in their gap": [off(127, 130), 1],
        "a window of half the pods that counts twice in their gap": [off(114, 130), 0.5],
      },
      {
        "two windows that count twice in a gap": [off(150, 100), 1],
        "a window of all pods that counts twice in a gap of half": [off(125, 100), 0.5],
        "a window that counts twice before there is a companion": [off(125, 100), 1, false],
        "a window that counts twice before a gap": [except(steady, 80, 80, () => 125), 1],
      },
    );
    // Only an earlier incident shows the rate that the pods have in the gap.
    const earlier = matrixOf(except(steady, 0, 20, () => 300));
    check<readonly [value: number, hasIncident: boolean]>(
      ([value, hasIncident]) => {
        const results = matrixOf(
          except(
            except(steady, 0, 20, () => 300),
            200,
            200,
            () => value,
          ),
        );
        const gap = { beginMillis: 190_000, endMillis: 260_000, lower: 0, upper: 1.1, isGap: true };
        return judgeRate(ruleOf("job:requests:rate"), [earlier, results], times, {
          ...terms,
          excuses: [{ ...gap, hasIncident }],
          isHindsight: true,
        });
      },
      { "a hidden incident at its true rate": [300, true] },
      { "a hidden incident that counts twice": [600, true], "an invented incident": [300, false] },
    );
  });

  describe("judgeAlert", () => {
    const firing = (first: number, last: number): Series => except(none, first, last, () => 1);
    const judge = ([received, ...excuses]: Case) => {
      const timesOf = (series: Series): Set<number> => new Set(valuesOf(series).keys());
      const sides = [timesOf(firing(100, 200)), timesOf(received)] as const;
      return judgeAlert(ruleOf("RequestsFail"), sides, times, { ...terms, excuses });
    };
    check<Case>(
      judge,
      {
        "an alert within the delay": [firing(120, 220)],
        "a late alert while results are late": [firing(160, 200), late],
      },
      {
        "an alert that never fires": [none],
        "a late alert": [firing(160, 200)],
        "a short false alarm": [except(firing(100, 200), 30, 30, () => 1)],
        "a late alert at a change of its rule": [firing(160, 200), changed],
      },
    );
    // The raw data have no rate from 130 s to 150 s. The alerts have a `for` of 20 s.
    const whole = firing(100, 270);
    const broken = (to: number) => except(firing(100, 270), 130, to, none);
    const blindMillis = [130_000, 140_000, 150_000];
    check<readonly [raw: Series, results: Series, name?: string]>(
      ([raw, results, name = "RequestsFailForLong"]) => {
        const sides = [new Set(valuesOf(raw).keys()), new Set(valuesOf(results).keys())] as const;
        return judgeAlert(ruleOf(name), sides, times, { ...terms, excuses: [], blindMillis });
      },
      { "an alert that goes on while the raw data have no rate": [broken(170), whole] },
      {
        "an alert that is still alone after its `for`": [broken(210), whole],
        "an alert that breaks off only on the results": [whole, broken(170)],
        "an alert without a rate that is alone then": [broken(170), whole, "BackupIsOldForLong"],
      },
    );
  });
});
