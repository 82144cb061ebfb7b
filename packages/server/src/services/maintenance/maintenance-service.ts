/** `etcdserverpb.Maintenance`: what operators need. */
import {
  AlarmType,
  services,
  type MoveLeaderResponseInit,
  type StatusResponseInit,
} from "@quorate/api";
import type { RpcMethod } from "@quorate/grpc";
import { toMemberId, type MemberId } from "@quorate/raft";
import { propose, unary, type Reply } from "../calls.ts";
import { downgradeMethod } from "../cluster/downgrade.ts";
import { headerOf, type ServiceContext } from "../service-context.ts";
import { ServiceError } from "../status.ts";
import { defragmentMember } from "./defragment.ts";

/** The methods of the service. */
export function maintenanceMethods(context: ServiceContext): readonly RpcMethod[] {
  const { alarm, status, defragment, hashKv, moveLeader } = services.maintenance;
  const { member } = context;
  const { store } = member.state;
  return [
    unary(context, alarm, (request, reply, bytes) => {
      propose(context, {
        call: reply.call,
        identity: context.access.identityOf(reply.call),
        decoded: { kind: "alarm", message: request },
        bytes,
        onError: reply.fail,
        onResponse: (response) => reply.ok({ ...response, header: headerOf(context) }),
      });
    }),
    unary(context, status, (_request, reply) => reply.ok(statusOf(context)), {
      isServedByLearner: true,
      isDiagnostic: true,
    }),
    unary(context, defragment, (_request, reply) => {
      defragmentMember(context).then(() => reply.ok({}), reply.fail);
    }),
    unary(
      context,
      hashKv,
      (request, reply) => {
        store.hashKv(request.revision).then(({ hash, hashRevision, compactRevision, revision }) => {
          reply.ok({ header: headerOf(context, revision), hash, hashRevision, compactRevision });
        }, reply.fail);
      },
      { isDiagnostic: true },
    ),
    unary(context, moveLeader, (request, reply) => {
      if (!context.member.isLeader) throw new ServiceError("not-leader");
      if (request.targetId === 0n) throw new ServiceError("bad-leader-transferee");
      moveLeadership(context, toMemberId(request.targetId), reply);
    }),
    downgradeMethod(context),
  ];
}

function statusOf(context: ServiceContext): StatusResponseInit {
  const { member, options } = context;
  const { log, leader } = member.status();
  const { store, clusterVersion, isDowngrading, alarms } = member.state;
  const errors = alarms
    .list()
    .map(({ memberId, alarm }) => `memberID:${memberId} alarm:${alarmName(alarm)} `);
  if (leader === undefined) errors.unshift("etcdserver: no leader");
  return {
    header: headerOf(context),
    version: options.version,
    dbSize: store.backend.sizeBytes,
    dbSizeInUse: store.backend.sizeInUseBytes,
    dbSizeQuota: options.quotaBytes ?? -1,
    leader: leader ?? 0n,
    raftIndex: log.commitIndex,
    raftAppliedIndex: member.state.appliedIndex,
    raftTerm: member.term,
    isLearner: member.isLearner,
    storageVersion: clusterVersion ?? "",
    downgradeInfo: isDowngrading
      ? { enabled: true, targetVersion: clusterVersion }
      : { enabled: false },
    errors,
  };
}

/** The name of an alarm as etcd prints it. */
export function alarmName(alarm: number): string {
  const found = Object.entries(AlarmType).find(([, value]) => value === alarm);
  return found?.[0] ?? "UNKNOWN";
}

function moveLeadership(
  context: ServiceContext,
  target: MemberId,
  reply: Reply<MoveLeaderResponseInit>,
): void {
  const { member, timers, options } = context;
  if (member.leader === target) {
    reply.ok({});
    return;
  }
  if (member.transferLeadership(target).kind === "dropped") {
    throw new ServiceError("bad-leader-transferee");
  }
  const timer = timers.setTimer(2 * options.electionTimeoutMillis, () => {
    stop();
    reply.fail(new ServiceError("timeout-leader-transfer"));
  });
  const stop = member.onSoftState(({ leader }) => {
    if (leader !== target) return;
    timer.cancel();
    stop();
    reply.ok({});
  });
}
