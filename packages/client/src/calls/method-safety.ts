import { services } from "@quorate/api";

/** Whether a call may be repeated: a read may, a write must never run twice. */
export type MethodSafety = "read" | "write";

/**
 * What the transport needs to know about a method. The entries of `services` provide it. @internal
 */
export interface CallableMethod<Request, Response> {
  /** gRPC path such as `/etcdserverpb.KV/Range`. */
  readonly path: string;
  readonly encodeRequest: (message: Request) => Uint8Array;
  readonly decodeResponse: (bytes: Uint8Array) => Response;
}

/**
 * Methods that do not change the store. Authenticate creates a token, but an extra one is harmless.
 * Alarm counts as a write because two of its three actions are.
 */
const readPaths: ReadonlySet<string> = new Set([
  services.kv.range.path,
  services.lease.leaseTimeToLive.path,
  services.lease.leaseLeases.path,
  services.cluster.memberList.path,
  services.maintenance.status.path,
  services.maintenance.hash.path,
  services.maintenance.hashKv.path,
  services.history.get.path,
  services.auth.authStatus.path,
  services.auth.authenticate.path,
  services.auth.userGet.path,
  services.auth.userList.path,
  services.auth.roleGet.path,
  services.auth.roleList.path,
  services.election.leader.path,
  services.health.check.path,
  services.health.list.path,
]);

/** The safety of a method by its path. Unknown methods count as writes. */
export function safetyOf(path: string): MethodSafety {
  return readPaths.has(path) ? "read" : "write";
}
