/** Which deletions `restore` undoes, and what it says in doubt. The same cases run on Quorate and on etcd. */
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
      prefix,
      key,
      line,
      orders,
      deleteEach: async (begin: number, end: number) => {
        for (const order of numbers(begin, end)) await client.delete(key(order));
      },
      deleteRange: async (begin: number, end: number) =>
        (await client.delete({ begin: key(begin), end: key(end) })).revision,
      /** Checks that a restore fails and writes nothing. @returns Its notes, and their commands. */
      refuse: async (flags = "--yes", words = line) => {
        const before = (await client.range(prefix)).revision;
        const { code, stderr } = await run(`${words} ${flags}`);
        assert.deepEqual([code, (await client.range(prefix)).revision], [1, before], stderr);
        return { notes: stderr, commands: stderr.match(/(?<=\$ quoratectl ).*/g) ?? [] };
      },
      /** Checks which orders exist after a restore. @returns Its notes. */
      restore: async (expected: readonly number[], words = line) => {
        const { code, stderr } = await run(`${words} --yes`);
        assert.equal(code, 0, stderr);
        assert.deepEqual(await orders(), expected, stderr);
        return stderr;
      },
    };
  }

  for (const kind of ["rev", "backup", "export"] as const) {
    test(`${kind}: the only deletion since is undone, also again`, async () => {
      const { deleteRange, restore } = await openQueue(kind);
      await client.put("elsewhere", "");
      await deleteRange(0, 30);
      await restore(numbers(0, 40));
      await restore(numbers(0, 40));
    });

    test(`${kind}: several deletions are listed, and a listed command undoes only its own`, async () => {
      const { prefix, key, deleteEach, deleteRange, restore, refuse } = await openQueue(kind);
      await deleteEach(0, 3);
      // This order is deleted, queued again, and then lost.
      await client.put(key(2), "pay");
      const accident = await deleteRange(0, 30);
      await client.put(key(29), "pay");
      await deleteEach(29, 32);
      const { notes, commands } = await refuse();
      const ranges = [
        `${accident - 4}-${accident - 2}`,
        accident,
        `${accident + 2}-${accident + 4}`,
      ];
      assert.deepEqual(
        commands,
        ranges.map((range) => `restore ${prefix} --deleted-in ${range}`),
      );
      const examples = `"${key(2)}" "${key(3)}" ... "${key(28)}"`;
      assert.ok(notes.includes(`: 28 keys in one request, 27 to bring back\n  ${examples}`), notes);
      await restore([...numbers(2, 29), ...numbers(32, 40)], commands[1]);
      await deleteEach(2, 4);
      await deleteRange(10, 40);
      await restore(numbers(4, 10), commands[1]);
    });
  }

  test("--rev undoes the request that follows it, and no other", async () => {
    const { deleteEach, deleteRange, restore } = await openQueue();
    await deleteRange(0, 2);
    await deleteRange(2, 30);
    await deleteEach(30, 32);
    await restore([0, 1, ...numbers(32, 40)]);
  });

  test("a script is chosen as one range, which --dry-run helps to narrow", async () => {
    const { prefix, deleteEach, restore, refuse } = await openQueue();
    await deleteEach(0, 25);
    assert.equal((await refuse()).commands.length, 1);
    const { commands } = await refuse("--dry-run");
    const [first, last] = [commands[3], commands[22]].map((each) => each?.split(" ").at(-1));
    const range = `restore ${prefix} --deleted-in ${first}-${last}`;
    await restore([...numbers(3, 23), ...numbers(25, 40)], range);
  });

  test("without a source the deletions are listed: the largest, and all of them with --dry-run", async () => {
    const { prefix, deleteRange, refuse } = await openQueue();
    const largest = await deleteRange(0, 3);
    for (const order of numbers(0, 24)) {
      const pair = [`${prefix}a${order}`, `${prefix}b${order}`];
      await client
        .txn()
        .then(...pair.map((each) => op.put(each, "")))
        .commit();
      await client.delete({ begin: `${prefix}a`, end: `${prefix}c` });
    }
    const { notes, commands } = await refuse("--yes", `restore ${prefix}`);
    assert.deepEqual([commands.length, commands[0]?.split(" ").at(-1)], [20, `${largest}`]);
    assert.match(notes, /Not listed: 5 smaller deletions/);
    const { choices } = JSON.parse((await run(`restore ${prefix} --dry-run -o json`)).stdout);
    assert.equal(choices.length, 25);
  });

  test("a backup that is older than the deleted values does not stand in for them", async () => {
    const { key, deleteRange, restore, refuse } = await openQueue("backup");
    for (const order of [0, 40]) await client.put(key(order), "paid");
    await deleteRange(0, 41);
    await restore(numbers(0, 41), (await refuse()).commands[0]);
    assert.equal((await client.get(key(0)))?.text(), "paid");
  });

  test("revisions that hold no deletion are no success", async () => {
    const { prefix, key, deleteRange, refuse } = await openQueue();
    const accident = await deleteRange(0, 30);
    await client.put(key(39), "paid");
    const cases = {
      [`--rev ${accident}`]: /was deleted after that source/,
      [`--deleted-in ${accident + 1}`]: /was deleted in revision/,
      [`--deleted-in ${accident}-${accident + 2}`]: /has not reached it/,
      [`--rev ${accident - 1} --deleted-earlier`]: /no key went missing before/,
    };
    for (const [flags, message] of Object.entries(cases))
      assert.match((await refuse(`${flags} --yes`, `restore ${prefix}`)).notes, message);
    for (const flags of ["9-8", "1", "x", "9 --rev 8", "9 --prune", "9 --overwrite"])
      assert.equal((await run(`restore ${prefix} --deleted-in ${flags}`)).code, 128, flags);
  });

  test("what is left out comes back with the revision beside it, or with --overwrite", async () => {
    const { prefix, key, line, deleteEach, deleteRange, restore } = await openQueue();
    await deleteRange(2, 40);
    await deleteEach(0, 2);
    const { leftAlone } = JSON.parse(await ok(`${line} --dry-run -o json`));
    const notes = await restore(numbers(2, 40));
    const choice = `--deleted-in ${leftAlone[1].revision + 1}`;
    assert.ok(notes.includes(`"${key(1)}" ${choice}\n`), notes);
    await restore(numbers(1, 40), `restore ${prefix} ${choice}`);
    assert.match(await restore(numbers(0, 40), `${line} --overwrite`), /on purpose come back too/);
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

  test("keys that went missing before the history begins are a choice of their own", async () => {
    const { deleteEach, deleteRange, restore, refuse } = await openQueue("backup");
    await ok(`compact ${await deleteRange(0, 30)}`);
    await deleteEach(30, 32);
    const { notes, commands } = await refuse();
    assert.match(notes, /Before the history begins: 30 keys/);
    await restore([...numbers(0, 30), ...numbers(32, 40)], commands[0]);
    await deleteEach(0, 33);
    await refuse("--yes", commands[0]);
  });

  test("an export of one deletion outlasts a compaction, without the application's", async () => {
    const { prefix, key, deleteEach, deleteRange, restore } = await openQueue();
    const accident = await deleteRange(0, 30);
    await client.put(key(29), "pay");
    await deleteEach(29, 32);
    const file = join(directory, "deleted.jsonl");
    await ok(`export ${prefix} --deleted-in ${accident} -f ${file}`);
    await ok("compact --yes");
    const line = `restore ${prefix} --deleted-earlier --backup ${file}`;
    await restore([...numbers(0, 29), ...numbers(32, 40)], line);
  });
}
