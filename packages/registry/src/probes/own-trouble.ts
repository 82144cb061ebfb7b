/** Tells the failures of a service from those of the process that probes it. */
import { networkInterfaces } from "node:os";
import { codeOf, toFields } from "@quorate/platform";

/** A probe could not be made, which says nothing about its service. */
export class OwnTroubleError extends Error {
  override readonly name = "OwnTroubleError";
}

/** Error codes that say that this host has no descriptor, memory, process or local port left. */
const shortages = new Set<unknown>([
  "EMFILE",
  "ENFILE",
  "ENOMEM",
  "ENOBUFS",
  "EAI_MEMORY",
  "EAGAIN",
  "EADDRINUSE",
  "EADDRNOTAVAIL",
]);

/** Whether an error is caused by this process or this host, whatever the state of the service. */
export function isOwnTrouble(error: unknown): boolean {
  if (error instanceof AggregateError) return error.errors.some(isOwnTrouble);
  if (error instanceof OwnTroubleError) return true;
  const { address } = toFields(error);
  // Without IPv6, every such address gets this error: `localhost` would never fail.
  if (codeOf(error) === "EADDRNOTAVAIL" && typeof address === "string" && address.includes(":"))
    return hasIpv6({ isLoopback: address === "::1" });
  return shortages.has(codeOf(error));
}

function hasIpv6({ isLoopback }: { readonly isLoopback: boolean }): boolean {
  try {
    return Object.values(networkInterfaces())
      .flat()
      .some((each) => each?.family === "IPv6" && each.internal === isLoopback && !each.scopeid);
  } catch {
    // Listing the interfaces needs a descriptor too, so its failure is this host's trouble.
    return true;
  }
}
