/** `quoratectl rules` as people use it, on a store. */
import assert from "node:assert/strict";
import { mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, before, describe, test } from "node:test";
import { connect } from "@quorate/client";
import type { MatchJson } from "@quorate/rules";
import {
  type MemberInProcess,
  startMemberInProcess,
} from "../../../test/support/member-in-process.ts";
import { quoratectl, type HostOptions, type Outcome } from "./host.ts";

const folder = mkdtempSync(join(tmpdir(), "quoratectl-"));
let store: MemberInProcess;
before(async () => {
  store = await startMemberInProcess();
});
after(async () => {
  await store[Symbol.asyncDispose]();
  rmSync(folder, { recursive: true });
});

function rules(words: readonly string[], options: HostOptions = {}): Promise<Outcome> {
  const environment = {
    QUORATECTL_ENDPOINTS: store.endpoints.join(),
    // The machine may be busy.
    QUORATECTL_COMMAND_TIMEOUT: "10m",
  };
  return quoratectl(["rules", ...words], { environment, ...options });
}

/** Runs a command that must succeed. */
async function output(words: readonly string[], options: HostOptions = {}): Promise<string> {
  const { code, stdout, stderr } = await rules(words, options);
  assert.equal(code, 0, stderr);
  return stdout;
}

function file(name: string, text: string): string {
  const path = join(folder, name);
  writeFileSync(path, text);
  return path;
}

const connections = `# Kept short on purpose.
rollupRules:
  - name: connections by service
    filter: __name__:connections_open service:*
    targets:
      - pipeline:
          - rollup: { newName: connections_by_service, groupBy: [service], aggregation: [Sum] }
        storagePolicies: [10s:2d]
mappingRules:
  - name: no connections by pod
    filter: __name__:connections_open service:*
    dropPolicy: drop_must # the sum is enough
`;

