import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { once } from "node:events";
import { join } from "node:path";
import { createInterface } from "node:readline";
import { describe, it } from "node:test";

describe("quorate-exporter", () => {
  it("serves while no cluster answers, says so, and ends on SIGTERM", async () => {
    const words = ["--endpoints=127.0.0.1:1", "--listen-address=127.0.0.1:0"];
    const main = join(import.meta.dirname, "../../bin/quorate-exporter.js");
    const child = spawn(process.execPath, [main, ...words], {
      stdio: ["ignore", "ignore", "pipe"],
    });
    const ended = once(child, "close");
    let port = 0;
    for await (const line of createInterface({ input: child.stderr })) {
      port = Number(/"msg":"serving".*"port":(\d+)/.exec(line)?.[1] ?? 0);
      if (port !== 0) break;
    }
    child.stderr.resume();
    const targets = await fetch(`http://127.0.0.1:${port}/sd`);
    assert.equal(targets.status, 503);
    assert.equal(await targets.text(), "The registry has not been read yet.\n");
    assert.equal((await fetch(`http://127.0.0.1:${port}/livez`)).status, 200);
    const metrics = await (await fetch(`http://127.0.0.1:${port}/metrics`)).text();
    assert.match(metrics, /^process_cpu_seconds_total \d/m);
    assert.match(metrics, /^quorate_exporter_registry_up 0$/m);
    assert.match(metrics, /^quorate_exporter_registry_age_seconds \+Inf$/m);
    child.kill("SIGTERM");
    assert.deepEqual(await ended, [0, null]);
  });
});
