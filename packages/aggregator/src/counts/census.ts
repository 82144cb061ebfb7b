/**
 * The sketches of the series of some period, in eight bounded tables:
 *
 * ```text
 * table     key                   counts
 * total                           all series
 * metrics   metric                its series
 * groups    label, value          the series with that value of --count-by
 * cells     metric, job           the sampled series of a metric in one job
 * labels    label, metric, job    the values of a label among a cell's sampled series
 * jobs      job                   its series
 * times     hash, metric, job     some timestamps of one series, modulo 2^32
 * routes    route, label, cell    the values of a label that have a route such as /users/:id
 * ```
 *
 * The encoded form is a list of records, so two of them in a row are the encoding of their union.
 */
import { Sketch } from "./sketch.ts";

/** Processes of different releases exchange these tables, so their order and precisions must stay. */
const tables = {
  total: { precision: 14, keysMax: 1 },
  metrics: { precision: 11, keysMax: 20_000 },
  groups: { precision: 12, keysMax: 2_000 },
  cells: { precision: 10, keysMax: 50_000 },
  labels: { precision: 10, keysMax: 30_000 },
  jobs: { precision: 8, keysMax: 20_000 },
  times: { precision: 13, keysMax: 50_000 },
  routes: { precision: 8, keysMax: 5_000 },
} as const;

export type Table = keyof typeof tables;

const tableNames: readonly Table[] = [
  "total",
  "metrics",
  "groups",
  "cells",
  "labels",
  "jobs",
  "times",
  "routes",
];
/** A record begins with its table's number, and the lengths of its key and of its sketch. */
const headBytes = 5;
const keyLengthMax = 400;

/** One series in this many is sampled, by its hash, so all processes choose the same ones. */
export const sampling = 16;

/** In the table `labels`, this name stands for the series whose labels were read. */
export const seriesLabel = "";

export class Census {
  readonly tables: Readonly<Record<Table, Map<string, Sketch>>> = {
    total: new Map(),
    metrics: new Map(),
    groups: new Map(),
    cells: new Map(),
    labels: new Map(),
    jobs: new Map(),
    times: new Map(),
    routes: new Map(),
  };

  /** Finds or creates a sketch; undefined if its table is full or its key is too long. */
  sketchOf(table: Table, key: string): Sketch | undefined {
    const sketches = this.tables[table];
    let sketch = sketches.get(key);
    if (sketch !== undefined) return sketch;
    if (sketches.size >= tables[table].keysMax || key.length > keyLengthMax) return undefined;
    sketches.set(key, (sketch = new Sketch(tables[table].precision)));
    return sketch;
  }

  /** Whether a table has no room for further keys. */
  isFull(table: Table): boolean {
    return this.tables[table].size >= tables[table].keysMax;
  }

  encode(): Buffer {
    let sizeBytes = 0;
    for (const table of tableNames)
      for (const [key, sketch] of this.tables[table])
        sizeBytes += headBytes + Buffer.byteLength(key) + sketch.encodedBytes;
    const bytes = Buffer.alloc(sizeBytes);
    let at = 0;
    for (const [number, table] of tableNames.entries()) {
      for (const [key, sketch] of this.tables[table]) {
        const keyBytes = bytes.write(key, at + headBytes);
        bytes.writeUInt8(number, at);
        bytes.writeUInt16LE(keyBytes, at + 1);
        bytes.writeUInt16LE(sketch.encodedBytes, at + 3);
        sketch.write(bytes, at + headBytes + keyBytes);
        at += headBytes + keyBytes + sketch.encodedBytes;
      }
    }
    return bytes;
  }

  /** Adds an encoded census, without the tables that only later releases know. @throws RangeError if it is cut off. */
  merge(encoded: Uint8Array): this {
    const bytes = Buffer.from(encoded.buffer, encoded.byteOffset, encoded.length);
    for (let at = 0; at < bytes.length;) {
      const table = tableNames[bytes.readUInt8(at)];
      const begin = at + headBytes + bytes.readUInt16LE(at + 1);
      const end = begin + bytes.readUInt16LE(at + 3);
      if (end > bytes.length) throw new RangeError("The sketches end within a record");
      if (table !== undefined)
        this.sketchOf(table, bytes.toString("utf8", at + headBytes, begin))?.merge(
          bytes,
          begin,
          end,
        );
      at = end;
    }
    return this;
  }
}

/** Joins two parts of a key. A line break in the first one, which is a name, becomes a blank. */
export function joinKey(name: string, rest: string): string {
  return `${name.replaceAll("\n", " ")}\n${rest}`;
}

export function splitKey(key: string): readonly [name: string, rest: string] {
  const at = key.indexOf("\n");
  return [key.slice(0, at), key.slice(at + 1)];
}
