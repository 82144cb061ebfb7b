import { throttle } from "../../support/throttle.ts";
import type { LoadSpec, Operation } from "../load/load-spec.ts";
import type { Question, Sample } from "../question.ts";
import { valueBytes } from "./put.ts";
import { fill } from "./range.ts";

const timeoutMillis = 2_000;
const connections = 100;

/**
 * How much of its peak a member still does in time, with ten times the callers, and at ten times
 * the rate.
 */
export const overloadQuestion: Question = {
  name: "overload",
  title:
    "lists and Puts at ten times what a member with a part of a core can do, with a deadline of 2 s",
  group: "scale",
  members: [1],
  repetitionsMax: 1,
  prepare: (workbench, peer) => fill(workbench, peer, "list/", workbench.scale.listKeys),
  measure: async ({ generator, scale }, peer) => {
    const bound = { seconds: 3 * scale.seconds };
    const common = { endpoints: await peer.endpoints(), connections, bound, timeoutMillis };
    // The member gets so little of a core that one generator can ask ten times too much.
    const loads: readonly (readonly [Operation, callers: number, cores: number])[] = [
      [{ kind: "list", keyPrefix: "list/", keyCount: scale.listKeys }, connections, 0.4],
      [
        { kind: "put", keyPrefix: "put/", keyCount: scale.keys, valueBytes },
        10 * connections,
        0.15,
      ],
    ];
    const samples: Sample[] = [];
    for (const [operation, callers, cores] of loads) {
      const closed = { ...common, kind: "closed", operation, callers } as const;
      // Compiling would take most of that part, so it has served and refused before.
      for (const warming of [{}, { callers: 10 * callers, timeoutMillis: 100 }])
        await generator.run({ ...closed, ...warming, bound: { seconds: scale.seconds } });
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
