// Two bytes make an operation, and decoding it makes a hundred. So the operations of a long
// transaction are counted in its bytes, and it is decoded only if there are not too many.
import { decodeTxnRequest, Reader, type TxnRequest } from "@quorate/api";
import { RequestError } from "./errors.ts";
import { maxTxnDepth } from "./request-check.ts";

/** A transaction may have this many times the operations of one list, at all levels together. */
const totalPerListed = 256;
/** Hot: requests up to this size are too short to be nested deeper than the decoder allows. */
const shortBytes = 192;

const compareTag = 10;
const successTag = 18;
const failureTag = 26;
const nestedTxnTag = 34;

/**
 * Decodes the transaction of a client. It still needs `checkTxnRequest`.
 *
 * @param maxTxnOps - Most compares, successes or failures of one level.
 * @throws {@link RequestError} `too-many-operations`, or DecodeError.
 * @remarks Linear in the bytes; allocates nothing before it refuses.
 */
export function decodeBoundedTxn(bytes: Uint8Array, maxTxnOps: number): TxnRequest {
  if (bytes.length > shortBytes) countLevel(new Reader(bytes), maxTxnOps, 1, 0);
  return decodeTxnRequest(bytes);
}

/** @returns The operations counted `before`, plus those of this level and all below it. */
function countLevel(reader: Reader, maxTxnOps: number, depth: number, before: number): number {
  if (depth > maxTxnDepth) throw tooMany(`more than ${maxTxnDepth} levels`);
  let total = before;
  let compares = 0;
  let successes = 0;
  let failures = 0;
  while (reader.offset < reader.end) {
    const tag = reader.tag();
    if (tag === successTag || tag === failureTag) {
      if (tag === successTag) successes += 1;
      else failures += 1;
      total = countOperation(reader, maxTxnOps, depth, total + 1);
    } else {
      reader.skip(tag);
      if (tag !== compareTag) continue;
      compares += 1;
      total += 1;
    }
    if (Math.max(compares, successes, failures) > maxTxnOps)
      throw tooMany(`more than ${maxTxnOps} operations in a list`);
    if (total > totalPerListed * maxTxnOps)
      throw tooMany(`more than ${totalPerListed * maxTxnOps} operations in all`);
  }
  return total;
}

function countOperation(reader: Reader, maxTxnOps: number, depth: number, before: number): number {
  let total = before;
  const outerEnd = reader.enter();
  while (reader.offset < reader.end) {
    const tag = reader.tag();
    if (tag === nestedTxnTag) {
      const operationEnd = reader.enter();
      total = countLevel(reader, maxTxnOps, depth + 1, total);
      reader.leave(operationEnd);
    } else {
      reader.skip(tag);
    }
  }
  reader.leave(outerEnd);
  return total;
}

function tooMany(excess: string): RequestError {
  return new RequestError("too-many-operations", `Cannot run txn: ${excess}`);
}
