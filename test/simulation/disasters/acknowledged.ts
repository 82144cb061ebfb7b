import type { Server } from "./host-process.ts";

/** A write that a caller was told has succeeded. */
export interface Acknowledged {
  readonly key: string;
  readonly server: Server;
  readonly calledAtMillis: number;
  readonly atMillis: number;
  readonly clusterId: string;
  readonly revision: number;
}

/** Names the first of some writes. */
export function describeWrites([first, ...others]: readonly Acknowledged[]): string {
  const { key, server, atMillis, clusterId, revision } = first ?? {};
  return `"${key}", which ${server?.host.name} acknowledged at ${atMillis} in cluster ${clusterId} as revision ${revision}, and ${others.length} more`;
}
