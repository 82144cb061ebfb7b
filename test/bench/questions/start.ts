import { rm } from "node:fs/promises";
import type { LoadSpec } from "../load/load-spec.ts";
import type { Peer } from "../peer.ts";
import type { Question, Sample } from "../question.ts";
import { valueBytes } from "./put.ts";

const firstSecond = {
  bound: { seconds: 1 },
  operation: { kind: "put", keyPrefix: "first/", keyCount: 10_000, valueBytes },
} as const;

/** What new members meet in their first second, by the name of the row. */
const loads: Record<string, (endpoints: readonly string[]) => LoadSpec> = {
  "start-first-second": (endpoints) => ({
    ...firstSecond,
    kind: "closed",
    endpoints,
    connections: 1,
    callers: 1,
  }),
  "start-100x1": (endpoints) => ({
    ...firstSecond,
    kind: "closed",
    endpoints,
    connections: 100,
    callers: 100,
  }),
  "start-open-loop": (endpoints) => ({
    ...firstSecond,
    kind: "open",
    endpoints,
    connections: 100,
    rate: 2_000,
  }),
};

/** Members without data: from starting them until a linearizable read, and what comes next. */
export const startQuestion: Question = {
  name: "start",
  title: "start of new members until a linearizable read, and Puts in their first second",
  group: "table",
  members: [1, 3],
  measure: async ({ generator }, peer) => {
    const samples: Sample[] = [];
    for (const [row, load] of Object.entries(loads)) {
      for (const member of peer.cluster.members) {
        await member.kill();
        await rm(member.dataDirectory, { recursive: true, force: true });
      }
      const start = await measureStart(peer, { row: "start", unit: "start", operations: 1 });
      if (samples.length === 0) samples.push(start);
      await peer.setUpAccess();
      const spec = load(await peer.endpoints());
      const { result, usage } = await peer.measure(`${row}-raw`, () => generator.run(spec));
      samples.push({ row, unit: "put", client: "raw", usage, ...result });
    }
    return samples;
  },
};

/** Starts the members of a store. */
export async function measureStart(
  peer: Peer,
  operation: Pick<Sample, "row" | "unit" | "operations">,
): Promise<Sample> {
  const begin = performance.now();
  await Promise.all(peer.cluster.members.map((member) => member.start()));
  await peer.untilReady();
  const seconds = (performance.now() - begin) / 1_000;
  // New processes: all they have used was used to start.
  const usage = await peer.usageSinceStart();
  return {
    ...operation,
    client: "-",
    seconds,
    latencies: undefined,
    failures: 0,
    generatorCpuSeconds: undefined,
    usage,
    diskBytes: await peer.diskBytes(),
    details: { "start s": seconds },
  };
}
