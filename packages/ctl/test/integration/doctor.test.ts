/** `quoratectl doctor` on clusters that run: what it gathers, and that its commands help. */
import assert from "node:assert/strict";
import { join } from "node:path";
import { test } from "node:test";
import { connect, op } from "@quorate/client";
import { diagnose, type Diagnosis, type Finding, readMemberFacts } from "@quorate/operations";
import { CatalogKeys } from "@quorate/registry";
import { startTestCluster, type TestCluster } from "@quorate/server";
import { type Outcome, quoratectl } from "../host.ts";

/** Codes of findings that depend on the machine that runs the test. */
const ofMachine = new Set(["disk-slow", "disk-low"]);

function type(cluster: TestCluster, ...words: readonly string[]): Promise<Outcome> {
  const environment = {
    QUORATECTL_ENDPOINTS: cluster.endpoints.join(),
    QUORATECTL_COMMAND_TIMEOUT: "1m",
  };
  return quoratectl(words, { environment });
}

async function doctor(cluster: TestCluster, ...flags: readonly string[]) {
  const { stdout, code } = await type(cluster, "doctor", "-o", "json", ...flags);
  const diagnosis: Diagnosis = JSON.parse(stdout);
  const findings = diagnosis.findings.filter((finding) => !ofMachine.has(finding.code));
  return { ...diagnosis, findings, code, codes: findings.map((finding) => finding.code) };
}

/** Runs the commands of a finding's first step. */
async function follow(cluster: TestCluster, finding: Finding | undefined): Promise<void> {
  for (const command of finding?.steps[0]?.commands ?? assert.fail("no finding")) {
    const words = command.split(" ");
    // There is no terminal on which to confirm.
    if (words[1] === "restore") words.push("--yes");
    const { code, stderr } = await type(cluster, ...words.slice(1));
    assert.equal(code, 0, `${command}: ${stderr}`);
  }
}

