import { routeOf } from "@quorate/rules";
import { hashLabels } from "@quorate/samples";
import { mix } from "../model/mix.ts";
import { contentOf, fieldEnd, isMetricName } from "../series/series-ref.ts";
import { Census, joinKey, noRoute, sampling, seriesLabel } from "./census.ts";
import { ScrapeTimes } from "./scrape-times.ts";
import type { Sketch } from "./sketch.ts";

/**
 * A sketch, cached by the 64-bit hash of the labels in its key, so that finding it needs no string.
 */
interface Entry {
  /** The half of the hash that is not the key in the cache. */
  readonly check: number;
  readonly key: string;
  readonly sketch: Sketch | undefined;
  /** How many series a cell has got, and the sketches of its labels by the hash of their names. */
  series: number;
  labels: Map<number, Sketch | undefined> | undefined;
  times: ScrapeTimes | undefined;
}

/**
 * The labels of a cell's first sampled series are not read, so that the many small cells stay
 * cheap.
 */
const unreadSeries = 4;
const cachedMax = 100_000;
const labelsMax = 64;
const smallInteger = 0x3fff_ffff;
const jobName = encodeName("job");

/** Adds series to a census, straight from the bytes of their labels. */
export class CensusTaker {
  readonly census: Census = new Census();
  readonly #countBy: string;
  readonly #groupName: Uint8Array;
  readonly #total = this.census.sketchOf("total", "");
  readonly #metrics = new Map<number, Entry>();
  readonly #groups = new Map<number, Entry>();
  readonly #jobs = new Map<number, Entry>();
  readonly #cells = new Map<number, Entry>();
  /** The hash of the label that was hashed last. */
  readonly #hash = new Int32Array(2);

  constructor(countBy: string) {
    this.#countBy = countBy;
    this.#groupName = encodeName(countBy);
  }

  /**
   * Counts the series whose encoded labels lie between `begin` and `end`.
   *
   * @param timesOf - Gives the timestamps of its samples.
   * @returns Whether the series is to be added again with its next sample.
   */
  // Hot: test/bench/aggregator.
  add(
    bytes: DataView,
    begin: number,
    end: number,
    hash: number,
    timesOf: () => readonly number[],
  ): boolean {
    let name = begin;
    while (name < end && !isMetricName(bytes, name)) name = fieldEnd(bytes, name);
    const metric = this.#entryOf("metrics", bytes, name < end ? name : -1);
    const job = findLabel(bytes, begin, end, jobName);
    const grouped = this.#countBy === "job" ? job : findLabel(bytes, begin, end, this.#groupName);
    const group = this.#entryOf("groups", bytes, grouped);
    const ofJob = this.#entryOf("jobs", bytes, job);
    ofJob.sketch?.add(hash);
    ofJob.times ??= new ScrapeTimes(this.census, joinKey("", ofJob.key));
    const isTimed = ofJob.times.add(hash, timesOf);
    this.#total?.add(hash);
    metric.sketch?.add(hash);
    group.sketch?.add(hash);
    if ((mix(hash ^ 0x2545_f491) & (sampling - 1)) !== 0 || name >= end) return isTimed;
    const cell = this.#cellOf(metric, bytes, job);
    if (cell.sketch === undefined) return isTimed;
    cell.sketch.add(hash);
    if (++cell.series <= unreadSeries) return isTimed;
    for (let label = begin; label < end; label = fieldEnd(bytes, label)) {
      const sketch = this.#labelOf(cell, bytes, label, label === name);
      sketch?.add(label === name ? hash : this.#hashOf(bytes, label));
      if (sketch !== undefined && isPath(bytes, label)) this.#addPath(cell, bytes, label);
    }
    cell.times ??= new ScrapeTimes(this.census, cell.key);
    return cell.times.add(hash, timesOf) || isTimed;
  }

  #addPath(cell: Entry, bytes: DataView, label: number): void {
    const found = routeOf(valueOf(bytes, label));
    const route = found === undefined || found.includes("\n") ? noRoute : found;
    const key = joinKey(route, joinKey(textOf(bytes, contentOf(bytes, label)), cell.key));
    this.census.sketchOf("routes", key)?.add(this.#hashOf(bytes, label));
  }

  /** The mixed hash of a label's name and value. The offset -1 stands for an absent label. */
  #hashOf(bytes: DataView, label: number): number {
    const hash = this.#hash;
    const end = label < 0 ? label : fieldEnd(bytes, label);
    // A label that is too short to hash has no value, and so counts as absent.
    if (end - label < 8) hash[0] = hash[1] = 0;
    else hashLabels(bytes, label, end, hash, 0);
    return mix(Math.imul(hash[0] ?? 0, 0x9e37_79b1) ^ (hash[1] ?? 0));
  }

