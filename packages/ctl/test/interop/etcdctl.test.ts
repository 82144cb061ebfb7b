/**
 * The same command lines through etcdctl and quoratectl, each at a store of its own, print the
 * same.
 */
import assert from "node:assert/strict";
import { join } from "node:path";
import { test } from "node:test";
import { connect } from "@quorate/client";
import { ChildProgram } from "../../../../test/support/child-program.ts";
import {
  type MemberInProcess,
  startMemberInProcess,
} from "../../../../test/support/member-in-process.ts";
import { atStore } from "../at-store.ts";

/** `''` is an empty word, and standard input follows ` < `. After `!`, both must fail. */
const lines = [
  "put a/1 one",
  "put a/2 -w json < two\nlines é\u0001\n",
  "put a/1 uno --prev-kv",
  "put a/3 '' --lease 1f",
  "put a/3 three --ignore-lease --prev-kv -w=json",
  "put a/3 --ignore-value --lease=1f",
  "put b -- -5",
  "! put c 1 --lease 2f",
  "get a/1",
  "get missing",
  "get missing -w json",
  "get a/ --prefix",
  "get a/ --prefix=true --keys-only",
  "get a/ --prefix --print-value-only",
  "get a/ --prefix --limit 2 --write-out=json",
  "get a/ --prefix -w fields",
  "get a/1 a/3 --hex",
  "get a/2 --from-key --consistency s",
  "get '' --prefix --sort-by MODIFY --order DESCEND --limit 3",
  "get '' --from-key --order DESCEND --keys-only -w json",
  "get a/1 --rev 2",
  "! get a/1 --rev 99",
  "! get ''",
  'txn < value("a/1") = "uno"\nmod("a/1") > "0"\n\nput t "x\\ty z"\nget a/ --prefix --limit 1\ndel b --prev-kv\n\nput t no\n\n',
  'txn -w json < version("t") != "1"\n\n\nput u 1\nget t\ndel missing\n\n',
  'txn -i < create("t") < "2"\n\n\n\n',
  "! txn < \nput v 1\n",
  "lease grant 600",
  "lease grant 600 -w json",
  "lease timetolive 1f --keys",
  "lease timetolive 1f --keys -w json",
  "lease keep-alive 1f --once",
  "lease revoke 1f",
  "lease timetolive 1f",
  "! lease revoke 1f",
  "! lease keep-alive 1f --once",
  "del a/1 --prev-kv -w json",
  "del a/ --prefix --prev-kv",
  "del missing",
  "lock job true",
  "! lock job false",
  "compaction 3",
  "compact 4 --physical",
  "! compact 4",
  "alarm list",
  "alarm disarm",
  "member list",
  "member list -w json",
  "endpoint health -w json",
  "member add two --learner --peer-urls http://127.0.0.1:1",
  "user add root:secret",
  "user add shop --interactive=false < pass\n",
  "user add cert --no-password",
  "user add a:b --new-user-password c -w json",
  "! user add root:again",
  "user passwd shop --interactive=false < word\n",
  "role add web",
  "role grant-permission web readwrite web/ --prefix",
  "role grant-permission web read k",
  "role grant-permission web write m p",
  "role grant-permission web read x --from-key",
  "role get web",
  "role get web -w json",
  "user grant-role shop web",
  "user get shop",
  "user get shop --detail",
  "user list",
  "role list -w json",
  "auth enable",
  "put web/a 1 --user shop:word",
  "! put c 2 --user shop --password word",
  "auth disable --user root:secret",
  "role revoke-permission web k",
  "role revoke-permission web web/ --prefix",
  "role revoke-permission web x --from-key",
  "user revoke-role shop web",
  "user delete shop",
  "role delete web",
];

interface Store extends MemberInProcess {
  /** Replaces what differs from store to store, and from run to run. */
  readonly tidy: (text: string) => string;
}

