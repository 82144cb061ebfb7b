import { memberQuarantined, wireErrors } from "@quorate/api";
import type { RpcStatus, RpcStream } from "@quorate/grpc";
import type { Timer } from "@quorate/platform";
import { checkCall, type CallRules } from "./calls.ts";
import type { ServiceContext } from "./service-context.ts";
import { toStatus } from "./status.ts";

/**
 * For how many election timeouts a lost leader still counts as known. Members of etcd notice a dead
 * leader after one to two; here they know at once, because its connections break.
 */
const leaderLossElections = 2;
/**
 * The number of further election timeouts without a leader after which streams are ended, as in
 * etcd.
 */
const leaderlessElections = 3;

/**
 * Streams that stay open until somebody ends them. The server ends them when it closes or is
 * quarantined. It also
 * ends those with the header `hasleader` when the cluster has lost its leader: their watches cannot
 * receive anything, and the client may try another member.
 */
export class OpenStreams {
  readonly #context: ServiceContext;
  /** Each with a callback that releases its resources. */
  readonly #streams = new Map<RpcStream, () => void>();
  /** The streams that have watches. */
  readonly #watches = new Set<RpcStream>();
  #timer: Timer | undefined;
  /** Whether there is a leader, or was one until a short while ago. A start counts as its loss. */
  #isLeaderKnown = true;

  constructor(context: ServiceContext) {
    this.#context = context;
    if (context.member.leader === undefined) this.#timer = this.#waitForLeader();
    context.member.onQuarantine(() => this.#endAll(memberQuarantined));
    context.member.onSoftState(({ leader }) => {
      if (leader === undefined) {
        // Failed elections report this again; the time counts from the loss of the leader.
        this.#timer ??= this.#waitForLeader();
        return;
      }
      this.#timer?.cancel();
      this.#timer = undefined;
      this.#isLeaderKnown = true;
    });
  }

  /**
   * Refuses streams that this member cannot serve. For a while after the leader was lost, streams
   * that require one are still accepted: the client may just have lost its connection to the old
   * leader, and `etcdctl watch` exits if the next member answers that there is no leader.
   *
   * @throws ServiceError
   */
  admit(stream: RpcStream, { isServedByLearner = false }: CallRules = {}): void {
    checkCall(this.#context, stream, isServedByLearner, this.#isLeaderKnown);
  }

  /**
   * Works like {@link OpenStreams.admit}, but ends a refused stream with its status and returns
   * false.
   */
  admitOrFail(stream: RpcStream, rules?: CallRules): boolean {
    try {
      this.admit(stream, rules);
      return true;
    } catch (error) {
      stream.fail(toStatus(error));
      return false;
    }
  }

  /**
   * Adds a stream. It stays until its client cancels it, the server ends it or it is deleted.
   *
   * @param onEnd - Called once if the client cancels the stream or the server ends it.
   */
  add(stream: RpcStream, onEnd: () => void = () => undefined): void {
    this.#streams.set(stream, onEnd);
    stream.onCancel(() => {
      if (this.#streams.delete(stream)) onEnd();
    });
  }

  /** Adds a stream with watches; see {@link OpenStreams.add}. */
  addWatch(stream: RpcStream, onEnd: () => void): void {
    this.#watches.add(stream);
    this.add(stream, () => {
      this.#watches.delete(stream);
      onEnd();
    });
  }

  /** Bytes buffered for all clients that watch. */
  get watchBufferedBytes(): number {
    let bytes = 0;
    for (const { bufferedBytes } of this.#watches) bytes += bufferedBytes;
    return bytes;
  }

  /** Bytes buffered for the slowest client that watches. O(streams with watches). */
  get maxWatchBufferedBytes(): number {
    let most = 0;
    for (const { bufferedBytes } of this.#watches) most = Math.max(most, bufferedBytes);
    return most;
  }

  /** Removes a stream that has ended. */
  delete(stream: RpcStream): void {
    this.#streams.delete(stream);
    this.#watches.delete(stream);
  }

  /** Ends all streams because the server stops. */
  close(): void {
    this.#timer?.cancel();
    this.#endAll(wireErrors.stopped);
  }

  #endAll(status: RpcStatus): void {
    for (const stream of this.#streams.keys()) this.#end(stream, status);
  }

  #waitForLeader(): Timer {
    const { timers, options } = this.#context;
    return timers.setTimer(leaderLossElections * options.electionTimeoutMillis, () => {
      this.#isLeaderKnown = false;
      const leftMillis = leaderlessElections * options.electionTimeoutMillis;
      this.#timer = timers.setTimer(leftMillis, () => this.#endLeaderless());
    });
  }

  #endLeaderless(): void {
    for (const stream of this.#streams.keys()) {
      if (stream.header("hasleader") === "true") this.#end(stream, wireErrors["no-leader"]);
    }
  }

  #end(stream: RpcStream, status: RpcStatus): void {
    const onEnd = this.#streams.get(stream);
    this.#streams.delete(stream);
    onEnd?.();
    stream.fail(status);
  }
}
