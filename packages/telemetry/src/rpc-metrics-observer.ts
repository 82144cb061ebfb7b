import { grpcCodes } from "./catalogue/rpc-metrics.ts";
import type { CounterSeries, HistogramSeries } from "./cells.ts";
import type { MemberInstruments, RpcHandlingInstruments } from "./member-instruments.ts";
import type { MetricRegistry } from "./metric-registry.ts";

/** A method as the metrics name it. */
export interface RpcMethodName {
  /** `/package.Service/Method`. */
  readonly path: string;
  readonly kind: "unary" | "server-stream" | "bidi-stream";
}

/** The request headers of a call. */
export interface CallHeaders {
  header(name: string): string | undefined;
}

/** Updates `grpc_server_*` and the client byte counters. It fits the observer of the RPC server. */
export interface RpcMetricsObserver {
  /** @param call - Its header `client-api-version` is counted. */
  callStarted(method: RpcMethodName, call?: CallHeaders): void;
  messageReceived(method: RpcMethodName, bytes: number): void;
  messageSent(method: RpcMethodName, bytes: number): void;
  /** @param code - The gRPC status code. Any outside `[0, 16]` counts as Unknown. */
  callEnded(method: RpcMethodName, code: number, durationMillis: number): void;
}

interface MethodSeries {
  readonly started: CounterSeries;
  readonly handled: readonly CounterSeries[];
  readonly received: CounterSeries;
  readonly sent: CounterSeries;
  readonly handling: HistogramSeries | undefined;
  /** Durations of successful and of failed calls, for methods that etcd measures separately. */
  readonly request: readonly [HistogramSeries, HistogramSeries] | undefined;
  /** Failures while sending and while receiving, for streams whose failures etcd counts. */
  readonly failures: readonly [CounterSeries, CounterSeries] | undefined;
}

/** The names of methods in `etcd_server_request_duration_seconds`. */
const requestTypes = {
  "/etcdserverpb.KV/Range": "Range",
  "/etcdserverpb.KV/Put": "Put",
  "/etcdserverpb.KV/DeleteRange": "DeleteRange",
  "/etcdserverpb.KV/Txn": "Txn",
  "/etcdserverpb.KV/Compact": "Compaction",
  "/etcdserverpb.Lease/LeaseGrant": "LeaseGrant",
  "/etcdserverpb.Lease/LeaseRevoke": "LeaseRevoke",
  "/etcdserverpb.Maintenance/Alarm": "Alarm",
} as const;

/** The names of methods in `etcd_network_server_stream_failures_total`. */
const failureApis = {
  "/etcdserverpb.Watch/Watch": "watch",
  "/etcdserverpb.Lease/LeaseKeepAlive": "lease-keepalive",
} as const;

/**
 * The most versions in `etcd_server_client_requests_total`, because clients can send any version.
 */
const maxClientVersions = 50;

const grpcTypes = {
  unary: "unary",
  "server-stream": "server_stream",
  "bidi-stream": "bidi_stream",
} as const;

const unknownCode = 2;
/** The client reads too slowly. */
const exhaustedCode = 8;
/** The client has sent an invalid message. */
const internalCode = 13;

/**
 * Creates the observer.
 *
 * @param registry - The registry of the instruments.
 * @param methods - Their series are exposed with 0 from the start, those of others from the first
 *   call.
 * @param handling - Measures latency by method. Undefined with `--metrics basic`.
 */
