/** The series, rules and expressions on which Prometheus judges the dry run. */

type Input = readonly [series: string, valueAt: (tick: number) => number];

const gauge = (speed: number) => (tick: number) => ((tick * speed * 7919 + speed) % 23) - 6.5;
/** Each grows evenly, so that it does not matter where `rate()` extrapolates. */
const counter = (speed: number) => (tick: number) => speed * (1000 + tick);

/** Pods have different numbers of series, so that no two ways to merge agree by chance. */
export const inputs: readonly Input[] = [
  ...["a", "b"].flatMap((job, jobIndex): Input[] => [
    [`teams{job="${job}",team="${job}"}`, () => jobIndex + 2],
    ...[0, 1, 2].flatMap((pod) => {
      const own = `job="${job}",pod="${pod}"`;
      const speed = 1 + pod + 3 * jobIndex;
      return [
        [`mem_limit{${own}}`, () => 20 + speed],
        ...["200", "500", "503"].slice(pod === jobIndex ? 1 : 0).flatMap((code, index): Input[] => [
          [`mem{code="${code}",${own}}`, gauge(speed + index * (pod + 2))],
          [`req_total{code="${code}",${own}}`, counter(speed + index * (pod + 2))],
        ]),
        ...["1", "2", "+Inf"].map((le, index): Input => {
          return [`lat_bucket{${own},le="${le}"}`, counter(speed + index ** 0.5 * (pod + 2))];
        }),
      ] satisfies Input[];
    }),
  ]),
  ...[0, 1, 2].map((pod): Input => [`pods{pod="${pod}"}`, () => pod + 1]),
  // It has restarted in the eighth minute.
  ['req_total{code="200",job="c",pod="0"}', (tick) => (tick < 30 ? 1000 + tick : tick - 29)],
  ['mem_free{job="a",pod="0"}', gauge(5)],
];

/** What Grafana can put in place of each. Its data source has a scrape interval of one minute. */
export const variables: Readonly<Record<string, readonly string[]>> = {
  $job: ["a", "a|b"],
  "[[job]]": ["b"],
  $pod: ["0", ".*"],
  $metric: ["mem", "mem_limit"],
  "${kind}": ["limit", "free"],
  $label: ["job", "pod"],
  $filter: ['job="a"', 'pod="1"'],
  $number: ["2"],
  $window: ["1m", "5m"],
  $__rate_interval: ["4m"],
  $__interval: ["1m"],
  $__range: ["5m"],
};

const lines = (text: string): readonly string[] => text.trim().split(/\s*\n\s*/);