test("doctor names what is wrong with the data, and its commands repair that", async (t) => {
  await using cluster = await startTestCluster({ flags: ["--quota-backend-bytes=4000000"] });
  await using client = connect({ endpoints: cluster.endpoints });

  await t.test("a new member is healthy", async () => {
    const { codes, checked, unchecked } = await doctor(cluster, "--data-dir", cluster.directory);
    assert.deepEqual(
      [codes, checked[0], unchecked.map(({ what }) => what)],
      [[], "1 member", ["backups"]],
    );
  });

  await t.test("a mass deletion is reported, but the end of a lease is not", async () => {
    const { id: lease } = await client.lease.grant(600);
    const puts = (prefix: string, options = {}) =>
      Array.from({ length: 20 }, (_, at) => op.put(prefix + at, "x", options));
    const { revision } = await client
      .txn()
      .then(...puts("config/"), ...puts("held/", { lease }))
      .commit();
    await client.delete({ prefix: "config/" });
    await client.lease.revoke(lease);
    const { findings, codes, code } = await doctor(cluster);
    assert.deepEqual([codes, code], [["mass-deletion"], 1]);
    const { stdout } = await type(cluster, "doctor");
    assert.match(stdout, /^WARNING: One request deleted 20 keys with the prefix "config\/" at /m);
    assert.ok(stdout.includes(`\n    $ quoratectl restore config/ --rev ${revision}\n`), stdout);
    await follow(cluster, findings[0]);
    assert.deepEqual((await doctor(cluster)).codes, []);
    await client.delete("config/3");
    assert.deepEqual((await doctor(cluster)).codes, []);
  });

  await t.test(
    "neither other keys nor time end a deletion's finding, but the operator does",
    async () => {
      const { revision } = await client.delete({ prefix: "config/" });
      await Promise.all(Array.from({ length: 30 }, (_, at) => client.put(`config/1-${at}`, "")));
      assert.deepEqual((await doctor(cluster)).codes, ["mass-deletion"]);
      const { findings } = await diagnose(client, { sinceMillis: -1_000, timeoutMillis: 60_000 });
      assert.equal(findings.find(({ code }) => code === "mass-deletion")?.severity, "notice");
      assert.match((await type(cluster, "doctor", "--meant", "99999")).stderr, /only at revision/);
      await doctor(cluster, "--meant", String(revision));
      assert.deepEqual((await doctor(cluster)).codes, []);
    },
  );

  await t.test(
    "a restore that leaves keys out ends it too, and brings back what was settled",
    async () => {
      await client.put("config/held", "", { lease: (await client.lease.grant(600)).id });
      const { revision } = await client
        .txn()
        .then(op.delete({ prefix: "config/" }), op.delete("/quorate/settled-deletions"))
        .commit();
      await type(cluster, "restore", "", `--deleted-in=${revision}`, "--yes");
      assert.deepEqual((await doctor(cluster)).codes, []);
    },
  );

  await t.test("a change of rules", async () => {
    const file = join(import.meta.dirname, "../../../../examples/rules/connections.yaml");
    await type(cluster, "rules", "apply", "-f", file, "--reason", "fewer series");
    const { findings, codes } = await doctor(cluster);
    assert.deepEqual(codes, ["rules-changed"]);
    assert.match(JSON.stringify(findings), /by \\"alice.*added .*reason: fewer series/);
    await follow(cluster, findings[0]);
    assert.equal((await type(cluster, "rules", "list", "default", "-o", "json")).stdout, "[]\n");
  });

  await t.test("a dead agent with its service, and aggregators that have stopped", async () => {
    const keys = new CatalogKeys();
    await type(cluster, "services", "register", "web", "--node", "n1", "--address", "10.0.0.1:80");
    const node = (await client.get(keys.node("n1")))?.json() as object;
    await client.put(keys.node("n1"), JSON.stringify({ ...node, isExternal: false }));
    await client.put("quorate-aggregator/shard-sets/0/sent/60000/x", "1");
    const { codes } = await doctor(cluster);
    assert.deepEqual(codes.slice(0, 3), ["service-down", "aggregator-no-leader", "agent-down"]);
    await type(cluster, "services", "maintenance", "on", "--node", "n1", "--reason", "retired");
    assert.equal((await doctor(cluster)).codes.join(), "aggregator-no-leader");
  });

  await t.test("a full quota", async () => {
    await assert.rejects(async () => {
      for (;;) await client.put("large", "x".repeat(500_000));
    }, /space exceeded/);
    // A write follows the alarm in the log.
    await client.delete("large");
    const { findings, codes } = await doctor(cluster);
    assert.equal(codes[0], "quota-exceeded");
    await follow(cluster, findings[0]);
    await client.put("small", "x");
  });
});

test("doctor names dead members, also for a user without rights who cannot sign in", async () => {
  await using cluster = await startTestCluster({ size: 3, flags: ["--bcrypt-cost=4"] });
  await using root = connect({ endpoints: cluster.endpoints });
  const { members } = await readMemberFacts(root, {
    now: () => Date.now() - 60_000,
    timeoutMillis: 60_000,
  });
  assert.deepEqual(
    members.map(({ name }) => name),
    ["m0", "m1", "m2"],
  );
  for (const { clock, metrics } of members) {
    assert.ok(clock && Math.abs(clock.offsetMillis - 60_000) <= clock.errorMillis + 100);
    assert.ok((metrics?.disks[0]?.freeBytes ?? 0) > 0 && (metrics?.syncs?.count ?? 0) > 0);
  }
  for (const name of ["root", "ann"]) await root.auth.userAdd({ name, password: "secret" });
  await root.auth.userGrantRole({ user: "root", role: "root" });
  await root.auth.authEnable({});
  const ann = "--user=ann:secret";

  const narrow = await doctor(cluster, ann);
  assert.deepEqual([narrow.codes, narrow.checked], [[], ["3 members"]]);
  assert.match(
    JSON.stringify(narrow.unchecked),
    /agents and services.*aggregators, changes of rules/,
  );

  await cluster.member(0).stop();
  const one = await doctor(cluster, ann);
  assert.deepEqual(one.codes, ["member-down", "no-fault-tolerance"]);
  assert.match(one.findings[0]?.summary ?? "", /"m0" \(\w+\) is down/);

  await cluster.member(1).stop();
  const most = await doctor(cluster, ann, "--command-timeout=2s");
  assert.deepEqual([most.codes, most.code], [["no-quorum"], 1]);
  assert.match(
    JSON.stringify(most.findings),
    RegExp(`1 of 3.*start ${members[2]?.id} once with --force`),
  );

  await cluster.member(2).stop();
  const all = await doctor(cluster, ann, "--command-timeout=100ms");
  assert.deepEqual([all.codes, all.code], [["store-unreachable"], 2]);
});

test("doctor and status notice endpoints of different clusters", async () => {
  await using one = await startTestCluster();
  await using other = await startTestCluster();
  const both = `--endpoints=${[...one.endpoints, ...other.endpoints].join()}`;
  const run = (command: string) => quoratectl([command, both, "--command-timeout=1m"]);
  assert.match((await run("doctor")).stdout, /The endpoints lead to different clusters/);
  assert.match((await run("status")).stdout, /The endpoints lead to different clusters/);
});
