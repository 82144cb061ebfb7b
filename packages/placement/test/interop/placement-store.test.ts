import assert from "node:assert/strict";
import { test } from "node:test";

import { addInstances, PlacementStore } from "@quorate/placement";
import { connect } from "@quorate/client";

import { startStore, storeMissing } from "../../../../test/support/store.ts";

for (const kind of ["quorate", "etcd"] as const) {
  test(`placements are changed and followed on ${kind}`, { skip: storeMissing(kind) }, async () => {
    const running = await startStore(kind);
    await using client = connect({ endpoints: running.endpoints });
    const store = new PlacementStore(client);
    const instances = Array.from({ length: 9 }, (_, at) => {
      return { id: `i${at}`, url: `http://i${at}:7203`, isolationGroup: `i${at}` };
    });
    const watch = store.watch();
    assert.equal((await watch.next()).value, undefined);
    const first = await store.create(instances.slice(0, 1), { replicas: 1 });
    await Promise.all(
      instances.slice(1).map((instance) => {
        return store.change((present, times) => addInstances(present, [instance], times));
      }),
    );
    for (let version = 1; version <= instances.length; version += 1) {
      const { value } = await watch.next();
      assert.equal(value?.version, version);
      assert.equal(value.placement.instances.length, version);
    }
    assert.deepEqual(await store.getVersion(1), first);
    await client.compact((await store.getVersion(5)).revision);
    await assert.rejects(store.getVersion(1), {
      message: "Cannot read version 1 of the placement: expected 5 to 9",
    });
    await assert.rejects(store.getVersion(10), { code: "version-not-found" });
    await store.delete();
    assert.equal((await watch.next()).value, undefined);
    await watch.return();
    await running.close();
  });
}
