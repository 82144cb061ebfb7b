/** Flips bits of logs and stores where checksums must find them (B6, B7). */
import type { SeededRandom, SimFileSystem } from "../../support/sim/index.ts";
import { crc32c } from "@quorate/wal";
import { readSegmentRecords } from "../checkers/durability-records.ts";

/**
 * Flips one bit of a record of the log that is no torn tail: a later record of its file says that
 * it was synced, or a later file follows.
 *
 * @param directory - Of the member.
 * @returns What was struck; undefined when nothing is there that others witness.
 */
export function flipLogBit(
  files: SimFileSystem,
  directory: string,
  random: SeededRandom,
): string | undefined {
  const names = files.names(`${directory}/wal`).filter((name) => name.endsWith(".wal"));
  if (names.length === 0) return undefined;
  const name = random.pick(names);
  const path = `${directory}/wal/${name}`;
  const records = readSegmentRecords(path, files.contents(path), undefined);
  const isLast = name === names.at(-1);
  const witnessed = records.filter(({ offset }, i) => {
    return !isLast || records.slice(i + 1).some(({ bytes }) => syncedBytes(bytes) > offset);
  });
  if (witnessed.length === 0) return undefined;
  const record = random.pick(witnessed);
  const position = record.offset + random.nextInt(record.bytes.length);
  files.flipBit(path, position, random.nextInt(8));
  return `${path}:${position}`;
}

/** What a record says that was durable when it was written: see `packages/wal/src/record.ts`. */
function syncedBytes(record: Uint8Array): number {
  return new DataView(record.buffer, record.byteOffset).getUint32(16, true);
}

/** A row in force: where its value is, and the transaction around it. */
interface RowPlace {
  readonly name: string;
  readonly valueAt: number;
  readonly valueBytes: number;
  readonly transactionAt: number;
  readonly transactionEnd: number;
}

/** The offsets of the two heads in the format of `packages/mvcc/src/backend/memory-file.ts`. */
const headOffsets = [512, 1024];
const transactionHeadBytes = 8;
const rowHeadBytes = 8;

/**
 * Flips one bit of one row of the store. The simulated database has checksums that LMDB's pages
 * have not, so they are made right again: what is left to find the damage are those of rows.
 *
 * @param directory - Of the member.
 * @returns What was struck; undefined when there is no row.
 */
export function flipRowBit(
  files: SimFileSystem,
  directory: string,
  random: SeededRandom,
): string | undefined {
  const path = `${directory}/snap/db`;
  const bytes = Buffer.from(files.contents(path));
  const rows = rowsInForce(bytes);
  if (rows.length === 0) return undefined;
  const { name, valueAt, valueBytes, transactionAt, transactionEnd } = random.pick(rows);
  const position = valueAt + random.nextInt(valueBytes);
  const bit = random.nextInt(8);
  const region = bytes.subarray(transactionAt + transactionHeadBytes, transactionEnd);
  const before = crc32c(region);
  bytes[position] = (bytes[position] ?? 0) ^ (1 << bit);
  files.flipBit(path, position, bit);
  const difference = before ^ crc32c(region);
  for (let each = 0; each < 32; each += 1) {
    if (((difference >>> each) & 1) === 0) continue;
    files.flipBit(path, transactionAt + 4 + (each >> 3), each & 7);
  }
  return `${name}:${position}`;
}

function rowsInForce(bytes: Buffer): readonly RowPlace[] {
  const rows = new Map<string, RowPlace>();
  const { begin, end } = headInForce(bytes);
  for (let at = begin; at < end;) {
    const transactionEnd = at + bytes.readUInt32LE(at);
    for (let rowAt = at + transactionHeadBytes; rowAt < transactionEnd;) {
      const valueAt = rowAt + rowHeadBytes + bytes.readUInt16LE(rowAt + 2);
      const valueBytes = bytes.readUInt32LE(rowAt + 4);
      const name = `${bytes[rowAt]} ${bytes.toString("hex", rowAt + rowHeadBytes, valueAt)}`;
      const isThere = bytes[rowAt + 1] === 0 && valueBytes > 0;
      rows.delete(name);
      if (isThere) {
        rows.set(name, { name, valueAt, valueBytes, transactionAt: at, transactionEnd });
      }
      rowAt = valueAt + valueBytes;
    }
    at = transactionEnd;
  }
  return [...rows.values()];
}

/** The newer of two heads; the file is whole. */
function headInForce(bytes: Buffer): { readonly begin: number; readonly end: number } {
  const heads = headOffsets.map((offset) => {
    const [sequence = 0, begin = 0, end = 0] = [0, 8, 16].map((at) => {
      return bytes.readDoubleLE(offset + at);
    });
    return { sequence, begin, end };
  });
  return heads.reduce((one, other) => (one.sequence > other.sequence ? one : other));
}
