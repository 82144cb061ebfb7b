import { rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { operator, peerUrlOf } from "../hosts.ts";
import { now } from "../journal.ts";
import { initialCluster } from "../platform.ts";
import { restart, type Trouble, wait } from "./trouble.ts";

/** The steps of deploy/manual/store.md, while all clients keep running. */
export const restore: Trouble = (random, { members }) => {
  const seconds = random.between(2, 8);
  return {
    says: `a backup is saved, and ${seconds} s later all members are restored from it`,
    play: async (day) => {
      const file = `${tmpdir()}/backup.db`;
      await day.quoratectl(["snapshot", "save", file]);
      const status = await day.quoratectl(["snapshot", "status", file, "--output=json"]);
      const backupRevision = Number(JSON.parse(status).revision);
      await wait(seconds);
      const begin = now();
      let bump = 1_000_000_000;
      const restoreOn = (host: string): Promise<string> => {
        const data = `${day.diskOf(host).path}/data`;
        rmSync(data, { recursive: true, force: true });
        return day.quoratectl([
          ...["snapshot", "restore", file, `--data-dir=${data}`, `--bump-revision=${bump}`],
          ...[`--name=${host}`, `--initial-advertise-peer-urls=${peerUrlOf(host)}`],
          initialCluster(day),
        ]);
      };
      await restart(day, members, "SIGTERM", async () => {
        const tries = await Promise.allSettled(members.map(restoreOn));
        const refusal = tries.find((each) => each.status === "rejected");
        if (refusal !== undefined) {
          // Soon after a recovery, the command asks for a smaller bump.
          bump = Number(/give --bump-revision (\d+)/.exec(String(refusal.reason))?.[1]);
          if (Number.isNaN(bump)) throw refusal.reason;
          await Promise.all(members.map(restoreOn));
        }
        const bumpedTo = backupRevision + bump;
        day.journal.note(operator, "restored", { begin, backupRevision, bumpedTo });
      });
    },
  };
};
