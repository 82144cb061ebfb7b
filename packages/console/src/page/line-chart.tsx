import type { VNode } from "preact";
import { useState } from "preact/hooks";
import { numberText, timeText } from "./format.ts";

/**
 * One line of a chart. It has a value for each of the chart's times, and a gap where that is
 * undefined.
 */
export interface Line {
  readonly name: string;
  readonly values: readonly (number | undefined)[];
}

const tones = ["info", "good", "warn", "bad", "plain"];
/** The most lines that a chart can tell apart by colour. */
export const linesMax: number = tones.length;

/**
 * Lines over time, on an axis from 0. The legend has the last values, or those under the pointer.
 *
 * @param props - `times` are Unix milliseconds, in ascending order.
 */
export function LineChart(props: {
  label: string;
  times: readonly number[];
  lines: readonly Line[];
}): VNode {
  const { label, times, lines } = props;
  const [pointedMillis, point] = useState<number | undefined>(undefined);
  const first = times[0] ?? 0;
  const last = times.at(-1) ?? 0;
  const top = roundUp(
    Math.max(1, ...lines.flatMap(({ values }) => values.map((each) => each ?? 0))),
  );
  const shown =
    pointedMillis === undefined
      ? times.length - 1
      : Math.max(
          0,
          times.findLastIndex((at) => at <= pointedMillis),
        );
  const xOf = (index: number): number =>
    last === first ? 100 : (100 * ((times[index] ?? 0) - first)) / (last - first);
  const pathOf = ({ values }: Line): string =>
    values
      .map((value, index) => {
        if (value === undefined) return "";
        const place = `${xOf(index).toFixed(2)} ${(100 - (100 * value) / top).toFixed(2)}`;
        return values[index - 1] === undefined ? `M${place}h0` : `L${place}`;
      })
      .join("");
  return (
    <figure class="chart" aria-label={label}>
      <div class="values" aria-hidden="true">
        {[top, top / 2, 0].map((value) => (
          <span>{numberText(value)}</span>
        ))}
      </div>
      <svg
        viewBox="0 0 100 100"
        preserveAspectRatio="none"
        aria-hidden="true"
        onPointerMove={({ clientX, currentTarget }) => {
          const { left, width } = currentTarget.getBoundingClientRect();
          point(first + ((clientX - left) / width) * (last - first));
        }}
        onPointerLeave={() => point(undefined)}
      >
        <path class="guides" d={`M0 0H100M0 50H100M0 100H100M${xOf(shown)} 0V100`} />
        {lines.map((line, index) => (
          <path class={tones[index % linesMax]} d={pathOf(line)} />
        ))}
      </svg>
      <div class="times" aria-hidden="true">
        <span>{timeText(first)}</span>
        <span>{timeText(last)}</span>
      </div>
      <figcaption class="legend">
        <time>{timeText(times[shown] ?? last)}</time>
        {lines.map(({ name, values }, index) => (
          <span class={tones[index % linesMax]}>
            {name} <strong>{numberText(values[shown])}</strong>
          </span>
        ))}
      </figcaption>
    </figure>
  );
}

/** Rounds up to one significant digit, and to an even number, for the top of the axis. */
function roundUp(value: number): number {
  const step = Math.max(2, 10 ** Math.floor(Math.log10(value)));
  return Math.ceil(value / step) * step;
}
