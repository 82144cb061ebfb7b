/** What the aggregators have counted of the rules' saving. */
import type { SavingPoint, Savings } from "@quorate/placement";
import type { VNode } from "preact";
import type { AggregatorView } from "../api.ts";
import { numberText } from "./format.ts";
import { LineChart } from "./line-chart.tsx";
import { useLive } from "./live.ts";
import { Card, Notice } from "./parts.tsx";

/** The savings of each shard set; none unless all have a leader that reports them. */
export function useSavings(): readonly Savings[] {
  const { data = [], error } = useLive<readonly AggregatorView[]>("aggregators", {
    pauseMillis: 5_000,
  });
  const shardSets = new Set(data.flatMap(({ shardSet }) => shardSet ?? []));
  const all = [...shardSets].flatMap(
    (number) => data.find(({ shardSet, savings }) => shardSet === number && savings)?.savings ?? [],
  );
  return error === undefined && all.length === shardSets.size ? all : [];
}

/** A warning for each rule whose saving has gone. */
export function LostSavings({ savings }: { savings: readonly Savings[] }): VNode {
  const byRule = Map.groupBy(
    savings.flatMap(({ rules }) => rules),
    ({ rule }) => rule,
  );
  return (
    <>
      {[...byRule].map(([rule, parts]) => {
        const labels = [...new Set(parts.flatMap(({ lostTo }) => lostTo))];
        return (
          labels.length > 0 && (
            <Notice tone="warn">
              The rule <code>{rule}</code> no longer saves series: the new label{" "}
              <code>{labels.join(", ")}</code> keeps its inputs apart, so{" "}
              {numberText(sumOf(parts.map(({ inputs }) => inputs)))} become{" "}
              {numberText(sumOf(parts.map(({ outputs }) => outputs)))}. If nothing reads the label,
              add it to the rule's <code>without</code>.
            </Notice>
          )
        );
      })}
    </>
  );
}

/** The series that rules take, and what receivers get in their place, over time. */
export function SavingHistory({ savings }: { savings: readonly Savings[] }): VNode | null {
  const points = addUp(savings.map(({ history }) => history));
  if (points.every(({ inputs }) => inputs === 0)) return null;
  const saved = points.at(-1)?.saved ?? 0;
  return (
    <Card
      title={`Aggregation ${saved < 0 ? "adds" : "saves"} ${numberText(Math.abs(saved))} series now`}
      aside={<span class="quiet">without rules that only drop</span>}
    >
      <LineChart
        label="The saving over time"
        times={points.map(({ atMillis }) => atMillis)}
        lines={[
          { name: "taken by rules", values: points.map(({ inputs }) => inputs) },
          { name: "sent in their place", values: points.map((each) => each.inputs - each.saved) },
        ]}
      />
    </Card>
  );
}

/** The sum of several histories, for the time that all of them cover. */
function addUp(histories: readonly (readonly SavingPoint[])[]): readonly SavingPoint[] {
  const times = new Set(histories.flat().map(({ atMillis }) => atMillis));
  return [...times]
    .toSorted((one, other) => one - other)
    .flatMap((atMillis) => {
      const parts = histories.flatMap(
        (history) => history.findLast((point) => point.atMillis <= atMillis) ?? [],
      );
      if (parts.length < histories.length) return [];
      const inputs = sumOf(parts.map((each) => each.inputs));
      return { atMillis, inputs, saved: sumOf(parts.map((each) => each.saved)) };
    });
}

function sumOf(numbers: readonly number[]): number {
  return numbers.reduce((sum, each) => sum + each, 0);
}
