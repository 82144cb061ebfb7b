/** `Maintenance.Snapshot`: a copy of everything, as a file that etcd's own tools restore. */
import { createHash } from "node:crypto";
import { join } from "node:path";
import { services } from "@quorate/api";
import type { RpcMethod, RpcStream } from "@quorate/grpc";
import { NodeFileSystem, type FileHandle } from "@quorate/platform";
import { chunksOf, StateReplacedError, writeEtcdDatabase } from "@quorate/snapshot";
import type { OpenStreams } from "../open-streams.ts";
import type { ServiceContext } from "../service-context.ts";
import { ServiceError, toStatus } from "../status.ts";

/** Snapshots at a time: each takes as much disk space as the database. */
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
          stream.fail(toStatus(error));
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
  const { member, logger, options, random, timers, fileSystem = new NodeFileSystem() } = context;
  const path = join(options.snapshotDirectory, `snapshot-${random.nextBigUint64()}.tmp`);
  const file = await fileSystem.open(path, "create");
  try {
    // Without a name it is gone as soon as this process is.
    await fileSystem.remove(path);
    logger.info("sending a snapshot", { peer: stream.peer });
    const sliceBytes = options.snapshotSliceBytes;
    const size = await writeEtcdDatabase(member, file, { timers, signal, sliceBytes });
    await sendFile(file, size, { stream, signal, version: member.state.clusterVersion ?? "" });
    logger.info("sent a snapshot", { peer: stream.peer, sizeBytes: size });
  } catch (error) {
    throw error instanceof StateReplacedError ? new ServiceError("timeout-applied-index") : error;
  } finally {
    await file.close();
  }
}

/** Sends the file, and then the checksum by which etcd's tools recognise a whole one. */
async function sendFile(
  file: FileHandle,
  size: number,
  to: { readonly stream: RpcStream; readonly signal: AbortSignal; readonly version: string },
): Promise<void> {
  const { encodeResponse } = services.maintenance.snapshot;
  const { stream, signal, version } = to;
  let wake = (): void => undefined;
  stream.onDrain(() => wake());
  signal.addEventListener("abort", () => wake());
  const hash = createHash("sha256");
  const send = async (blob: Uint8Array, remainingBytes: number): Promise<void> => {
    signal.throwIfAborted();
    if (stream.write([encodeResponse({ blob, remainingBytes, version })])) return;
    await new Promise<void>((resolve) => (wake = resolve));
  };
  let remainingBytes = size;
  for await (const blob of chunksOf(file, size)) {
    hash.update(blob);
    remainingBytes -= blob.length;
    await send(blob, remainingBytes);
  }
  await send(hash.digest(), 0);
}
