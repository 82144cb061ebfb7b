import type { RpcMethod } from "@quorate/grpc";
import { guard } from "./auth/access-rules.ts";
import { authMethods } from "./auth/auth-service.ts";
import { catalogMethod } from "./catalog/catalog-service.ts";
import { clusterMethods } from "./cluster/cluster-service.ts";
import { historyMethod } from "./cluster/history-service.ts";
import { electionMethods } from "./concurrency/election-service.ts";
import { EmbeddedClient } from "./embedded/embedded-client.ts";
import { hashMethod } from "./maintenance/hash-service.ts";
import { healthMethods } from "./maintenance/health-service.ts";
import { kvMethods } from "./kv/kv-service.ts";
import { leaseMethods } from "./lease/lease-service.ts";
import { lockMethods } from "./concurrency/lock-service.ts";
import { maintenanceMethods } from "./maintenance/maintenance-service.ts";
import type { OpenStreams } from "./open-streams.ts";
import { watchQuota } from "./maintenance/quota.ts";
import type { ServiceContext } from "./service-context.ts";
import { reflectionMethods } from "./maintenance/reflection-service.ts";
import { snapshotMethod } from "./maintenance/snapshot-service.ts";
import { watchMethods } from "./watch/watch-service.ts";

/** All RPC methods that a member serves to clients. */
export function createMethods(context: ServiceContext, streams: OpenStreams): readonly RpcMethod[] {
  watchQuota(context);
  const methods = guard(context.access, [
    ...kvMethods(context),
    ...watchMethods(context, streams),
    catalogMethod(context, streams),
    ...leaseMethods(context, streams),
    ...clusterMethods(context),
    historyMethod(context),
    ...maintenanceMethods(context),
    snapshotMethod(context, streams),
    hashMethod(context),
    ...authMethods(context),
    ...healthMethods(context, streams),
  ]);
  // These need no guard: what they do is made of calls of the same user to the methods above.
  const client = new EmbeddedClient(methods, context.logger);
  const recipes = [...lockMethods(context, client), ...electionMethods(context, client, streams)];
  const all = [...methods, ...recipes];
  return [...all, ...reflectionMethods(streams, all)];
}