async function open(): Promise<Store> {
  const member = await startMemberInProcess(["--bcrypt-cost=4"]);
  await using client = connect({ endpoints: member.endpoint, defaultDeadlineMillis: 120_000 });
  await client.lease.grant(600, { id: 0x1fn });
  const tidy = (text: string): string =>
    text
      // etcdctl 3.4 differs in these two from later releases.
      .replace(" as learner", "")
      .replace(/"Response[A-Z]\w+"/g, (name) => name.replace(/\B[A-Z]/g, "_$&").toLowerCase())
      .replace(/127\.0\.0\.1:\d\d+/g, "ADDRESS")
      .replace(/ *\b(\d{15,20}|[0-9a-f]{12,16})\b/g, (id) => (/^ ?0+1f$/.test(id) ? id : " ID"))
      .replace(/(remaining\(|"ttl":)\d+|("took":)"[^"]+"/g, "$1$2")
      .replace(/(?<=^ETCD_INITIAL_CLUSTER=").*(?=")/m, (list) => list.split(",").sort().join());
  return { ...member, tidy };
}

function etcdctl(
  { endpoint }: Store,
  words: readonly string[],
  input = "",
): ReturnType<typeof ChildProgram.run> {
  const environment = {
    ETCDCTL_ENDPOINTS: endpoint,
    ETCDCTL_COMMAND_TIMEOUT: "2m",
    ETCDCTL_DIAL_TIMEOUT: "2m",
  };
  return ChildProgram.run("etcdctl", words, { environment, input, timeoutMillis: 120_000 });
}

test("quoratectl prints what etcdctl prints", async (t) => {
  await using theirs = await open();
  await using ours = await open();
  const { run, ok } = atStore(() => ours.endpoint);
  for (const line of lines) {
    await t.test(JSON.stringify(line), async () => {
      const [, fails, typed = "", input = ""] = /^(! )?(.*?)(?: < (.*))?$/s.exec(line) ?? [];
      const words = typed.split(" ").map((word) => (word === "''" ? "" : word));
      const [expected, actual] = await Promise.all([
        etcdctl(theirs, words, input),
        run(words, { input }),
      ]);
      assert.deepEqual(
        [expected.code !== 0, actual.code !== 0],
        [!!fails, !!fails],
        expected.stderr + actual.stderr,
      );
      assert.equal(ours.tidy(actual.stdout), theirs.tidy(expected.stdout));
    });
  }

  await t.test("watch", async () => {
    for (const format of ["simple", "json"]) {
      const words = ["watch", "a/", "--prefix", "--rev=5", "--prev-kv", "-w", format];
      const events = (text: string): string =>
        format === "json" ? (text.match(/(?<="Events":\[).*(?=\],"Compact)/g) ?? []).join() : text;
      const done = new AbortController();
      const last =
        format === "json" ? /"type":1,"kv":\{"key":"YS8y".*\n/ : /DELETE\na\/2\n[^]*\na\/2\n\n$/;
      await using watcher = new ChildProgram(
        "etcdctl",
        [`--endpoints=${ours.endpoint}`, ...words],
        { timeoutMillis: 120_000 },
      );
      let seen = "";
      await run(words, {
        signal: done.signal,
        onOutput: (data) => last.test((seen += data)) && done.abort(),
      });
      await watcher.output(last);
      assert.equal(events(seen), events(watcher.stdout));
    }
  });

  await t.test("endpoint status has the fields that this etcdctl knows", async () => {
    const words = ["endpoint", "status", "-w", "json"];
    const [expected] = JSON.parse((await etcdctl(ours, words)).stdout);
    const [actual] = JSON.parse(await ok(words));
    assert.equal(actual.Endpoint, expected.Endpoint);
    assert.deepEqual(actual.Status.header, expected.Status.header);
    assert.deepEqual(
      Object.keys(expected.Status).filter((name) => !(name in actual.Status)),
      [],
    );
  });

  await t.test("snapshot status has the same hash, revision and size", async () => {
    const words = ["snapshot", "status", join(ours.directory, "backup.db"), "-w", "json"];
    await ok(["snapshot", "save", words[2] ?? ""]);
    const [expected, actual] = [(await etcdctl(ours, words)).stdout, await ok(words)].map(
      (text) => {
        const { hash, revision, totalSize } = JSON.parse(text);
        return { hash, revision, totalSize };
      },
    );
    assert.deepEqual(actual, expected);
  });
});
