/** The types of OpenTelemetry metric that get different suffixes in their Prometheus names. */
export type OtlpType = "gauge" | "monotonic sum" | "other";

/** Maps OpenTelemetry's UCUM units to the suffixes of Prometheus metric names. */
const units: Readonly<Record<string, string>> = {
  d: "days",
  h: "hours",
  min: "minutes",
  s: "seconds",
  ms: "milliseconds",
  us: "microseconds",
  ns: "nanoseconds",
  By: "bytes",
  KiBy: "kibibytes",
  MiBy: "mebibytes",
  GiBy: "gibibytes",
  TiBy: "tibibytes",
  KBy: "kilobytes",
  MBy: "megabytes",
  GBy: "gigabytes",
  TBy: "terabytes",
  m: "meters",
  V: "volts",
  A: "amperes",
  J: "joules",
  W: "watts",
  g: "grams",
  Cel: "celsius",
  Hz: "hertz",
  "1": "",
  "%": "percent",
};

/**
 * Maps the unit after a slash, such as the `s` of `By/s`, to the word after `per_` in a metric
 * name.
 */
const perUnits: Readonly<Record<string, string>> = {
  s: "second",
  m: "minute",
  h: "hour",
  d: "day",
  w: "week",
  mo: "month",
  y: "year",
};

/**
 * Translates an OTLP metric's name and unit to the name that Prometheus gives it by default:
 *
 * ```text
 * http.server.duration  s     histogram      http_server_duration_seconds
 * disk.io               By/s  gauge          disk_io_bytes_per_second
 * requests              1     monotonic sum  requests_total
 * cpu.utilization       1     gauge          cpu_utilization_ratio
 * ```
 *
 * @returns An empty string if no valid character remains.
 */
export function otlpMetricName(name: string, unit: string, type: OtlpType): string {
  let words = name.split(/[^a-zA-Z0-9:]+/u).filter((word) => word !== "");
  const { main, per } = partsOf(unit);
  if (main !== "" && !words.includes(main)) words.push(per === "" ? main : main.replace(/_$/, ""));
  if (per !== "") words.push(`per_${per}`);
  const last = type === "monotonic sum" ? "total" : type === "gauge" && unit === "1" ? "ratio" : "";
  if (last !== "") words = [...words.filter((word) => word !== last), last];
  return words.join("_").replace(/^(?=\d)/, "_");
}

/**
 * Translates an OpenTelemetry unit to the unit in Prometheus' metadata: `By/s` becomes
 * `bytes_per_second`.
 */
export function otlpUnitName(unit: string): string {
  const { main, per } = partsOf(unit);
  return [main.replace(/_$/, ""), per && `per_${per}`].filter((part) => part !== "").join("_");
}

function partsOf(unit: string): { readonly main: string; readonly per: string } {
  const slash = unit.indexOf("/");
  return {
    main: suffixOf(slash < 0 ? unit : unit.slice(0, slash), units),
    per: slash < 0 ? "" : suffixOf(unit.slice(slash + 1), perUnits).replace(/_$/, ""),
  };
}

/**
 * Translates a unit to a suffix of a metric name. Annotations in braces, such as `{request}`, give
 * none.
 */
function suffixOf(unit: string, names: Readonly<Record<string, string>>): string {
  const bare = unit.trim();
  if (/[{}]/.test(bare)) return "";
  const name = Object.hasOwn(names, bare) ? names[bare] : bare;
  return (name ?? "").replace(/[^a-zA-Z0-9:]+/gu, "_").replace(/^_/, "");
}
