import { hash } from "node:crypto";
import type { Clock, Logger } from "@quorate/platform";
import { prometheusMetric } from "@quorate/rules";
import {
  decodeLabels,
  NotesReader,
  type PackedInput,
  type SeriesBatch,
  seriesLayout,
} from "@quorate/samples";
import { lookbackMillis } from "../aggregate/counter.ts";
import { viewOf } from "../series/interner.ts";
import { textOf } from "../series/series-ref.ts";

const quietMillis = 600_000;
/** The most series to remember. At this size, all are forgotten. */
const rememberedMax = 100_000;

/** A sample, with the last bytes of its stream. Its start time is 0 unless it is a counter's. */
interface Seen {
  readonly stream: number;
  readonly atMillis: number;
  readonly startMillis: number;
  readonly value: number;
  /** A later sample with the same labels and another stream. */
  other?: Seen;
}

/**
 * Warns of OTLP resources whose labels do not tell which process they are. It follows the first
 * series of each stream, and its first counter.
 *
 * One resource replacing another, as after a restart, is harmless. So the warning comes only when a
 * resource is seen again after another one with the same labels: A, B, A.
 */
export class MixedResources {
  readonly #clock: Pick<Clock, "monotonicMillis">;
  readonly #logger: Logger;
  /** The last sample of each followed series, keyed by the tenant and a hash of the labels. */
  readonly #known = new Map<string, Seen>();
  #warnedMillis = -Infinity;

  constructor(clock: Pick<Clock, "monotonicMillis">, logger: Logger) {
    this.#clock = clock;
    this.#logger = logger;
  }

  /** Checks the batch of an OTLP request. */
  check({ source, tenant }: PackedInput, batch: SeriesBatch, passesOriginals: boolean): void {
    const nowMillis = this.#clock.monotonicMillis();
    if (nowMillis - this.#warnedMillis < quietMillis) return;
    const { bytes, layout, numbers, seriesCount } = batch;
    const { stride, labelsBegin, labelsEnd, notesBegin, end, samplesEnd } = seriesLayout;
    const view = viewOf(bytes);
    const notes = new NotesReader(batch);
    for (let at = 0, stream = 0, isCounter = false; at < seriesCount * stride; at += stride) {
      const before = stream;
      stream = view.getInt32((layout[at + end] ?? 0) - 4, true);
      if (stream === before && isCounter) continue;
      notes.read(layout[at + notesBegin] ?? 0, layout[at + end] ?? 0);
      isCounter = notes.kind === "counter";
      if (!isCounter && (stream === before || notes.hasInstance)) continue;
      const from = layout[at + labelsBegin] ?? 0;
      const to = layout[at + labelsEnd] ?? 0;
      const last = 2 * (layout[at + samplesEnd] ?? 0) - 2;
      const startMillis = isCounter ? notes.startMillis : 0;
      const seen = {
        stream,
        startMillis,
        atMillis: numbers[last] ?? 0,
        value: numbers[last + 1] ?? 0,
      };
      const first = this.#note(hash("sha256", bytes.subarray(from, to), "base64") + tenant, seen);
      const problem = first && problemOf(first, seen, notes.hasInstance, passesOriginals);
      if (problem === undefined) continue;
      this.#warnedMillis = nowMillis;
      this.#known.clear();
      const { id, name } = prometheusMetric(decodeLabels(textOf(view, from, to)));
      return this.#logger.warn(problem, {
        metric: name.slice(0, 1_000),
        labels: id.replace(/^[^{]*/, "").slice(0, 1_000),
        source,
        ...(tenant !== undefined && { tenant }),
        remedy,
      });
    }
  }

  /** @returns The series' previous sample from the same stream, if that is remembered. */
  #note(key: string, seen: Seen): Seen | undefined {
    const known = this.#known.get(key);
    const millis = seen.atMillis - (known?.atMillis ?? -Infinity);
    if (millis < 0 || (millis === 0 && known?.stream === seen.stream)) return undefined;
    if (known !== undefined && known.stream !== seen.stream && millis < lookbackMillis)
      return void (known.other = seen);
    if (this.#known.size >= rememberedMax) this.#known.clear();
    this.#known.set(key, seen);
    return known?.stream === seen.stream ? known : undefined;
  }
}

/** What is wrong if another stream had a sample between two of one stream. */
function problemOf(
  first: Seen,
  last: Seen,
  hasInstance: boolean,
  passesOriginals: boolean,
): string | undefined {
  const { other, value, startMillis } = first;
  if (other === undefined || other.atMillis > last.atMillis) return undefined;
  const hasRestarted = last.startMillis !== startMillis || last.value < value;
  const isOtherCounter = !hasRestarted && (other.value < value || other.value > last.value);
  if (hasInstance)
    return isOtherCounter
      ? "Several OTLP resources or scopes write one counter under the same service.instance.id: its rate is wrong"
      : undefined;
  // Two processes can start together, so only a counter that moves shows that they are one.
  if (!isOtherCounter && last.value > value && startMillis > 0 && other.startMillis === startMillis)
    return "One process arrives as several OTLP resources, as when collectors add attributes: rules count it once for each";
  return passesOriginals
    ? "Several OTLP resources have the same labels: receivers mix their pass-through samples"
    : undefined;
}

const remedy =
  "give each process its own service.instance.id; to tell processes apart, you can also name an attribute " +
  "in which they differ, such as k8s.pod.name, in --otlp-promote-resource-attributes";
