/** `restore` undoes only the deletion that is meant, on real etcd. */
import { after, test } from "node:test";
import { connect } from "@quorate/client";
import { etcdMissing, startEtcdCluster } from "../../../../test/support/etcd-process.ts";
import { atStore } from "../at-store.ts";
import { testLosses } from "../restore-cases.ts";

if (etcdMissing === false) {
  const cluster = await startEtcdCluster(1);
  const client = connect({ endpoints: cluster.endpoints, defaultDeadlineMillis: 120_000 });
  after(async () => {
    client.close();
    await cluster[Symbol.asyncDispose]();
  });
  testLosses(
    client,
    atStore(() => cluster.endpoints.join()),
    cluster.directory,
  );
} else {
  test("restore on etcd", { skip: etcdMissing });
}
