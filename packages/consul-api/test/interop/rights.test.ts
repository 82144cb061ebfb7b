/** etcd 3.4 checks no permission of a nested step, and none of these writes may gain by that. */
import assert from "node:assert/strict";
import { after, describe, test } from "node:test";
import { type Client, connect, prefixEnd } from "@quorate/client";
import { ConsulApi } from "@quorate/consul-api";
import { createRouter, guardOf, HttpListener } from "@quorate/http";
import { Catalog, LocalNode } from "@quorate/registry";
import { startStore, storeKind, storeMissing } from "../../../../test/support/store.ts";
import { putUnread } from "../../src/kv/commit.ts";
import { defaultKvRoot, KvRows } from "../../src/kv/kv-rows.ts";
import { free } from "../../src/kv/orphans.ts";

const [reads, writes] = [0, 2];
const rows = new KvRows(defaultKvRoot);

describe("a user who may only read", { skip: storeMissing() }, async () => {
  const stack = new AsyncDisposableStack();
  after(() => stack.disposeAsync());
  const { endpoints } = stack.use(await startStore(storeKind, 1));
  const signIn = (user: string): Client =>
    stack.use(connect({ endpoints, auth: { user, password: "secret" } }));
  const root = signIn("root");
  const grant = (name: string, prefix: string, permType: number): Promise<unknown> => {
    const key = Buffer.from(prefix);
    return root.auth.roleGrantPermission({
      name,
      perm: { permType, key, rangeEnd: prefixEnd(key) },
    });
  };
  for (const name of ["root", "viewer", "host", "demoted"]) {
    await root.auth.userAdd({ name, password: "secret" });
    await root.auth.roleAdd({ name });
    await root.auth.userGrantRole({ user: name, role: name });
    await grant(name, "/quorate/", reads);
  }
  for (const prefix of ["catalog/", "registry/"]) await grant("host", `/quorate/${prefix}`, writes);
  await grant("demoted", "/quorate/", writes);
  await root.auth.authEnable({});
  const viewer = signIn("viewer");

  test("cannot put a key", async () => {
    const key = rows.keyOf("kv", "plain");

    await assert.rejects(putUnread(viewer, key, Buffer.of(1), {}), { code: "permission-denied" });

    assert.equal(await root.get(key), undefined);
    assert.equal(await putUnread(root, key, Buffer.of(1), {}), true);
  });

  test("cannot free a key", async () => {
    const key = rows.keyOf("kv", "lock");
    await root.put(key, "mine");
    const { kvs } = await root.range(key);

    await assert.rejects(free(viewer, rows, kvs, {}), { code: "permission-denied" });

    assert.equal((await root.get(key))?.modRevision, kvs[0]?.modRevision);
    await free(root, rows, kvs, {});
    assert.notEqual((await root.get(key))?.modRevision, kvs[0]?.modRevision);
  });

  test("cannot replace a folder through an agent, even if it could a moment ago", async () => {
    const catalog = new Catalog(signIn("host"));
    const node = new LocalNode(catalog, { name: "host", address: "10.0.0.1", ttlSeconds: 600 });
    stack.defer(() => node.close());
    const api = stack.adopt(new ConsulApi(node), (each) => each.close());
    const guard = guardOf({ listenHost: "127.0.0.1" });
    const listener = new HttpListener(createRouter([api.table], { guard }));
    stack.defer(() => listener.close());
    const { port } = await listener.listen("127.0.0.1", 0);
    for (const part of [catalog, node, api]) await part.start();
    // The deletions between the keys make this more than 128 steps.
    const replace = async (user: string, value: string): Promise<number> => {
      const sets = Array.from({ length: 100 }, (_, at) => ({
        KV: { Verb: "set", Key: `folder/${at}`, Value: btoa(value) },
      }));
      const body = JSON.stringify([{ KV: { Verb: "delete-tree", Key: "folder/" } }, ...sets]);
      const url = `http://127.0.0.1:${port}/v1/txn?token=${user}:secret`;
      const response = await fetch(url, { method: "PUT", body });
      await response.bytes();
      return response.status;
    };
    assert.equal(await replace("viewer", "never"), 403);
    assert.equal(await replace("demoted", "first"), 200);
    await grant("demoted", "/quorate/", reads);

    assert.equal(await replace("demoted", "second"), 403);

    assert.equal((await root.get(rows.keyOf("kv", "folder/0")))?.text(), "first");
  });
});
