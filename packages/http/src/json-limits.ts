/** Limits of a JSON text besides its size. A few bytes can make an object of a hundred. */
export interface JsonLimits {
  /** Objects and arrays within each other. */
  readonly maxDepth: number;
  /** Array elements and object members, in the whole text. */
  readonly maxValues: number;
  /** Members of one object. Large objects are far slower to parse than arrays. @default any */
  readonly maxMembers?: number;
  /** Digits of one number. @default any */
  readonly maxDigits?: number;
}

/**
 * Checks a JSON text before it is parsed, in one pass that builds nothing. It does not check the
 * syntax.
 *
 * @returns The limit that is exceeded, such as `more than 64 levels of nesting`.
 */
export function jsonLimitProblem(bytes: Uint8Array, limits: JsonLimits): string | undefined {
  const { maxDepth, maxValues, maxMembers = Infinity, maxDigits = Infinity } = limits;
  /** The number of members of each open object, by its depth. */
  const members = [0];
  let depth = 0;
  let values = 0;
  let digits = 0;
  for (let at = 0; at < bytes.length; at++) {
    const byte = bytes[at] ?? 0;
    switch (byte) {
      case 0x22: // "
        for (at++; at < bytes.length && bytes[at] !== 0x22; at++) if (bytes[at] === 0x5c) at++;
        continue;
      case 0x5d: // ]
      case 0x7d: // }
        if (depth > 0) depth--;
        continue;
      case 0x3a: {
        // :
        const count = (members[depth] ?? 0) + 1;
        if (count > maxMembers) return `more than ${maxMembers} members in one JSON object`;
        members[depth] = count;
        continue;
      }
      case 0x5b: // [
      case 0x7b: // {
        if (++depth > maxDepth) return `more than ${maxDepth} levels of nesting`;
        members[depth] = 0;
        break;
      case 0x2c: // ,
        break;
      default:
        if (byte >= 0x30 && byte <= 0x39 && ++digits > maxDigits) {
          return `more than ${maxDigits} digits in one number`;
        }
        continue;
    }
    digits = 0;
    if (++values > maxValues) return `more than ${maxValues} JSON values`;
  }
  return undefined;
}
