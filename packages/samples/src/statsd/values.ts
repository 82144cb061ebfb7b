const decimalPattern = /^[-+]?(\d+(\.\d*)?|\.\d+)(e[-+]?\d+)?$/i;
const infinityPattern = /^[-+]?inf(inity)?$/i;

/**
 * The longest number, in characters, that `parseNumber` parses on its fast path. Up to this length,
 * a double holds both the digits and their power of ten exactly.
 */
const exactDigitsMax = 15;

/** Parses a decimal number, `NaN` or `Inf`. Returns undefined for any other text. */
// Hot: runs for every StatsD value.
export function parseNumber(bytes: Buffer, begin: number, end: number): number | undefined {
  if (begin === end || end - begin > exactDigitsMax) return parseAnyNumber(bytes, begin, end);
  let digits = 0;
  let divisor = 0;
  for (let at = begin; at < end; at++) {
    const byte = bytes[at] ?? 0;
    if (byte >= 0x30 && byte <= 0x39) {
      digits = digits * 10 + (byte - 0x30);
      divisor *= 10;
    } else if (byte === 0x2e && divisor === 0 && at > begin) divisor = 1;
    else return parseAnyNumber(bytes, begin, end);
  }
  return divisor === 0 ? digits : digits / divisor;
}

/**
 * Hashes a member of a StatsD set to a 53-bit number, with two multiplicative hashes and
 * MurmurHash3's finalizer. Checkpoints store these numbers, so the function must not change.
 */
export function hashMember(bytes: Uint8Array, begin: number, end: number): number {
  let low = 0x811c_9dc5;
  let high = 0x9e37_79b9;
  for (let at = begin; at < end; at++) {
    const byte = bytes[at] ?? 0;
    low = Math.imul(low ^ byte, 0xcc9e_2d51);
    low ^= low >>> 15;
    high = Math.imul(high ^ byte, 0x1b87_3593) + low;
    high ^= high >>> 13;
  }
  return (mix(high) >>> 11) * 2 ** 32 + (mix(low) >>> 0);
}

function parseAnyNumber(bytes: Buffer, begin: number, end: number): number | undefined {
  const text = bytes.toString("latin1", begin, end);
  if (decimalPattern.test(text)) return Number(text);
  if (infinityPattern.test(text)) return text.startsWith("-") ? -Infinity : Infinity;
  return text.toLowerCase() === "nan" ? NaN : undefined;
}

function mix(lane: number): number {
  const once = Math.imul(lane ^ (lane >>> 16), 0x85eb_ca6b);
  const twice = Math.imul(once ^ (once >>> 13), 0xc2b2_ae35);
  return twice ^ (twice >>> 16);
}
