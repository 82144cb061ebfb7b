import { readFileSync } from "node:fs";
import { toFields } from "@quorate/platform";

/** How many file descriptors clients may hold. The rest is for probes, files and the store. */
export interface DescriptorShares {
  readonly httpConnections: number;
  readonly dnsConnections: number;
  /** Each query to a recursor has a socket of its own. */
  readonly forwardedQueries: number;
}

const reserveMax = 4_096;

/** Keeps half of the descriptors from HTTP's clients, but at most 4,096; DNS gets 3/8 of those. */
export function shareDescriptors(limit: number = descriptorLimit()): DescriptorShares {
  const reserve = Math.min(Math.ceil(limit / 2), reserveMax);
  return {
    httpConnections: limit - reserve,
    dnsConnections: Math.ceil(reserve / 4),
    forwardedQueries: Math.ceil(reserve / 8),
  };
}

/** The soft limit, which Node raises to the hard one as it starts. Infinity if there is none. */
function descriptorLimit(): number {
  try {
    const limits = readFileSync("/proc/self/limits", "latin1");
    return Number(/^Max open files\s+(\d+)/m.exec(limits)?.[1] ?? Infinity);
  } catch {
    // The report is slow, but also knows the limit on macOS.
    const { userLimits } = toFields(process.report.getReport());
    const { soft } = toFields(toFields(userLimits)["open_files"]);
    return typeof soft === "number" ? soft : Infinity;
  }
}
