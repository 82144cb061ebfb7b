/**
 * Parses a lease ID, a signed 64-bit number in hexadecimal; returns undefined if the text is not
 * one.
 */
export function parseLeaseId(text: string): bigint | undefined {
  const [, sign, digits] = /^(-?)([0-9a-f]{1,16})$/i.exec(text) ?? [];
  if (digits === undefined) return undefined;
  const id = BigInt(`0x${digits}`) * (sign === "-" ? -1n : 1n);
  return BigInt.asIntN(64, id) === id ? id : undefined;
}

/** A lease's ID as etcdctl prints it. */
export function leaseIdText(id: bigint): string {
  return id < 0n ? `-${(-id).toString(16).padStart(15, "0")}` : id.toString(16).padStart(16, "0");
}
