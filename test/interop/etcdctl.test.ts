/**
 * etcd's command line tool prints the same of etcd and of this store, on both of its transports.
 */
import assert from "node:assert/strict";
import { after, before, test } from "node:test";
import { connect } from "@quorate/client";
import { ChildProgram, type ProgramEnd } from "../support/child-program.ts";
import { until } from "../support/deadline.ts";
import type { EtcdCluster } from "../support/etcd-process.ts";
import { startStore } from "../support/store.ts";

const options = { environment: { ETCDCTL_API: "3" }, timeoutMillis: 120_000 };

/** A store, and what it calls itself in what the tool prints. */
interface Store {
  readonly name: string;
  readonly cluster: EtcdCluster;
  readonly endpoint: string;
  readonly ids: readonly (readonly [text: string, meaning: string])[];
  /** Granted by the store under an id of its own. */
  lease: string;
}

const stores: Store[] = [];

before(async () => {
  stores.push(await open("etcd", []));
  for (const transport of ["native", "grpc-js"]) {
    stores.push(await open("quorate", [`--grpc-transport=${transport}`]));
  }
});
after(async () => {
  await Promise.all(stores.map(({ cluster }) => cluster.close()));
});

async function open(kind: "etcd" | "quorate", flags: readonly string[]): Promise<Store> {
  const cluster = await startStore(kind, 1, { flags });
  const { endpoint, peerPort } = cluster.member(0);
  await using client = connect({ endpoints: [endpoint] });
  const { header } = await client.maintenance.status({});
  const ids = [
    [endpoint, "ENDPOINT"],
    [`127.0.0.1:${peerPort}`, "PEER"],
    ...idTexts(header?.clusterId ?? 0n, "CLUSTER"),
    ...idTexts(header?.memberId ?? 0n, "MEMBER"),
  ] as const;
  return { name: [kind, ...flags].join(" "), cluster, endpoint, ids, lease: "" };
}

function idTexts(id: bigint, meaning: string): readonly (readonly [string, string])[] {
  const hex = id.toString(16);
  return [id.toString(), hex.padStart(16, "0"), hex].map((text) => [text, meaning]);
}

/** Starts a command; its words are separated by spaces, and '' is an empty one. */
function start(store: Store, command: string, input?: string): ChildProgram {
  const words = command.split(" ").map((word) => (word === "''" ? "" : word));
  const args = words.map((word) => word.replace("LEASE", store.lease));
  const stdin = input === undefined ? {} : { input };
  const all = [`--endpoints=${store.endpoint}`, ...args];
  return new ChildProgram("/usr/bin/etcdctl", all, { ...options, ...stdin });
}

