import { statfsSync } from "node:fs";
import { tmpdir } from "node:os";
import type { Tmpfs } from "../../../support/tmpfs.ts";
import { ballastMebibytes, diskBytes } from "../day.ts";
import { drawMember, type Trouble, wait } from "./trouble.ts";

/** There is room for a while of work, but not for a copy of the database. */
export const tightDisk: Trouble = (random, hosts) => {
  const who = drawMember(random, hosts);
  const mebibytes = ballastMebibytes / 2;
  return {
    says: `${who} has ${mebibytes} MiB of room while a backup is saved from it`,
    play: async (day) => {
      const member = await day.find(who);
      leaveRoom(day.diskOf(member), mebibytes);
      await day.quoratectl(["snapshot", "save", `${tmpdir()}/tight.db`], [member]);
      await wait(2);
      day.diskOf(member).resize(diskBytes);
    },
  };
};

/** The member may end. Once there is room, it has to come back by itself. */
export const fullDisk: Trouble = (random, hosts) => {
  const who = drawMember(random, hosts);
  const seconds = random.between(5, 10);
  return {
    says: `the disk of ${who} is full for ${seconds} s`,
    play: async (day) => {
      const member = await day.find(who);
      using _member = day.impair([member], "disk full");
      const disk = day.diskOf(member);
      leaveRoom(disk, 1);
      await disk.fill();
      await wait(seconds);
      disk.free();
      disk.resize(diskBytes);
      // A write that has just failed may still end it.
      await wait(1);
      await day.probe(member, "/readyz");
    },
  };
};

export function leaveRoom(disk: Tmpfs, mebibytes: number): void {
  const { blocks, bfree, bsize } = statfsSync(disk.path);
  disk.resize((blocks - bfree) * bsize + mebibytes * 1024 * 1024);
}
