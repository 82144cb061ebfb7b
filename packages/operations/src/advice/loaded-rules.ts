import { toFields } from "@quorate/platform";
import type { PlacedExpression } from "@quorate/rule-tools";
import { durationOf } from "@quorate/rule-tools/internal";
import { OperationError } from "../io/index.ts";
import { listOf } from "../series/prometheus-forms.ts";
import { ask, askIfServed, globalSettingsOf } from "../series/prometheus.ts";
import type { RemoteSource } from "../series/remote-source.ts";

/** The `rule_query_offset` of a Prometheus, in milliseconds; 0 without a source, or if it has none. */
export async function loadedQueryOffset(source: RemoteSource | undefined): Promise<number> {
  const text = source && (await globalSettingsOf(source))["rule_query_offset"];
  const millis = typeof text === "string" ? durationOf(text) : 0;
  return typeof millis === "number" ? millis : 0;
}

/**
 * The expressions of the alerts and recording rules that a Prometheus has loaded; none without a source.
 *
 * @param given - Expressions from files. Prometheus' API omits a group's `query_offset`, so a loaded rule
 *   takes it from the rule with the same group and name among these.
 * @throws {@link OperationError} if the server fails, or warns of a partial response.
 */
export async function loadedRules(
  source: RemoteSource | undefined,
  given: readonly PlacedExpression[] = [],
): Promise<readonly PlacedExpression[]> {
  if (source === undefined) return [];
  const groups = groupsOf(await askIfServed(source, "rules"), new URL(source.url).origin);
  return expressionsOf(groups, "loaded by Prometheus", given);
}

/**
 * The expressions of all rules of a Prometheus, of vmalert, or of the ruler of Mimir or Thanos.
 *
 * @throws {@link OperationError} if the server has no such API, or warns of a partial response.
 */
export async function readRuler(
  source: RemoteSource,
  name: string,
): Promise<readonly PlacedExpression[]> {
  const response = await ask(source, "rules", [["exclude_alerts", "true"]]);
  return expressionsOf(groupsOf(response, name), name, []);
}

function groupsOf({ data, warnings }: ReturnType<typeof toFields>, name: string): unknown {
  const [warning] = listOf(warnings);
  if (warning === undefined) return toFields(data)["groups"];
  const problem = `it warns: ${JSON.stringify(warning)}`;
  throw new OperationError("bad-response", `Cannot read all rules of ${name}: ${problem}`);
}

function expressionsOf(
  groups: unknown,
  file: string,
  given: readonly PlacedExpression[],
): readonly PlacedExpression[] {
  const twins = new Map(
    given.flatMap(({ place, rule }) =>
      rule?.queryOffsetMillis === undefined ? [] : [[place.split(", ").slice(-2).join(), rule]],
    ),
  );
  return listOf(groups).flatMap((group) => {
    const { name: groupName, rules } = toFields(group);
    // vmalert also has rules in the languages of Graphite and VictoriaLogs.
    const own = listOf(rules).filter(
      (rule) => (toFields(rule)["datasourceType"] || "prometheus") === "prometheus",
    );
    return own.map((rule) => {
      const { name, type, query, duration } = toFields(rule);
      const place = `${String(groupName)}, ${String(name)}`;
      const own = Number(duration) > 0 && { timing: { pendingMillis: 1_000 * Number(duration) } };
      const { queryOffsetMillis } = twins.get(place.split(", ").slice(-2).join()) ?? {};
      const evaluated = {
        kind: type === "recording" ? ("record" as const) : ("alert" as const),
        name: String(name),
        ...(queryOffsetMillis !== undefined && { queryOffsetMillis }),
      };
      const where = { file, line: 0, place };
      return { ...where, text: String(query), ...own, rule: evaluated };
    });
  });
}
