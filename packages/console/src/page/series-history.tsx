import type { Explosion, SeriesCounts } from "@quorate/placement";
import type { VNode } from "preact";
import { useState } from "preact/hooks";
import type { Proposal } from "./advice-review.tsx";
import { durationText, numberText } from "./format.ts";
import { type Line, LineChart, linesMax } from "./line-chart.tsx";
import { useLive } from "./live.ts";
import { Ago, Card, Notice } from "./parts.tsx";

interface Reviewing {
  onReview(proposal: Proposal): void;
}

type View = "total" | "metrics" | "groups";

/** The active series of all aggregators over time, and the labels that explode. */
export function SeriesHistory({ onReview }: Reviewing): VNode | null {
  const { data: counts, error } = useLive<SeriesCounts | null>("counts", { pauseMillis: 10_000 });
  const [view, setView] = useState<View>("metrics");
  if (error) return <Notice tone="info">{error.message}</Notice>;
  if (!counts) return null;
  const { series, countBy, history, explosions, warnings, windowSeconds } = counts;
  const views = [
    ["metrics", "By metric"],
    ["groups", `By ${countBy}`],
    ["total", "Total"],
  ] as const;
  return (
    <>
      {explosions.map((each) => (
        <ExplosionNotice explosion={each} onReview={onReview} />
      ))}
      {warnings.map((warning) => (
        <Notice tone="warn">{warning}</Notice>
      ))}
      <Card
        title={`About ${numberText(series)} series were active in the last ${durationText(1_000 * windowSeconds)}; the chart shows estimates`}
        aside={views.map(([each, name]) => (
          <button aria-pressed={view === each} onClick={() => setView(each)}>
            {name}
          </button>
        ))}
      >
        <LineChart
          label="Active series over time"
          times={history.map(({ atMillis }) => atMillis)}
          lines={linesOf(counts, view)}
        />
      </Card>
    </>
  );
}

/**
 * The lines of the metrics or groups with the highest peaks, so that a past explosion stays
 * visible.
 */
function linesOf({ history }: SeriesCounts, view: View): readonly Line[] {
  if (view === "total")
    return [{ name: "all series", values: history.map(({ series }) => series) }];
  const points = history.map((point) => new Map(Object.entries(point[view])));
  const peaks = new Map<string, number>();
  for (const point of points)
    for (const [name, series] of point) peaks.set(name, Math.max(series, peaks.get(name) ?? 0));
  return [...peaks]
    .sort(([, one], [, other]) => other - one)
    .slice(0, linesMax)
    .map(([name]) => ({ name: name || "(none)", values: points.map((point) => point.get(name)) }));
}

function ExplosionNotice({ explosion, onReview }: Reviewing & { explosion: Explosion }): VNode {
  const { metric, job, labels, series, usualSeries, sinceMillis, state, detail, rules } = explosion;
  const review = (text: string): void =>
    onReview({
      rules: [text],
      reason: `${labels.join(", ")} exploded in ${metric}`,
      effects: [`${metric} loses ${labels.join(", ")}.`],
      isUnread: true,
      mayBreak: true,
    });
  return (
    <Notice tone={state === "removed" ? "info" : "warn"}>
      <p>
        <code>{labels.join(", ")}</code> exploded in <code>{metric}</code>
        {job && ` of job ${job}`} <Ago millis={sinceMillis} />, from about {numberText(usualSeries)}{" "}
        to {numberText(series)} series; {state === "removed" ? `removed ${detail}` : detail}.
      </p>
      {rules !== undefined && <pre>{rules}</pre>}
      {rules !== undefined && state !== "removed" && (
        <button onClick={() => review(rules)}>Review this rule</button>
      )}
    </Notice>
  );
}
