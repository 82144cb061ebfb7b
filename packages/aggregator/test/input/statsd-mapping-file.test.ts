import assert from "node:assert/strict";
import { mkdtemp, rm, writeFile } from "node:fs/promises";
import { connect } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, describe, test } from "node:test";
import { NodeClock, NodeTimers } from "@quorate/platform";
import { RecordingLogger } from "../../../../test/support/platform/index.ts";
import { until } from "../../../../test/support/deadline.ts";
import { StatsdListener } from "../../src/input/statsd-listener.ts";
import { StatsdMappingFile } from "../../src/input/statsd-mapping-file.ts";

const directory = await mkdtemp(join(tmpdir(), "quorate-mappings-"));
after(() => rm(directory, { recursive: true }));

const fileWith = (count: number): string =>
  `mappings:\r\n${"- { match: a, name: b }\r\n".repeat(count)}`;

describe("StatsdMappingFile", () => {
  test("applies a change after two equal reads, and keeps its mappings while the file is invalid", async () => {
    const path = join(directory, "changing.yaml");
    const logger = new RecordingLogger();
    const file = new StatsdMappingFile(path, logger);
    const countsAfter = async (change: Promise<void>): Promise<unknown> => {
      await change;
      const counts = [];
      while (counts.length < 3) counts.push(await file.check().then(() => file.mappings?.count));
      return counts;
    };
    await writeFile(path, `\ufeff${fileWith(1)}`, "utf16le");
    await file.load();
    assert.deepEqual(await countsAfter(writeFile(path, "mappings: 5")), [1, 1, 1]);
    assert.deepEqual(await countsAfter(rm(path)), [1, 1, 1]);
    const changed = `defaults: { ttl: 1m }\n${fileWith(2)}`;
    assert.deepEqual(await countsAfter(writeFile(path, changed)), [1, 2, 2]);
    assert.deepEqual(
      logger.records.map(({ level }) => level),
      ["info", "error", "error", "info", "warn"],
    );
  });

  test("a listener does not start with an invalid file, and reloads a valid one", async () => {
    const mappingFile = join(directory, "listener.yaml");
    let count: number | undefined;
    const listener = new StatsdListener(
      { host: "127.0.0.1", port: 0, mappingFile },
      {
        clock: new NodeClock(),
        timers: new NodeTimers(),
        ingest: async ({ statsd }) => void (count = statsd?.count),
      },
    );
    await writeFile(mappingFile, "mappings: 5");
    await assert.rejects(listener.start(), /listener.yaml": mappings is "5", expected a list$/);
    await writeFile(mappingFile, fileWith(1));
    const tcp = connect((await listener.start()).tcpPort, "127.0.0.1");
    try {
      await writeFile(mappingFile, fileWith(2));
      await until(60_000, "the new mappings", async () => {
        tcp.write("a:1|c\n");
        return count === 2 ? true : undefined;
      });
    } finally {
      tcp.destroy();
      await listener.close();
    }
  });
});
