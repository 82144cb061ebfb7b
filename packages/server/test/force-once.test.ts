import assert from "node:assert/strict";
import { mkdtemp, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";
import { connect } from "@quorate/client";
import { noopLogger } from "@quorate/platform";
import { freePorts } from "../../../test/support/free-port.ts";
import { loadOptions } from "../src/config/load.ts";
import { startServer } from "../src/server.ts";

test("--force-new-cluster works again only after a start without it", async (t) => {
  const directory = await mkdtemp(join(tmpdir(), "quorate-force-"));
  t.after(() => rm(directory, { recursive: true }));
  const [url = "", peerUrl = "", ...absent] = (await freePorts(5)).map(
    (port) => `http://127.0.0.1:${port}`,
  );
  /** Starts the member, and adds a learner if it is alone. @returns How many members it found. */
  const start = async (...flags: string[]): Promise<number> => {
    const urls = [`--listen-client-urls=${url}`, `--listen-peer-urls=${peerUrl}`];
    const loaded = await loadOptions([`--data-dir=${directory}`, ...urls, ...flags], {});
    assert.ok(loaded.kind === "run");
    const events = { onFatal: assert.fail, onRemoved: () => undefined };
    const server = await startServer(loaded.options, noopLogger, events);
    await using client = connect({ endpoints: url, defaultDeadlineMillis: 60_000 });
    try {
      const { members } = await client.cluster.memberList({ linearizable: true });
      if (members.length === 1)
        await client.cluster.memberAdd({ peerUrls: absent.splice(0, 1), isLearner: true });
      return members.length;
    } finally {
      await server.close();
    }
  };
  const force = "--force-new-cluster";
  const found = [await start(), await start(force), await start(force), await start()];
  assert.deepEqual([...found, await start(force)], [1, 1, 2, 2, 1]);
});
