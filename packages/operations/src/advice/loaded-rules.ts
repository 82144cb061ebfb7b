import { toFields } from "@quorate/platform";
import type { PlacedExpression } from "@quorate/rule-tools";
import { listOf } from "../series/prometheus-forms.ts";
import { askIfServed } from "../series/prometheus.ts";
import type { RemoteSource } from "../series/remote-source.ts";

/** The expressions of the alerts and recording rules that a Prometheus has loaded; none without a source. */
export async function loadedRules(
  source: RemoteSource | undefined,
): Promise<readonly PlacedExpression[]> {
  if (source === undefined) return [];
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
