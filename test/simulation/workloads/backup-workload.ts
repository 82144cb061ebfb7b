/** An operator who saves snapshots from any member while everything else goes on; judged by N1. */
import type { Client } from "@quorate/client";
import { checkBackup } from "../checkers/backup-checker.ts";
import { attempt, pause } from "./pacing.ts";
import type { Workload } from "./workload.ts";

/** The client's list of endpoints may change, and a member may not know the user root yet. */
const expected = ["invalid-argument", "permission-denied"];

export const backupWorkload: Workload = async ({ world, random, signal, connect }) => {
  const { client, timers } = connect("operator");
  const files: Buffer[] = [];
  const pauseMillis = random.pick([200, 1_000, 3_000]);
  while (!signal.aborted) {
    const endpoint = random.pick(client.endpoints);
    const saved = await attempt(() => saveSnapshot(client, endpoint), expected);
    if (saved.kind === "done") files.push(saved.answer);
    await pause(timers, saved.kind === "done" ? random.between(0, 2 * pauseMillis) : 50, signal);
  }
  return (truth) => {
    const backups = files.map((file) => ({
      file,
      content: checkBackup(file, truth, world.coverage),
    }));
    if (backups.length > 0) world.backup = random.pick(backups);
  };
};

/** The file that `etcdctl snapshot save` would write. */
export async function saveSnapshot(client: Client, endpoint: string): Promise<Buffer> {
  const chunks: Uint8Array[] = [];
  for await (const chunk of client.snapshot({ endpoint, deadlineMillis: 5_000 }))
    chunks.push(chunk);
  return Buffer.concat(chunks);
}
