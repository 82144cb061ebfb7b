import type { Input } from "@quorate/samples";

/**
 * An export of the service `shop`: the gauge `connections` at 50, and the counter `requests` at
 * `value`.
 */
export function exportOf(
  resource: Readonly<Record<string, string>>,
  { seconds = 0, value = 0, startSeconds = 1, version = "" },
): Input {
  const attributes = Object.entries({ "service.name": "shop", ...resource }).map(
    ([key, stringValue]) => ({ key, value: { stringValue } }),
  );
  const nanosOf = (time: number): string => `${Math.round(time * 1_000)}000000`;
  const times = { startTimeUnixNano: nanosOf(startSeconds), timeUnixNano: nanosOf(seconds) };
  const dataPoints = [{ ...times, asDouble: value }];
  const metrics = [
    { name: "connections", gauge: { dataPoints: [{ ...times, asDouble: 50 }] } },
    { name: "requests", sum: { aggregationTemporality: 2, isMonotonic: true, dataPoints } },
  ];
  const resourceMetrics = [
    { resource: { attributes }, scopeMetrics: [{ scope: { version }, metrics }] },
  ];
  const bytes = Buffer.from(JSON.stringify({ resourceMetrics }));
  return { format: "otlp-json", bytes, source: "", receivedMillis: 1_000 * seconds };
}
