const bits = new DataView(new ArrayBuffer(8));
bits.setBigUint64(0, 0x7ff0_0000_0000_0002n);

/**
 * The NaN by which Prometheus says that a series has ended. Numbers keep it in variables, calls and
 * typed arrays. Plain arrays do not: there it becomes any other NaN.
 */
export const staleMarker: number = bits.getFloat64(0);

/** Whether a value is {@link staleMarker} rather than a measured NaN. */
export function isStaleMarker(value: number): boolean {
  if (value === value) return false;
  bits.setFloat64(0, value);
  // The processor may have set the highest bit of the payload, which makes the NaN a quiet one.
  return bits.getUint32(4) === 2;
}
