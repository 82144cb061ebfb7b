import type { CorruptionCheckTiming } from "@quorate/member";
import { isFeatureOn } from "./feature-gates.ts";
import type { TextReader } from "./text-reader.ts";

/** Reads when members compare their data. */
export function readCorruptionCheck(reader: TextReader): CorruptionCheckTiming {
  const afterCompactionMillis = reader.duration("compact-hash-check-time") || 60_000;
  return {
    isInitial: isFeatureOn(reader, "InitialCorruptCheck"),
    periodMillis: reader.duration("corrupt-check-time"),
    afterCompactionMillis: isFeatureOn(reader, "CompactHashCheck") ? afterCompactionMillis : 0,
  };
}
