/**
 * Estimates how many input series an instance can hold. The estimate rests on counts, not on the
 * size of the process, which swings with garbage and does not shrink when series end.
 */
import { getHeapStatistics } from "node:v8";
import type { CapacityStatus } from "@quorate/placement";
import { memoryLimitBytes } from "@quorate/platform";
import type { SeriesTable } from "./series/series-table.ts";

/** The limits of one process. */
export interface Room {
  readonly memoryBytes: number;
  /** The limit on V8's objects that last. */
  readonly heapBytes: number;
}

/** What an instance holds. */
export interface Held {
  readonly series: number;
  readonly outputs: number;
  /** The used share of the index's room for labels, from 0 to 1. */
  readonly indexFullness: number;
}

/** The program, and its requests and garbage under load. Measured by test/bench/aggregator. */
const baseBytes = 200 * 2 ** 20;
/** The part of that on V8's heap, without the space for new objects. */
const heapBaseBytes = 50 * 2 ** 20;
/** The peak cost of an input series, which lies outside of V8's heap. */
const inputBytes = 180;
/** The peak cost of an output series, which lies on V8's heap. */
const outputBytes = 2_000;

/** The series that stand in for an instance's own until it has as many: 12 labels each. */
const typical: Held = { series: 1_000, outputs: 20, indexFullness: (1_000 * 48) / 2 ** 30 };

/**
 * The limits of this process, as one of `workers` that share the container or machine.
 *
 * @param nodeFlags - Those that Node was started with, of which the last counts.
 */
export function roomOfProcess(workers: number = 1, nodeFlags: string = ""): Room {
  return {
    memoryBytes: memoryLimitBytes() / workers,
    heapBytes: heapBytesOf(nodeFlags),
  };
}

/**
 * The default of `--max-series` for one process: half of the typical series that fit. The other
 * half is for backlogs, pass-through series, and rules with more results than is typical.
 */
export function defaultMaxSeries(room: Room): number {
  return Math.ceil(capacityOf(Infinity, room).series / 2);
}

/**
 * V8 reports one limit for all objects. By default new objects have a small share of it, but their
 * space does not shrink with `--max-old-space-size`: Node 24 adds 192 MiB to a limit of 256 MiB.
 */
function heapBytesOf(nodeFlags: string): number {
  const given = [...nodeFlags.matchAll(/--max[-_]old[-_]space[-_]size="?(\d+)/g)].at(-1)?.[1];
  return Number(given) * 2 ** 20 || getHeapStatistics().heap_size_limit;
}

/** The lowest limit on input series, if further ones are like those that the instance holds. */
export function capacityOf(maxSeries: number, room: Room, held: Held = typical): CapacityStatus {
  const { series, outputs, indexFullness } = held.series < typical.series ? typical : held;
  const heapBytesPerSeries = (outputBytes * outputs) / series;
  const estimate = (limit: CapacityStatus["limit"], count: number): CapacityStatus => ({
    limit,
    series: Number(count.toPrecision(2)),
  });
  const estimates = [
    estimate("memory", spareOf(room.memoryBytes, baseBytes) / (inputBytes + heapBytesPerSeries)),
    estimate("heap", spareOf(room.heapBytes, heapBaseBytes) / heapBytesPerSeries),
    estimate("index", series / indexFullness),
  ];
  return estimates.reduce((lowest, each) => (each.series < lowest.series ? each : lowest), {
    limit: "max-series",
    series: maxSeries,
  });
}

/**
 * The bytes that are left for series. Few series bring little load, and so need less than the base.
 */
function spareOf(limitBytes: number, usedBytes: number): number {
  return Math.max(limitBytes - usedBytes, limitBytes / 20);
}

const sampledRows = 1_000;

/** Estimates how many series of a table have ended. They give way when it reaches its limit. */
export function countEnded({ index, states }: SeriesTable): number {
  const stride = Math.max(1, index.end / sampledRows);
  let ended = 0;
  for (let at = 0; at < index.end; at += stride) {
    const row = Math.floor(at);
    if (index.has(row) && states.hasEndedAt(row)) ended += stride;
  }
  return Math.round(ended);
}
