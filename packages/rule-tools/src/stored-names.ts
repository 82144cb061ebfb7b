/**
 * The names under which a store may keep a native histogram. VictoriaMetrics has no such type, and
 * keeps the parts of a classic one.
 */
export function storedNamesOf(nativeHistogram: string): readonly string[] {
  return ["_bucket", "_count", "_sum"].map((suffix) => nativeHistogram + suffix);
}
