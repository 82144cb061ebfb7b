/** Clients that other people wrote, on both transports of this store. */
import assert from "node:assert/strict";
import { once } from "node:events";
import { mkdtemp, readFile, rm, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, before, describe, test } from "node:test";
import { fileURLToPath } from "node:url";
import { Etcd3, EtcdLeaseInvalidError, EtcdLockFailedError, type IKeyValue } from "etcd3";
import { services } from "@quorate/api";
import { frame } from "../support/rpc/index.ts";
import { ChildProgram } from "../support/child-program.ts";
import { within } from "../support/deadline.ts";
import type { EtcdCluster, EtcdMember } from "../support/etcd-process.ts";
import { startStore } from "../support/store.ts";
import { put, range } from "./differential/requests.ts";

const timeoutMillis = 120_000;
const { kv } = services;

async function python(member: EtcdMember): Promise<readonly string[]> {
  const program = fileURLToPath(new URL("python/client.py", import.meta.url));
  // The system's Python, which the package of the client is installed for.
  const args = [program, member.host, String(member.clientPort)];
  const { code, stdout, stderr } = await ChildProgram.run("/usr/bin/python3", args, {
    timeoutMillis,
  });
  assert.equal(code, 0, `${stdout}\n${stderr}`);
  return stdout.split("\n");
}

let fromEtcd: Promise<readonly string[]>;
let folder = "";
before(async () => {
  folder = await mkdtemp(join(tmpdir(), "quorate-clients-"));
  await using etcd = await startStore("etcd");
  fromEtcd = python(etcd.member(0));
  await fromEtcd;
});
after(async () => {
  await rm(folder, { recursive: true });
});

for (const transport of ["native", "grpc-js"]) {
  describe(`on the transport ${transport}`, () => {
    let cluster: EtcdCluster;
    let member: EtcdMember;
    before(async () => {
      cluster = await startStore("quorate", 1, { flags: [`--grpc-transport=${transport}`] });
      member = cluster.member(0);
    });
    after(async () => {
      await cluster.close();
    });

    // The first one: it prints revisions and numbers of keys.
    test("python3-etcd3 sees what it sees of etcd", async () => {
      assert.deepEqual(await python(member), await fromEtcd);
    });

    test("npm etcd3 writes, compares, watches, locks and elects", async () => {
      const client = new Etcd3({ hosts: `http://${member.endpoint}` });
      try {
        await useEtcd3(client);
      } finally {
        client.close();
      }
    });

    test("h2load: many connections and streams, and windows of all sizes", async () => {
      const small = kv.put.encodeRequest(put("key", "v".repeat(256)));
      const large = kv.put.encodeRequest(put("large", "v".repeat(1_000_000)));
      const read = kv.range.encodeRequest(range("large"));
      for (const [path, message, count, flags] of [
        [kv.put.path, small, 1_000, "-c 100 -m 1"],
        [kv.put.path, small, 5_000, "-c 1 -m 1000"],
        [kv.put.path, small, 500, "-c 4 -m 10 --header-table-size=0"],
        [kv.put.path, large, 20, "-c 2 -m 4"],
        [kv.range.path, read, 5, "-c 2 -m 5 -w 10 -W 10"],
        [kv.range.path, read, 20, "-c 2 -m 5 -w 30 -W 30 -f 1048576"],
      ] as const) {
        await load(member, path, message, count, flags.split(" "));
      }
    });

    test("curl calls a method by HTTP/2, and asks by HTTP/1.1", async () => {
      await writeFile(
        join(folder, "range"),
        frame(Buffer.from(kv.range.encodeRequest(range("a")))),
      );
      const url = `http://${member.endpoint}`;
      const http2 = ["--http2-prior-knowledge", "-H", "te: trailers"];
      const grpc = [...http2, "-H", "content-type: application/grpc"];
      const body = ["--data-binary", `@${join(folder, "range")}`];
      assert.match(await curl(`${url}${kv.range.path}`, ...grpc, ...body), /^grpc-status: 0\r$/m);
      // Without a body: curl 7.88 loses an answer that comes before it has sent all it has.
      const post = ["-X", "POST"];
      const unknown = await curl(`${url}/etcdserverpb.KV/Nothing`, ...grpc, ...post);
      assert.match(unknown, /^grpc-status: 12\r$/m);
      const text = ["-H", "content-type: text/plain"];
      assert.match(
        await curl(`${url}${kv.range.path}`, ...http2, ...post, ...text),
        /^HTTP\/2 415/,
      );
      assert.match(await curl(`${url}${kv.range.path}`, ...http2), /^HTTP\/2 405/);
      // The second one offers to go on in HTTP/2, which nobody has to accept.
      for (const version of ["--http1.1", "--http2"]) {
        assert.match(await curl(`${url}/health`, version), /^HTTP\/1\.1 200/);
      }
    });
  });
}

