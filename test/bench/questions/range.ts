import type { Peer } from "../peer.ts";
import type { Question, QuestionGroup, Workbench } from "../question.ts";
import { valueBytes } from "./put.ts";

/** Linearizable reads of one key each. The group "scale" has ten times the keys, and reads all. */
export function rangeQuestion(name: string, group: QuestionGroup): Question {
  const keysOf = ({ scale }: Workbench): number => scale.keys * (group === "scale" ? 10 : 1);
  return {
    name,
    title: "Range of one key, linearizable, 100 connections x 10 callers",
    group,
    members: group === "table" ? [1, 3] : [1],
    prepare: (workbench, peer) => fill(workbench, peer, "range/", keysOf(workbench)),
    measure: async (workbench, peer) =>
      await workbench.measureWithBoth(peer, name, "get", {
        kind: "closed",
        endpoints: await peer.endpoints(),
        connections: 100,
        callers: 1_000,
        operation: {
          kind: "range",
          keyPrefix: "range/",
          keyCount: keysOf(workbench),
          isSerializable: false,
        },
        bound: workbench.bound,
      }),
  };
}

/**
 * Writes `keyCount` keys, a hundred in a transaction.
 *
 * @throws Error when one of the transactions fails.
 */
export async function fill(
  { generator }: Workbench,
  peer: Peer,
  keyPrefix: string,
  keyCount: number,
): Promise<void> {
  const { failures } = await generator.run({
    kind: "closed",
    endpoints: await peer.endpoints(),
    connections: 1,
    callers: 4,
    operation: { kind: "fill", keyPrefix, keyCount, keysPerTxn: 100, valueBytes },
    bound: { seconds: 120 },
  });
  if (failures > 0) throw new Error(`Cannot load keys: ${failures} transactions failed`);
}
