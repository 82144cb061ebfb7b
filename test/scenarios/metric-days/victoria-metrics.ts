/**
 * A real VictoriaMetrics for one day. `VICTORIA_METRICS_BINARY` may name another than the installed
 * one.
 */
import assert from "node:assert/strict";
import { mkdtemp, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { ChildProgram } from "../../support/child-program.ts";
import { freePorts } from "../../support/free-port.ts";

const waitMillis = 120_000;

export interface VictoriaMetrics extends AsyncDisposable {
  readonly url: string;
  /** Makes all written samples visible to queries. */
  flush(): Promise<void>;
}

export async function startVictoriaMetrics(
  // Alerts of vmalert look back this far. A range query would guess it from its first samples.
  flags: readonly string[] = ["-search.minStalenessInterval=5m"],
): Promise<VictoriaMetrics> {
  const directory = await mkdtemp(join(tmpdir(), "quorate-victoria-"));
  const address = `127.0.0.1:${(await freePorts(1))[0]}`;
  const program = new ChildProgram(
    process.env["VICTORIA_METRICS_BINARY"] || "victoria-metrics",
    [
      `-httpListenAddr=${address}`,
      `-storageDataPath=${directory}`,
      "-retentionPeriod=100y",
      "-search.disableCache",
      ...flags,
    ],
    { timeoutMillis: waitMillis },
  );
  await program.errorOutput(/(starting http|started) server at/);
  const url = `http://${address}`;
  return {
    url,
    flush: async () => {
      const signal = AbortSignal.timeout(waitMillis);
      const response = await fetch(`${url}/internal/force_flush`, { method: "POST", signal });
      assert.ok(response.ok, await response.text());
    },
    [Symbol.asyncDispose]: async () => {
      await program[Symbol.asyncDispose]();
      await rm(directory, { recursive: true, force: true });
    },
  };
}