export function createRpcMetricsObserver(
  registry: MetricRegistry,
  instruments: MemberInstruments,
  methods: readonly RpcMethodName[],
  handling: RpcHandlingInstruments | undefined,
): RpcMetricsObserver {
  const cells = new Map<string, MethodSeries>();
  let lastPath = "";
  let lastSeries: MethodSeries | undefined;
  // Hot: four times for each call, mostly for the same method as before.
  const seriesOf = (method: RpcMethodName): MethodSeries => {
    const { path } = method;
    if (lastSeries === undefined || path !== lastPath) {
      lastSeries = cells.get(path) ?? makeSeries(method);
      lastPath = path;
    }
    return lastSeries;
  };
  const makeSeries = (method: RpcMethodName): MethodSeries => {
    const slash = method.path.lastIndexOf("/");
    const labels = {
      grpc_type: grpcTypes[method.kind],
      grpc_service: method.path.slice(1, slash),
      grpc_method: method.path.slice(slash + 1),
    };
    const made = {
      started: instruments.grpc_server_started_total.with(labels),
      handled: grpcCodes.map((grpc_code) =>
        instruments.grpc_server_handled_total.with({ ...labels, grpc_code }),
      ),
      received: instruments.grpc_server_msg_received_total.with(labels),
      sent: instruments.grpc_server_msg_sent_total.with(labels),
      handling: handling?.grpc_server_handling_seconds.with(labels),
      request: requestSeries(instruments, method.path),
      failures: failureSeries(instruments, method.path),
    };
    cells.set(method.path, made);
    return made;
  };
  // These are hundreds of series, which a member should not have to make before it can start.
  registry.onCollect(() => {
    for (const method of methods) seriesOf(method);
  });
  const receivedBytes = instruments.etcd_network_client_grpc_received_bytes_total;
  const sentBytes = instruments.etcd_network_client_grpc_sent_bytes_total;
  const countClient = createClientCounter(instruments);
  return {
    callStarted: (method, call) => {
      seriesOf(method).started.add();
      countClient(method.kind === "unary" ? "unary" : "stream", call?.header(clientVersionHeader));
    },
    messageReceived: (method, bytes) => {
      seriesOf(method).received.add();
      receivedBytes.add(bytes);
    },
    messageSent: (method, bytes) => {
      seriesOf(method).sent.add();
      sentBytes.add(bytes);
    },
    callEnded: (method, code, durationMillis) => {
      const each = seriesOf(method);
      (each.handled[code] ?? each.handled[unknownCode])?.add();
      each.handling?.observe(durationMillis / 1_000);
      each.request?.[code === 0 ? 0 : 1].observe(durationMillis / 1_000);
      if (code === exhaustedCode) each.failures?.[0].add();
      else if (code === internalCode) each.failures?.[1].add();
    },
  };
}

const clientVersionHeader = "client-api-version";

// Hot: finds the counter of a version by its name alone.
function createClientCounter({
  etcd_server_client_requests_total: requests,
}: MemberInstruments): (type: "unary" | "stream", version: string | undefined) => void {
  const cells = {
    unary: new Map<string, CounterSeries>(),
    stream: new Map<string, CounterSeries>(),
  };
  return (type, client_api_version = "unknown") => {
    const known = cells[type].get(client_api_version);
    const cell = known ?? requests.with({ type, client_api_version });
    cell.add();
    if (known === undefined && cells[type].size < maxClientVersions) {
      cells[type].set(client_api_version, cell);
    }
  };
}

function requestSeries(
  { etcd_server_request_duration_seconds: seconds }: MemberInstruments,
  path: string,
): MethodSeries["request"] {
  const type = isKeyOf(requestTypes, path) ? requestTypes[path] : undefined;
  if (type === undefined) return undefined;
  return [seconds.with({ type, success: "true" }), seconds.with({ type, success: "false" })];
}

function failureSeries(
  { etcd_network_server_stream_failures_total: failures }: MemberInstruments,
  path: string,
): MethodSeries["failures"] {
  const API = isKeyOf(failureApis, path) ? failureApis[path] : undefined;
  if (API === undefined) return undefined;
  return [failures.with({ Type: "send", API }), failures.with({ Type: "receive", API })];
}

function isKeyOf<T extends object>(table: T, key: PropertyKey): key is keyof T {
  return Object.hasOwn(table, key);
}
