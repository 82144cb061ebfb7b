import { convertAdaptiveMetrics } from "./adaptive-metrics.ts";
import { Conversion } from "./conversion.ts";
import { convertDownsampleRules } from "./downsample-rules.ts";
import { findSections, ImportError } from "./find-sections.ts";
import { convertRecordingRules } from "./recording-rules.ts";
import { convertStreamAggregation } from "./stream-aggregation.ts";

/**
 * Converts the rules in a file of vmagent, Prometheus, Grafana's Adaptive Metrics or M3's
 * coordinator. A rule that would give different results here is left out, with a remark that says
 * why.
 *
 * @throws {@link ImportError} if the file contains no rules in any of these formats.
 */
export function convertRules({
  name,
  text,
}: {
  readonly name: string;
  readonly text: string;
}): Conversion {
  const sections = findSections(name, text);
  if (sections.length === 0) {
    throw new ImportError(
      `Cannot import "${name}": it has no rules; expected stream aggregation of vmagent, "groups" of ` +
        'Prometheus, rules of Adaptive Metrics, or "downsample" of M3\'s coordinator',
    );
  }
  const conversion = new Conversion();
  const converters = {
    vmagent: convertStreamAggregation,
    prometheus: convertRecordingRules,
    adaptive: convertAdaptiveMetrics,
    coordinator: convertDownsampleRules,
  };
  for (const [format, convert] of Object.entries(converters)) {
    const own = sections.filter((section) => section.format === format);
    if (own.length > 0) convert(own, conversion);
  }
  return conversion;
}
