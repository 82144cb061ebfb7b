/**
 * What an operator creates and ends. A life plays all ways of ending in turn, and no two of a kind
 * overlap.
 */
import assert from "node:assert/strict";
import { readFileSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { compressSync } from "snappy";
import { ChildProgram } from "../../support/child-program.ts";
import { until } from "../../support/deadline.ts";
import { encodeSamples } from "../../support/traffic/write-request.ts";
import { put } from "./churn.ts";
import { type Platform, waitMillis } from "./platform.ts";

type Life = (platform: Platform, name: string) => Promise<void>;

const signals = ["SIGTERM", "SIGKILL"] as const;
const application = `
  const [url, profile, name] = process.argv.slice(1);
  const app = await (await import(url)).join({ profile, service: name, port: 80, health: () => true, deadlineMillis: ${waitMillis} });
  const stopped = new Promise((resolve) => process.once("SIGTERM", resolve));
  await new Promise((resolve) => app.lead(name + "-leader", () => (resolve(), stopped)).catch(() => {}));
  await app.withLock(name + "-lock", () => (console.log("holding"), stopped));
  await app.close();`;

/**
 * Sends one scrape of 500 series, and retries as Prometheus does. Pods live for a minute, and every
 * second one ends with a marker. Jobs, and the names of metrics that pass through, change too.
 */
export async function scrape(
  platform: Platform,
  role: "aggregator" | "router",
  host: "one" | "three" = "one",
): Promise<void> {
  const atMillis = Date.now();
  const samples = Array.from({ length: 500 }, (_, at) => {
    const minutes = atMillis / 60_000 + at / 500;
    const born = Math.floor(minutes);
    const __name__ = ["requests_total", "bytes_total", `passed_${born}`][at % 3] ?? "";
    const labels = { __name__, job: `job-${born >> 1}-${at % 20}`, pod: `pod-${born}-${at}` };
    const hasEnded = at % 2 === 0 && minutes - born > 0.9;
    return { labels, atMillis, value: hasEnded ? ("stale" as const) : minutes - born };
  });
  const body = compressSync(Buffer.from(encodeSamples(samples)));
  await until(waitMillis, `the ${role} to accept samples`, () =>
    platform.ask(role, host, "/api/v1/write", body).catch((error: Error) => {
      if (/: 400 .* the budget /.test(error.message)) return "";
      if (!/: 503 /.test(error.message)) throw error;
      return undefined;
    }),
  );
}

/**
 * A rule and a budget. The rule is large, so that the namespace's history reaches its bound within
 * half an hour.
 */
export const rules: Life = async (platform, name) => {
  const match = `bytes_total{zone!="${name.padEnd(1_000, "-")}"}`;
  const rule = {
    name,
    match: Array.from({ length: 20 }, (_, at) => match.replace("zone", `zone${at}`)),
    without: ["pod"],
    interval: "10s",
  };
  await platform.applyRules([rule], [{ name, per: "job", share: 10 }]);
  await sleep(20_000);
  await platform.applyRules();
};

export const owners: Readonly<Record<string, Life>> = {
  /**
   * The agent leaves or is killed, while its node has an instance, a check, a session and its key.
   */
  async node(platform, name) {
    for (const signal of signals) {
      const ID = `${name}-${signal.toLowerCase()}`;
      const agent = await platform.startAgent("three", ID, "--leave-on-terminate");
      await using child = agent.child;
      const Check = { TTL: "24h", Status: "passing" };
      await put(agent, "agent/service/register", { ID, Name: "hosted", Port: 80, Check });
      const session = JSON.parse(await put(agent, "session/create", { Behavior: "delete" }));
      assert.equal(await put(agent, `kv/hosts/${ID}?acquire=${session.ID}`), "true");
      await platform.end(child, signal, ID);
    }
  },
  /** An application is registered, leads and holds a lock. At last its credentials are revoked. */
  async application(platform, name) {
    const listed = readFileSync(platform.list);
    const rights = [`--register=${name}`, `--lock=${name}-lock`, `--lead=${name}-leader`];
    await platform.ctl("app", "add", name, `--cluster=${platform.list}`, ...rights);
    const profile = join(platform.directory, "cluster/clients", name);
    const library = new URL("../../../dist/client.js", import.meta.url).href;
    for (const signal of signals) {
      const words = ["--input-type=module", "-e", application, library, profile, name];
      await using child = new ChildProgram(process.execPath, words, { timeoutMillis: waitMillis });
      await child.output(/holding/);
      child.signal(signal);
      await child.end();
    }
    await platform.ctl("user", "delete", name);
    await platform.ctl("role", "delete", `app-${name}`);
    writeFileSync(platform.list, listed);
    rmSync(profile, { recursive: true });
  },
  /** Two alerts are set aside. That outlasts their source, so one is taken back only afterwards. */
  async readers(platform, name) {
    const file = join(platform.directory, `${name}.yaml`);
    const alerts = ["a", "b"].map((each) => ({ alert: `${name}-${each}`, expr: `${each} > 1` }));
    writeFileSync(file, JSON.stringify({ groups: [{ name, rules: alerts }] }));
    const readers = (...words: string[]) => platform.ctl("rules", "readers", ...words);
    await readers("refresh", `--expressions=${file}`);
    for (const { alert } of alerts) await readers("set-aside", alert, "--reason=unused");
    await readers("set-aside", `${name}-a`, "--undo");
    await readers("forget", file);
    await readers("set-aside", `${name}-b`, "--undo");
    rmSync(file);
  },
  /** A replica joins, a router sends to it, and both are stopped or killed. */
  async aggregator(platform, name) {
    for (const signal of signals) {
      const id = `${name}-${signal.toLowerCase()}`;
      await using replica = await platform.startAggregator("aggregator", "three", id);
      await using router = await platform.startAggregator("router", "three", `${id}-router`);
      await scrape(platform, "router", "three");
      // The command fails as long as it knows of routers that were killed.
      assert.match(
        await platform.ctl("aggregator", "status").catch(String),
        new RegExp(`^${id} +0 +(?!no answer)\\w`, "m"),
      );
      await platform.end(router, signal, `${id}-router`);
      await platform.end(replica, signal, id);
    }
  },
};