/** Returns the headers of an answer, trailers too. */
async function curl(url: string, ...args: readonly string[]): Promise<string> {
  const head = join(folder, "head");
  const body = join(folder, "body");
  const all = ["--silent", "--show-error", "-D", head, "-o", body, ...args, url];
  const { code, stderr } = await ChildProgram.run("/usr/bin/curl", all, { timeoutMillis });
  assert.equal(code, 0, stderr);
  return await readFile(head, "latin1");
}

/** Sends one message many times; each has to be answered, by a status of HTTP and one of gRPC. */
async function load(
  member: EtcdMember,
  path: string,
  message: Uint8Array,
  count: number,
  flags: readonly string[],
): Promise<void> {
  const file = join(folder, "request");
  await writeFile(file, frame(Buffer.from(message)));
  const before = await answeredOk(member, path);
  const headers = ["-H", "content-type: application/grpc", "-H", "te: trailers"];
  const url = `http://${member.endpoint}${path}`;
  const args = ["-n", String(count), ...flags, ...headers, "-d", file, url];
  const { stdout } = await ChildProgram.run("/usr/bin/h2load", args, { timeoutMillis });
  assert.match(stdout, new RegExp(`${count} succeeded, 0 failed, 0 errored, 0 timeout`), stdout);
  assert.match(stdout, new RegExp(`status codes: ${count} 2xx`), stdout);
  assert.equal((await answeredOk(member, path)) - before, count, "answered with OK");
}

/** Calls of a method that the server counts as answered with OK. */
async function answeredOk(member: EtcdMember, path: string): Promise<number> {
  const text = await (await fetch(`http://${member.endpoint}/metrics`)).text();
  const name = `"${path.slice(path.lastIndexOf("/") + 1)}"`;
  const line = text.split("\n").find((each) => {
    return ["grpc_server_handled_total{", name, '"OK"'].every((part) => each.includes(part));
  });
  return Number(line?.split(" ").at(-1) ?? 0);
}

async function useEtcd3(client: Etcd3): Promise<void> {
  const store = client.namespace("keys/");
  const watcher = await store.watch().prefix("").create();
  const seen: string[] = [];
  const allSeen = new Promise<void>((resolve) => {
    watcher.on("put", ({ value }: IKeyValue) => {
      if (seen.push(value.toString()) === 3) resolve();
    });
  });
  await store.put("a").value("1");
  await store.put("b").value("2");
  assert.deepEqual(await store.getAll().sort("Key", "Descend").limit(1).keys(), ["b"]);
  const swap = () => {
    return client.if("keys/a", "Value", "==", "1").then(client.put("keys/a").value("3")).commit();
  };
  assert.deepEqual([(await swap()).succeeded, (await swap()).succeeded], [true, false]);
  await within(timeoutMillis, "three events", allSeen);
  assert.deepEqual(seen, ["1", "2", "3"]);
  await watcher.cancel();

  const lease = client.lease(2);
  await lease.put("leased").value("1");
  await once(lease, "keepaliveSucceeded");
  const lost = once(lease, "lost");
  await client.leaseClient.leaseRevoke({ ID: await lease.grant() });
  const [error]: unknown[] = await lost;
  assert.ok(error instanceof EtcdLeaseInvalidError, String(error));
  assert.equal(await client.get("leased").string(), null);

  const lock = client.lock("lock");
  await lock.acquire();
  await assert.rejects(client.lock("lock").acquire(), EtcdLockFailedError);
  await lock.release();
  assert.equal(await client.lock("lock").do(() => "done"), "done");

  const election = client.election("office", 60);
  const first = await election.campaign("one").wait();
  const second = election.campaign("two");
  const elected = once(second, "elected");
  await second.getCampaignKey();
  assert.equal(await election.leader(), "one");
  await first.resign();
  await elected;
  assert.equal(await election.leader(), "two");
  await second.resign();

  await store.put("counter").value(0);
  const add = async (): Promise<void> => {
    await store.stm({ retries: 50 }).transact(async (tx) => {
      await tx.put("counter").value(Number(await tx.get("counter").string()) + 1);
    });
  };
  await Promise.all(Array.from({ length: 5 }, add));
  assert.equal(await store.get("counter").number(), 5);
}
