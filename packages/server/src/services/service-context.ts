import type { RefusedProgram, ResponseHeaderInit } from "@quorate/api";
import type { RpcCall } from "@quorate/grpc";
import type { Generation, Member, MemberProposal } from "@quorate/member";
import type { Runtime } from "@quorate/platform";
import type { Access } from "./auth/access.ts";
import { HeaderEncoder } from "./header.ts";
import type { ServiceMeter } from "./service-meter.ts";
import type { SliceScheduler } from "./slice-scheduler.ts";

/** Settings of the services. */
export interface ServiceOptions {
  /** Largest request that enters the log, in bytes. */
  readonly requestBytesMax: number;
  readonly transactionOperationsMax: number;
  /** The quota; undefined if there is no limit. */
  readonly quotaBytes: number | undefined;
  readonly heartbeatMillis: number;
  readonly electionTimeoutMillis: number;
  readonly watchProgressMillis: number;
  /** Bytes buffered for a slow client before its watchers are paused. */
  readonly watchBufferBytes: number;
  /** Bytes of a snapshot that are read in one turn of the event loop. @default 256 KiB */
  readonly snapshotSliceBytes?: number;
  /** Pause between two slices of a snapshot. @default until the next turn */
  readonly snapshotPauseMillis?: number;
  /** The version reported to clients, such as `3.7.1`. */
  readonly version: string;
}

/** What every service needs. */
export interface ServiceContext extends Runtime {
  readonly member: Member;
  readonly options: ServiceOptions;
  readonly headers: HeaderEncoder;
  readonly access: Access;
  /** @default nothing is measured */
  readonly meter?: ServiceMeter;
  /** Learns the caller of each request for the log. @default there is no audit log */
  readonly audit?:
    | {
        noteCaller(proposal: MemberProposal, call: RpcCall): void;
        noteBackup(call: RpcCall, user: string | undefined, memberId: bigint): void;
      }
    | undefined;
  /** Learns of the programs that say that the store refuses them. @default nobody does */
  readonly refusedClients?: { addProgram(peer: string, program: RefusedProgram): void };
  /**
   * The recovery or restore that produced these data. @default none: the cluster was bootstrapped
   */
  readonly generation?: () => Generation;
  /** Runs long work of all calls in slices. */
  readonly slices: SliceScheduler;
}

/** The header of a response: this member, its term, and the current revision or the given one. */
export function headerOf(
  { member }: ServiceContext,
  revision: number = member.state.store.currentRevision,
): ResponseHeaderInit {
  const { clusterId, memberId, term } = member;
  return { clusterId, memberId, revision, raftTerm: term };
}

/** Makes the header encoder of a member. */
export function createHeaderEncoder(member: Member): HeaderEncoder {
  return new HeaderEncoder({ clusterId: member.clusterId, memberId: member.memberId });
}
