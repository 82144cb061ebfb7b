import assert from "node:assert/strict";
import { mkdtemp, rm } from "node:fs/promises";
import { get } from "node:http";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, test } from "node:test";
import { NodeTimers, noopLogger, type Logger } from "@quorate/platform";
import { loadOptions } from "../src/config/load.ts";
import { requestClusterDescription } from "../src/peer/cluster-request.ts";
import { startServer } from "../src/server.ts";

const scratch = await mkdtemp(join(tmpdir(), "quorate-unix-"));
after(() => rm(scratch, { recursive: true }));

test("a member serves peers on a unix socket, and HTTP on separate listeners", async () => {
  const url = `unix://${scratch}/peers:1`;
  const loaded = await loadOptions(
    [
      ...[`--data-dir=${scratch}/data`, `--listen-peer-urls=${url}`],
      ...[`--listen-client-urls=unix://${scratch}/clients`],
      `--listen-client-http-urls=unix://${scratch}/http`,
      `--listen-metrics-urls=unix://${scratch}/metrics`,
    ],
    {},
  );
  assert.ok(loaded.kind === "run", JSON.stringify(loaded));
  const events = { onFatal: assert.fail, onRemoved: () => undefined };
  const server = await startServer(loaded.options, noopLogger, events);
  await server.ready;
  const asked = await requestClusterDescription(url, false, {
    timers: new NodeTimers(),
    timeoutMillis: 10_000,
  });
  assert.deepEqual(
    asked.members.map(({ peerUrls }) => peerUrls),
    [[url]],
  );
  assert.equal(await statusOf(join(scratch, "http")), 200);
  assert.equal(await statusOf(join(scratch, "clients")), undefined);
  for (const path of ["/health", "/metrics", "/livez", "/readyz"])
    assert.equal(await statusOf(join(scratch, "metrics"), path), 200, path);
  for (const path of ["/version", "/debug/vars", "/v2/keys/", "/v3/kv/range"]) {
    assert.notEqual(await statusOf(join(scratch, "http"), path), 404, path);
    assert.equal(await statusOf(join(scratch, "metrics"), path), 404, path);
  }
  await server.close();
});

test("the database is defragmented at the start if that frees enough space", async () => {
  const said: string[] = [];
  const logger: Logger = { ...noopLogger, info: (message) => said.push(message) };
  const start = async (threshold: number): Promise<void> => {
    const loaded = await loadOptions(
      [
        ...[`--data-dir=${scratch}/defragment`, `--listen-peer-urls=unix://${scratch}/peer`],
        ...[`--listen-client-urls=unix://${scratch}/client`],
        `--bootstrap-defrag-threshold-megabytes=${threshold}`,
      ],
      {},
    );
    assert.ok(loaded.kind === "run", JSON.stringify(loaded));
    const events = { onFatal: assert.fail, onRemoved: () => undefined };
    const server = await startServer(loaded.options, logger, events);
    await server.ready;
    // More than a megabyte that nobody needs once it is deleted.
    const { store } = server.member.state;
    for (const isKept of [true, false]) {
      store.backend.put("meta", "left", new Uint8Array(isKept ? 4 * 1024 * 1024 : 0));
      store.backend.endUnit();
      await store.backend.flush();
    }
    await server.close();
  };
  await start(1_000);
  assert.ok(said.includes("Skipping defragmentation"));
  assert.ok(!said.includes("finished defragment"));
  await start(1);
  assert.ok(said.includes("finished defragment"), said.join("\n"));
});

/** @returns Undefined if there is no HTTP/1.1 server. */
function statusOf(socketPath: string, path = "/health"): Promise<number | undefined> {
  return new Promise((resolve) => {
    const asked = get({ socketPath, path }, (response) => {
      response.resume();
      resolve(response.statusCode);
    });
    asked.on("error", () => resolve(undefined));
  });
}
