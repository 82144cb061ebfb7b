import type { CorruptionCheckTiming } from "@quorate/member";
import { featureGates } from "./foreign-flags.ts";
import type { TextReader } from "./text-reader.ts";

/** Reads when members compare their data. etcd 3.6 replaced two of the flags by feature gates. */
export function readCorruptionCheck(reader: TextReader): CorruptionCheckTiming {
  const gates = parseFeatureGates(reader.text("feature-gates"));
  const isOn = (gate: string): boolean => {
    const byFlag = reader.boolean(featureGates.get(gate)?.flag ?? "");
    return gates.get(gate) ?? byFlag;
  };
  const afterCompactionMillis = reader.duration("compact-hash-check-time") || 60_000;
  return {
    isInitial: isOn("InitialCorruptCheck"),
    periodMillis: reader.duration("corrupt-check-time"),
    afterCompactionMillis: isOn("CompactHashCheck") ? afterCompactionMillis : 0,
  };
}

/** Reads `Name=true,Other=false`. Its form is checked with the other flags of etcd. */
export function parseFeatureGates(text: string): ReadonlyMap<string, boolean> {
  const pairs = text.split(",").map((pair) => pair.split("="));
  return new Map(pairs.map(([name = "", value = ""]) => [name, /^[1t]/i.test(value)]));
}
