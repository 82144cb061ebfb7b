/** The examples do what they say: the demo plays two of them, the third looks at a member. */
import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { mkdtemp, readdir, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { createInterface } from "node:readline";
import { describe, test } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { fileURLToPath } from "node:url";
import { freePorts, startMembers } from "../../../examples/members.ts";
import { Program } from "../../../examples/programs.ts";

/** The console offers a plain "Apply" for a rule whose readers and type are known. */
async function checkAdvice(url: string): Promise<void> {
  const request = {
    method: "POST",
    headers: { "content-type": "application/json" },
    body: '{"dashboards":[]}',
  };
  for (;;) {
    const response = await fetch(`${url}api/rules/suggest`, request);
    const text = await response.text();
    if (response.status !== 409)
      return assert.match(text, /"warnings":\[\].*"readerCount":1,"caveats":\[\]/);
    await sleep(500);
  }
}

describe("examples", () => {
  test(
    "npm run demo keep holds to its end, and stays up with a full console",
    { timeout: 300_000 },
    async () => {
      const root = fileURLToPath(new URL("../../..", import.meta.url));
      const demo = spawn("npm", ["run", "demo", "keep"], {
        cwd: root,
        detached: true,
        stdio: ["ignore", "pipe", "inherit"],
      });
      let output = "";
      try {
        for await (const line of createInterface({ input: demo.stdout })) {
          output += `${line}\n`;
          const [, url] = /stays up at (\S+)/.exec(line) ?? [];
          if (url === undefined) continue;
          assert.match(await (await fetch(`${url}api/services`)).text(), /cannot reach the bank/);
          assert.match(await (await fetch(`${url}api/queues`)).text(), /scheduler-2.*aggregator-/);
          await checkAdvice(url);
          // The whole group, as Ctrl-C does.
          process.kill(-Number(demo.pid), "SIGINT");
        }
      } catch (error) {
        process.kill(-Number(demo.pid), "SIGKILL");
        throw error;
      }
      assert.match(output, /beta leads after .* fencing token \d+/);
      assert.match(output, /Done: every step held\.$/m);
    },
  );

  test("a demo that cannot go on says why, without a stack trace, and leaves no files", async () => {
    const TMPDIR = await mkdtemp(join(tmpdir(), "quorate-demo-test-"));
    const demo = Program.example("demo.ts", [], { TMPDIR, QUORATE_LOG_LEVEL: "loud" });
    const said = await demo.output().catch((error: Error) => error.message);
    const left = await readdir(TMPDIR);
    await rm(TMPDIR, { recursive: true });
    assert.match(said, /ended with 1:.*\nCannot go on with the demo: red did not print .*"loud"/s);
    assert.doesNotMatch(said, /^ +at /m);
    assert.deepEqual(left, []);
  });

  test(
    "the operator's program shows members, instances and leader",
    { timeout: 60_000 },
    async () => {
      const directory = await mkdtemp(join(tmpdir(), "quorate-operator-"));
      const members = await startMembers(directory, await freePorts(6));
      try {
        const environment = {
          QUORATE_APP_ENDPOINTS: members.map(({ endpoint }) => endpoint).join(","),
        };
        const service = Program.example("service.ts", ["web", "web-1"], environment);
        await service.line(/^called web-1/);
        const aggregator = Program.example("aggregator.ts", ["shard-7", "alpha"], environment);
        await aggregator.line(/leads/);
        const output = await Program.example("operator.ts", [], environment).output();
        for (const { name } of members) assert.match(output, new RegExp(`member ${name} `));
        assert.match(output, /instance web\/web-1 127\.0\.0\.1:\d+/);
        assert.match(output, /leader of shard-7: alpha/);
        await Promise.all([service.stop(), aggregator.stop()]);
        assert.match(await aggregator.output(), /alpha leads shard-7 no more/);
      } finally {
        await Promise.all(members.map(({ program }) => program.kill()));
        await rm(directory, { recursive: true, force: true });
      }
    },
  );
});