/** Tried with all rules. */
export const expressions: readonly string[] = lines(`
  mem
  sum(mem)
  sum by (pod) (mem)
  sum without (pod) (mem)
  max by (job) (mem)
  avg(mem)
  avg by (job) (sum by (job, code) (mem))
  count(mem)
  count(count by (job) (mem))
  count(count by (pod) (mem))
  count_values("value", mem_limit)
  stddev(mem)
  quantile(0.5, mem)
  sum(mem) / count(mem)
  sum(mem) / scalar(sum(mem_limit))
  sum(timestamp(mem))
  sum(req_total)
  sum(rate(req_total[5m]))
  sum(rate(req_total[1m]))
  sum(resets(req_total[5m]))
  avg(rate(req_total[5m]))
  rate(sum(req_total)[5m:1m])
  deriv(sum(mem)[5m:1m])
  histogram_quantile(0.7, rate(lat_bucket[5m]))
  histogram_quantile(0.7, sum by (le) (rate(lat_bucket[5m])))
  histogram_quantile(0.7, sum by (le, pod) (rate(lat_bucket[5m])))
  avg(histogram_quantile(0.7, rate(lat_bucket[5m])))
  sum(rate(lat_bucket{le="1"}[5m])) / sum(rate(lat_bucket{le="+Inf"}[5m]))
  sum(mem or mem_limit)
  sum(mem_limit or mem_free)
  sum(mem) or vector(0)
  sum(mem_sum or mem_limit)
  sum by (job) (mem) or on (job) sum by (job) (rate(req_total[5m]))
  sum(mem_limit unless mem_free)
  sum(mem_limit unless on (job) mem_free)
  teams unless on (job) mem_sum
  pods unless on (pod) mem
  pods and on (pod) mem
  teams and on (job) mem > 10
  sum(mem / ignoring (code) group_left mem_limit)
  sum(mem / on (job, pod) group_left mem_limit)
  sum by (team) (mem * on (job) group_left (team) teams)
  sum(mem / on (job) group_left sum by (job) (mem))
  absent(mem)
  absent(mem{job="a"})
  absent(mem{pod="1"})
  absent(mem{pod=""})
  absent(mem_sum)
  absent(mem > 16)
  absent_over_time(mem[5m])
  sum by (host) (label_replace(mem, "host", "h$1", "pod", "(.*)"))
  sum by (host) (label_replace(mem, "host", "h$1", "job", "(.*)"))
  sum(label_replace(mem_limit, "job", "x$1", "job", "(.*)"))
  sum by (key) (label_join(mem, "key", "-", "job", "code"))
  topk(2, mem_limit)
  sum(topk(2, mem))
  topk(1, sum by (job) (mem_limit))
  bottomk by (job) (1, mem_limit)
  max_over_time(sum(mem)[5m:1m])
  max_over_time(sum(mem)[5m:15s])
  avg_over_time(sum(mem)[5m:])
  avg_over_time(sum(mem)[6m:90s])
  sum(max_over_time(mem[5m:1m]))
  max(max_over_time(mem[5m]))
  max(max_over_time(mem[250s]))
  max by (job, code) (max_over_time(mem[250s]))
  max_over_time(sum(mem offset 1m)[4m:1m] offset 30s)
  sum(count_over_time(mem[5m]))
  sum(mem offset 2m)
  sum(mem offset 30s)
  sum(mem @ end())
  sum({__name__=~"mem.*"})
  sum({__name__=~"mem|mem_limit"})
  sum({__name__=~"mem_.+", __name__!="mem_free"})
  sum by (__name__) ({__name__=~"mem.*"})
  count({__name__=~".+"})
  count by (__name__) ({job="a"})
  group by (__name__) ({job="a"})
  sum(rate({__name__=~"req_.*"}[5m]))
  sum(sum_over_time({__name__=~"mem_.*", pod!="0"}[5m]))
  sum(mem{pod!="1"})
  sum(mem{pod!~"1|2"})
  sum(mem{pod!=""})
  sum(mem{pod=""})
  sum(mem{pod=~".*"})
  sum(mem{code!~"5.."})
  mem_free{pod!="0"} > -100
  absent(mem_free{pod!="0"})
  teams unless on (job) mem_free{pod!~"0|1"}
  sum(mem{job=~"$job"})
  sum(mem{job="[[job]]"})
  sum(mem{pod=~"$pod"})
  sum(mem{pod!~"$pod"})
  absent(mem{pod=~"$pod"})
  sum(mem{$filter})
  sum by ($label) (mem)
  sum without ($label) (mem)
  sum($metric)
  sum({__name__="$metric"})
  sum({__name__=~"$metric"})
  absent($metric)
  sum(mem_\${kind})
  topk($number, sum by (job) (mem_limit))
  sum(mem > $number)
  sum(rate(req_total[$__rate_interval]))
  sum(rate(req_total[$__interval]))
  sum(rate(req_total[$window]))
  sum(increase(req_total[$__range]))
`);

const readings = lines(`
  X
  X{job="a"}
  X{pod!="0"}
  X offset 2m
  rate(X[5m])
  increase(X[6m])
  irate(X[5m])
  rate(X[1m])
  max_over_time(X[5m])
  avg_over_time(X[5m])
`);
const steps = lines(`
  _
  8 * _
  _ / -2
  1 / _
  _ + 1
  1 - _
  -_
  _ > 5
  _ > bool 5
  abs(_)
  _ * on (job) group_left (team) teams
  teams / on (job) group_right _
  _ * on (pod) group_left pods
  _ unless on (job) teams{job="a"}
  teams and on (job) _
  label_replace(_, "zone", "$1", "job", "(.*)")
  label_replace(_, "zone", "$1", "pod", "(.*)")
  label_replace(_, "code", "1", "", "")
  sum by (job, pod) (_)
  max without (pod) (_)
  count by (job) (_)
`);
const ends = lines(`
  _
  sum(_)
  sum by (job, zone) (_)
  sum without (pod) (_)
  sum without (job) (_)
  max by (job) (_)
  min(_)
  avg(_)
  count(_)
  group by (job) (_)
  absent(_)
  histogram_quantile(0.7, sum by (le) (label_join(_, "le", "", "code")))
  max_over_time(sum(_)[4m:1m])
`);

/** Each way to read a metric, with each step and each end. */
export function composed(name: string | undefined): readonly string[] {
  const around = (outer: readonly string[], inner: readonly string[]): readonly string[] =>
    outer.flatMap((text) => inner.map((part) => text.replace(/\b_\b/, () => part)));
  if (name === undefined) return [];
  return around(ends, around(steps, readings)).map((text) => text.replace("X", name));
}