  #entryOf(table: "metrics" | "groups" | "jobs", bytes: DataView, label: number): Entry {
    const cache =
      table === "metrics" ? this.#metrics : table === "jobs" ? this.#jobs : this.#groups;
    const slot = this.#hashOf(bytes, label) & smallInteger;
    const check = (this.#hash[0] ?? 0) & smallInteger;
    const known = cache.get(slot);
    if (known?.check === check) return known;
    const value = valueOf(bytes, label);
    const key = table === "groups" ? joinKey(this.#countBy, value) : value;
    const sketch = this.census.sketchOf(table, key);
    const entry = { check, key, sketch, series: 0, labels: undefined, times: undefined };
    if (sketch !== undefined && cache.size < cachedMax) cache.set(slot, entry);
    return entry;
  }

  #cellOf(metric: Entry, bytes: DataView, job: number): Entry {
    const slot = (this.#hashOf(bytes, job) ^ metric.check) & smallInteger;
    const check = (mix(metric.check) ^ (this.#hash[0] ?? 0)) & smallInteger;
    const known = this.#cells.get(slot);
    if (known?.check === check) return known;
    const key = joinKey(metric.key, valueOf(bytes, job));
    const sketch = this.census.sketchOf("cells", key);
    const entry = { check, key, sketch, series: 0, labels: undefined, times: undefined };
    if (sketch !== undefined && this.#cells.size < cachedMax) this.#cells.set(slot, entry);
    return entry;
  }

  #labelOf(cell: Entry, bytes: DataView, label: number, isName: boolean): Sketch | undefined {
    const field = contentOf(bytes, label);
    const end = fieldEnd(bytes, field);
    let slot = 0;
    for (let at = field; at < end; at++) slot = Math.imul(slot ^ bytes.getUint8(at), 0x0100_0193);
    slot &= smallInteger;
    const labels = (cell.labels ??= new Map());
    const known: Sketch | undefined = labels.get(slot);
    if (known !== undefined || labels.has(slot) || labels.size >= labelsMax) return known;
    const name = isName ? seriesLabel : textOf(bytes, field);
    const sketch = this.census.sketchOf("labels", joinKey(name, cell.key));
    if (sketch !== undefined) labels.set(slot, sketch);
    return sketch;
  }
}

/** A label name of fewer than 128 bytes, after its length. */
function encodeName(name: string): Uint8Array {
  return Uint8Array.from([Buffer.byteLength(name), ...Buffer.from(name)]);
}

/** The offset of the label with an encoded name; -1 if the series has none. */
function findLabel(bytes: DataView, begin: number, end: number, name: Uint8Array): number {
  const length = name[0];
  for (let label = begin; label < end; label = fieldEnd(bytes, label)) {
    const first = contentOf(bytes, label) + 1;
    if (bytes.getUint8(first) !== length) continue;
    let equal = 1;
    while (equal < name.length && bytes.getUint8(first + equal) === name[equal]) equal++;
    if (equal === name.length) return label;
  }
  return -1;
}

/** Whether a label's value begins with a slash. */
function isPath(bytes: DataView, label: number): boolean {
  const field = fieldEnd(bytes, contentOf(bytes, label));
  const end = fieldEnd(bytes, label);
  return field + 2 < end && bytes.getUint8(contentOf(bytes, field)) === 0x2f;
}

function valueOf(bytes: DataView, label: number): string {
  if (label < 0) return "";
  const field = fieldEnd(bytes, contentOf(bytes, label));
  return field < fieldEnd(bytes, label) ? textOf(bytes, field) : "";
}

/** The content of a protobuf field, as UTF-8. */
function textOf(bytes: DataView, field: number): string {
  const begin = contentOf(bytes, field);
  return Buffer.from(
    bytes.buffer,
    bytes.byteOffset + begin,
    fieldEnd(bytes, field) - begin,
  ).toString();
}
