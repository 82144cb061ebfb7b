import { throttle } from "../../support/throttle.ts";
import type { LoadSpec, Operation } from "../load/load-spec.ts";
import type { Question, Sample } from "../question.ts";
import { valueBytes } from "./put.ts";
import { fill } from "./range.ts";

/** The member's share of a core, so that one generator can ask ten times too much. */
const cores = 0.15;
const timeoutMillis = 2_000;
const connections = 100;

/** How much of its peak a member still does in time, with ten times the callers, and at ten times the rate. */
export const overloadQuestion: Question = {
  name: "overload",
  title:
    "Puts and lists at ten times what a member with 0.15 of a core can do, with a deadline of 2 s",
  group: "scale",
  members: [1],
  repetitionsMax: 1,
  prepare: (workbench, peer) => fill(workbench, peer, "list/", workbench.scale.listKeys),
  measure: async ({ generator, scale }, peer) => {
    const bound = { seconds: 3 * scale.seconds };
    const common = { endpoints: await peer.endpoints(), connections, bound, timeoutMillis };
    const loads: readonly (readonly [Operation, callers: number])[] = [
      [{ kind: "list", keyPrefix: "list/", keyCount: scale.listKeys }, connections],
      [{ kind: "put", keyPrefix: "put/", keyCount: scale.keys, valueBytes }, 10 * connections],
    ];
    const samples: Sample[] = [];
    for (const [operation, callers] of loads) {
      const closed = { ...common, kind: "closed", operation, callers } as const;
      await generator.run({ ...closed, bound: { seconds: scale.seconds } });
      const run = async (name: string, spec: LoadSpec, peak?: number): Promise<number> => {
        const row = `overload-${operation.kind}-${name}`;
        const { result, usage } = await peer.measure(row, async () => {
          using _slow = throttle(peer.pids[0] ?? NaN, cores);
          return await generator.run(spec);
        });
        // No response counts that comes after the last deadline.
        const seconds = Math.min(result.seconds, bound.seconds + timeoutMillis / 1_000);
        const rate = result.operations / seconds;
        const details = { "of its peak": rate / (peak ?? rate) };
        samples.push({
          ...result,
          row,
          unit: operation.kind,
          client: "raw",
          usage,
          seconds,
          details,
        });
        return rate;
      };
      const peak = await run("peak", closed);
      await run("callers", { ...closed, callers: 10 * callers }, peak);
      await run("rate", { ...common, kind: "open", operation, rate: Math.ceil(10 * peak) }, peak);
    }
    return samples;
  },
};
