/** Reads `--feature-gates`, by which etcd 3.6 replaced several flags. */
import { featureGates } from "./foreign-flags.ts";
import type { TextReader } from "./text-reader.ts";

/** How often etcd makes checkpoints of leases. */
const leaseCheckpointMillis = 300_000;

/** Whether a feature is on: as its gate says, or else as the flag that the gate stands for. */
export function isFeatureOn(reader: TextReader, gate: string): boolean {
  const byFlag = reader.boolean(featureGates.get(gate)?.flag ?? "");
  return parseFeatureGates(reader.text("feature-gates")).get(gate) ?? byFlag;
}

/** The time between checkpoints of leases; undefined if there are none. */
export function readLeaseCheckpointMillis(reader: TextReader): number | undefined {
  return isFeatureOn(reader, "LeaseCheckpoint") ? leaseCheckpointMillis : undefined;
}

/** The gates that are set to something that this member does not do. */
export function disobeyedGates(reader: TextReader): readonly string[] {
  const isObeyed = (gate: string, isWanted: boolean): boolean => {
    // Checkpoints are always stored, as in etcd since 3.6.
    if (gate === "LeaseCheckpointPersist")
      return !isWanted || isFeatureOn(reader, "LeaseCheckpoint");
    const known = featureGates.get(gate);
    return known?.flag !== undefined || (!gate.startsWith("All") && known?.isOn === isWanted);
  };
  const gates = [...parseFeatureGates(reader.text("feature-gates"))];
  return gates.filter(([gate, isWanted]) => !isObeyed(gate, isWanted)).map(([gate]) => gate);
}

/** Reads `Name=true,Other=false`. Its form is checked with the other flags of etcd. */
function parseFeatureGates(text: string): ReadonlyMap<string, boolean> {
  const pairs = text.split(",").map((pair) => pair.split("="));
  return new Map(pairs.map(([name = "", value = ""]) => [name, /^[1t]/i.test(value)]));
}
