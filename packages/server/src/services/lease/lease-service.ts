/** `etcdserverpb.Lease`: keys that are deleted unless their lease is renewed. */
import {
  encodeLeaseGrantRequest,
  type LeaseGrantRequest,
  type LeaseGrantResponseInit,
  type LeaseTimeToLiveRequest,
  type LeaseTimeToLiveResponseInit,
  maxGrantedLeases,
  services,
} from "@quorate/api";
import type { RpcMethod } from "@quorate/grpc";
import { keyToBytes } from "@quorate/mvcc";
import { ReadBudget } from "@quorate/platform";
import {
  checkLeaseGrantRequest,
  leaseGrantCostBytes,
  minLeaseTtlSeconds,
  normalizeLeaseGrant,
} from "@quorate/state-machine";
import { propose, unary, whenLinearizable, type Reply } from "../calls.ts";
import { checkQuota } from "../maintenance/quota.ts";
import { keepAliveMethod } from "./lease-keep-alive.ts";
import { respondWithLeases } from "./lease-listing.ts";
import type { OpenStreams } from "../open-streams.ts";
import { headerOf, type ServiceContext } from "../service-context.ts";
import { ServiceError } from "../status.ts";

/** The methods of the service, and `quoratepb.Catalog/Grant`. */
export function leaseMethods(context: ServiceContext, streams: OpenStreams): readonly RpcMethod[] {
  const lease = services.lease;
  const { options } = context;
  const ttlMinSeconds = minLeaseTtlSeconds({
    electionTicks: Math.floor(options.electionTimeoutMillis / options.heartbeatMillis),
    heartbeatMillis: options.heartbeatMillis,
  });
  const grant = (request: LeaseGrantRequest, reply: Reply<LeaseGrantResponseInit>): void => {
    checkQuota(context, leaseGrantCostBytes);
    checkLeaseGrantRequest(request);
    const random = context.random.nextBigUint64();
    const message = normalizeLeaseGrant(request, { random, ttlMinSeconds });
    propose(context, {
      call: reply.call,
      identity: context.access.identityOf(reply.call),
      decoded: { kind: "lease-grant", message },
      bytes: encodeLeaseGrantRequest(message),
      onError: reply.fail,
      onResponse: (response) => reply.ok({ ...response, header: headerOf(context) }),
    });
  };
  return [
    unary(context, lease.leaseGrant, grant),
    unary(context, services.catalog.grant, ({ ttls }, reply) => {
      if (ttls.length > maxGrantedLeases) throw new ServiceError("request-too-large");
      const { call } = reply;
      const grants = ttls.map(
        (ttl) =>
          new Promise<LeaseGrantResponseInit>((ok, fail) =>
            grant({ ttl, id: 0n }, { call, ok, fail }),
          ),
      );
      void Promise.allSettled(grants).then((all) => {
        const ids = all.map((each) => (each.status === "fulfilled" ? (each.value.id ?? 0n) : 0n));
        if (all[0]?.status === "rejected" && !ids.some(Boolean)) reply.fail(all[0].reason);
        else reply.ok({ header: headerOf(context), lease: ids });
      });
    }),
    unary(context, lease.leaseRevoke, (request, reply, bytes) => {
      propose(context, {
        call: reply.call,
        identity: context.access.identityOf(reply.call),
        decoded: { kind: "lease-revoke", message: request },
        bytes,
        onError: reply.fail,
        onResponse: (response) => {
          reply.ok({ header: headerOf(context, response.header?.revision) });
        },
      });
    }),
    keepAliveMethod(context, streams),
    unary(context, lease.leaseTimeToLive, (request, reply) => {
      whenLinearizable(context, reply.fail, () => {
        timeToLive(context, request, reply).catch(reply.fail);
      });
    }),
    unary(context, lease.leaseLeases, (_request, reply) => respondWithLeases(context, reply)),
  ];
}

async function timeToLive(
  context: ServiceContext,
  { id, keys }: LeaseTimeToLiveRequest,
  reply: Reply<LeaseTimeToLiveResponseInit>,
): Promise<void> {
  const { leases } = context.member.state;
  const lease = leases.get(id);
  const remaining = lease === undefined ? -1 : await context.member.leases.remainingSeconds(id);
  if (remaining === undefined) {
    reply.fail(new ServiceError(context.member.leader === undefined ? "no-leader" : "timeout"));
    return;
  }
  const header = headerOf(context);
  if (lease === undefined || remaining < 0) {
    reply.ok({ header, id, ttl: -1 });
    return;
  }
  const attached = keys ? leases.keysOf(id) : [];
  context.access.checkKeys(reply.call, "read", attached);
  const budget = new ReadBudget(context.member.state.store.memory);
  const names = attached.map((key) => {
    budget.take(key.length);
    return keyToBytes(key);
  });
  reply.ok({ header, id, ttl: remaining, grantedTtl: lease.ttlSeconds, keys: names });
}
