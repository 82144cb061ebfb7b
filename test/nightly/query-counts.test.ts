/**
 * Runs our commands at a VictoriaMetrics that counts queries. They must neither hide a stranger's
 * query nor pass for a reader.
 *
 * `VICTORIA_METRICS_BINARY` names a newer program than the installed one, which may not count.
 */
import assert from "node:assert/strict";
import { mkdtempDisposable, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";
import { toFields } from "@quorate/platform";
import { atStore } from "../../packages/ctl/test/at-store.ts";
import { type Outcome, quoratectl } from "../../packages/ctl/test/host.ts";
import { ChildProgram } from "../support/child-program.ts";
import { freePorts } from "../support/free-port.ts";
import { startMemberInProcess } from "../support/member-in-process.ts";

const endMillis = Date.now() - 2_000;
/** One sample a minute leaves nothing to thin out. */
const timestamps = Array.from({ length: 30 }, (_, at) => endMillis - (29 - at) * 60_000);
const podsOf = { up: 24, orders_total: 24, audit_total: 24, debug_total: 24, trace_total: 24 };

function seriesOf(name: string, pods: number): readonly string[] {
  const values = timestamps.map((_, at) => (name === "up" ? 1 : at));
  return Array.from({ length: pods }, (_, pod) => {
    const metric = { __name__: name, job: "shop", instance: `shop-${pod}` };
    return JSON.stringify({ metric, values, timestamps });
  });
}

async function start(address: string, path: string): Promise<ChildProgram> {
  const program = new ChildProgram(
    process.env["VICTORIA_METRICS_BINARY"] || "victoria-metrics",
    [`-httpListenAddr=${address}`, `-storageDataPath=${path}`, "-search.latencyOffset=1s"],
    { timeoutMillis: 300_000 },
  );
  await program.errorOutput(/start(?:ing|ed) (?:http )?server/);
  return program;
}

async function fill(url: string, pods: Readonly<Record<string, number>>): Promise<void> {
  const body = Object.entries(pods)
    .flatMap((each) => seriesOf(...each))
    .join("\n");
  assert.ok((await fetch(`${url}/api/v1/import`, { method: "POST", body })).ok);
  assert.ok((await fetch(`${url}/internal/force_flush`, { method: "POST" })).ok);
}

/** How often each metric without a known reader was queried; undefined if that is not counted. */
async function countsAt(url: string): Promise<Record<string, unknown> | undefined> {
  const response = await fetch(`${url}/api/v1/status/metric_names_stats`);
  const { records } = toFields(response.ok ? await response.json() : {});
  if (!Array.isArray(records)) return undefined;
  const all = records.map(toFields).map((each) => [each["metricName"], each["queryRequestsCount"]]);
  return Object.fromEntries(all.filter(([name]) => name !== "up" && name !== "orders_total"));
}

test("after all our commands, suggest keeps what a stranger has queried, and drops the rest", async (context) => {
  await using folder = await mkdtempDisposable(join(tmpdir(), "quorate-counts-"));
  const [first = "", second = ""] = (await freePorts(2)).map((port) => `127.0.0.1:${port}`);
  await using _raw = await start(first, join(folder.path, "raw"));
  await using _paid = await start(second, join(folder.path, "paid"));
  const [raw, paid] = [`http://${first}`, `http://${second}`];
  await fill(raw, podsOf);
  await fill(paid, podsOf);
  if ((await countsAt(paid)) === undefined) return context.skip("this release counts no queries");
  await fetch(`${paid}/api/v1/query?query=audit_total`);
  const before = [await countsAt(raw), await countsAt(paid)];
  assert.deepEqual(before[1], { audit_total: 24, debug_total: 0, trace_total: 0 });

  const [dashboard, rules] = [join(folder.path, "shop.json"), join(folder.path, "rules.yaml")];
  const panels = [{ targets: [{ expr: "rate(orders_total[5m])" }] }];
  await writeFile(dashboard, JSON.stringify({ panels }));
  await writeFile(rules, "rules: []\n");
  const run = async (code: number, ...words: string[]): Promise<Outcome> => {
    const outcome = await quoratectl(["rules", ...words]);
    assert.equal(outcome.code, code, outcome.stdout + outcome.stderr);
    return outcome;
  };
  const given = [`--file=${rules}`, `--expressions=${dashboard}`];
  const suggest = (source: string): Promise<Outcome> =>
    run(0, "suggest", ...given, `--prometheus=${source}`, `--receiver=${paid}`, "--unread=drop");
  const advice = await suggest(paid);
  assert.deepEqual(
    Array.from(
      advice.stderr.matchAll(/^Add "(\w+_total)".* Saves 24 series/gm),
      ([, name]) => name,
    ).sort(),
    ["debug_total", "trace_total"],
  );
  await writeFile(rules, advice.stdout);

  const sides = [`--raw=${raw}`, `--aggregated=${paid}`, `--from=${endMillis - 900_000}`];
  const proof = await run(0, "verify", ...given, ...sides, "--output=json");
  assert.equal(toFields(toFields(JSON.parse(proof.stdout))["saving"])["saved"], 48);
  const input = "rules: [{ match: debug_total, without: [instance], interval: 1m, record: sums }]";
  const unapplied = ["rules", "verify", "--file=-", `--expressions=${dashboard}`, ...sides];
  const { stdout, stderr } = await quoratectl(unapplied, { input });
  assert.match(stdout, /none of its results/, stderr);
  const bare = await quoratectl(["rules", "verify", `--expressions=${dashboard}`, ...sides]);
  assert.match(bare.stderr, /Not queried.*: 3 metrics that no reader names/);
  assert.match((await run(0, "top", `--prometheus=${paid}`)).stdout, /debug_total/);
  await using member = await startMemberInProcess();
  const store = atStore(() => member.endpoints.join());
  assert.match(
    await store.ok(["rules", "dry-run", ...given, `--prometheus=${paid}`]),
    /debug_total/,
  );

  for (const source of [raw, paid]) assert.equal((await suggest(source)).stdout, advice.stdout);
  assert.deepEqual([await countsAt(raw), await countsAt(paid)], before);
  await writeFile(rules, "rules: []\n");
  assert.equal((await suggest(paid)).stdout, advice.stdout, "from the start again");
});
