import assert from "node:assert/strict";
import type { RpcMethod } from "@quorate/grpc";
import { noopLogger } from "@quorate/platform";
import { SimClock, SimTimers } from "../../../../test/support/sim/index.ts";
import type { Member } from "../../../member/src/member.ts";
import { Access, type AccessOptions } from "../../src/services/auth/access.ts";
import { createMethods } from "../../src/services/methods.ts";
import { OpenStreams } from "../../src/services/open-streams.ts";
import { createHeaderEncoder, type ServiceContext } from "../../src/services/service-context.ts";
import { SliceScheduler } from "../../src/services/slice-scheduler.ts";
import { RecordedStream } from "./recorded-stream.ts";
import { SimCluster } from "../../../member/test/support/sim-cluster.ts";

/** The services of one of three simulated members. */
export class ServiceSetting {
  readonly cluster: SimCluster;
  readonly member: Member;
  readonly context: ServiceContext;
  readonly streams: OpenStreams;
  readonly methods: readonly RpcMethod[];

  constructor(
    cluster: SimCluster,
    member: Member,
    {
      slices,
      quotaBytes,
      access,
    }: {
      readonly slices?: SliceScheduler;
      readonly quotaBytes?: number;
      readonly access?: AccessOptions;
    } = {},
  ) {
    this.cluster = cluster;
    this.member = member;
    const { scheduler, random } = cluster;
    const clock = new SimClock(scheduler);
    const timers = new SimTimers(scheduler);
    this.context = {
      member,
      clock,
      timers,
      random,
      logger: noopLogger,
      headers: createHeaderEncoder(member),
      access: new Access(member, { clock, random }, access),
      slices: slices ?? new SliceScheduler(clock, timers),
      options: {
        requestBytesMax: 1_572_864,
        transactionOperationsMax: 128,
        quotaBytes,
        heartbeatMillis: 100,
        electionTimeoutMillis: 1_000,
        watchProgressMillis: 60_000,
        watchBufferBytes: 1024 * 1024,
        version: "3.7.1",
      },
    };
    this.streams = new OpenStreams(this.context);
    this.methods = createMethods(this.context, this.streams);
  }

  /** Starts the members; the services are those of the leader. */
  static async start(): Promise<ServiceSetting> {
    const cluster = await SimCluster.started();
    return new ServiceSetting(cluster, cluster.roles().leader);
  }

  /** Calls a method that has one request. */
  call(
    { path }: { readonly path: string },
    request: Uint8Array,
    headers: Readonly<Record<string, string>> = {},
    commonName?: string,
  ): RecordedStream {
    const stream = new RecordedStream(headers, commonName);
    const method = this.methods.find((each) => each.path === path);
    assert.ok(method?.kind === "unary" || method?.kind === "server-stream", path);
    method.handle(request, stream);
    return stream;
  }

  /** Opens a stream in both directions. */
  open(
    { path }: { readonly path: string },
    headers: Readonly<Record<string, string>> = {},
    commonName?: string,
  ): RecordedStream {
    const stream = new RecordedStream(headers, commonName);
    const method = this.methods.find((each) => each.path === path);
    assert.ok(method?.kind === "bidi-stream", path);
    method.handle(stream);
    return stream;
  }
}
