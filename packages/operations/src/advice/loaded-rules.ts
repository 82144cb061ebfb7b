import { toFields } from "@quorate/platform";
import type { PlacedExpression } from "@quorate/rule-tools";
import type { Context } from "../program/context.ts";
import { listOf } from "../series/prometheus-forms.ts";
import { askIfServed } from "../series/prometheus.ts";
import { checkSourceUrl } from "../series/remote-source.ts";
import { remoteSource, type SourceFlags } from "./collect-series.ts";

/** The alerts and recording rules of the Prometheus that has the series. */
export async function loadedRules(
  context: Context,
  flags: SourceFlags,
): Promise<readonly PlacedExpression[]> {
  if (flags.prometheus === undefined) return [];
  checkSourceUrl("prometheus", flags.prometheus, 9090);
  const source = await remoteSource(context, flags, flags.prometheus);
  const { groups } = toFields(await askIfServed(source, "rules"));
  return listOf(groups).flatMap((group) => {
    const { name: groupName, rules } = toFields(group);
    return listOf(rules).map((rule) => {
      const { name, query, duration } = toFields(rule);
      const place = `${String(groupName)}, ${String(name)}`;
      const own = Number(duration) > 0 && { timing: { pendingMillis: 1_000 * Number(duration) } };
      return { file: "loaded by Prometheus", line: 0, place, text: String(query), ...own };
    });
  });
}
