import type { SeriesKey } from "./labels.ts";
import type { NativeHistogram } from "./native-histogram.ts";
import type { StatsdMappings } from "./statsd/mappings.ts";

/**
 * The meaning of a series' values:
 *
 * - `counter`: a cumulative total since the process started, like a Prometheus counter.
 * - `delta`: the increase since the previous value, like a StatsD counter.
 * - `gauge`: a current value.
 * - `timer`: a single measurement, such as the duration of one request.
 */
export type SeriesKind = "counter" | "delta" | "gauge" | "timer";

/** Receives parsed samples through callbacks, so that no object is allocated per sample. */
export interface SampleSink {
  /**
   * Starts a series. The following calls of `sample` and `histogram` belong to it.
   *
   * @param kind - Undefined if neither the sender nor the metric's name indicates a kind.
   */
  series(key: SeriesKey, kind: SeriesKind | undefined): void;
  /**
   * Receives a float sample.
   *
   * @param value - May be a staleness marker, which a plain JavaScript array turns into an ordinary
   *   NaN. Store it in a `Float64Array`, or test it with `isStaleMarker` first.
   */
  sample(timestampMillis: number, value: number): void;
  /**
   * Receives a native histogram sample. The series' staleness marker arrives through `sample`
   * instead.
   */
  histogram(timestampMillis: number, histogram: NativeHistogram): void;
}

/** The wire format of a request or datagram. */
export type InputFormat = "prometheus-1" | "prometheus-2" | "otlp" | "otlp-json" | "statsd" | "m3";

/** One request or datagram with samples, decompressed but not yet parsed. */
export interface Input {
  readonly format: InputFormat;
  /** The sender's address, such as `10.0.0.7`. */
  readonly source: string;
  readonly receivedMillis: number;
  /** The decompressed body. */
  readonly bytes: Uint8Array;
  /** The original body, if it was compressed with Snappy. */
  readonly compressed?: Uint8Array | undefined;
  /**
   * The tenant, from the header `X-Scope-OrgID`. Series of different tenants are never aggregated
   * together.
   */
  readonly tenant?: string | undefined;
  /**
   * The mappings for StatsD lines. If set, names, labels and units are translated as
   * statsd_exporter does.
   */
  readonly statsd?: StatsdMappings | undefined;
  readonly otlp?: OtlpSettings | undefined;
}

/** Settings for translating OTLP into Prometheus series. */
export interface OtlpSettings {
  /**
   * Resource attributes that become labels on all series of the resource, such as `k8s.pod.name`.
   */
  readonly promotedAttributes: readonly string[];
}

/** An input that may still be compressed: `bytes` can be missing if `compressed` is set. */
export type PackedInput = Omit<Input, "bytes"> & { readonly bytes?: Uint8Array | undefined };