describe("quoratectl rules", () => {
  test("does not warn of rates at the cut-over of a rule for gauges", async () => {
    const rule = "{ match: open, without: [pod], interval: 10s, type: gauge }";
    const path = file("gauge.yaml", `rules: [${rule}]`);
    for (const words of [
      ["apply", "-f", path, "-n", "gauges"],
      ["delete", "gauges", "--all"],
    ]) {
      const { code, stderr } = await rules(words);
      assert.equal(code, 0, stderr);
      assert.doesNotMatch(stderr, /Rates/);
    }
  });

  test("explain says that the sender's metadata can tell an unknown type", async () => {
    const path = file("untyped.yaml", "rules: [{ match: open, without: [pod], interval: 10s }]");
    assert.match(
      await output(["explain", "--file", path, "--originals", "send", 'open{pod="a"}']),
      /passed on\n.*if its sender's metadata gives one, the series is summed.*"type: gauge"/,
    );
  });

  test("says what a cut-over does to queries, and to which alerts, if results keep the name", async () => {
    const path = file(
      "sum.yaml",
      "rules: [{ name: sum, match: x_total, without: [pod], interval: 1m }]",
    );
    const alerts = file(
      "alerts.yaml",
      "[{ alert: Low, expr: r < 1 }, { record: r, expr: 'rate(x_total[5m])' }, { alert: Up, expr: up }]",
    );
    const given = ["--expressions", alerts, "--propagation-delay", "1ms"];
    const applied = await rules(["apply", "-f", path, "-n", "same-name", ...given]);
    assert.match(
      applied.stderr,
      /"sum" replace input series .* too low for one range.* metrics: Low\.\n/,
    );
    for (const words of [
      ["rollback", "same-name", "--dry-run"],
      ["delete", "same-name", "--all"],
    ])
      assert.match((await rules([...words, ...given])).stderr, /twice, .* metrics: Low\.\n/);
    await output(["apply", "-f", path, "-n", "same-name", ...given]);
    const other = file(
      "by.yaml",
      "rules: [{ name: sum, match: x_total, by: [job], interval: 1m }]",
    );
    const regrouped = await rules(["apply", "-f", other, "-n", "same-name", ...given]);
    assert.match(regrouped.stderr, /"sum" get other labels, .* metrics: Low\.\n/);
    const quick = file(
      "15s.yaml",
      "rules: [{ name: sum, match: x_total, by: [job], interval: 15s }]",
    );
    const retimed = await rules(["apply", "-f", quick, "-n", "same-name", ...given]);
    assert.match(
      retimed.stderr,
      /"sum" get another interval, .* 30 % .* four times 1m, .*: Low\.\n/,
    );
    await output(["delete", "same-name", "--all", ...given]);
  });

  test("applies a file, prints it again, explains it and rolls it back", async () => {
    const path = file("web.yaml", connections);
    const given = ["-n", "web", "--propagation-delay", "1ms"];
    const preview = await output(["apply", "-f", path, ...given, "--dry-run"]);
    assert.match(preview, /^\+ namespace "web"\n\+ mapping rule "no connections by pod"\n/);
    assert.equal((await rules(["get", "web"])).code, 1);

    const { code, stdout, stderr } = await rules([
      "apply",
      "-f",
      path,
      ...given,
      "--reason",
      "fewer",
    ]);
    assert.equal(code, 0, stderr);
    assert.equal(stdout, preview);
    assert.match(stderr, /^Namespace "web" is at version 2, in force from 20\d\d-/);
    assert.equal(await output(["get", "web"]), connections);
    assert.match((await rules(["apply", "-f", path, "-n", "web"])).stderr, /^Nothing to change in/);

    const series = 'connections_open{service="cart",pod="a"}';
    const explained = await output(["explain", "-n", "web", "--in", "1h", series, "up"]);
    assert.match(
      explained,
      /\n {2}dropped\n {2}becomes connections_by_service\{service="cart"\}: Sum of values, every 10s\n/,
    );
    assert.match(explained, /\n {2}matches {2}rollup rule "connections by service"/);
    assert.match(explained, /\nup\n[^]*no rule matches, nor almost\n$/);

    // A rule that the file does not name stays, and comes back with it.
    const other = file(
      "other.yaml",
      "mappingRules: [{ name: cpu, filter: '__name__:cpu_*', storagePolicies: [1m:40d] }]",
    );
    const added = await rules(["apply", "-f", other, ...given]);
    assert.match(
      added.stderr,
      /Not in the file, and kept: "no connections by pod"\. --prune deletes/,
    );
    const both = file("both.yaml", await output(["get", "web"]));
    assert.equal(
      (await rules(["diff", "-f", both, "-n", "web", "--prune", "--exit-code"])).code,
      0,
    );
    const pruned = await rules(["diff", "-f", path, "-n", "web", "--prune", "--exit-code"]);
    assert.deepEqual([pruned.code, pruned.stdout], [1, '- mapping rule "cpu"\n']);

    assert.match(
      await output(["rollback", "web", "--propagation-delay=1ms"]),
      /^- mapping rule "cpu"\n$/,
    );
    const history = await output(["history", "web"]);
    assert.match(
      history,
      /^VERSION {2}CHANGED[^]*\n4 .*alice.*- cpu.*back to version 2\n[^]*\n2 [^]* fewer\n/,
    );
    assert.match(await output(["history", "web", "cpu"]), /^VERSION.*\n4 .*\n3 .*\n$/);
    assert.equal(
      await output(["diff", "-n", "web", "--from=3", "--to=4"]),
      '- mapping rule "cpu"\n',
    );
    const listed = JSON.parse(await output(["list", "-o", "json"])) as ReadonlyArray<
      Readonly<Record<string, unknown>>
    >;
    assert.deepEqual(
      listed.map(({ namespace, version, mappingRules }) => [namespace, version, mappingRules]),
      [["web", 4, 1]],
    );
  });

  test("keeps aggregation rules beside M3's, in every command", async () => {
    const text =
      "rules:\n  # Pods come and go.\n  - match: requests_total\n    without: [pod]\n    interval: 1m\n";
    const given = ["--environment", "aggregation"];
    const run = (...words: readonly string[]) => output([...words, ...given]);
    assert.equal(
      await run("apply", "-f", file("sum.yaml", text)),
      '+ namespace "default"\n+ aggregation rule "requests_total"\n    match: requests_total\n' +
        "    does: sum without (pod) every 1m, in place of its inputs\n",
    );
    assert.equal(await run("get"), text);
    await run("apply", "-f", file("m3.yaml", connections), "--prune");
    assert.match(await run("list"), /RULES {2}MAPPING RULES.*\ndefault +3 +1 +1 +1 /);
    assert.match(
      await run("list", "default"),
      /\naggregation +requests_total +requests_total +sum/,
    );
    assert.match(await run("get", "default", "requests_total"), /match: requests_total/);
    const all = await run("get");
    assert.match(all, /^# Kept short[^]*\nrules:\n {2}- match: requests_total\n/);
    assert.equal(
      await run("diff", "-f", file("sum.yaml", all.replace("[pod]", "[node]"))),
      '~ aggregation rule "requests_total"\n    without: ["pod"] -> ["node"]\n',
    );
    await run("delete", "default", "requests_total");
    assert.doesNotMatch(await run("get"), /requests_total/);
    assert.match(await run("rollback"), /^\+ aggregation rule "requests_total"/);
    assert.match(await run("history", "default", "requests_total"), /\n5 .*\+.*\n4 .*- r.*\n2 /);
    await run("rollback", "--to=1");
    assert.equal((await run("list", "default", "-o", "json")).trim(), "[]");
  });

  test("says what M3 would ignore, and what a change does to rules that it does not name", async () => {
    const given = ["--environment", "effects"];
    const notes = async (...words: readonly string[]) => {
      const { code, stderr } = await rules([...words, ...(words[0] === "validate" ? [] : given)]);
      assert.equal(code, 0, stderr);
      return stderr;
    };
    const plain = file(
      "plain.yaml",
      "rules: [{ match: y, by: [job], interval: 1m, type: gauge }]\n",
    );
    assert.equal(await notes("validate", plain), "");
    assert.doesNotMatch(await notes("apply", "-f", plain, "--dry-run"), /M3/);
    const both = file(
      "both.yaml",
      `${connections}rules: [{ match: x, by: [job], interval: 1m, type: gauge }]\n`,
    );
    const ignored = `Only for Quorate's aggregator; M3 would ignore aggregation rule "x".\n`;
    assert.equal(await notes("validate", both), ignored);
    assert.ok((await notes("apply", "-f", both)).startsWith(ignored));
    assert.match(await notes("apply", "-f", plain, "--dry-run"), /M3 would ignore .* "y"/);
    const stops =
      /no longer apply to series with the label namespace="shop": mapping rule "no connections by pod", rollup rule "connections by service"\./;
    const shop = file(
      "shop.yaml",
      "namespace: shop\nrules: [{ match: x, by: [pod], interval: 1m }]\n",
    );
    assert.match(await notes("apply", "-f", shop, "--dry-run"), stops);
    assert.match(await notes("create", "shop"), stops);
    assert.match(await notes("apply", "-f", shop), /"shop": warning: .* of "default" keeps their/);
    const drop = (filter: string) =>
      file("drop.yaml", `mappingRules: [{ name: d, filter: '${filter}', dropPolicy: drop_must }]`);
    assert.match(await notes("apply", "-f", drop("env:dev")), /"default": warning: .* may drop/);
    const { code, stderr } = await rules(["apply", "-f", drop("name:x"), ...given]);
    assert.notEqual(code, 0);
    assert.match(stderr, /would drop .*"dropInputs: true"/);
  });

  test("joins several documents for one namespace", async () => {
    const rule = (name: string) =>
      `rules:\n  - { name: ${name}, match: ${name}, by: [job], interval: 1m }\n`;
    const given = ["-n", "several", "--prune"];
    await output(["apply", "-f", file("two.yaml", `${rule("a")}---\n${rule("b")}`), ...given]);
    assert.match(await output(["list", "several"]), /\naggregation +a .*\naggregation +b /);
    const twice = file("twice.yaml", `${connections}---\n${connections}`);
    const { stderr } = await rules(["apply", "-f", twice, ...given]);
    assert.match(stderr, /twice\.yaml:23:5: error: .*mappingRules\[0\]\.name: another rule has/);
  });

  test("get names the namespace that --namespace chose, not that of the file", async () => {
    const text = "# Copied.\nnamespace: original\nrules:\n  - match: up\n    interval: 1m\n";
    await output(["apply", "-f", file("copied.yaml", text), "--namespace", "copy"]);
    assert.equal(await output(["get", "copy"]), text.replace("original", "copy"));
  });

  test("imports a file for apply, with comments on what is left out", async () => {
    const source = `groups:
  - rules:
      - { record: a, expr: sum(b) }
      - { record: "c\\nrules: []", expr: d / e }`;
    const { stdout, stderr } = await rules(["import", file("source.yaml", source), "-n", "made"]);
    const remark = /Left out: recording rule "c rules: \[\]": rules have no arithmetic/;
    assert.match(stdout, new RegExp(`^# ${remark.source}`));
    assert.match(stderr, remark);
    await output(["apply", "-f", file("imported.yaml", stdout)]);
    assert.match(await output(["list", "made"]), /\naggregation +a /);
    assert.equal((await rules(["import", file("other.yaml", "kind: Deployment")])).code, 3);
  });

  test("says which imported rules conflict", async () => {
    const source = "groups: [rules: [{ record: a, expr: sum(b) }, { record: a, expr: sum(c) }]]";
    const { stderr } = await rules(["import", file("conflict.yaml", source)]);
    assert.match(stderr, /Correct before applying: .*"a of c": .*"a of b" makes the same series/);
  });

  test("shows the options of a rule", async () => {
    const text = connections.replace(
      "    targets:",
      "    type: gauge\n    lateness: 6m\n    targets:",
    );
    const given = ["--environment", "options"];
    await output(["apply", "-f", file("options.yaml", text), ...given]);
    const shown = /10s:2d \(type gauge, lateness 6m\)/;
    assert.match(await output(["get", "-o", "table", ...given]), shown);
    const explain = ["explain", "--in", "1h", 'connections_open{service="a"}', ...given];
    assert.match(await output([...explain, "--m3"]), shown);
    assert.match(await output(explain), /every 10s, sent 350s later/);
    assert.match(await output([...explain, "-o", "json"]), /"type":"gauge","lateness_ms":360000/);

    assert.equal(await output(["get", ...given]), text);
    // As a writer leaves it that knows no options.
    await using client = connect({ endpoints: store.endpoints });
    await client.put("_kv/options/quorate-rules/default/document", connections);
    assert.match(
      await output(["get", ...given]),
      /^# Kept short[^]* type: gauge\n +lateness: 6m\n/,
    );
  });

  test("says what a file does to series, dashboards and alerts", async () => {
    const examples = new URL("../../../examples/rules/", import.meta.url).pathname;
    const given = ["-f", `${examples}connections.yaml`, "--series", `${examples}series.txt`];
    const found = await output(["dry-run", ...given, "--expressions", `${examples}dashboards`]);
    assert.match(found, /^24 series are stored now, 3 would be: 24 vanish, 3 appear\.\n/);
    assert.match(found, /\nconnections by service {2}rollup {3}24 {7}3\n/);
    assert.match(
      found,
      /services\.json:13: Services, Connections: connections_open selects nothing/,
    );
    const none = await rules(["dry-run", "-f", `${examples}connections.yaml`]);
    assert.match(none.stderr, /^There are no series to try it on: expected --series FILE/m);
  });

  test("says which results must be read through sum", async () => {
    const series = file(
      "kinds.txt",
      ["a_total", "b_total", "c_total", "d"].map((name) => `${name}{pod="1"}\n`).join(""),
    );
    const all = [
      { match: ["a_total", "d"], interval: "1m" },
      { match: "b_total", record: "e_total", interval: "1m" },
      { match: "c_total", gaps: "keep-total", interval: "1m" },
    ];
    const path = file(
      "kinds.yaml",
      JSON.stringify({ rules: all.map((each) => ({ ...each, without: ["pod"] })) }),
    );
    const found = await output(["dry-run", "-f", path, "--series", series]);
    assert.match(found, /^Read a_total through sum\(\): after missed scrapes/m);
  });

  test("deletes rules and namespaces, and creates them", async () => {
    const path = file("old.yaml", connections);
    await output(["create", "old"]);
    await output(["apply", "-f", path, "-n", "old", "--propagation-delay=1ms"]);
    await output(["delete", "old", "no connections by pod", "--propagation-delay=1ms"]);
    assert.doesNotMatch(await output(["get", "old"]), /no connections by pod/);
    assert.match((await rules(["delete", "old", "cpu"])).stderr, /"old" has no such rule/);
    assert.equal((await rules(["delete", "old"])).code, 128);
    await output(["delete", "old", "--all", "--propagation-delay=1ms"]);
    assert.doesNotMatch(await output(["list"]), /^old /m);
  });

  test("schedules a change, but not before readers know of it", async () => {
    const path = file("soon.yaml", connections);
    const early = await rules(["apply", "-f", path, "-n", "soon", "--in", "2s"]);
    assert.equal(early.code, 128);
    assert.match(early.stderr, /^The change cannot take effect at .* readers need until/);
    const later = await rules(["apply", "-f", path, "-n", "soon", "--at", "2100-01-01"]);
    assert.match(later.stderr, /in force from 2100-01-01 00:00:00Z\./);
    const odd = await rules(["apply", "-f", path, "-n", "odd", "--at", "2100-01-01T00:00:03Z"]);
    assert.match(odd.stderr, /in force from 2100-01-01 00:00:03Z\./);
    const ended = ["delete", "odd", "connections by service", "--at", "2100-01-02T00:00:03Z"];
    assert.match((await rules(ended)).stderr, /2100-01-02 00:00:10Z/);
    const series = file("soon.txt", 'connections_open{namespace="soon",service="a"}');
    const tried = await output(["dry-run", "-f", path, "-n", "soon", "--series", series]);
    assert.match(tried, /0 vanish, 0 appear\.\n[^]*connections by service {2}rollup {3}1 {8}1\n/);
    const again = file("again.yaml", connections.replace("10s:2d", "1m:40d"));
    assert.match(
      (await rules(["apply", "-f", again, "-n", "soon"])).stderr,
      /another version is scheduled .*: --scheduled keep, or/,
    );
    await output(["apply", "-f", again, "-n", "soon", "--scheduled", "replace"]);
  });

  test("names file, line, mistake and remedy", async () => {
    const path = file(
      "wrong.yaml",
      connections.replace("filter", "fliter").replace("10s:2d", "10s"),
    );
    const { code, stdout } = await rules(["validate", path]);
    assert.equal(code, 3);
    assert.match(
      stdout,
      /wrong\.yaml:4:5: error: rollup rule "connections by service": .*did you mean "filter"\?/,
    );
    assert.match(stdout, /wrong\.yaml:8:27: error: .*"10s": expected .* such as 1m:40d/);
    assert.equal((await rules(["apply", "-f", path])).code, 3);
    assert.match((await rules(["apply"])).stderr, /^No file was given: expected -f FILE/);
    assert.deepEqual(await rules(["diff", "-f", "/no/such.yaml"]), {
      code: 6,
      stdout: "",
      stderr: 'Cannot read "/no/such.yaml": ENOENT, no such file or directory\n',
    });
    assert.match((await rules(["get", "nowhere"])).stderr, /^Cannot find namespace "nowhere"/);
  });

  test("explains rules for a similar name as almost matching, and no others", async () => {
    const given = ["explain", "--file", file("names.yaml", connections)];
    const typo = await output([...given, 'connection_open{service="a"}']);
    assert.match(
      typo,
      /almost {3}rollup rule .*: value connection_open does not fit connections_open/,
    );
    assert.match(await output([...given, 'up{service="a"}']), /no rule matches, nor almost/);
  });

  test("validates the namespaces of a file beside default", async () => {
    const text =
      "rules: [{ match: x, by: [a], interval: 1m }]\n---\nnamespace: shop\nrules: [{ match: x, by: [b], interval: 1m }]\n";
    assert.match(
      await output(["validate", file("two.yaml", text)]),
      /two\.yaml:4:\d+: warning: .* of "default" keeps their name/,
    );
  });

  test("explains aggregation rules, with what the aggregator sends", async () => {
    const text = `rules:
  - { name: a, match: 'x_total{env!="dev"}', without: [pod], maxSeries: 9, interval: 1m }
  - { name: b, match: 'x_total{job=~"w.+"}', by: [], over: rate(5m), record: y, interval: 1m }
`;
    const given = ["explain", "--file", file("new.yaml", text), 'x_total{job="api",pod="1"}'];
    assert.deepEqual((await output(given)).split("\n  ").slice(2), [
      "dropped",
      'becomes x_total{job="api"}: Sum of increase, as a counter, every 1m, up to 9 series',
      'matches  aggregation rule "a" (x_total{env!="dev"})',
      'almost   aggregation rule "b" (x_total{job=~"w.+"}): value api does not fit =~"w.+"\n',
    ]);
    assert.match(
      await output([...given, "-o", "json"]),
      /"aggregator":\{"passed_on":false,"results":\[\{"id":"x_total\{job=/,
    );
  });

  test("continues after a series that cannot be read", async () => {
    const { code, stdout } = await rules(["explain", "-o", "json"], { input: "up\na{\nup 1\n" });
    assert.equal(code, 3);
    const lines = stdout
      .trim()
      .split("\n")
      .map((line) => JSON.parse(line) as MatchJson & { readonly error?: string });
    assert.deepEqual(
      lines.map(({ id }) => id),
      ["up", "a{", "up"],
    );
    assert.match(lines[1]?.error ?? "", /^Cannot read metric/);
  });
});

test("explain gives each metric what M3 gives it, by the rules that M3 has stored", async () => {
  const testdata = new URL("../../rules/test/testdata/", import.meta.url);
  await using client = connect({ endpoints: store.endpoints });
  await client.delete({ prefix: "_kv/" });
  // One write for each version: M3 counts them.
  for (const name of readdirSync(new URL("stored/", testdata)).sort()) {
    const [, key, namespace = ""] = /^(namespaces|ruleset)-?(.*)\.v\d+\.b64$/.exec(name) ?? [];
    if (key === undefined) continue;
    const value = Buffer.from(readFileSync(new URL(`stored/${name}`, testdata), "utf8"), "base64");
    const path = key === "namespaces" ? key : `ruleset/${namespace}`;
    await client.put(`_kv/default_env//${path}`, value);
  }
  const lines = readFileSync(new URL("matches.jsonl", testdata), "utf8")
    .trim()
    .split("\n")
    .map((line) => JSON.parse(line) as MatchJson);
  for (const time of new Set(lines.map((line) => line.time_ms))) {
    const expected = lines.filter((line) => line.time_ms === time);
    const found = await output(["explain", "--m3", "--output=json", `--at=${time}`], {
      input: expected.map(({ id }) => `${id}\n`).join(""),
    });
    const matches = found
      .trim()
      .split("\n")
      .map((line) => {
        const { rules: why, ...match } = JSON.parse(line) as MatchJson & {
          readonly rules: unknown;
        };
        assert.ok(Array.isArray(why));
        return match;
      });
    assert.deepEqual(matches, expected);
  }
});

describe("quoratectl rules with unusual input", () => {
  test("prints no control characters of other people's texts, and keeps their meaning", async () => {
    const odd = "a\u001b[31m\u009b2J\u0007";
    const text = `namespace: odd\nmappingRules:\n  - name: '${odd}'\n    filter: name:a\n    dropPolicy: drop_must\n`;
    const environment = {
      QUORATECTL_ENDPOINTS: store.endpoints.join(),
      QUORATECTL_COMMAND_TIMEOUT: "10m",
      FORCE_COLOR: "1",
    };
    const applied = await output(["apply", "-f", file("odd.yaml", text), "--reason", odd], {
      environment,
    });
    assert.ok(
      applied.includes('\u001b[32m+ mapping rule "a\\u001b[31m\\u009b2J\\u0007"\u001b[39m'),
      applied,
    );
    for (const words of [
      ["history", "odd"],
      ["get", "odd"],
      ["get", "odd", "-o", "json"],
      ["get", odd],
      [odd],
    ]) {
      const { stdout, stderr } = await rules(words);
      assert.doesNotMatch(stdout + stderr, /(?!\n)\p{Cc}/u, words.join(" "));
      assert.match(stdout + stderr, /a\\(u001b|e)\[31m/, words.join(" "));
    }
    assert.equal(await output(["apply", "-f", file("odd.yaml", await output(["get", "odd"]))]), "");
  });

  test("rejects rules that are too large for the store before it changes anything", async () => {
    const mappingRules = Array.from({ length: 100 }, (_, index) => {
      return { name: `r${index}`, filter: `name:${"a".repeat(8_000)}`, dropPolicy: "drop_must" };
    });
    const input = JSON.stringify({ namespace: "large", mappingRules });
    const { stdout, stderr } = await rules(["apply", "-f", "-"], { input });
    assert.deepEqual([stdout, /the store accepts 1568768/.test(stderr)], ["", true], stderr);
    assert.match((await rules(["get", "large"])).stderr, /Cannot find namespace "large"/);
    const unread = await rules(["apply", "-f", "-"], { input: `[${input.repeat(2)}` });
    assert.match(unread.stderr, /the file alone takes \d+ bytes, and the store accepts 1568768/);
  });
});
