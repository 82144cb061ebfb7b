/** Which deletions `restore` takes for the loss. The same cases run on Quorate and on etcd. */
import assert from "node:assert/strict";
import { join } from "node:path";
import { test } from "node:test";
import { type Client, op } from "@quorate/client";
import type { AtStore } from "./at-store.ts";

const numbers = (begin: number, end: number) =>
  Array.from({ length: end - begin }, (_, at) => begin + at);

/** Registers the cases. @param directory - A folder for backups. */
export function testLosses(client: Client, { run, ok }: AtStore, directory: string): void {
  let queues = 0;

  /** A queue with the orders 0 to 39, and a source that has them all. */
  async function openQueue(kind: "rev" | "backup" | "export" = "rev") {
    queues += 1;
    const prefix = `queue-${queues}/`;
    const key = (order: number) => prefix + String(order).padStart(2, "0");
    const queue = (order: number) => op.put(key(order), "pay");
    const { revision } = await client
      .txn()
      .then(...numbers(0, 40).map(queue))
      .commit();
    const file = join(directory, `queue-${queues}.${kind === "export" ? "jsonl" : "db"}`);
    if (kind === "backup") await ok(`snapshot save ${file}`);
    if (kind === "export") await ok(`export ${prefix} -f ${file}`);
    const line = `restore ${prefix} ${kind === "rev" ? `--rev ${revision}` : `--backup ${file}`}`;
    const orders = async () =>
      (await client.getAll({ prefix })).kvs.map((kv) => Number(kv.keyText().slice(prefix.length)));
    return {
      key,
      line,
      orders,
      deleteEach: async (begin: number, end: number) => {
        for (const order of numbers(begin, end)) await client.delete(key(order));
      },
      deleteRange: async (begin: number, end: number) =>
        (await client.delete({ begin: key(begin), end: key(end) })).revision,
      /** Checks which orders exist after a restore. @returns Its notes. */
      restore: async (expected: readonly number[], flags = "--yes", exitCode = 0) => {
        const { code, stderr } = await run(`${line} ${flags}`);
        assert.equal(code, exitCode, stderr);
        assert.deepEqual(await orders(), expected, stderr);
        return stderr;
      },
    };
  }

  for (const kind of ["rev", "backup", "export"] as const)
    test(`${kind}: a mass deletion is undone, and nothing that the application deleted before or after`, async () => {
      const { key, deleteEach, deleteRange, restore } = await openQueue(kind);
      await deleteEach(0, 3);
      // This order is deleted, queued again, and then lost.
      await client.put(key(2), "pay");
      const accident = await deleteRange(0, 30);
      await client.put(key(29), "pay");
      await deleteEach(29, 32);
      const notes = await restore([...numbers(2, 29), ...numbers(32, 40)]);
      assert.match(notes, new RegExp(`the loss: 27 keys deleted in revision ${accident}\\.`));
      assert.match(notes, /Left out: 5 keys deleted apart from the loss/);
      assert.match(notes, /Cannot tell whether that deletion was the mistake/);
      assert.doesNotMatch(notes, /older than the loss/);
      await deleteEach(2, 4);
      const later = await deleteRange(10, 40);
      await restore(numbers(4, 10), "--dry-run");
      // A script must not take it for success that nothing came back.
      assert.match(
        await restore(numbers(4, 10), "--yes", 1),
        RegExp(`It stays; --rev ${later - 1} undoes it`),
      );
    });

  test("the deletion right after the revision is undone without a doubt", async () => {
    const { deleteEach, deleteRange, restore } = await openQueue();
    await deleteRange(0, 30);
    await deleteEach(30, 32);
    assert.doesNotMatch(await restore([...numbers(0, 30), ...numbers(32, 40)]), /Cannot tell/);
  });

  test("restore says before it writes that the history has newer values than the backup", async () => {
    const { key, line, deleteRange, orders } = await openQueue("backup");
    for (const order of [0, 1, 40]) await client.put(key(order), "paid");
    const accident = await deleteRange(0, 41);
    const warning = RegExp(
      `3 keys had been changed or created.*--rev ${accident - 1} [^]*add --yes`,
    );
    assert.match((await run(line)).stderr, warning);
    assert.deepEqual(await orders(), []);
  });

  test("what is left out comes back with the revision beside it, or with --overwrite", async () => {
    const { key, line, deleteEach, deleteRange, restore, orders } = await openQueue();
    await deleteEach(0, 2);
    await deleteRange(0, 40);
    const { leftAlone } = JSON.parse(await ok(`${line} --dry-run -o json`));
    const notes = await restore(numbers(2, 40));
    assert.ok(notes.includes(`"${key(1)}" --rev ${leftAlone[1].revision}\n`), notes);
    await ok(`restore ${key(1)} --rev ${leftAlone[1].revision} --yes`);
    assert.deepEqual(await orders(), numbers(1, 40));
    assert.match(await restore(numbers(0, 40), "--overwrite --yes"), /on purpose come back too/);
  });

  test("a script's deletions are undone with a warning, but none that follow the restore", async () => {
    const { key, deleteEach, deleteRange, restore } = await openQueue();
    await deleteEach(0, 5);
    await client.put(key(0), "pay");
    await deleteEach(0, 20);
    assert.match(await restore(numbers(1, 40)), /Cannot tell whether each of these deletions/);
    await deleteEach(18, 22);
    await deleteRange(25, 40);
    await restore([...numbers(1, 18), 22, 23, 24], "--yes", 1);
  });

  test("a script after the revision is undone, although a mass deletion follows it", async () => {
    const { deleteEach, deleteRange, restore } = await openQueue();
    await client.put("elsewhere", "");
    await deleteEach(0, 20);
    await deleteRange(20, 35);
    await deleteEach(35, 36);
    const notes = await restore([...numbers(0, 35), ...numbers(36, 40)]);
    assert.match(notes, /Cannot tell whether each of these deletions/);
  });

  test("orders that were paid one by one after a backup stay deleted, however many", async () => {
    const { deleteEach, deleteRange, restore } = await openQueue("backup");
    await deleteEach(0, 20);
    await deleteRange(20, 40);
    await restore(numbers(20, 40));
  });

  for (const kind of ["rev", "backup"] as const)
    test(`${kind}: leaving more keys out than come back is no success, and names the way on`, async () => {
      const { key, deleteEach, deleteRange, restore, orders } = await openQueue(kind);
      await deleteRange(30, 40);
      await deleteEach(0, 30);
      const notes = await restore(numbers(30, 40), "--yes", 1);
      await ok(`restore ${key(0).slice(0, -2)} ${/use (--rev \d+)/.exec(notes)?.[1]} --yes`);
      assert.deepEqual(await orders(), numbers(0, 40));
    });

  test("no revision is advised for a script that has run before and after a mass deletion", async () => {
    const { key, deleteEach, deleteRange, restore } = await openQueue();
    await deleteEach(0, 2);
    await deleteRange(2, 14);
    await deleteEach(14, 40);
    await client
      .txn()
      .then(op.put(key(2), "pay"), op.put(key(3), "pay"))
      .commit();
    assert.match(await restore(numbers(2, 14), "--yes", 1), /mistake, add --overwrite/);
  });

  test("a single key is restored once", async () => {
    const { deleteEach, restore } = await openQueue();
    await deleteEach(0, 1);
    await restore(numbers(0, 40));
    await deleteEach(0, 1);
    await restore(numbers(1, 40));
  });

  test("several deletions are undone, also a small one right after the revision, but none that was meant", async () => {
    const { deleteRange, restore } = await openQueue();
    await deleteRange(0, 3);
    await deleteRange(3, 15);
    const meant = await deleteRange(15, 27);
    await deleteRange(27, 40);
    await run(`doctor --meant ${meant}`);
    await restore([...numbers(0, 15), ...numbers(27, 40)]);
  });

  test("the end of a lease with many keys is not taken for the loss", async () => {
    const { key, deleteEach, restore } = await openQueue();
    const { id: lease } = await client.lease.grant(600);
    for (const order of numbers(20, 40)) await client.put(key(order), "taken", { lease });
    await deleteEach(0, 5);
    await client.lease.revoke(lease);
    await restore(numbers(0, 40));
  });

  test("a key that is created and deleted while restore asks stays deleted", async () => {
    const { key, line, deleteEach, deleteRange, orders } = await openQueue();
    await deleteRange(0, 40);
    const pay = async () => {
      await client.put(key(0), "pay");
      await deleteEach(0, 1);
      return "y";
    };
    const { stderr } = await run(line, { typed: [pay] });
    assert.deepEqual(await orders(), numbers(1, 40), stderr);
  });

  test("where the history is gone, restore says so before it writes, and uses what is left of it", async () => {
    const { line, deleteEach, deleteRange, restore, orders } = await openQueue("backup");
    await deleteEach(0, 2);
    await ok(`compact ${await deleteRange(2, 30)}`);
    await deleteEach(30, 32);
    assert.match((await run(line)).stderr, /Cannot tell why 30 keys[^]*add --yes/);
    assert.deepEqual(await orders(), numbers(32, 40));
    await restore([...numbers(0, 30), ...numbers(32, 40)]);
    await deleteEach(0, 33);
    await restore(numbers(33, 40));
  });
}
