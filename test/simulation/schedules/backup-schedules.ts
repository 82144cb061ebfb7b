import { op, type Client } from "@quorate/client";
import { checkBackup } from "../checkers/backup-checker.ts";
import { saveSnapshot } from "../workloads/backup-workload.ts";
import { attempt } from "../workloads/pacing.ts";
import { shortLog, type Schedule } from "./schedule.ts";

/** Snapshots that operators save, and the clusters that are restored from them. */
export const backupSchedules: readonly Schedule[] = [
  {
    name: "a compaction and a defragmentation run while a snapshot is written",
    rows: ["N1"],
    plan: { workloads: [] },
    script: async (stage) => {
      const { leader, client } = await stage.cast();
      await client.put("gone", "soon");
      await fill(client);
      await client.delete("gone");
      const { revision } = await client.put("last", "");
      const saving = saveSnapshot(client, leader.address);
      await stage.wait(10);
      await Promise.all([
        client.compact(revision, { physical: true }),
        client.maintenance.defragment({}, { endpoint: leader.address }),
        client.put("later", ""),
      ]);
      checkBackup(await saving, stage.world.truth, stage.world.coverage);
    },
  },
  {
    name: "a member gets its leader's state while it writes a snapshot",
    rows: ["N1"],
    plan: shortLog,
    script: async (stage) => {
      const { away, client } = await stage.cast();
      await client.put("gone", "soon");
      await fill(client);
      await stage.settled();
      const saving = attempt(() => saveSnapshot(stage.client(away).client, away.address));
      await stage.wait(20);
      away.process?.pause();
      stage.isolate(away);
      const { revision } = await client.delete("gone");
      await stage.ledger.writeMany(client, 60);
      await client.compact(revision + 1, { physical: true });
      stage.healLinks();
      await stage.wait(300);
      away.process?.goOn();
      const saved = await saving;
      const outcome = saved.kind === "done" ? "is saved" : saved.error.code;
      stage.expect(
        outcome === "timeout-applied-index",
        `N1: the snapshot of two states: ${outcome}`,
      );
      await stage.settled();
      const file = await saveSnapshot(stage.client(away).client, away.address);
      checkBackup(file, stage.world.truth, stage.world.coverage);
    },
  },
  {
    name: "a cluster with users is restored, and then grows, shrinks and replaces members",
    rows: ["N2", "N3"],
    plan: { workloads: ["users", "backup"], clientsMax: 2 },
    script: (stage) => stage.wait(500),
  },
];

/** Enough for a snapshot to take 200 ms. */
async function fill(client: Client): Promise<void> {
  for (let txn = 0; txn < 2; txn += 1) {
    const puts = Array.from({ length: 100 }, (_, at) => op.put(`${txn}/${at}`, "x".repeat(1_000)));
    await client
      .txn()
      .then(...puts)
      .commit();
  }
}
