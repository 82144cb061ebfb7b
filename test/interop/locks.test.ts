/** Node's locks and elections beside those of python-etcd3 and etcdctl, on etcd and on Quorate. */
import assert from "node:assert/strict";
import { after, before, describe, test } from "node:test";
import { join } from "quorate-client";
import { ChildProgram } from "../support/child-program.ts";
import { until } from "../support/deadline.ts";
import type { EtcdCluster } from "../support/etcd-process.ts";
import { assertSharesWithNode, ownersExample } from "../support/shared-owners.ts";
import { startStore } from "../support/store.ts";

const patient = { timeoutMillis: 120_000 };
const python = (program: string) =>
  new ChildProgram("/usr/bin/python3", ["-u", "-c", program], patient);

for (const kind of ["quorate", "etcd"] as const) {
  describe(`on ${kind}`, () => {
    let cluster: EtcdCluster;
    let endpoint: string;
    before(async () => {
      cluster = await startStore(kind);
      ({ endpoint } = cluster.member(0));
    });
    after(() => cluster.close());

    test("the manual's Python shares a lock and an election with Node", () =>
      assertSharesWithNode(endpoint, () => python(ownersExample("python", endpoint))));

    test("python-etcd3's own lock is another lock, as the manual warns", async () => {
      await using app = await join({ endpoints: endpoint });
      const client = `etcd3.client(*"${endpoint}".split(":"))`;
      const program = `import etcd3; print(${client}.lock("own").acquire())`;
      const { stdout, stderr } = await app.withLock("own", () => python(program).end());
      assert.equal(stdout, "True\n", stderr);
      assert.ok(await app.client.get("/locks/own"));
    });

    test("etcdctl waits for a lock that is kept after its holder has closed", async () => {
      await using holder = await join({ endpoints: endpoint });
      await using other = await join({ endpoints: endpoint });
      const job = () => undefined;
      await holder.withLock("report", job, { atLeastSeconds: 600 });
      await holder.close();
      await assert.rejects(other.withLock("report", job, { atLeastSeconds: 600 }), /held by/);
      const words = [`--endpoints=${endpoint}`, "lock", "report", "echo", "ran"];
      await using etcdctl = new ChildProgram("etcdctl", words, patient);
      const [kept] = await until(60_000, "etcdctl's key", async () => {
        const sort = { by: "create-revision" } as const;
        const { kvs } = await other.client.range({ prefix: "report/" }, { sort });
        return kvs.length === 2 ? kvs : undefined;
      });
      assert.ok(kept !== undefined);
      assert.equal((await other.client.lease.timeToLive(kept.lease)).grantedTtlSeconds, 600);
      assert.equal(etcdctl.stdout, "");
      await other.client.lease.revoke(kept.lease);
      assert.equal((await etcdctl.end()).stdout, "ran\n");
    });
  });
}
