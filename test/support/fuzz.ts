/**
 * The budget of all fuzzers, and how a failure is repeated.
 *
 *     QUORATE_FUZZ_SECONDS=600 npm test -- fuzz      each fuzzer for ten minutes
 *     QUORATE_FUZZ_SEED=123 npm test -- wal.fuzz     the same inputs again
 *
 * All that reads bytes of somebody else has one (S11).
 */
import { randomInt } from "node:crypto";
import { test } from "node:test";
import * as fc from "fast-check";

/** How long each fuzzer runs where time bounds it; undefined where a number of runs does. */
const seconds = numberIn("QUORATE_FUZZ_SECONDS");
/** Where inputs begin: of the environment, or drawn for this process. */
export const seed: number = numberIn("QUORATE_FUZZ_SEED") ?? randomInt(2 ** 31);

// Before all else: a file that is killed since it hangs says what it hung on.
console.log(`QUORATE_FUZZ_SEED=${seed}`);

/** Inputs and how many of them a usual run tries. */
export interface Fuzz<Input> {
  readonly inputs: fc.Arbitrary<Input>;
  /**
   * Tried without QUORATE_FUZZ_SECONDS. Choose it so that the fuzzer takes a few seconds at most.
   */
  readonly runs: number;
}

/** A test that tries inputs until its budget is spent; a failure is shrunk and names its seed. */
export function fuzz<Input>(
  title: string,
  { inputs, runs }: Fuzz<Input>,
  check: (input: Input) => void | Promise<void>,
): void {
  test(title, async (context) => {
    let tried = 0;
    const property = fc.property(inputs, async (input) => {
      tried++;
      await check(input);
    });
    const time =
      seconds === undefined
        ? { numRuns: runs }
        : { numRuns: 2 ** 31 - 1, plugins: [fc.interruptAfterTimeLimit(seconds * 1_000)] };
    try {
      await fc.assert(property, { ...time, seed });
    } catch (cause) {
      throw new Error(`Failed; repeat it by QUORATE_FUZZ_SEED=${seed}: ${String(cause)}`, {
        cause,
      });
    }
    context.diagnostic(`${tried} inputs from seed ${seed}`);
  });
}

/** Bytes, short ones and small numbers mostly: these are lengths, counts and tags. */
export function fuzzBytes(lengthMax = 200): fc.Arbitrary<Uint8Array> {
  const byte = fc.oneof(fc.nat(255), fc.nat(40), fc.constantFrom(0, 1, 0x7f, 0x80, 0xff));
  return fc.array(byte, { maxLength: lengthMax }).map((bytes) => Uint8Array.from(bytes));
}

/** One damage to a file or message. */
export type Damage =
  | { readonly kind: "flip"; readonly at: number; readonly bit: number }
  | { readonly kind: "set"; readonly at: number; readonly bytes: Uint8Array }
  | { readonly kind: "cut"; readonly at: number }
  | { readonly kind: "insert"; readonly at: number; readonly bytes: Uint8Array }
  | { readonly kind: "repeat"; readonly at: number; readonly length: number }
  | { readonly kind: "zero"; readonly at: number; readonly length: number };

const place = fc.nat(2 ** 30);
const lie = fc.oneof(
  fuzzBytes(12),
  // Lengths and indexes that lie: huge, negative, all ones.
  fc.constantFrom([255, 255, 255, 255], [0, 0, 0, 128], [255, 255, 255, 127], [0, 0, 0, 64]),
  fc.constantFrom([255, 255, 255, 255, 255, 255, 255, 255], [0, 0, 0, 0, 0, 0, 0, 0]),
);

/** Damages; positions are taken modulo what there is. */
export const fuzzDamage: fc.Arbitrary<Damage> = fc.oneof(
  fc.record({ kind: fc.constant("flip" as const), at: place, bit: fc.nat(7) }),
  fc.record({ kind: fc.constant("set" as const), at: place, bytes: lie.map(toBytes) }),
  fc.record({ kind: fc.constant("cut" as const), at: place }),
  fc.record({ kind: fc.constant("insert" as const), at: place, bytes: lie.map(toBytes) }),
  fc.record({ kind: fc.constant("repeat" as const), at: place, length: fc.nat(600) }),
  fc.record({ kind: fc.constant("zero" as const), at: place, length: fc.nat(5_000) }),
);

/** The bytes with a damage; the input is left as it is. */
export function damage(bytes: Uint8Array, { kind, ...how }: Damage): Buffer {
  const source = Buffer.from(bytes);
  const at = how.at % Math.max(1, source.length);
  const before = source.subarray(0, at);
  const after = source.subarray(at);
  if (kind === "cut") return before;
  const given = "bytes" in how ? Buffer.from(how.bytes) : Buffer.alloc(0);
  const length = "length" in how ? how.length : 0;
  if (kind === "insert") return Buffer.concat([before, given, after]);
  if (kind === "repeat") return Buffer.concat([before, after.subarray(0, length), after]);
  if (kind === "zero") after.fill(0, 0, Math.min(length, after.length));
  if (kind === "set") given.copy(after);
  if (kind === "flip" && "bit" in how) source[at] = (source[at] ?? 0) ^ (1 << how.bit);
  return source;
}

function numberIn(variable: string): number | undefined {
  const text = process.env[variable];
  if (text === undefined) return undefined;
  if (/^\d{1,10}$/.test(text) && Number(text) < 2 ** 31) return Number(text);
  throw new Error(`Cannot use ${variable}="${text}": it is a number below 2^31`);
}

function toBytes(values: Uint8Array | readonly number[]): Uint8Array {
  return Uint8Array.from(values);
}
