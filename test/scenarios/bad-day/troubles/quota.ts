import { randomBytes } from "node:crypto";
import { EtcdError } from "@quorate/client";
import { operator } from "../hosts.ts";
import { quotaBytes } from "../platform.ts";
import { type Trouble, wait } from "./trouble.ts";

const valueBytes = 256 * 1024;

/** Reads and renewals of leases have to go on. The remedy is that of deploy/manual/runbook.md. */
export const quota: Trouble = (random) => {
  const seconds = random.between(3, 12);
  return {
    says: `a client fills the quota, and ${seconds} s later the operator frees space`,
    play: async (day) => {
      await using root = day.connect([await day.find("the leader")]);
      using _full = day.impair(day.hosts.members, "over quota");
      for (let bytes = 0; (await root.maintenance.alarm({})).alarms.length === 0;) {
        if (bytes > 4 * quotaBytes) throw new Error(`No alarm after ${bytes} bytes`);
        for (let count = 0; count < 8; count += 1, bytes += valueBytes) {
          await root.put("filler", randomBytes(valueBytes)).catch((error: unknown) => {
            if (!(error instanceof EtcdError)) throw error;
          });
        }
      }
      await wait(seconds);
      const { revision } = await root.delete("filler");
      day.journal.note(operator, "compacts", { revision });
      await day.quoratectl(["compact", String(revision), "--physical", "--yes"]);
      await day.quoratectl(["defrag", "--cluster"]);
      await day.quoratectl(["alarm", "disarm"]);
    },
  };
};
