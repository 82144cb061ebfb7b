import { type BudgetVersion, prometheusMetric } from "@quorate/rules";
import { decodeLabels } from "@quorate/samples";
import { ByteCache } from "../aggregate/matching/byte-cache.ts";
import { viewOf } from "../series/interner.ts";
import { maxLabelBytes } from "../series/series-index.ts";
import { contentOf, fieldEnd, type SeriesRef, textOf } from "../series/series-ref.ts";
import type { Pool, PoolName } from "./pool.ts";

/** A version of a budget that is in force, or that only counts series until its cut-over. */
export interface ActiveBudget {
  readonly version: BudgetVersion;
  readonly isEnforced: boolean;
}

/** The pool of a series. */
export interface PoolMatch {
  readonly pool: Pool;
  readonly isEnforced: boolean;
}

/** The value of `per` that gives each tenant a pool. */
const tenantLabel = "__tenant__";
const maxValueLength = 200;

const key = new Int32Array(maxLabelBytes / 8 + 2);
const keyBytes = viewOf(key);

/**
 * Finds the pool of a series. Budgets are matched once for all series that agree in the labels they
 * read.
 */
export class PoolFinder {
  readonly #budgets: readonly ActiveBudget[];
  readonly #poolOf: (name: PoolName) => Pool;
  readonly #readNames: ReadonlySet<string>;
  /** 1 at the first byte of the encoded length of each name in `#readNames`. */
  readonly #readLengths = new Uint8Array(256).fill(1, 128);
  readonly #readsTenant: boolean;
  readonly #names = new ByteCache<boolean>();
  readonly #labels = new ByteCache<number>();
  readonly #tenants = new Map<string, number>();
  readonly #matches = new ByteCache<PoolMatch | "none">();

  constructor(budgets: readonly ActiveBudget[], poolOf: (name: PoolName) => Pool) {
    this.#budgets = budgets.toSorted(byPrecedence);
    this.#poolOf = poolOf;
    this.#readNames = new Set(
      budgets.flatMap(({ version: { selector, snapshot } }) => [
        ...selector.alternatives.flat().map(({ label }) => label),
        ...[snapshot.budget.per ?? []].flat(),
      ]),
    );
    for (const name of this.#readNames) this.#readLengths[Buffer.byteLength(name)] = 1;
    this.#readsTenant =
      this.#readNames.has(tenantLabel) ||
      budgets.some(({ version }) => version.snapshot.budget.tenant !== undefined);
  }

  /** An estimate of the memory that the caches use. */
  get sizeBytes(): number {
    return this.#names.sizeBytes + this.#labels.sizeBytes + this.#matches.sizeBytes;
  }

  // Hot: once for each sample of a series without a place.
  find(series: SeriesRef): PoolMatch | undefined {
    const { bytes, end, tenant } = series;
    if (this.#readsTenant && !this.#tenants.has(tenant))
      this.#tenants.set(tenant, this.#tenants.size);
    key[0] = this.#readsTenant ? (this.#tenants.get(tenant) ?? 0) : 0;
    let length = 1;
    for (let at = series.begin, place = 0, next; at < end; at = next, place++) {
      next = fieldEnd(bytes, at);
      if (!this.#isRead(bytes, at, next, place)) continue;
      key[length++] =
        this.#labels.get(bytes, at, next, place) ??
        this.#labels.add(bytes, at, next, this.#labels.size);
    }
    const match =
      this.#matches.get(keyBytes, 0, 4 * length) ??
      this.#matches.add(keyBytes, 0, 4 * length, this.#match(series) ?? "none");
    return match === "none" ? undefined : match;
  }

  #isRead(bytes: DataView, begin: number, end: number, place: number): boolean {
    const nameBegin = contentOf(bytes, begin);
    if (this.#readLengths[bytes.getUint8(nameBegin + 1)] === 0) return false;
    // The cache needs four bytes or more, so the tag after the label name is included.
    const nameEnd = fieldEnd(bytes, nameBegin) + 1;
    const known = this.#names.get(bytes, nameBegin, nameEnd, place);
    if (known !== undefined) return known;
    const name = decodeLabels(textOf(bytes, begin, end))[0]?.name ?? "";
    return this.#names.add(bytes, nameBegin, nameEnd, this.#readNames.has(name));
  }

  #match(series: SeriesRef): PoolMatch | undefined {
    const labels = decodeLabels(series.key());
    const metric = prometheusMetric(labels);
    const found = this.#budgets.find(
      ({ version: { selector, snapshot } }) =>
        (snapshot.budget.tenant ?? series.tenant) === series.tenant && selector.matches(metric),
    );
    if (found === undefined) return undefined;
    const { name: budget, budget: settings } = found.version.snapshot;
    const value =
      settings.per === tenantLabel
        ? series.tenant
        : (labels.find(({ name }) => name === settings.per)?.value ?? "");
    const pool = this.#poolOf({ budget, value: value.slice(0, maxValueLength) });
    return { pool, isEnforced: found.isEnforced };
  }
}

/**
 * Budgets in force come first, then those with more conditions, then those earlier in the alphabet.
 */
function byPrecedence(one: ActiveBudget, other: ActiveBudget): number {
  return (
    Number(other.isEnforced) - Number(one.isEnforced) ||
    conditionsOf(other.version) - conditionsOf(one.version) ||
    (one.version.snapshot.name < other.version.snapshot.name ? -1 : 1)
  );
}

/**
 * A tenant and each label matcher count as a condition. One that names its values counts a little
 * more.
 */
function conditionsOf({ selector, snapshot }: BudgetVersion): number {
  const counts = selector.alternatives.map((matchers) =>
    matchers.reduce((sum, each) => sum + (each.literals() === undefined ? 1_000 : 1_001), 0),
  );
  return Math.min(...counts) + (snapshot.budget.tenant === undefined ? 0 : 1_001);
}
