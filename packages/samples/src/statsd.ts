import type { Tag } from "@quorate/rules";
import { endSeries } from "./series-key.ts";
import type { SampleBuffer } from "./sample-buffer.ts";
import type { SeriesKind } from "./sample-sink.ts";
import type { SkipReason } from "./input-counts.ts";
import { inputLimits } from "./input-limits.ts";
import { validLabels, validMetricName } from "./valid-names.ts";

/**
 * Reads lines of StatsD, with what DogStatsD added:
 *
 * ```text
 * page.views:1|c                                counter
 * page.views:3|c|@0.1                           one in ten was sent: counts as 30
 * queue:12|g                                    gauge
 * request:320|ms                                timer; also |h histogram, |d distribution
 * request:320:250|ms|#code:200,cached|T1767225600     two values, tags, Unix seconds
 * ```
 *
 * A line that cannot be read is left out, and the others are taken: lines of many senders come in one
 * input.
 *
 * @param receivedMillis - Time of lines without one.
 */
export function readStatsd(bytes: Uint8Array, receivedMillis: number, taken: SampleBuffer): void {
  const text = Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length).toString();
  for (const line of text.split(/\r?\n/)) if (line !== "") readLine(line, receivedMillis, taken);
}

const kinds: Readonly<Record<string, SeriesKind>> = {
  c: "delta",
  g: "gauge",
  ms: "timer",
  h: "timer",
  d: "timer",
};

/** A sampled timer counts as often as it was measured, up to this. */
const repeatsMax = 1_000;

const numberPattern = /^[-+]?(\d+(\.\d*)?|\.\d+)(e[-+]?\d+)?$/i;

function readLine(line: string, receivedMillis: number, taken: SampleBuffer): void {
  const skip = (reason: SkipReason, problem: string): void => {
    const start = line.length > 100 ? `${line.slice(0, 100)}…` : line;
    taken.skip(reason, `Line "${start}" ${problem}`);
  };
  if (/^_(e\{|sc\|)/.test(line)) return skip("event", "is no metric");
  const colon = line.indexOf(":");
  const [content = "", type = "", ...options] = line.slice(colon + 1).split("|");
  if (colon < 1 || type === "") return skip("invalid-line", 'is not StatsD, expected "name:1|c"');
  if (type === "s") return skip("set", "counts different values, expected a counter");
  const kind = Object.hasOwn(kinds, type) ? kinds[type] : undefined;
  if (kind === undefined)
    return skip("invalid-line", `has type "${type}", expected c, g, ms, h or d`);
  const values = content.split(":");
  if (!values.every((value) => numberPattern.test(value))) {
    return skip("invalid-line", `has the value "${content}", expected a number`);
  }
  if (kind === "gauge" && values.some((value) => /^[-+]/.test(value))) {
    return skip("gauge-change", "changes a gauge, expected its value without a sign");
  }
  const option = (mark: string): string | undefined =>
    options.find((one) => one.startsWith(mark))?.slice(mark.length);
  const rate = option("@") ?? "1";
  const share = numberPattern.test(rate) ? Number(rate) : 0;
  if (!(share > 0 && share <= 1)) {
    return skip("invalid-line", `has the rate "${rate}", expected a number above 0, up to 1`);
  }
  const repeats = kind === "timer" ? Math.round(1 / share) : 1;
  if (repeats > repeatsMax) {
    return skip("invalid-line", `has the rate "${rate}", expected at least ${1 / repeatsMax}`);
  }
  // One line must not take the room of all others in its batch. The batch is taken, so this must
  // hold when it is read again, too.
  const room = Math.min(
    inputLimits["samples in one StatsD line"],
    inputLimits.samples - taken.size,
  );
  if (values.length * repeats > room) {
    return skip(
      "invalid-line",
      `stands for ${values.length * repeats} samples, expected up to ${room}`,
    );
  }
  const time = option("T");
  if (time !== undefined && !/^\d{1,12}$/.test(time)) {
    return skip("invalid-line", `has the time "${time}", expected Unix seconds`);
  }
  const timestampMillis = time === undefined ? receivedMillis : Number(time) * 1_000;
  for (const value of values) {
    const number = kind === "delta" ? Number(value) / share : Number(value);
    for (let repeat = 0; repeat < repeats; repeat++) taken.sample(timestampMillis, number);
  }
  const labels = validLabels(tagsOf(option("#") ?? ""));
  labels.set("__name__", validMetricName(line.slice(0, colon)));
  endSeries(
    Array.from(labels, ([name, label]) => ({ name, value: label })),
    kind,
    taken,
  );
}

/** Tags such as `code:200,cached`; those without a value get `true`. */
function tagsOf(text: string): readonly Tag[] {
  return text
    .split(",")
    .filter((tag) => tag !== "")
    .map((tag) => {
      const colon = tag.indexOf(":");
      return colon < 0
        ? { name: tag, value: "true" }
        : { name: tag.slice(0, colon), value: tag.slice(colon + 1) };
    });
}
