/**
 * The alerting and recording rules that both Prometheus servers evaluate over the series of the
 * fleet.
 */

export interface Rule {
  readonly name: string;
  readonly kind: "alert" | "rate";
  readonly expr: string;
  readonly forSeconds: number;
  /** The longest range in the expression. */
  readonly rangeSeconds: number;
}

/**
 * @param offsetSeconds - An `offset` for each selector, for a Prometheus without
 *   `rule_query_offset`.
 */
export function rulesOf(rangeSeconds: number, offsetSeconds = 0): readonly Rule[] {
  const offset = offsetSeconds === 0 ? "" : ` offset ${offsetSeconds}s`;
  const rate = (selector: string, by = "job", ranges = 1): string =>
    `sum by (${by}) (rate(${selector}[${ranges * rangeSeconds}s]${offset}))`;
  const errors = (ranges: number): string =>
    `${rate('requests_total{code="500"}', "job", ranges)} / ${rate("requests_total", "job", ranges)}`;
  const rates = {
    "job:requests:rate": rate("requests_total"),
    "code:requests:rate": rate("requests_total", "job, code"),
    "job:orders_started:rate": rate("orders_started_total"),
    "job:orders_completed:rate": rate("orders_completed_total"),
    "le:classic_seconds:rate": rate("classic_seconds_bucket", "job, le"),
    "job:native_seconds:rate": `histogram_count(${rate("native_seconds")})`,
  };
  const conditions = {
    RequestsFail: `${errors(1)} > 0.1`,
    OrdersFail: `1 - ${rate("orders_completed_total")} / ${rate("orders_started_total")} > 0.12`,
    BudgetBurns: `${errors(1)} > 14.4 * 0.005 and ${errors(2)} > 14.4 * 0.005`,
    ClassicIsSlow: `histogram_quantile(0.9, ${rate("classic_seconds_bucket", "job, le")}) > 0.5`,
    NativeIsSlow: `histogram_quantile(0.9, ${rate("native_seconds")}) > 0.5`,
    BackupIsOld: `time() - ${offsetSeconds} - max by (job) (backup_timestamp_seconds${offset}) > ${rangeSeconds}`,
    WorkersAreAbsent: `absent(workers{job="shop"}${offset})`,
  };
  // This alert keeps the started orders raw, so a rule for the completed ones makes OrdersFail mix
  // both kinds.
  const podIsBusy = `${rate("orders_started_total", "instance")} > 1000`;
  const rule = (kind: Rule["kind"], name: string, expr: string, forSeconds = 0): Rule => {
    const ranges = [...expr.matchAll(/\[(\d+)s\]/g)].map(([, seconds]) => Number(seconds));
    return { name, kind, expr, forSeconds, rangeSeconds: Math.max(0, ...ranges) };
  };
  return [
    ...Object.entries(rates).map(([name, expr]) => rule("rate", name, expr)),
    ...Object.entries(conditions).flatMap(([name, expr]) => [
      rule("alert", name, expr),
      rule("alert", `${name}ForLong`, expr, rangeSeconds / 2),
    ]),
    rule("alert", "PodIsBusy", podIsBusy),
  ];
}

/**
 * The content of a Prometheus rule file. The series `evaluated` shows when the group was evaluated.
 */
export function ruleFileOf(rules: readonly Rule[]): string {
  const all = rules.map(({ name, kind, expr, forSeconds }) =>
    kind === "rate" ? { record: name, expr } : { alert: name, expr, for: `${forSeconds}s` },
  );
  const group = { name: "shop", rules: [...all, { record: "evaluated", expr: "vector(1)" }] };
  return JSON.stringify({ groups: [group] });
}
