const bits = new DataView(new ArrayBuffer(8));
bits.setBigUint64(0, 0x7ff0_0000_0000_0002n);

/**
 * Prometheus' staleness marker: a special NaN that marks a series as stale. Its bit pattern
 * survives in variables, arguments and typed arrays, but a plain array turns it into an ordinary
 * NaN.
 */
export const staleMarker: number = bits.getFloat64(0);

/** Whether a value is the staleness marker, as opposed to an ordinary number or NaN. */
export function isStaleMarker(value: number): boolean {
  if (value === value) return false;
  bits.setFloat64(0, value);
  // Compare only the low 32 bits, because the processor may have set the NaN's "quiet" bit in the
  // high ones.
  return bits.getUint32(4) === 2;
}
