import assert from "node:assert/strict";
import { mkdir, mkdtemp, readFile, rename, rm, truncate, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";
import { NodeClock, NodeTimers } from "@quorate/platform";
import { RecordingCounter, RecordingLogger } from "../../../test/support/platform/index.ts";
import { until } from "../../../test/support/deadline.ts";
import { AuditFile } from "../src/audit/audit-file.ts";
import { AuditQueue } from "../src/audit/audit-queue.ts";

test("AuditFile ends a line that a crash has cut, and follows both ways of logrotate", async (t) => {
  const folder = await mkdtemp(join(tmpdir(), "quorate-audit-"));
  t.after(() => rm(folder, { recursive: true }));
  const path = join(folder, "audit");
  await writeFile(path, "cut");
  const file = new AuditFile(path);
  const write = async (line: string): Promise<string> => {
    file.add(line);
    await file.flush();
    return await readFile(path, "utf8");
  };
  await file.open();
  assert.equal(await write("one\n"), "cut\none\n");
  await rename(path, `${path}.1`);
  assert.equal(await write("two\n"), "two\n");
  await truncate(path);
  assert.equal(await write("three\n"), "three\n");
  await file.close();
});

test("AuditQueue keeps what fits while its file fails, and says and counts what it has dropped", async (t) => {
  const folder = await mkdtemp(join(tmpdir(), "quorate-audit-"));
  t.after(() => rm(folder, { recursive: true }));
  const path = join(folder, "absent/audit");
  const logger = new RecordingLogger();
  const droppedLines = new RecordingCounter();
  const runtime = { clock: new NodeClock(), timers: new NodeTimers(), logger };
  const queue = new AuditQueue({ ...runtime, file: new AuditFile(path), droppedLines }, 500);
  const put = (revision: number): void => {
    const changes = [{ operation: "put", key: "k", count: 1, lease: 0n, revision }] as const;
    const author = { user: undefined, member: "m" };
    queue.add({ atMillis: 0, author, isCatchingUp: false, changes });
  };
  const lines = (count: number): Promise<string[]> =>
    until(60_000, `${count} lines`, async () => {
      const found = (await readFile(path, "utf8").catch(() => "")).match(/(?<=Z",).*(?=}\n)/g);
      return found?.length === count ? found : undefined;
    });
  for (const revision of [2, 3, 4, 5, 6]) put(revision);
  await until(60_000, "the warnings", async () => logger.messages("warn")[1]);
  assert.match(logger.messages("warn").join(), /drops lines.*,cannot write the audit log/);
  await mkdir(join(folder, "absent"));
  await lines(3);
  await queue.close();
  assert.deepEqual(await lines(3), [
    '"operation":"put","key":"k","count":1,"revision":2,"member":"m"',
    '"operation":"put","key":"k","count":1,"revision":3,"member":"m"',
    '"operation":"gap","reason":"dropped","firstRevision":4,"lastRevision":6,"lines":3',
  ]);
  assert.equal(droppedLines.total, 3);
});
