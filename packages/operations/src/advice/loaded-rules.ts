import { toFields } from "@quorate/platform";
import { durationOf, type PlacedExpression } from "@quorate/rule-tools";
import { OperationError } from "../io/operation-error.ts";
import { listOf } from "../series/prometheus-forms.ts";
import { ask, askIfAllowed, globalSettingsOf } from "../series/prometheus.ts";
import type { RemoteSource } from "../series/remote-source.ts";
import type { FoundExpressions } from "./read-expressions.ts";

/**
 * Each rule otherwise comes with all its active alerts, of which there may be one for each series.
 */
export const withoutAlerts = [["exclude_alerts", "true"]] as const;

/**
 * The `rule_query_offset` of a Prometheus, in milliseconds; 0 without a source, or if it has none.
 */
export async function loadedQueryOffset(source: RemoteSource | undefined): Promise<number> {
  const text = source && (await globalSettingsOf(source))["rule_query_offset"];
  const millis = typeof text === "string" ? durationOf(text) : 0;
  return typeof millis === "number" ? millis : 0;
}

/**
 * The expressions of the alerts and recording rules that a Prometheus has loaded; none without a
 * source.
 *
 * Some credentials allow queries, but not the list of rules. If rule files are given, they stand
 * for the loaded rules, and `warnings` says so. With other readers only, `problems` says that rules
 * are missing: nothing may then count as unread or as fully checked.
 *
 * @param given - The other readers. Prometheus' API omits a group's `query_offset`, so a loaded
 *   rule takes it from the rule with the same group and name among these.
 * @throws {@link OperationError} if the server fails, if its response is partial, or if it refuses
 *   the list and no other reader is given.
 */
export async function loadedRules(
  source: RemoteSource | undefined,
  given: readonly PlacedExpression[] = [],
): Promise<FoundExpressions> {
  const none = { expressions: [], problems: [], warnings: [] };
  if (source === undefined) return none;
  const response = await askIfAllowed(source, "rules", withoutAlerts);
  if (response !== undefined)
    return { ...none, expressions: expressionsOf(response, "loaded by Prometheus", given) };
  const rules = `alerts and recording rules of ${new URL(source.url).origin}`;
  const reason = "the credentials allow queries, but not the list of rules";
  const advice = "give the rule files with --expressions, or use credentials that may read rules";
  if (given.length === 0)
    throw new OperationError("bad-response", `Cannot read the ${rules}: ${reason}; ${advice}`);
  if (!given.some(({ rule }) => rule !== undefined && rule.evaluator === undefined))
    return { ...none, problems: [`The ${rules}: ${reason}; ${advice}`] };
  const warning = `The ${rules} were not read: ${reason}. Make sure that the given rule files have them all.`;
  return { ...none, warnings: [warning] };
}

/**
 * The expressions of all rules of a Prometheus, of vmalert, or of the ruler of Mimir or Thanos.
 *
 * @throws {@link OperationError} if the server has no such API, or its response is partial.
 */
export async function readRuler(
  source: RemoteSource,
  name: string,
): Promise<readonly PlacedExpression[]> {
  const response = await ask(source, "rules", withoutAlerts);
  return expressionsOf(response, name);
}

/** The expressions in a response of `api/v1/rules`. @param given - As for {@link loadedRules}. */
export function expressionsOf(
  { data }: ReturnType<typeof toFields>,
  file: string,
  given: readonly PlacedExpression[] = [],
): readonly PlacedExpression[] {
  const twins = new Map(
    given.flatMap(({ place, rule }) =>
      rule?.queryOffsetMillis === undefined ? [] : [[place.split(", ").slice(-2).join(), rule]],
    ),
  );
  return listOf(toFields(data)["groups"]).flatMap((group) => {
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
