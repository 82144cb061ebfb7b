import { describeExplosion } from "../../aggregators/series-counts.ts";
import type { Facts } from "../facts/gather.ts";
import { type Finding, findingIfAny, step } from "../finding.ts";

/** Findings about labels that explode. All instances report the same ones. */
export function checkExplosions({ aggregators }: Facts): readonly Finding[] {
  if ("error" in aggregators) return [];
  const reported = aggregators.instances.map(({ status }) => status?.explosions ?? []);
  const explosions = reported.find((each) => each.length > 0) ?? [];
  const texts = (isRemoved: boolean): readonly string[] =>
    explosions.filter(({ state }) => (state === "removed") === isRemoved).map(describeExplosion);
  return [
    ...findingIfAny(texts(false), {
      code: "label-explodes",
      severity: "warning",
      summary: "A label has multiplied the series of a metric, and no rule removes it.",
      steps: [
        step("Correct the sender, or apply the proposed rule:", "quoratectl rules explosions"),
      ],
    }),
    ...findingIfAny(texts(true), {
      code: "label-removed",
      severity: "notice",
      summary:
        "A rule removes an exploding label. Its input series still take the aggregators' memory.",
      steps: [
        step(
          "Correct the sender. This finding ends 10 to 13 minutes later; then delete the rule. To find it:",
          "quoratectl rules history",
        ),
      ],
    }),
  ];
}
