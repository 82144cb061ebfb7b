/** The charts of the page "Overview". */
import type { SeriesCounts } from "@quorate/placement";
import type { VNode } from "preact";
import type { LastHourView, LoadFigure } from "../api.ts";
import { type Line, LineChart } from "./line-chart.tsx";
import { useLive } from "./live.ts";
import { Loaded } from "./parts.tsx";

/** The charts of the members: figure, title, unit, and the factor that gives that unit. */
const charts: readonly (readonly [LoadFigure, string, string, number])[] = [
  ["requestsPerSecond", "Requests for keys", "per second", 1],
  ["requestP99Seconds", "Request time", "ms, 99th percentile", 1_000],
  ["syncP99Seconds", "Disk sync", "ms, 99th percentile", 1_000],
  ["processorCores", "Processor", "% of a core", 100],
  ["memoryBytes", "Memory", "MiB", 2 ** -20],
  ["databaseBytes", "Database", "MiB", 2 ** -20],
];
const hourMillis = 3_600_000;

/** The load of each member, and the active series of the aggregators if there are any. */
export function LastHour({ series }: { series: SeriesCounts | undefined }): VNode {
  const live = useLive<LastHourView>("last-hour", { pauseMillis: 10_000 });
  const newestMillis = series?.history.at(-1)?.atMillis ?? 0;
  const counts =
    series?.history.filter(({ atMillis }) => atMillis > newestMillis - hourMillis) ?? [];
  return (
    <>
      <h2>The last hour</h2>
      <Loaded live={{ ...live, isLate: false }}>
        {({ times, members, missing }) => (
          <>
            {times.length === 0 && members.length > 0 && (
              <p class="quiet">
                The members have just started. The first values come within 20 seconds.
              </p>
            )}
            <div class="charts">
              {times.length > 0 &&
                charts.map(([figure, title, unit, factor]) => (
                  <Chart
                    title={title}
                    unit={unit}
                    times={times}
                    lines={members.map(({ name, figures }) => ({
                      name,
                      values: figures[figure].map((value) =>
                        value === null ? undefined : rounded(value * factor),
                      ),
                    }))}
                  />
                ))}
              {counts.some((point) => point.series > 0) && (
                <Chart
                  title="Active series"
                  unit="at the aggregators"
                  times={counts.map(({ atMillis }) => atMillis)}
                  lines={[{ name: "all", values: counts.map((point) => point.series) }]}
                />
              )}
            </div>
            {missing.map(({ name, why }) => (
              <p class="quiet prose">
                The charts lack {name}: {why}.
              </p>
            ))}
          </>
        )}
      </Loaded>
    </>
  );
}

function Chart(props: {
  title: string;
  unit: string;
  times: readonly number[];
  lines: readonly Line[];
}): VNode {
  const { title, unit, times, lines } = props;
  return (
    <section class="card">
      <h3>
        {title} <span class="quiet">{unit}</span>
      </h3>
      <LineChart label={`${title}, ${unit}`} times={times} lines={lines} />
    </section>
  );
}

function rounded(value: number): number {
  return Number(value.toFixed(value < 1 ? 2 : value < 100 ? 1 : 0));
}
