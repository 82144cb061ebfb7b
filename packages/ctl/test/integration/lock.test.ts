/** `lock` and `elect` around a command. */
import assert from "node:assert/strict";
import { readFile, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { after, before, test } from "node:test";
import { fileURLToPath } from "node:url";
import { blockOf } from "../../../../test/support/blocks.ts";
import { ChildProgram } from "../../../../test/support/child-program.ts";
import { until } from "../../../../test/support/deadline.ts";
import { root } from "../../../../test/support/documents.ts";
import {
  type MemberInProcess,
  startMemberInProcess,
} from "../../../../test/support/member-in-process.ts";
import { atStore } from "../at-store.ts";

let member: MemberInProcess;
const { run, ok } = atStore(() => member.endpoint);
before(async () => {
  member = await startMemberInProcess();
});
after(() => member[Symbol.asyncDispose]());

/**
 * A started command counts as ended only once every process that shares its standard output has
 * exited.
 */
function start(...words: readonly string[]): ChildProgram {
  const main = fileURLToPath(new URL("../../bin/quoratectl.js", import.meta.url));
  const environment = { ETCDCTL_ENDPOINTS: member.endpoint, ETCDCTL_COMMAND_TIMEOUT: "2m" };
  return new ChildProgram(process.execPath, [main, ...words], {
    environment,
    timeoutMillis: 120_000,
  });
}

test("commands run one at a time with increasing fencing tokens, and their exit code is passed on", async () => {
  const log = join(member.directory, "turns");
  const script = `echo $FENCING_TOKEN >> ${log}; sleep 0.1; echo $FENCING_TOKEN >> ${log}; exit 7`;
  const outcomes = await Promise.all(
    [1, 2, 3].map(() => run(["lock", "turns", "--ttl=600", "--", "sh", "-c", script])),
  );
  assert.deepEqual(
    outcomes.map(({ code }) => code),
    [7, 7, 7],
  );
  const tokens = (await readFile(log, "utf8")).trim().split("\n").map(Number);
  assert.equal(new Set(tokens).size, 3);
  assert.deepEqual(
    tokens,
    tokens.toSorted((a, b) => a - b),
  );
  assert.equal((await run("lock turns no-such-program")).code, 127);
  assert.equal(await ok("lease list"), "found 0 leases\n");
});

test("--if-free skips a command in silence while the lock is taken, and fails without a command", async () => {
  await using holder = start("lock", "busy");
  await holder.output(/busy/);
  const { code, stdout, stderr } = await run("lock busy --if-free -- false");
  assert.deepEqual([code, stdout, stderr], [0, "", ""]);
  const bare = await run("lock busy --if-free");
  assert.equal(bare.code, 1);
  assert.match(bare.stderr, /Cannot get the lock "busy": it is held by/);
  for (const _ of "ab") assert.equal((await run("lock idle --if-free -- false")).code, 1);
});

test("the manual's crontab line runs its job on one of three hosts, and the others say nothing", async () => {
  const line = blockOf("deploy/manual/locks.md", "crontab").trim().split("\n").at(-1) ?? "";
  const command = line.split(" ").slice(5).join(" ");
  await writeFile(join(member.directory, "report.sh"), "#!/bin/sh\necho ran\n", { mode: 0o755 });
  const environment = {
    HOME: member.directory,
    PATH: `${root}node_modules/.bin:${process.env["PATH"]}`,
    QUORATECTL_ENDPOINTS: member.endpoint,
    QUORATECTL_COMMAND_TIMEOUT: "2m",
  };
  const cron = async () => {
    const end = await ChildProgram.run("/bin/sh", ["-c", command], { environment });
    return `${end.code} ${end.stdout}${end.stderr}`;
  };
  // The third host starts after the job and its quoratectl have ended.
  const ends = [...(await Promise.all([cron(), cron()])), await cron()];
  assert.deepEqual(ends.toSorted(), ["0 ", "0 ", "0 ran\n"]);
});

test("the loss of the lock ends the command and its children, even if they ignore SIGTERM", async () => {
  await using holder = start(
    "lock",
    "lost",
    "--",
    "sh",
    "-c",
    "trap '' TERM; sleep 600 & echo started; wait",
  );
  await holder.output(/started/);
  await ok("del lost/ --prefix");
  const { code, stderr } = await holder.end();
  assert.equal(code, 1);
  assert.match(stderr, /Lost the lock "lost": its key was deleted; the command was ended\n$/);
});

test("the command does not outlive a quoratectl that is killed", async () => {
  await using leader = start(
    "elect",
    "killed",
    "a",
    "--",
    "sh",
    "-c",
    "trap '' TERM; sleep 600 & trap 'echo told' TERM; echo started; wait; wait",
  );
  await leader.output(/started/);
  // The command may print before quoratectl has learnt its id. A signal that is passed on shows
  // that it has.
  leader.signal("SIGINT");
  await leader.output(/told/);
  leader.signal("SIGKILL");
  assert.equal((await leader.end()).code, "SIGKILL");
});

test("Ctrl-C frees a lock and a waiter's place, also if npx repeats it", async () => {
  const count = async (): Promise<number> =>
    (await ok("get interrupted/ --prefix --keys-only")).match(/interrupted/g)?.length ?? 0;
  await using holder = start("lock", "interrupted", "--ttl=600");
  await holder.output(/interrupted/);
  await using waiter = start("lock", "interrupted", "--ttl=600");
  await until(60_000, "the waiter", async () => (await count()) === 2 || undefined);
  waiter.signal("SIGINT");
  assert.equal((await waiter.end()).code, 130);
  assert.equal(await count(), 1);
  // Two of one signal could merge.
  holder.signal("SIGINT");
  holder.signal("SIGTERM");
  assert.equal((await holder.end()).code, 0);
  assert.equal(await count(), 0);
});

test("a leader without a command resigns at Ctrl-C, and a listener sees each leader", async () => {
  const first = new AbortController();
  const rest = new AbortController();
  let seen = "";
  const sees = (value: string): Promise<true> =>
    until(60_000, value, async () => seen.endsWith(`\n${value}\n`) || undefined);
  const listener = ok("elect boss -l", { signal: rest.signal, onOutput: (data) => (seen += data) });
  const printed = (
    value: string,
    { signal }: AbortController,
  ): [Promise<string>, Promise<true>] => {
    let isElected: true | undefined;
    const end = ok(`elect boss ${value} --ttl 600`, { signal, onOutput: () => (isElected = true) });
    return [end, until(60_000, value, async () => isElected)];
  };
  const [a, aLeads] = printed("a", first);
  await Promise.all([aLeads, sees("a")]);
  const [b, bLeads] = printed("b", rest);
  first.abort();
  await Promise.all([bLeads, sees("b")]);
  rest.abort();
  assert.equal(await listener, (await a) + (await b));
  assert.equal((await run("elect boss -- sleep 1")).code, 128);
});
