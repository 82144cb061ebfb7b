/** The commands that look after a cluster. */
import assert from "node:assert/strict";
import { readdir, readFile, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { test } from "node:test";
import { softwareVersion } from "@quorate/program";
import { until } from "../../../test/support/deadline.ts";
import { freePorts } from "../../../test/support/free-port.ts";
import { startMemberInProcess } from "../../../test/support/member-in-process.ts";
import { atStore } from "./at-store.ts";

test("a member is added, promoted and made the leader, and status reports each step and the loss of quorum", async () => {
  await using one = await startMemberInProcess(["--name=one"]);
  const { run, ok } = atStore(() => one.endpoint);
  const states = async (): Promise<string> =>
    JSON.parse(await ok("status -o json"))
      .members.map(({ state }: { state: string }) => state)
      .join();
  const add = `member add two --peer-urls http://127.0.0.1:${(await freePorts(1))[0]}`;
  assert.match((await run(add, { typed: ["n"] })).stderr, /^Only 1 of 2 voters would run/);
  const settings = [
    ...(await ok(`${add} --learner`, { typed: [] })).matchAll(/^(ETCD_\w+)="(.*)"$/gm),
  ];
  assert.equal(await states(), "unstarted,leader");
  {
    await using two = await startMemberInProcess(
      [],
      Object.fromEntries(settings.map((each) => each.slice(1))),
    );
    await until(
      60_000,
      "the learner",
      async () => (await states()) === "leader,learner" || undefined,
    );
    assert.match(await ok(`status --endpoints ${two.endpoint}`), / learner [^]*they are learners/);
    await until(
      60_000,
      "the promotion",
      async () => (await run("member promote two")).code === 0 || undefined,
    );
    assert.match(await ok("move-leader two"), /^Leadership transferred from \w+ to \w+\n$/);
    assert.equal(await states(), "follower,leader");
    assert.match(
      await ok("status --exit-code"),
      / follower +\d\S+ \(commit \S+\) [^]*\nThe cluster tolerates 0 failures now: 2 of 2 voters work/,
    );
    assert.match(await ok("member list", { typed: [] }), /^ID +STATUS +NAME /);
    assert.match(
      (await run("member remove one", { typed: ["n"] })).stderr,
      /^This removes one .*\n.* 1 of 1 respond\./,
    );
    assert.match((await run("member remove three")).stderr, /no such member; expected .*two/);
  }
  await until(
    60_000,
    "the loss of the leader",
    async () => (await states()) === "no leader,unreachable" || undefined,
  );
  const { code, stdout } = await run("status --exit-code");
  assert.equal(code, 1);
  assert.match(
    stdout,
    /1 of 2 voters respond, and a majority is 2\.\nMember two \(\w+\) does not respond: .*refused/,
  );
});

test("status does not count a new voter before it has a vote", async () => {
  await using member = await startMemberInProcess();
  const { run, ok } = atStore(() => member.endpoint);
  const added = await run(
    `member add two --yes --peer-urls http://127.0.0.1:${(await freePorts(1))[0]}`,
  );
  assert.match(
    added.stderr,
    /--join.* needs none of these variables.* settings file\nignores them/,
  );
  const { members, tolerance } = JSON.parse(await ok("status -o json"));
  const { failures, voters, working, notCounted } = tolerance;
  assert.deepEqual([failures, voters, working, notCounted[0].why], [0, 1, 1, "unstarted"]);
  assert.deepEqual([members[1].version, members[1].release.version], ["3.7.1", softwareVersion]);
});

test("a full store shows its alarm, and accepts writes after compact, defrag and alarm disarm", async () => {
  await using member = await startMemberInProcess(["--quota-backend-bytes=2000000"]);
  const { run, ok } = atStore(() => member.endpoint);
  const input = "x".repeat(200_000);
  await until(
    60_000,
    "the alarm",
    async () => (await run("put big", { input })).code === 4 || undefined,
  );
  const alarm = await until(60_000, "the alarm", async () => (await ok("alarm list")) || undefined);
  assert.match(alarm, /^memberID:\d+ alarm:NOSPACE\n$/);
  assert.match(await ok("status"), /% of 2\.0 MB +NOSPACE\n[^]*Alarm NOSPACE of default/);
  assert.match((await run("endpoint health")).stderr, /is unhealthy: .*Active Alarm\(s\): NOSPACE/);
  assert.equal((await run("compact")).code, 128);
  assert.equal((await run("compact 2", { typed: ["n"] })).code, 1);
  assert.equal(await ok("compact --physical --yes"), await ok("compact --yes"));
  await ok("defrag --cluster");
  assert.equal(await ok("alarm disarm"), alarm);
  await ok("put big", { input });
  await ok("status --exit-code");
});

test("a snapshot is saved from a member that responds, and status finds damage", async () => {
  await using member = await startMemberInProcess();
  const [closed] = await freePorts(1);
  const { run, ok } = atStore(() => member.endpoint);
  for (const line of ["put a 1", "put a 2", "put b 1", "put c 1", "del c"]) await ok(line);
  const file = join(member.directory, "backup.db");
  await ok(`snapshot save ${file} --endpoints 127.0.0.1:${closed},${member.endpoint}`);
  assert.deepEqual((await readdir(member.directory)).sort(), ["backup.db", "data"]);
  const { revision, totalKey } = JSON.parse(await ok(`snapshot status ${file} -w json`));
  assert.deepEqual({ revision, totalKey }, { revision: 6, totalKey: 2 });
  const restored = await run(
    `snapshot restore ${file} --data-dir ${join(member.directory, "new")}`,
  );
  assert.match(restored.stderr, /^Authentication is not enabled in this backup/);
  await writeFile(file, (await readFile(file)).fill(1, 9000, 9001));
  const damaged = await run(`snapshot status ${file}`);
  assert.deepEqual(
    [damaged.code, damaged.stderr],
    [3, `Cannot use "${file}": it is damaged: its checksum does not fit\n`],
  );
  assert.equal((await run(`snapshot save ${join(file, "below")}`)).code, 6);
});

test("a restore moves the revision forward, by the file alone, and further for a later snapshot", async () => {
  await using member = await startMemberInProcess();
  const { ok } = atStore(() => member.endpoint);
  const file = join(member.directory, "backup.db");
  const restore = async (folder: string, flags = ""): Promise<number> => {
    const command = `snapshot restore ${file} --data-dir ${join(member.directory, folder)}`;
    return JSON.parse(await ok(`${command} -w json ${flags}`.trim())).revision;
  };
  await ok("put a 1");
  await ok(`snapshot save ${file}`);
  assert.equal(await restore("kept", "--bump-revision 0"), 2);
  const first = await restore("one", "--name one");
  assert.ok(first > 1e9, String(first));
  assert.equal(await restore("two", "--name two"), first);
  await ok("put a 2");
  await ok(`snapshot save ${file}`);
  assert.ok((await restore("later")) > first + 100);
});

test("a new password is typed twice, and auth disable asks first", async () => {
  await using member = await startMemberInProcess(["--bcrypt-cost=4"]);
  const { run, ok } = atStore(() => member.endpoint);
  assert.equal((await run("user add root", { typed: ["one", "other"] })).code, 3);
  assert.equal((await run("user add root", { input: "" })).code, 3);
  await ok("user add root", { typed: ["se cret", "se cret"] });
  await ok("auth enable");
  // The password is asked for once, however many members are called.
  await ok("status --exit-code --user root", { typed: ["se cret"] });
  assert.equal((await run("auth disable --user root", { typed: ["se cret", "no"] })).code, 1);
  assert.match(
    await ok("auth status --user root", { typed: ["se cret"] }),
    /^Authentication Status: true\n/,
  );
  const file = join(member.directory, "backup.db");
  const data = join(member.directory, "new");
  await ok(`snapshot save ${file} --user root`, { typed: ["se cret"] });
  const restored = await run(`snapshot restore ${file} --data-dir ${data}`);
  assert.deepEqual([restored.code, restored.stderr], [0, ""]);
});

test("status points to the doctor if no member serves", async () => {
  const [port] = await freePorts(1);
  const { stderr } = await atStore(() => `127.0.0.1:${port}`).run("status --command-timeout 1s");
  assert.match(stderr, /^Cannot reach the store: [^]*"quoratectl doctor" says why/);
});
