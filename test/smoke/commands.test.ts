/** The commands that the README begins with, as people type them. */
import assert from "node:assert/strict";
import { execFile, spawn } from "node:child_process";
import { once } from "node:events";
import { existsSync, mkdtempSync, rmSync } from "node:fs";
import { createServer } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, describe, test } from "node:test";
import { promisify } from "node:util";
import { connect } from "@quorate/client";
import { supportLack } from "../../.scripts/release/tree.ts";
import { until } from "../support/deadline.ts";
import { freePorts } from "../support/free-port.ts";
import { root } from "../support/documents.ts";

const directory = mkdtempSync(join(tmpdir(), "quorate-start-"));
after(() => {
  rmSync(directory, { recursive: true, force: true });
});

describe("npm start", () => {
  test("serves with an agent and an aggregator, says what to type next, and keeps its data over a SIGTERM", async () => {
    const [port, peerPort, httpPort, aggregatorPort] = await freePorts(4);
    const aggregator = `127.0.0.1:${aggregatorPort}`;
    const agent = `127.0.0.1:${httpPort}`;
    const env = {
      ...process.env,
      QUORATE_AGENT_HTTP_ADDRESS: agent,
      QUORATE_AGENT_DNS_ADDRESS: "127.0.0.1:0",
      QUORATE_AGGREGATOR_LISTEN_URL: `http://${aggregator}`,
    };
    const isReady = (address: string): Promise<boolean | undefined> =>
      fetch(`http://${address}/readyz`).then(
        ({ ok }) => ok,
        () => undefined,
      );
    const endpoint = `127.0.0.1:${port}`;
    const urls = [
      `--listen-client-urls=http://${endpoint}`,
      `--advertise-client-urls=http://${endpoint}`,
      `--listen-peer-urls=http://127.0.0.1:${peerPort}`,
      `--initial-advertise-peer-urls=http://127.0.0.1:${peerPort}`,
    ];
    for (const expected of [undefined, "hello"]) {
      const isFirst = expected === undefined;
      // At the second start, the aggregator's port is taken.
      await using taker = isFirst ? undefined : createServer().listen(aggregatorPort, "127.0.0.1");
      const child = spawn("npm", ["start", "--", `--data-dir=${directory}`, ...urls], {
        cwd: root,
        env,
        stdio: ["ignore", "pipe", "pipe"],
        detached: true,
      });
      let log = "";
      child.stderr.setEncoding("utf8").on("data", (chunk: string) => (log += chunk));
      // The agent and the aggregator share the output, so it closes with the last of them.
      const closed = once(child.stderr, "close");
      const ended = once(child, "exit");
      const pid = child.pid ?? assert.fail("npm has not started");
      try {
        for await (const chunk of child.stdout) {
          if (String(chunk).includes(`Console: http://${endpoint}/console/`)) break;
        }
        await using client = connect({ endpoints: [endpoint] });
        assert.equal((await client.get("greeting"))?.text(), expected);
        await client.put("greeting", "hello");
        await until(120_000, "the agent", async () => (await isReady(agent)) || undefined);
        await until(120_000, "the aggregator, or its end", async () => {
          const isThere = taker
            ? log.includes("The aggregator has ended")
            : await isReady(aggregator);
          return isThere || undefined;
        });
        if (isFirst) {
          const status = await (await fetch(`http://${aggregator}/status`)).text();
          assert.match(status, /"(?:passesOriginals": ?true|originals": ?"send")/);
        }
      } finally {
        // First to npm alone, as a supervisor does; then a kill of the whole group.
        if (isFirst) process.kill(pid, "SIGTERM");
        else process.kill(-pid, "SIGKILL");
        await ended;
      }
      if (isFirst) {
        assert.throws(() => process.kill(-pid, 0), { code: "ESRCH" });
        for (const address of [endpoint, agent, aggregator])
          assert.equal(await isReady(address), undefined);
      }
      await closed;
      await until(
        120_000,
        "the member's end",
        async () => (await isReady(endpoint)) === undefined || undefined,
      );
      assert.doesNotMatch(log, /"level":"info"/);
      assert.ok(existsSync(join(directory, "aggregator")));
    }
  });
});

test("on a Node that is too old each command ends with one sentence", async () => {
  const old = 'Object.defineProperty(process.versions, "node", { value: "24.16.0" });';
  const preload = `--import=data:text/javascript,${encodeURIComponent(old)}`;
  await assert.rejects(
    promisify(execFile)(process.execPath, [preload, ".scripts/dev.js", "test"], { cwd: root }),
    {
      code: 1,
      stderr: /^Cannot run on Node 24\.16\.0: Quorate needs Node >=26\.15 [^\n]*\n$/,
    },
  );
});

test("npm run release takes a Node until the last day of its support", () => {
  const lastDays = { 20: "2026", 22: "2027", 24: "2028", 26: "2029", 27: "2030" };
  for (const [major, year] of Object.entries(lastDays)) {
    assert.equal(supportLack(`v${major}.1.0`, new Date(`${year}-04-30T23:59Z`)), undefined);
    const lack = supportLack(`v${major}.1.0`, new Date(`${year}-05-01`));
    assert.match(lack ?? "", /no more security fixes; .* https:\/\/nodejs\.org$/);
  }
  assert.ok(supportLack("v25.1.0", new Date("2026-06-02")));
});
