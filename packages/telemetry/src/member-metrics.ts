import { memberCatalogue } from "./catalogue/member-catalogue.ts";
import { extensiveRpcMetrics } from "./catalogue/rpc-metrics.ts";
import { EventLoopMonitor } from "./event-loop-monitor.ts";
import { EventLoopSampler } from "./event-loop-sampler.ts";
import type { MemberInstruments } from "./member-instruments.ts";
import { MetricRegistry } from "./metric-registry.ts";
import { collectProcessMetrics, countFileDescriptors } from "./process-metrics.ts";
import {
  createRpcMetricsObserver,
  type RpcMethodName,
  type RpcMetricsObserver,
} from "./rpc-metrics-observer.ts";

const eventLoopSampleMillis = 20;

/** Settings of {@link createMemberMetrics}. */
export interface MemberMetricsOptions {
  /** Methods whose series are exposed with 0 from the start. */
  readonly rpcMethods: readonly RpcMethodName[];
  /** Whether to expose call latency by method (`--metrics extensive`). @default false */
  readonly isExtensive?: boolean;
  /**
   * Whether to collect metrics of the process. Set it to false if several members share a process,
   * or if the process is simulated.
   *
   * @default true
   */
  readonly hasProcessMetrics?: boolean;
}

/** The metrics of one member. */
export interface MemberMetrics {
  readonly registry: MetricRegistry;
  readonly instruments: MemberInstruments;
  /** Pass it to the RPC server. */
  readonly rpcObserver: RpcMetricsObserver;
  /** Stops the measurements that need a timer. */
  close(): void;
}

/**
 * Makes all metrics of a member, each at 0.
 *
 * @example
 * ```ts
 * const { registry, instruments } = createMemberMetrics({ rpcMethods: [] });
 * instruments.etcd_disk_wal_fsync_duration_seconds.observe(0.0002);
 * instruments.etcd_network_peer_sent_bytes_total.with({ To: "8e9e05c52164694d" }).add(512);
 * registry.onCollect(() => instruments.etcd_server_has_leader.set(1));
 * ```
 */
export function createMemberMetrics(options: MemberMetricsOptions): MemberMetrics {
  const registry = new MetricRegistry();
  const instruments = registry.add(memberCatalogue);
  registry.countRefusedSeries(instruments.quorate_metric_series_refused_total);
  instruments.etcd_debugging_mvcc_compact_revision.set(-1);
  const handling = options.isExtensive === true ? registry.add(extensiveRpcMetrics) : undefined;
  const rpcObserver = createRpcMetricsObserver(registry, instruments, options.rpcMethods, handling);
  if (options.hasProcessMetrics === false) {
    return { registry, instruments, rpcObserver, close: () => undefined };
  }
  const sampler = new EventLoopSampler(eventLoopSampleMillis);
  collectProcessMetrics(registry, sampler);
  countFileDescriptors(registry, instruments);
  const monitor = new EventLoopMonitor(sampler, {
    delaySeconds: instruments.quorate_event_loop_delay_seconds,
    stallSeconds: (cause) => instruments.quorate_event_loop_stall_seconds.with({ cause }),
  });
  const close = (): void => {
    sampler.close();
    monitor.close();
  };
  return { registry, instruments, rpcObserver, close };
}
