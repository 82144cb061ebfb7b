import { InputError } from "./input-error.ts";

/**
 * The limits on the contents of one request. A limit on its size would not bound the work: a
 * message can take two bytes and a bucket one, and remote write 2.0, OTLP and StatsD can reuse a
 * label for many series.
 *
 * Typical requests are far smaller. Prometheus sends 2,000 samples at a time and vmagent 10,000.
 * OpenTelemetry's collector sends 8,192 points, which as histograms become about 150,000 series.
 */
export const inputLimits = {
  series: 250_000,
  samples: 2_000_000,
  "bytes of labels in one StatsD line": 4_194_304,
  "native histograms": 100_000,
  "buckets of native histograms": 4_000_000,
  "spans of native histograms": 1_000_000,
  "entries of metadata": 250_000,
  "bytes of metadata": 67_108_864,
  exemplars: 1_000_000,
  symbols: 1_000_000,
  "protobuf messages and numbers": 2_000_000,
  "values in one JSON list": 250_000,
  "bytes in one string": 4_194_304,
  "OTLP resources, scopes and metrics": 250_000,
  "bytes in the name and unit of a metric": 65_536,
  "JSON values": 2_000_000,
  "members in one JSON object": 10_000,
  "digits in one number": 1_000,
  "levels of nesting": 100,
  /** More labels than this would not fit into the 64 KiB that a series' labels may take. */
  "labels in one series": 10_000,
  /**
   * The limits `labels`, `labels that are not sorted` and `bytes of labels` apply to the sum over
   * all series of a request.
   */
  labels: 4_000_000,
  "labels that are not sorted": 150_000,
  "bytes of labels": 67_108_864,
} as const;

/** The name of a limit. Error messages use the same words. */
export type InputLimit = keyof typeof inputLimits;

/**
 * Counts the contents of one request, and rejects the request when it exceeds one of
 * {@link inputLimits}.
 */
export class InputBudget {
  readonly isLimited: boolean;
  readonly #what: string;
  readonly #spent = new Map<InputLimit, number>();

  /**
   * @param what - The name of the request's format, for error messages.
   * @param isLimited - False turns the limits off, for a request that was already acknowledged,
   *   perhaps under other limits.
   */
  constructor(what: string, isLimited: boolean) {
    this.#what = what;
    this.isLimited = isLimited;
  }

  max(limit: InputLimit): number {
    return this.isLimited ? inputLimits[limit] : Infinity;
  }

  /**
   * Adds `amount` to the request's count for a limit. Call it before processing the counted items.
   *
   * @throws {@link InputError} with status 413 if the count exceeds the limit.
   */
  spend(limit: InputLimit, amount = 1): void {
    const total = (this.#spent.get(limit) ?? 0) + amount;
    this.#spent.set(limit, total);
    this.check(limit, total);
  }

  /**
   * Checks a count that the caller keeps itself. @throws {@link InputError} 413 above the limit.
   */
  check(limit: InputLimit, count: number): void {
    if (count > this.max(limit)) this.reject(`more than ${inputLimits[limit]} ${limit}`);
  }

  /** Rejects the request as too large. @throws {@link InputError} with status 413, always. */
  reject(excess: string): never {
    const problem = `the request has ${excess}, expected smaller requests`;
    throw new InputError(this.#what, problem, { status: 413 });
  }
}

/**
 * A countdown for one limit of an {@link InputBudget}. It spares hot paths the budget's map lookup.
 */
export class Allowance {
  readonly #budget: InputBudget;
  readonly #limit: InputLimit;
  #left: number;

  constructor(budget: InputBudget, limit: InputLimit) {
    this.#budget = budget;
    this.#limit = limit;
    this.#left = budget.max(limit);
  }

  /**
   * Subtracts `amount` from what the limit still allows. Call it before processing the counted
   * items.
   *
   * @throws {@link InputError} with status 413 if the limit is exceeded.
   */
  spend(amount = 1): void {
    this.#left -= amount;
    if (this.#left < 0) this.#budget.check(this.#limit, Infinity);
  }
}

/**
 * The countdowns for series, samples, exemplars and labels. They protect the readers of formats in
 * which a few bytes can expand into many series.
 */
export class SeriesAllowance {
  readonly series: Allowance;
  readonly samples: Allowance;
  readonly exemplars: Allowance;
  readonly #labels: Allowance;
  readonly #labelBytes: Allowance;

  constructor(budget: InputBudget) {
    this.series = new Allowance(budget, "series");
    this.samples = new Allowance(budget, "samples");
    this.exemplars = new Allowance(budget, "exemplars");
    this.#labels = new Allowance(budget, "labels");
    this.#labelBytes = new Allowance(budget, "bytes of labels");
  }

  /**
   * Counts labels towards the request's limits.
   * @param bytes - The total size of their names and values.
   */
  spendLabels(count: number, bytes: number): void {
    this.#labels.spend(count);
    this.#labelBytes.spend(bytes);
  }
}