/** What a command printed, with everything replaced that has to differ between two clusters. */
function comparable(store: Store, { code, stdout, stderr }: ProgramEnd): unknown {
  const errors = stderr.split("\n").filter((line) => !line.startsWith("{"));
  let text = [stdout, ...errors].join("\n");
  const ids = store.lease === "" ? [] : idTexts(BigInt(`0x${store.lease}`), "LEASE");
  for (const [id, meaning] of [...store.ids, ...ids]) text = text.replaceAll(id, meaning);
  text = text
    .replaceAll(/(raft_?(?:term|(?:applied)?index)|dbsize(?:inuse)?|hash)(" ?: ?)\d+/gi, "$1$2N")
    .replaceAll(/("version" ?: ?")3\.\d+\.\d+/gi, "$1RELEASE")
    .replaceAll(/,"storageVersion":"[^"]*"/g, "")
    .replaceAll(/\b[\d.]+(?:ns|µs|ms|s)\b/g, "DURATION")
    // Between two answers a second may begin.
    .replaceAll(/\b599\b/g, "600");
  return [code, ...text.split("\n").map((line) => line.replaceAll(/ {2,}|-{2,}/g, " "))];
}

/** Runs a command on all stores and compares what it printed. */
async function compare(command: string, input = ""): Promise<void> {
  const ends = await Promise.all(
    stores.map(async (store) => {
      await using program = start(store, command, input);
      const end = await program.end();
      const granted = /lease (\w+) granted/.exec(end.stdout)?.[1];
      if (granted !== undefined) store.lease = granted;
      return comparable(store, end);
    }),
  );
  for (const [index, end] of ends.entries()) {
    assert.deepEqual(end, ends[0], `${command} on ${stores[index]?.name}`);
  }
}

// Before anything is compacted.
test("etcdctl: a watch tells history and what comes, and runs a command for each", async () => {
  for (const command of ["put w/a 1", "put w/a 2", "del w/a", "put w/z old"]) {
    await compare(command);
  }
  const ways = [
    { command: "", value: "plain", last: /plain\n/ },
    { command: " -- printenv ETCD_WATCH_VALUE", value: "told", last: /"told"\n/ },
  ];
  for (const { command, value, last } of ways) {
    const watches = stores.map((store) => start(store, `watch w/ --prefix --rev 2${command}`));
    await Promise.all(watches.map((watch) => watch.output(/old/)));
    await compare(`put w/z ${value}`);
    const printed = await Promise.all(watches.map((watch) => watch.output(last)));
    for (const watch of watches) await watch[Symbol.asyncDispose]();
    assert.deepEqual(
      printed,
      Array.from(stores, () => printed[0]),
    );
  }
});

/** FORMAT stands for each output format in turn. */
const tables: Readonly<Record<string, readonly string[]>> = {
  "keys in every format": [
    ...["put a 1 -w FORMAT", "put a 2 --prev-kv -w FORMAT", "get a -w FORMAT", "get a --hex"],
    ...["del a --prev-kv -w FORMAT", "get a -w FORMAT", "del a -w FORMAT"],
    ...["put dash -- -value", "get dash", "put empty ''", "get empty"],
  ],
  "ranges, orders and revisions": [
    ...["put r/b 2", "put r/a 3", "put r/c 1", "put r/a 4", "get r/ --prefix", "get r/a r/c"],
    ...["get r/c r/a", "get r/b --from-key --limit 2 -w FORMAT", "get r/ --prefix --keys-only"],
    ...["get r/ --prefix --print-value-only", "get r/ --prefix --order DESCEND --sort-by VALUE"],
    ...["get r/ --prefix --sort-by VERSION --limit 1", "get r/a --rev 999", "get r/a --rev 8"],
    ...["get r/a --consistency s", "get r/a --consistency x", "get r/a --order sideways"],
    ...["del r/a r/c --prev-kv", "del r/ --prefix -w FORMAT"],
  ],
  leases: [
    ...["lease grant 600", "put l/a 1 --lease LEASE", "get l/a -w FORMAT", "lease list -w FORMAT"],
    ...["put l/a 2 --ignore-lease", "put l/a --ignore-value --lease LEASE", "get l/a"],
    ...["lease keep-alive --once LEASE -w FORMAT", "lease timetolive LEASE --keys -w FORMAT"],
    ...["lease revoke LEASE", "get l/a", "lease timetolive LEASE", "lease revoke LEASE"],
    ...["lease keep-alive --once LEASE", "lease grant x", "lease grant 9000000001"],
  ],
  "the cluster": [
    ...[
      "member list -w FORMAT",
      "member list -w table",
      "endpoint health",
      "endpoint hashkv -w json",
    ],
    ...["endpoint status -w json", "defrag", "alarm list", "alarm disarm"],
  ],
  compaction: [
    ...["put c 1", "put c 2", "compaction 9", "compaction 10 --physical", "compaction 10"],
    ...["compaction 9999", "get c --rev 2", "watch c --rev 2"],
  ],
  "wrong arguments": [
    ...["get", "put", "get a b --prefix", "get a -w nonsense", "put a 1 --lease xyz"],
    ...["put a 1 --unknown-flag", "nonsense", "compaction", "compaction x"],
  ],
};

for (const [title, commands] of Object.entries(tables)) {
  test(`etcdctl: ${title}`, async () => {
    for (const command of commands) {
      const formats = command.includes("FORMAT") ? ["simple", "json", "fields"] : [""];
      for (const format of formats) await compare(command.replace("FORMAT", format));
    }
  });
}

test("etcdctl: values and transactions from standard input", async () => {
  await compare("put t/a", "from\nstandard input\n\u0000\u0001ÿ\n");
  await compare("put t/b 4");
  for (const transaction of [
    'value("t/b") = "4"\n\nput t/x "one two"\nget t/a\ndel t/b --prev-kv\n\nput t/x failed\n\n',
    'mod("t/a") < "1"\ncreate("t/a") > "0"\n\nput t/x 1\n\nget t/ --prefix --keys-only\n\n',
    'ver("t/a") = "1"\nval("t/a") != "3"\n\nget t/a\n\n\n',
    ...["\nput t/a 1\nput t/a 2\n\n\n", "nonsense\n\n\n\n", "\n\n\n"],
  ]) {
    for (const format of ["simple", "json"]) await compare(`txn -w ${format}`, transaction);
  }
});

test("etcdctl: a lock goes to the next in the queue, also when its holder is killed", async () => {
  for (const store of stores) {
    await using client = connect({ endpoints: [store.endpoint] });
    await using first = start(store, "lock name --ttl 3");
    await first.output(/\n/);
    await using second = start(store, "lock name --ttl 3");
    await until(120_000, "two in the queue", async () => {
      return (await client.getAll({ prefix: "name/" })).kvs.length === 2 ? true : undefined;
    });
    assert.equal(second.stdout, "");
    // Killed, it cannot unlock: its lease has to run out.
    first.signal("SIGKILL");
    await second.output(/\n/);
    second.signal("SIGINT");
    await second.end();
    assert.deepEqual((await client.getAll({ prefix: "name/" })).kvs, []);
  }
});

test("etcdctl: an election has one leader, and who listens is told the next", async () => {
  for (const store of stores) {
    await using observer = start(store, "elect --listen office");
    await using first = start(store, "elect office one");
    await first.output(/one/);
    await observer.output(/one/);
    await using second = start(store, "elect office two");
    first.signal("SIGINT");
    await second.output(/two/);
    await observer.output(/two/);
  }
});
