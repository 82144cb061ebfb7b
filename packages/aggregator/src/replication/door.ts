/**
 * Refuses peers that are older than the previous release. No peer names its release, so it is
 * judged by the version of its log, which replicas tell each other. Routers tell none: those that
 * write parts as the previous release does are admitted.
 */
import { previousRelease, upgradeAdvice } from "@quorate/program";

/** The `logVersion` of the previous release. */
const previousLogVersion = 4;

/** Whether a replica with this version of the log is refused. The first ones told none. */
export function isTooOld(logVersion = 0): boolean {
  return logVersion < previousLogVersion;
}

/** Why a peer is refused, and what to do. @param peer - Such as "the leader". */
export function tooOld(peer: string): string {
  return `${peer} runs a release before ${previousRelease}: ${upgradeAdvice}`;
}