/** A change of rules. */
export interface Case {
  readonly rules: string;
  /** The rules before. @default none */
  readonly stored?: string;
  /** The metric for which {@link composed} expressions are tried, too. */
  readonly composedOf?: string;
  /** Expressions that must not be named. */
  readonly stay: readonly string[];
}

const all = `match: '{__name__=~"mem.*|req_total|lat_bucket"}'`;
const rule = (text: string): string =>
  `rules: [{ name: r, ${text}${/interval:|outputs: \[\]/.test(text) ? "" : ", interval: 1m"} }]`;
const rollup = (name: string, first: string, last = ""): string => `
mappingRules: [{ name: drop, filter: "__name__:${name}", dropPolicy: drop_if_only_match }]
rollupRules:
  - name: m3
    filter: __name__:${name}
    targets:
      - pipeline: [${first}rollup: { newName: ${name}, excludeBy: [pod], aggregation: [Sum] }${last}]
        storagePolicies: [1m:2d]`;

export const cases: readonly Case[] = [
  {
    rules: rule(`${all}, without: [pod]`),
    composedOf: "mem",
    stay: lines(`
      sum without (pod) (mem)
      count(count by (job) (mem))
      avg by (job) (sum by (job, code) (mem))
      sum(mem) or vector(0)
      sum(mem_limit unless on (job) mem_free)
      sum by (team) (mem * on (job) group_left (team) teams)
      absent(mem{job="a"})
      sum by (host) (label_replace(mem, "host", "h$1", "job", "(.*)"))
      topk($number, sum by (job) (mem_limit))
      max_over_time(sum(mem)[5m:1m])
      sum by (__name__) ({__name__=~"mem.*"})
      sum(mem{code!~"5.."})
      sum(mem{pod=~".*"})
      sum(mem{job=~"$job"})
      sum(mem_\${kind})
      sum(rate({__name__=~"req_.*"}[5m]))
      histogram_quantile(0.7, sum by (le) (rate(lat_bucket[$__rate_interval])))
    `),
  },
  {
    rules: rule("match: req_total, by: [job, code]"),
    composedOf: "req_total",
    stay: ['sum(rate(req_total{code=~"5.."}[5m])) / sum(rate(req_total[5m]))', "avg(mem)"],
  },
  ...["outputs: [max]", "outputs: [min]", "outputs: [max], over: samples"].map((text) => {
    return {
      rules: rule(`match: mem, without: [pod], keepName: true, ${text}`),
      composedOf: "mem",
      stay: [],
    };
  }),
  ...[
    [`${all}, by: [job]`, "sum by (job) (rate(req_total[5m]))"],
    [`${all}, by: []`, "sum(mem)"],
    [`${all}, without: [other]`, "avg(mem)", "topk(2, mem_limit)", "avg(rate(req_total[5m]))"],
    [`${all}, without: [pod], interval: 30s`, "sum(rate(req_total[2m]))"],
    [`${all}, without: [pod], outputs: [avg], keepName: true`, "absent(mem)"],
    [`${all}, without: [pod], outputs: [count], keepName: true`, "absent(mem)"],
    [`${all}, without: [pod], labels: { job: all }`, "sum by (code) (mem)"],
    [`${all}, without: [pod], replicaLabel: pod`, "absent(mem)"],
    ["match: mem, without: [pod], maxSeries: 2", "sum(mem)"],
    [`match: 'mem{pod!="0"}', without: [pod]`, "sum by (job) (mem)"],
    [`match: 'mem{pod="1"}', outputs: []`, "absent(mem)", 'avg(mem{pod!="1"})'],
    ["match: mem, without: [pod], record: mem_sum", "avg(mem)"],
    ["match: mem, without: [pod], record: mem_sum, dropInputs: true", 'sum({__name__=~"mem.*"})'],
    ["match: req_total, by: [job], over: rate(5m), record: req_rate", "rate(req_total[1m])"],
  ].map(([text = "", ...stay]) => ({ rules: rule(text), stay })),
  ...[
    ["match: mem, without: [pod]", "match: mem, by: [job]", "sum by (job) (mem)"],
    ["match: mem, by: [job]", "match: mem, without: [pod]", "sum by (job) (mem)"],
    ["match: mem, without: [pod]", `match: 'mem{job="a"}', without: [pod]`, 'avg(mem{job="a"})'],
    ["match: mem, outputs: []", "match: mem, by: [job], record: mem_sum", "avg(mem_limit)"],
  ].map(([stored = "", text = "", ...stay]) => ({ stored: rule(stored), rules: rule(text), stay })),
  { rules: rollup("mem", ""), stay: ["sum by (job) (mem)"] },
  {
    rules: rollup("req_total", "transformation: Increase, ", ", transformation: Add"),
    stay: ["sum by (job) (rate(req_total[5m]))"],
  },
];
