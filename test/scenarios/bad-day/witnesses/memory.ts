/** The kernel says how much memory each program holds. No trouble makes that grow far (B24). */
import { readFile } from "node:fs/promises";
import { now } from "../journal.ts";
import type { Witness } from "./witness.ts";

const maxMebibytes = 250;

export const memory: Witness = {
  start(day, source) {
    const measure = async (host: string): Promise<void> => {
      // The program may be down.
      const status = await readFile(`/proc/${day.programOf(host).pid}/status`).catch(() => "");
      const kibibytes = /^RssAnon:\s+(\d+) kB$/m.exec(String(status))?.[1];
      if (kibibytes === undefined) return;
      day.journal.add({
        at: now(),
        host,
        source,
        kind: "holds",
        mebibytes: Number(kibibytes) >> 10,
      });
    };
    setInterval(() => Promise.all(day.hosts.all.map(measure)), 5_000);
  },
  check({ journal }, name) {
    const samples = journal.of<{ mebibytes: number }>(name, "holds");
    const excess = samples.filter(({ mebibytes }) => mebibytes > maxMebibytes);
    return [...Map.groupBy(excess, ({ host }) => host).values()].flatMap(([first]) => {
      if (first === undefined) return [];
      return {
        at: first.at,
        says: `${first.host} holds ${first.mebibytes} MiB`,
        evidence: [first],
      };
    });
  },
};
