import { InvalidOptionsError } from "./errors.ts";
import type { RpcObserver } from "./rpc-server.ts";

/**
 * Settings of an RPC server, for both transports. Options that etcd has as flags have the names of
 * the flags.
 */
export interface GrpcServerOptions {
  /**
   * Largest request message. Checked against its length prefix before any of it is stored, and
   * again during decompression. etcd uses `--max-request-bytes` + 512 KiB here.
   *
   * @default 2097152
   */
  readonly maxRequestBytes: number;
  /** Maximum number of open calls on one connection, in `[1, 2^32-1]`. @default 4294967295 */
  readonly maxConcurrentStreams: number;
  /**
   * Minimum interval between a client's pings. Clients that ping more often are disconnected; 0
   * allows all. @default 5000
   */
  readonly minPingIntervalMillis: number;
  /**
   * How long a connection may be silent before the server pings its client; 0 disables it. @default
   * 7200000
   */
  readonly keepaliveTimeMillis: number;
  /**
   * The same, independent of the configured keep-alive: some dead connections cannot be detected in
   * any other way (DESIGN.md, "Silent connections are probed"). The smaller value of the two
   * counts.
   *
   * @default 60000
   */
  readonly quietProbeMillis: number;
  /**
   * How long a client may take to respond to a ping before its connection is closed. @default 20000
   */
  readonly keepaliveTimeoutMillis: number;
  /**
   * How long a client may take to acknowledge settings, and to complete a header block that it has
   * started. `GrpcJsServer` ignores this option.
   *
   * @default 10000
   */
  readonly answerTimeoutMillis: number;
  /** From this many unsent bytes on, `write` of a stream returns false. @default 262144 */
  readonly writeBufferBytes: number;
  /** Largest header list of a request as HTTP/2 counts it. @default 16384 */
  readonly maxHeaderBytes: number;
}

/** The defaults of {@link GrpcServerOptions}. Options that etcd has too have etcd's defaults. */
const defaultGrpcServerOptions: GrpcServerOptions = {
  maxRequestBytes: 1_572_864 + 524_288,
  maxConcurrentStreams: 2 ** 32 - 1,
  minPingIntervalMillis: 5_000,
  keepaliveTimeMillis: 7_200_000,
  quietProbeMillis: 60_000,
  keepaliveTimeoutMillis: 20_000,
  answerTimeoutMillis: 10_000,
  writeBufferBytes: 262_144,
  maxHeaderBytes: 16_384,
};

/** What an RPC server needs from its owner. */
export interface GrpcServerDependencies {
  /** A handler or listener threw. Its call was ended with INTERNAL. */
  onHandlerError(path: string, error: unknown): void;
  readonly observer?: RpcObserver;
  /**
   * Called with the time that data from sockets have waited to be handled. `GrpcJsServer` cannot
   * measure it.
   */
  readonly onDelay?: (millis: number) => void;
}

/**
 * Fills in defaults and checks the options of a server.
 *
 * @throws {@link InvalidOptionsError} listing each option that is out of range.
 */
export function resolveOptions(options: Partial<GrpcServerOptions>): GrpcServerOptions {
  const resolved = { ...defaultGrpcServerOptions, ...options };
  const problems: string[] = [];
  const expect = (name: keyof GrpcServerOptions, least: number, most: number): void => {
    const value = resolved[name];
    if (!Number.isSafeInteger(value) || value < least || value > most) {
      problems.push(`${name} is ${value}, expected an integer in [${least}, ${most}]`);
    }
  };
  expect("maxRequestBytes", 1, 2 ** 31 - 1);
  expect("maxConcurrentStreams", 1, 2 ** 32 - 1);
  expect("minPingIntervalMillis", 0, 2 ** 31 - 1);
  expect("keepaliveTimeMillis", 0, Number.MAX_SAFE_INTEGER);
  expect("quietProbeMillis", 1, 2 ** 31 - 1);
  expect("keepaliveTimeoutMillis", 1, 2 ** 31 - 1);
  expect("answerTimeoutMillis", 1, 2 ** 31 - 1);
  expect("writeBufferBytes", 1, 2 ** 31 - 1);
  expect("maxHeaderBytes", 1_024, 2 ** 24);
  if (problems.length > 0) throw new InvalidOptionsError(problems);
  return resolved;
}
