/** A member that runs in the test's own process. */
import assert from "node:assert/strict";
import { mkdtemp, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { noopLogger } from "@quorate/platform";
import { loadOptions, startServer } from "@quorate/server";
import { freePorts } from "./free-port.ts";

/** A member that {@link startMemberInProcess} has started. */
export interface MemberInProcess extends AsyncDisposable {
  readonly endpoint: string;
  /** Only {@link MemberInProcess.endpoint}, as clients take it. */
  readonly endpoints: readonly string[];
  /** A directory for files of the test; it is removed with the member. */
  readonly directory: string;
}

/**
 * Starts a member on free ports, and waits until it serves clients.
 *
 * @param environment - Such as `member add` prints. Its peer URL, if any, is listened on.
 */
export async function startMemberInProcess(
  flags: readonly string[] = [],
  environment: Readonly<Record<string, string>> = {},
): Promise<MemberInProcess> {
  const [port, peerPort] = await freePorts(2);
  const endpoint = `127.0.0.1:${port}`;
  const peerUrl = environment["ETCD_INITIAL_ADVERTISE_PEER_URLS"] ?? `http://127.0.0.1:${peerPort}`;
  const directory = await mkdtemp(join(tmpdir(), "quorate-member-"));
  const loaded = await loadOptions(
    [
      `--data-dir=${join(directory, "data")}`,
      `--listen-client-urls=http://${endpoint}`,
      `--advertise-client-urls=http://${endpoint}`,
      `--listen-peer-urls=${peerUrl}`,
      ...flags,
    ],
    { ...environment, ETCD_INITIAL_ADVERTISE_PEER_URLS: peerUrl },
  );
  assert.ok(loaded.kind === "run", JSON.stringify(loaded));
  const server = await startServer(loaded.options, noopLogger, {
    onFatal: (error: unknown) => assert.fail(String(error)),
    onRemoved: () => undefined,
  });
  await server.ready;
  const close = async (): Promise<void> => {
    await server.close();
    await rm(directory, { recursive: true, force: true });
  };
  return { endpoint, endpoints: [endpoint], directory, [Symbol.asyncDispose]: close };
}
