import { AlarmRequestAlarmAction, AlarmType, encodeAlarmRequest } from "@quorate/api";
import type { Member } from "@quorate/member";
import { isQuotaExceeded } from "@quorate/state-machine";
import { propose } from "../calls.ts";
import type { ServiceContext } from "../service-context.ts";
import { ServiceError } from "../status.ts";

/** Members that have proposed the alarm: a burst of requests must not propose it again. */
const raising = new WeakSet<Member>();

/**
 * Refuses a request that would exceed the quota, and raises the alarm that stops all writes.
 *
 * @throws ServiceError `no-space`.
 */
export function checkQuota(context: ServiceContext, costBytes: number): void {
  if (!isExceeded(context, costBytes)) return;
  raiseAlarm(context);
  throw new ServiceError("no-space");
}

/**
 * Raises the alarm, too, when a request accepted by another member exceeds the quota of this one.
 * As in etcd, the request is still applied, because all members must apply the same and their
 * quotas may differ. Unlike in etcd, the client gets a success response for it.
 */
export function watchQuota(context: ServiceContext): void {
  context.member.state.onSpaceTaken((costBytes) => {
    if (isExceeded(context, costBytes)) raiseAlarm(context);
  });
}

function isExceeded({ member, options }: ServiceContext, costBytes: number): boolean {
  const quotaBytes = options.quotaBytes ?? Number.POSITIVE_INFINITY;
  const { sizeBytes } = member.state.store.backend;
  return isQuotaExceeded({ costBytes, sizeBytes, quotaBytes });
}

function raiseAlarm(context: ServiceContext): void {
  const { member, options, logger } = context;
  if (member.state.alarms.isRaised(AlarmType.NOSPACE) || raising.has(member)) return;
  raising.add(member);
  const { quotaBytes } = options;
  const { sizeBytes } = member.state.store.backend;
  logger.warn("database space exceeded", { sizeBytes, quotaBytes });
  const alarm = {
    action: AlarmRequestAlarmAction.ACTIVATE,
    memberId: member.memberId,
    alarm: AlarmType.NOSPACE,
  };
  propose(context, {
    decoded: { kind: "alarm", message: alarm },
    bytes: encodeAlarmRequest(alarm),
    // The next request that does not fit tries again.
    onError: () => raising.delete(member),
    onResponse: () => raising.delete(member),
  });
}
