import { rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { operator, peerUrlOf } from "../hosts.ts";
import { now } from "../journal.ts";
import { initialCluster } from "../platform.ts";
import { restart, type Trouble, wait } from "./trouble.ts";

const bump = 1_000_000_000;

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
      const restoreOn = (host: string): Promise<string> => {
        const data = `${day.diskOf(host).path}/data`;
        rmSync(data, { recursive: true });
        return day.quoratectl([
          ...["snapshot", "restore", file, `--data-dir=${data}`, `--bump-revision=${bump}`],
          ...[`--name=${host}`, `--initial-advertise-peer-urls=${peerUrlOf(host)}`],
          initialCluster(day),
        ]);
      };
      await restart(day, members, "SIGTERM", async () => {
        await Promise.all(members.map(restoreOn));
        const bumpedTo = backupRevision + bump;
        day.journal.note(operator, "restored", { begin, backupRevision, bumpedTo });
      });
    },
  };
};
