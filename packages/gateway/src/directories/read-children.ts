/**
 * Reads what is directly in a directory, without reading all that lies below it.
 *
 * The keys of a subdirectory lie between those of its siblings. A first pass reads pages of keys,
 * and jumps to the end of a subdirectory whenever a page ends inside one. A second pass reads the
 * ranges between these subdirectories at one revision, so changes during the first pass do no harm.
 */
import { services, toWireErrorCode, type KeyValue } from "@quorate/api";
import { checkHeap, heapPerKey } from "../json/response-limit.ts";
import { DirectoryError } from "./directory-error.ts";
import { rangeBelow, type KeyRange } from "./node.ts";
import type { StoreCalls } from "./store-calls.ts";

const { range } = services.kv;
const pageKeys = 256;
const maxAttempts = 10;
const slash = 0x2f;

/** Keys and values in their order, and the revision at which they were read. */
interface Children {
  readonly kvs: readonly KeyValue[];
  readonly revision: number;
}

/**
 * Reads a directory, its files and its subdirectories; also the content of small subdirectories.
 *
 * @throws {@link DirectoryError}
 * @remarks Reads at most 256 keys for each entry of the directory.
 */
export async function readChildren(calls: StoreCalls, path: string): Promise<Children> {
  const whole = rangeBelow(path);
  const first = await calls.call(range, { ...whole, limit: pageKeys });
  if (!first.more) return { kvs: first.kvs, revision: first.header?.revision ?? 0 };
  const ranges = await findRanges(calls, whole);
  for (let attempt = 1; ; attempt += 1) {
    try {
      return await readAtOneRevision(calls, ranges);
    } catch (error) {
      const code = error instanceof DirectoryError ? toWireErrorCode(error.reason) : undefined;
      if (code !== "compacted" || attempt === maxAttempts) throw error;
    }
  }
}

async function findRanges(calls: StoreCalls, whole: KeyRange): Promise<readonly KeyRange[]> {
  const ranges: KeyRange[] = [];
  let begin = whole.key;
  for (let key = begin; ;) {
    const { kvs, more } = await calls.call(range, {
      ...whole,
      key,
      limit: pageKeys,
      keysOnly: true,
    });
    const last = kvs.at(-1)?.key;
    if (!more || last === undefined) return [...ranges, { ...whole, key: begin }];
    const nameEnd = last.indexOf(slash, whole.key.length);
    if (nameEnd === -1) {
      key = Buffer.concat([last, Buffer.of(0)]);
    } else {
      const subdirectory = last.subarray(0, nameEnd);
      ranges.push({ key: begin, rangeEnd: Buffer.concat([subdirectory, Buffer.of(slash, 0)]) });
      key = begin = Buffer.concat([subdirectory, Buffer.of(slash + 1)]);
    }
  }
}

async function readAtOneRevision(
  calls: StoreCalls,
  ranges: readonly KeyRange[],
): Promise<Children> {
  const parts: KeyValue[][] = [];
  let revision = 0;
  let count = 0;
  let sizeBytes = 0;
  for (const each of ranges) {
    const { kvs, header } = await calls.call(range, { ...each, revision });
    revision ||= header?.revision ?? 0;
    parts.push(kvs);
    count += kvs.length;
    for (const { key, value } of kvs) sizeBytes += key.length + value.length;
    const refusal = checkHeap(sizeBytes, count * heapPerKey.directories);
    if (refusal !== undefined) throw DirectoryError.of(refusal);
  }
  return { kvs: parts.flat(), revision };
}
