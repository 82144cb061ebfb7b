/** `Maintenance.Snapshot`: a copy of everything, as a file that etcd's own tools restore. */
import { services, toWireError } from "@quorate/api";
import { type RpcMethod, type RpcStatus, type RpcStream, StatusCode } from "@quorate/grpc";
import { SnapshotEndedError } from "@quorate/mvcc";
import { onAbort } from "@quorate/platform";
import { type SendChunk, StateReplacedError, streamEtcdSnapshot } from "@quorate/snapshot";
import type { OpenStreams } from "../open-streams.ts";
import type { ServiceContext } from "../service-context.ts";
import { ServiceError, toStatus } from "../status.ts";

/** Snapshots at a time: each reads the whole database. */
const snapshotsMax = 2;

/** The method. */
export function snapshotMethod(context: ServiceContext, streams: OpenStreams): RpcMethod {
  const { path } = services.maintenance.snapshot;
  let running = 0;
  return {
    kind: "server-stream",
    path,
    handle: (_bytes, stream) => {
      try {
        streams.admit(stream, { isServedByLearner: true });
        if (running >= snapshotsMax) throw new ServiceError("too-many-requests");
        const { audit, access, member } = context;
        audit?.noteBackup(stream, access.identityOf(stream)?.user, member.memberId);
      } catch (error) {
        stream.fail(toStatus(error));
        return;
      }
      running += 1;
      const ended = new AbortController();
      streams.add(stream, () => ended.abort());
      sendSnapshot(context, stream, ended.signal)
        .then(() => stream.end())
        .catch((error: unknown) => {
          if (!ended.signal.aborted) {
            context.logger.warn("cannot send a snapshot", { error: String(error) });
          }
          stream.fail(statusOf(error));
        })
        .finally(() => {
          running -= 1;
          streams.delete(stream);
        });
    },
  };
}

async function sendSnapshot(
  context: ServiceContext,
  stream: RpcStream,
  signal: AbortSignal,
): Promise<void> {
  const { member, logger, options, timers } = context;
  const { snapshotSliceBytes: sliceBytes, snapshotPauseMillis: pauseMillis } = options;
  logger.info("sending a snapshot", { peer: stream.peer });
  const reading = { timers, signal, sliceBytes, pauseMillis };
  const sizeBytes = await streamEtcdSnapshot(member, reading, senderTo(stream));
  logger.info("sent a snapshot", { peer: stream.peer, sizeBytes });
}

/** Sends no faster than the client reads. */
function senderTo(stream: RpcStream): SendChunk {
  const { encodeResponse } = services.maintenance.snapshot;
  let wake = (): void => undefined;
  stream.onDrain(() => wake());
  return async ({ bytes, remainingBytes, storageVersion }, signal) => {
    const response = encodeResponse({ blob: bytes, remainingBytes, version: storageVersion });
    if (stream.write([response]) || signal.aborted) return;
    const stopWaiting = onAbort(signal, () => wake());
    await new Promise<void>((resolve) => (wake = resolve));
    stopWaiting();
  };
}

function statusOf(error: unknown): RpcStatus {
  if (error instanceof StateReplacedError) return toWireError("timeout-applied-index");
  if (!(error instanceof SnapshotEndedError)) return toStatus(error);
  return { code: StatusCode.ABORTED, message: error.message };
}
