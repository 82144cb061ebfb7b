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

/**
 * Processes of different releases exchange these tables, so their order and precisions must stay.
 */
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
/** The number of records that are handled before the event loop gets a turn. */
export const recordsPerPiece = 1_000;

/** One series in this many is sampled, by its hash, so all processes choose the same ones. */
export const sampling = 16;

/** In the table `labels`, this name stands for the series whose labels were read. */
export const seriesLabel = "";

/** In the table `routes`, this route stands for the paths that have none. */
export const noRoute = "";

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

  /** Encodes the census in pieces. Sketches may grow between two pieces. */
  *pieces(): Generator<Buffer> {
    for (const [number, table] of tableNames.entries()) {
      let piece: (readonly [key: string, sketch: Sketch])[] = [];
      for (const entry of this.tables[table]) {
        if (piece.push(entry) < recordsPerPiece) continue;
        yield encodeRecords(number, piece);
        piece = [];
      }
      if (piece.length > 0) yield encodeRecords(number, piece);
    }
  }

  /** Encodes the census in steps. */
  *encode(): Generator<undefined, Buffer> {
    const pieces: Buffer[] = [];
    for (const piece of this.pieces()) {
      pieces.push(piece);
      yield;
    }
    return Buffer.concat(pieces);
  }

  /**
   * Adds encoded censuses in steps, without the tables that only later releases know.
   *
   * @throws RangeError if one is cut off.
   */
  *merge(all: Iterable<Uint8Array>): Generator<undefined, this> {
    let records = 0;
    for (const encoded of all) {
      const bytes = Buffer.from(encoded.buffer, encoded.byteOffset, encoded.length);
      for (let at = 0; at < bytes.length;) {
        if (++records % recordsPerPiece === 0) yield;
        at = this.#mergeRecord(bytes, at);
      }
    }
    return this;
  }

  /** @returns The end of the record. */
  #mergeRecord(bytes: Buffer, at: number): number {
    const table = tableNames[bytes.readUInt8(at)];
    const begin = at + headBytes + bytes.readUInt16LE(at + 1);
    const end = begin + bytes.readUInt16LE(at + 3);
    if (end > bytes.length) throw new RangeError("The sketches end within a record");
    const sketch = table && this.sketchOf(table, bytes.toString("utf8", at + headBytes, begin));
    sketch?.merge(bytes, begin, end);
    return end;
  }
}

function encodeRecords(table: number, records: readonly (readonly [string, Sketch])[]): Buffer {
  let sizeBytes = 0;
  for (const [key, sketch] of records)
    sizeBytes += headBytes + Buffer.byteLength(key) + sketch.encodedBytes;
  const bytes = Buffer.alloc(sizeBytes);
  let at = 0;
  for (const [key, sketch] of records) {
    const keyBytes = bytes.write(key, at + headBytes);
    bytes.writeUInt8(table, at);
    bytes.writeUInt16LE(keyBytes, at + 1);
    bytes.writeUInt16LE(sketch.encodedBytes, at + 3);
    sketch.write(bytes, at + headBytes + keyBytes);
    at += headBytes + keyBytes + sketch.encodedBytes;
  }
  return bytes;
}

/** Joins two parts of a key. A line break in the first one, which is a name, becomes a blank. */
export function joinKey(name: string, rest: string): string {
  return `${name.replaceAll("\n", " ")}\n${rest}`;
}

export function splitKey(key: string): readonly [name: string, rest: string] {
  const at = key.indexOf("\n");
  return [key.slice(0, at), key.slice(at + 1)];
}
