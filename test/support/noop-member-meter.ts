import { noopCounter, noopGauge, noopHistogram } from "@quorate/platform";
import type { MemberMeter } from "@quorate/server";

const snapshots = { begin: () => undefined, end: () => undefined };

/** Instruments that keep nothing. */
export const noopMemberMeter: MemberMeter = {
  leaderChanges: noopCounter,
  leasesGranted: noopCounter,
  leasesRevoked: noopCounter,
  leasesRenewed: noopCounter,
  leasesExpired: noopCounter,
  leaseTtlSeconds: noopHistogram,
  proposalsFailed: noopCounter,
  proposalsShed: noopCounter,
  batchRequests: noopHistogram,
  readRounds: noopCounter,
  readRoundRequests: noopHistogram,
  readRoundSeconds: noopHistogram,
  readsFailed: noopCounter,
  slowReads: noopCounter,
  slowApplies: noopCounter,
  applyBatchEntries: noopHistogram,
  lateHeartbeats: noopCounter,
  promotions: noopCounter,
  countRefusedPromotion: () => undefined,
  applySeconds: noopHistogram,
  snapshotSend: snapshots,
  snapshotReceive: snapshots,
  snapshotApplyInProgress: noopGauge,
};
