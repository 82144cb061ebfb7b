/**
 * Real members with `--join` meet one disaster after the other, and `quoratectl recover` brings
 * them back.
 */
import assert from "node:assert/strict";
import { readdir, readFile, rename, rm, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { test } from "node:test";
import { connect } from "@quorate/client";
import { quoratectl } from "../../packages/ctl/test/host.ts";
import { issue, save } from "../support/certificates.ts";
import { ClusterProcesses } from "../support/cluster-processes.ts";
import { until } from "../support/deadline.ts";
import { freePorts } from "../support/free-port.ts";
import type { MemberProcess } from "../support/member-process.ts";
import { stepsOf } from "../support/steps.ts";

const waitMillis = 120_000;

function fetchFrom({ endpoint }: MemberProcess, path: string): Promise<Response | undefined> {
  return fetch(`http://${endpoint}${path}`).catch(() => undefined);
}

/** Waits until a process stands by, and its reason matches. */
function standsBy(member: MemberProcess, reason: RegExp): Promise<unknown> {
  return until(waitMillis, `${member.name} to stand by with ${reason}`, async () => {
    return reason.test((await (await fetchFrom(member, "/readyz"))?.text()) ?? "") || undefined;
  });
}

test("quoratectl recover", async (t) => {
  const step = stepsOf(t);
  await using cluster = await ClusterProcesses.create(3, { isJoining: true });
  const { members, directory } = cluster;
  const first = cluster.member(0);
  const second = cluster.member(1);
  const third = cluster.member(2);
  const backups = join(directory, "backups");
  const launch = (member: MemberProcess): void => {
    // The second member has its log elsewhere.
    const log = member === second ? ["--wal-dir", join(directory, "log")] : [];
    member.launch({ flags: ["--backup-dir", backups, ...log] });
  };
  const lose = async (member: MemberProcess): Promise<void> => {
    await member.kill();
    await rm(member.dataDirectory, { recursive: true });
    if (member === second) await rm(join(directory, "log"), { recursive: true });
  };
  const recover = (at: MemberProcess, ...words: string[]): ReturnType<typeof quoratectl> =>
    quoratectl(["recover", "--data-dir", at.dataDirectory, ...words]);
  /** Writes a key through a member, and returns all keys and the revision. */
  const write = async (member: MemberProcess, key: string) => {
    await using client = connect({ endpoints: [member.endpoint], defaultDeadlineMillis: 5_000 });
    const put = () => client.put(key, "").catch(() => undefined);
    const { header } = await until(waitMillis, `${member.name} to serve`, put);
    const found = await Promise.all([..."abcdefgh"].map((each) => client.get(each)));
    return {
      keys: found.map((each) => Buffer.from(each?.key ?? []).toString()).join(""),
      ...header,
    };
  };
  /** Each member saves a backup as soon as it is in a new cluster. */
  const awaitBackups = async (): Promise<void> => {
    await using client = connect({
      endpoints: cluster.endpoints,
      defaultDeadlineMillis: waitMillis,
    });
    const id = (await client.cluster.memberList({})).header?.clusterId.toString(16);
    for (const { name } of members) {
      await until(waitMillis, `a backup of ${name}`, async () => {
        const last = await readFile(join(backups, `.${name}.last`), "utf8").catch(() => "");
        return last.startsWith(`${id} `) || undefined;
      });
    }
  };
  members.forEach(launch);
  for (const member of members) await write(member, "a");
  await awaitBackups();

  await step(
    "changes nothing in a cluster that works, and takes no orders from clients",
    async () => {
      assert.match((await recover(first, "--yes")).stdout, /There is nothing to recover/);
      assert.equal((await fetchFrom(first, "/recovery"))?.status, 403);
    },
  );

  await step(
    "restores no backup on an empty member that is cut off from the majority",
    async () => {
      // Its first backup may be from before the others had published their URLs.
      await first.kill();
      for (const name of await readdir(backups))
        if (/^\.?m0/.test(name)) await rm(join(backups, name));
      launch(first);
      await awaitBackups();
      await first.kill();
      await rename(first.dataDirectory, `${first.dataDirectory}-kept`);
      const token = join(directory, "other-token");
      await writeFile(token, "the token of another cluster\n");
      first.launch({ flags: ["--backup-dir", backups, "--join-token-file", token] });
      await standsBy(first, /no member of a cluster responds/);
      assert.match(
        (await recover(first, "--yes")).stderr,
        /members run that cannot reach each other/,
      );
      await lose(first);
      await rename(`${first.dataDirectory}-kept`, first.dataDirectory);
      launch(first);
      await first.logged(/ready to serve client requests/);
    },
  );

  await step(
    "continues with a survivor, and the old majority gives way when it returns",
    async () => {
      const before = await write(second, "b");
      await Promise.all([first.kill(), third.kill()]);
      await until(waitMillis, "no leader", async () => {
        return /lost its majority/.test((await recover(second, "--dry-run")).stdout) || undefined;
      });
      const asked = await recover(second);
      // The member that has just restarted proposes a comparison of data, which may be uncommitted.
      const plan = `Continue with "m1", revision ${before.revision}(, and the last .* of its log)?\\.`;
      assert.match(asked.stdout, new RegExp(plan));
      assert.match(asked.stderr, /add --yes/);
      assert.match((await recover(second, "--yes")).stderr, /serves, with 1 voting member/);
      [first, third].forEach(launch);
      for (const member of [first, third]) {
        const { keys, clusterId, revision } = await write(member, "c");
        assert.equal(keys, "abc");
        assert.notEqual(clusterId, before.clusterId);
        assert.ok(revision > before.revision + 1e9);
        assert.ok((await readdir(member.dataDirectory)).some((name) => name.startsWith("old-")));
        // Nobody knows when the survivor got its last write.
        assert.doesNotMatch(await member.logged(/may lack writes/), /UTC/);
      }
    },
  );

  await step("founds no cluster beside backups, and restores the newest sound one", async () => {
    await awaitBackups();
    const before = await write(first, "d");
    for (const member of members) await lose(member);
    members.forEach(launch);
    await standsBy(first, /has the backup m\d-.*quoratectl recover/);
    const { stdout } = await recover(third, "--dry-run");
    const [, holder] = /Restore the backup of .* which "(m\d)" has/.exec(stdout) ?? [];
    const file = (await readdir(backups)).find((name) => name.startsWith(`${holder}-`));
    await writeFile(join(backups, file ?? ""), "damaged");
    assert.match((await recover(third, "--yes")).stderr, /could not recover: Cannot restore/);
    assert.match((await recover(third, "--yes")).stderr, /serves, with 3 voting members/);
    const after = await write(second, "e");
    assert.match(after.keys, /^abc?e$/);
    assert.ok(after.revision > before.revision);
  });

  await step("keeps a member that was restored beside a working cluster out of it", async () => {
    const file = join(directory, "copy.db");
    await quoratectl(["snapshot", "save", file, "--endpoints", first.endpoint]);
    await write(first, "f");
    await third.kill();
    await rename(third.dataDirectory, `${third.dataDirectory}-before`);
    const place = [
      "--name",
      "m2",
      "--initial-advertise-peer-urls",
      `http://${third.host}:${third.peerPort}`,
    ];
    // So soon after a recovery, the default bump would pass the clock.
    const target = ["--data-dir", third.dataDirectory, "--bump-revision=0"];
    assert.equal((await quoratectl(["snapshot", "restore", file, ...target, ...place])).code, 0);
    launch(third);
    await standsBy(third, /another cluster, of "m0", "m1"/);
    const { stdout } = await quoratectl(["doctor", "--endpoints", cluster.endpoints.join()]);
    assert.match(stdout, /different clusters[^]*quoratectl recover/);
    assert.match((await recover(third, "--yes")).stdout, /Keep the cluster of .*add --from m2/s);
    assert.match((await write(third, "g")).keys, /efg$/);

    assert.equal((await recover(first, "--backup", file, "--yes")).code, 0);
    assert.match((await write(third, "h")).keys, /eh$/);
  });

  await step("is not needed after the same restore on every host", async () => {
    const file = join(directory, "copy.db");
    // Whichever host wins, the URL in its data is not its own.
    const url = `http://${first.host}:${(await freePorts(1))[0]}`;
    const place = ["--name", "m0", "--initial-advertise-peer-urls", url, "--bump-revision=0"];
    for (const member of members) {
      await lose(member);
      const log = member === second ? ["--wal-dir", join(directory, "log")] : [];
      await quoratectl([
        "snapshot",
        "restore",
        file,
        "--data-dir",
        member.dataDirectory,
        ...place,
        ...log,
      ]);
    }
    members.forEach(launch);
    await until(waitMillis, "one cluster", async () => {
      const { stdout } = await quoratectl(["status", "--endpoints", cluster.endpoints.join()]);
      return /3 of 3 voters/.test(stdout) || undefined;
    });
  });
});

test("a bumped restore of a file from before a recovery serves no lower revisions", async () => {
  await using cluster = await ClusterProcesses.create(1, { isJoining: true });
  const member = cluster.member(0);
  const backups = join(cluster.directory, "backups");
  const file = join(cluster.directory, "old.db");
  const launch = (): void => member.launch({ flags: ["--backup-dir", backups] });
  const recover = () =>
    quoratectl(["recover", "--data-dir", member.dataDirectory, "--backup", file, "--yes"]);
  const write = async (): Promise<number> => {
    await using client = connect({ endpoints: cluster.endpoints, defaultDeadlineMillis: 5_000 });
    const put = () => client.put("key", "").catch(() => undefined);
    return (await until(waitMillis, "a write", put)).revision;
  };
  launch();
  await write();
  await quoratectl(["snapshot", "save", file, "--endpoints", member.endpoint]);
  assert.equal((await recover()).code, 0);
  const token = await write();
  await until(waitMillis, "a backup of the recovered cluster", async () => {
    const last = await readFile(join(backups, ".m0.last"), "utf8").catch(() => "");
    return Number(last.split(" ")[1]) >= token - 1 || undefined;
  });

  await member.kill();
  await rm(member.dataDirectory, { recursive: true });
  const peerUrl = `http://${member.host}:${member.peerPort}`;
  await quoratectl([
    ...["snapshot", "restore", file, "--data-dir", member.dataDirectory],
    ...["--name", "m0", "--initial-advertise-peer-urls", peerUrl],
    ...["--bump-revision", "1000000000", "--mark-compacted"],
  ]);
  launch();
  const isServing = await until(waitMillis, "the member to serve or to refuse", async () => {
    const response = await fetchFrom(member, "/readyz");
    if (response?.ok === true) return true;
    return /quoratectl recover --backup/.test((await response?.text()) ?? "") ? false : undefined;
  });
  if (!isServing) assert.equal((await recover()).code, 0);
  const next = await write();
  assert.ok(next > token, `fencing tokens have fallen from ${token} to ${next}`);
});

test("quoratectl recover changes nothing while a member is cut off from a majority that serves", async () => {
  const schemes = { clientScheme: "https", peerScheme: "https" } as const;
  await using cluster = await ClusterProcesses.create(3, { isJoining: true, ...schemes });
  const own = issue("ca", { isCa: true });
  const foreign = issue("foreign", { isCa: true });
  const certify = (name: string, issuer = own) => ({
    ...save(cluster.directory, issue(name, { issuer, hosts: ["127.0.0.1"] })),
    caFile: save(cluster.directory, issuer).certFile,
  });
  const root = certify("root");
  const sound = certify("member");
  const botched = certify("bad", foreign);
  const flagsOf = (prefix: string, { certFile, keyFile, caFile }: typeof root): string[] => [
    ...[`--${prefix}cert-file=${certFile}`, `--${prefix}key-file=${keyFile}`],
    ...[`--${prefix}trusted-ca-file=${caFile}`, `--${prefix}client-cert-auth`],
  ];
  const life = (peer: typeof root) => ({
    flags: [...flagsOf("", sound), ...flagsOf("peer-", peer), "--peer-cert-allowed-cn=member,bad"],
  });
  const asRoot = (members: readonly MemberProcess[]): string[] => [
    ...[`--cacert=${root.caFile}`, `--cert=${root.certFile}`, `--key=${root.keyFile}`],
    `--endpoints=${members.map(({ endpoint }) => `https://${endpoint}`).join()}`,
  ];
  const first = cluster.member(0);
  const majority = cluster.members.slice(1);
  await Promise.all(cluster.members.map((member) => member.start(life(sound))));
  await until(waitMillis, "the first member to know the others' URLs", async () => {
    const { stdout } = await quoratectl(["member", "list", ...asRoot([first])]);
    const status = await quoratectl(["status", ...asRoot(cluster.members)]);
    const isListed = majority.every(({ endpoint }) => stdout.includes(endpoint));
    return (isListed && status.stdout.includes("3 of 3 voters")) || undefined;
  });
  await first.stop();
  first.launch(life(botched));
  await until(waitMillis, "the first member to run, and the others to serve", async () => {
    const put = await quoratectl(["put", "order", "paid", ...asRoot(majority)]);
    const { stdout } = await quoratectl(["recover", "--dry-run", ...asRoot(cluster.members)]);
    return (put.code === 0 && stdout.includes('"m0" runs')) || undefined;
  });

  for (const endpoints of [cluster.members, [first]]) {
    const { code, stdout } = await quoratectl(["recover", "--yes", ...asRoot(endpoints)]);
    assert.match(stdout, /reached "m0", which "m1", "m2" cannot/);
    assert.match(stdout, code === 0 ? /nothing to recover/ : /Some members run/);
  }
  const onHost = await quoratectl(["recover", "--yes", "--data-dir", first.dataDirectory]);
  assert.match(onHost.stderr, /Cannot recover while members run that cannot reach each other/);
  assert.ok(!first.log.some((line) => line.includes("ordered a recovery")));
});
