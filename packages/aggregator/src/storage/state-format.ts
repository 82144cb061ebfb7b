/**
 * The format of checkpoints and journal entries, on disk and in transfers between replicas.
 *
 * The strings in this file are the stored format: a field may be renamed in the code, but its
 * stored name may not. Readers ignore unknown fields, so an optional field can be added. Any other
 * change needs a new version. Version 4 is that of the log. Versions 1 to 3 are still read; records
 * of version 1 have no `version`.
 *
 * Records hold only objects, arrays, maps, numbers, strings, booleans and bytes, in the encoding of
 * `node:v8`, which all supported versions of Node share. The parts of a state are in the format of
 * Snappy; in a journal entry, only the samples are.
 */
import { DefaultSerializer, deserialize, serialize } from "node:v8";
import { writeVarint } from "@quorate/encoding";
import { messageOf } from "@quorate/platform";
import { type Input, type NativeHistogram, type Scratch, unpack } from "@quorate/samples";
import { compressSync } from "snappy";
import type { Arrival } from "../aggregate/ingester.ts";
import type { Lag, OutputTotals, SavedOutput, SavedWindow } from "../aggregate/output.ts";
import type { SentTotal, Total } from "../aggregate/sent-total.ts";
import type { BindingDefinition } from "../aggregate/matching/binding.ts";
import { seriesTypes } from "../aggregate/matching/series-type.ts";
import {
  configCodec,
  flushCodec,
  leftOutCodec,
  type LogRecord,
  placesFields,
  recordCodec,
  type Sending,
  sendingFields,
  type Sent,
  sentFields,
  typesCodec,
} from "./entry.ts";
import { oldPartCodec } from "./format-1.ts";
import { debtsCodec, gapsCodec } from "./gap-codecs.ts";
import { planCodec } from "./plan-codec.ts";
import { deliveriesCodec } from "./saved-senders.ts";
import {
  boolean,
  bytes,
  type Codec,
  fieldOf,
  type Fields,
  list,
  map,
  number,
  numbers,
  oneOf,
  optional,
  plain,
  record,
  shared,
  text,
  union,
} from "../model/record-codec.ts";
import {
  blockNames,
  type TransferredState,
  type SavedBinding,
  type SavedLog,
} from "./saved-state.ts";
import { histogramCodec, levelCodec, memoriesCodec } from "../aggregate/value-codecs.ts";

/** An entry of a journal in versions 1 to 3, which had no positions. */
export type OldEntry =
  | ({ readonly kind: "batch"; readonly compressed: Uint8Array } & Arrival)
  | { readonly kind: "close"; readonly windowMillis: number; readonly endMillis: number }
  | { readonly kind: "forget"; readonly closedMillis: number }
  /** Totals that a replica had taken from its leader. */
  | {
      readonly kind: "totals";
      readonly windowMillis: number;
      readonly closedMillis: number;
      readonly outputs: readonly { readonly level: number; readonly totals: OutputTotals }[];
    }
  /** A request as it was received, in version 1. */
  | { readonly kind: "input"; readonly input: OldInput };

/** The batch of an old entry follows its record. */
type OldRecord =
  | Exclude<OldEntry, { readonly kind: "batch" }>
  | ({ readonly kind: "batch"; readonly sizeBytes: number } & Omit<Arrival, "mayBeCopy">);

type OldInput = Pick<Input, "format" | "source" | "receivedMillis" | "bytes">;

/** A state or a journal is damaged, or was written in a later version of the format. */
export class StateFormatError extends Error {
  override readonly name = "StateFormatError";
  readonly code = "state-format";
  /** Whether the cause is a later version of the format, and not damage. */
  readonly isLater: boolean;

  constructor(message: string, options: ErrorOptions & { readonly isLater?: boolean } = {}) {
    super(message, options);
    this.isLater = options.isLater ?? false;
  }
}

const version = 4;

/** Encodes one part of a state. */
export function encodeState(state: TransferredState): Uint8Array {
  return compressSync(encode(statePart, state));
}

/**
 * Encodes one part of a checkpoint as chunks, which joined are read like the output of
 * {@link encodeState}. An array of the series table is a chunk of its own, within one literal of
 * Snappy: compressing and serializing the arrays would take half the time of a checkpoint.
 */
export function encodeStateChunks(state: TransferredState): readonly Uint8Array[] {
  const content =
    state.part === "block" ? state.bytes : state.part === "tail" ? state.hints : undefined;
  if (content === undefined) return [encodeState(state)];
  const serializer = new FrameSerializer();
  serializer.writeHeader();
  serializer.writeValue(Object.assign({ version }, statePart.write(state)));
  const frame = serializer.releaseBuffer();
  // The bytes are the record's last field. Only its end tag and its number of fields follow.
  const before = frame.subarray(0, -2);
  const after = frame.subarray(-2);
  return [literalHead(frame.length + content.length), before, content, after];
}

/** Serializes a record with the length of its byte array, but without the content. */
class FrameSerializer extends DefaultSerializer {
  override writeRawBytes(): void {}
}

/**
 * The start of Snappy data that is one literal: the length as a varint, then the literal's tag and
 * length.
 */
function literalHead(length: number): Uint8Array {
  const head = Buffer.alloc(10);
  const at = writeVarint(head, 0, length);
  head[at] = 63 << 2;
  return head.subarray(0, head.writeUInt32LE(length - 1, at + 1));
}

/** Decodes the output of {@link encodeState}. @throws {@link StateFormatError} */
export function decodeState(encoded: Uint8Array): TransferredState {
  return decode(
    () => uncompress(encoded),
    (stored, found) => {
      const part = fieldOf(stored, "part");
      const isOld = found === 1 && (part === "outputs" || part === "series");
      return isOld ? { part: "format-1", old: oldPartCodec.read(stored) } : statePart.read(stored);
    },
  );
}

/** Encodes an entry of the log, for the journal and for followers. */
export function encodeRecord(logged: LogRecord): Uint8Array {
  return encode(recordCodec, logged);
}

/**
 * Decodes a record of a journal. Its bytes share the memory of `encoded`.
 * @throws {@link StateFormatError}
 */
export function decodeRecord(encoded: Uint8Array): LogRecord | OldEntry {
  return decode(
    () => encoded,
    (stored, found) => {
      if (found === version) return recordCodec.read(stored);
      const old = oldRecord.read(stored);
      if (old.kind !== "batch") return old;
      return { ...old, compressed: encoded.subarray(encoded.length - old.sizeBytes) };
    },
  );
}

/** Decompresses Snappy data, with no size limit except what the format makes possible. */
export function uncompress(compressed: Uint8Array, scratch?: Scratch): Uint8Array {
  // Snappy needs at least 3 bytes for every 64, so data that claims to be longer is corrupt.
  return unpack(compressed, "snappy", 22 * compressed.length, scratch);
}

function encode<T>(codec: Codec<T>, value: T): Buffer {
  return serialize(Object.assign({ version }, codec.write(value)));
}

function decode<T>(encoded: () => Uint8Array, read: (stored: unknown, version: number) => T): T {
  let found: number;
  try {
    const stored: unknown = deserialize(encoded());
    found = number.read(fieldOf(stored, "version") ?? 1);
    if ([1, 2, 3, version].includes(found)) return read(stored, found);
  } catch (cause) {
    const reason = messageOf(cause);
    throw new StateFormatError(`Cannot read a record of the state: ${reason}`, { cause });
  }
  throw new StateFormatError(
    `Cannot read a record of the state: its format has version ${found}, expected 1 to ` +
      `${version}; use the release that wrote it, or a later one`,
    { isLater: true },
  );
}

/** A codec for opaque values, which the accumulator or feeder that restores them validates. */
const checkedLater = plain("a value", (value): value is unknown => value !== undefined);

const window = record<SavedWindow>({
  endMillis: ["endMillis", number],
  liveSeries: ["liveSeries", number],
  accumulator: ["accumulator", checkedLater],
  gaps: ["gapTable", optional(gapsCodec)],
  late: ["late", optional(gapsCodec)],
});

const outputTotals: Fields<OutputTotals> = {
  plan: ["plan", planCodec],
  memories: ["memories", memoriesCodec],
  histogramTotal: ["histogramTotal", optional(histogramCodec)],
  restartMillis: ["restartMillis", optional(number)],
  activeMillis: ["activeMillis", number],
  openResults: ["openResults", number],
  resultMillis: ["resultMillis", optional(number)],
  totalStartMillis: ["totalStartMillis", optional(number)],
};

const total: Codec<Total> = {
  write: (value) => (typeof value === "number" ? value : histogramCodec.write(value)),
  read: (stored) => (typeof stored === "number" ? stored : histogramCodec.read(stored)),
};

const output = record<SavedOutput>({
  ...outputTotals,
  windows: ["windows", list(window)],
  liveSeries: ["liveSeries", optional(number)],
  isLive: ["isLive", boolean],
  lag: [
    "lag",
    optional(
      record<Lag>({
        closedMillis: ["closedMillis", number],
        frontMillis: ["frontMillis", number],
        mayBeIdle: ["mayBeIdle", optional(boolean)],
      }),
    ),
  ],
  isRenamed: ["isRenamed", boolean],
  debts: ["debts", optional(debtsCodec)],
  companionEnds: ["companionEnds", optional<readonly number[]>(list(number))],
  sent: [
    "sent",
    optional(
      record<SentTotal>({
        total: ["total", optional(total)],
        atMillis: ["atMillis", number],
        ceded: ["ceded", optional(total)],
      }),
    ),
  ],
  inheritedMillis: ["inheritedMillis", optional(number)],
  markerMillis: ["markerMillis", optional(number)],
  feeder: ["feeder", optional(checkedLater)],
});

const definition = shared<BindingDefinition>({
  name: ["name", text],
  hasNameLabel: ["hasNameLabel", boolean],
  tenant: ["tenant", text],
  statedType: ["statedType", optional(oneOf(...seriesTypes))],
  type: ["type", oneOf(...seriesTypes)],
  signature: ["signature", text],
  isTracked: ["isTracked", boolean],
  isPassedThrough: ["isPassedOn", boolean],
  wasPassedThrough: ["wasPassedOn", boolean],
  isUnfit: ["isUnfit", boolean],
});

const binding = record<SavedBinding>({
  id: ["id", number],
  definition: ["definition", definition],
  outputs: ["outputs", list(number)],
});

const log = record<SavedLog>({
  replica: ["replica", text],
  term: ["term", number],
  index: ["index", number],
  config: ["config", optional(configCodec)],
  isDivided: ["isRouted", boolean],
  inheritedMillis: ["inheritedMillis", number],
  sent: ["sent", map<string, number>(text, number)],
  ahead: ["ahead", list(record<Sent>(sentFields))],
  sending: ["sending", list(record<Sending>(sendingFields))],
  serials: ["serials", map<string, number>(text, number)],
  entrance: ["entrance", optional(text)],
  deliveries: ["deliveries", optional(deliveriesCodec)],
});

const statePart = union<"part", TransferredState>("part", {
  head: record({
    part: ["part", oneOf("head")],
    beganMillis: ["beganMillis", number],
    closed: ["closed", list(numbers<readonly [number, number]>(2))],
    shardSet: ["shardSet", optional(number)],
    receivedMillis: ["receivedMillis", optional(number)],
    log: ["log", optional(log)],
    standbys: ["standbys", optional(bytes)],
  }),
  types: record({ part: ["part", oneOf("types")], types: ["types", typesCodec] }),
  outputs: record({
    part: ["part", oneOf("outputs")],
    level: ["level", levelCodec],
    outputs: ["outputs", list(output)],
  }),
  routes: record({ part: ["part", oneOf("routes")], bindings: ["routes", list(binding)] }),
  block: record({
    part: ["part", oneOf("block")],
    name: ["name", oneOf(...blockNames)],
    totalBytes: ["totalBytes", number],
    bytes: ["bytes", bytes],
  }),
  histograms: record({
    part: ["part", oneOf("histograms")],
    byRow: ["byRow", map<number, NativeHistogram>(number, histogramCodec)],
  }),
  tail: record({
    part: ["part", oneOf("tail")],
    historyNext: ["historyNext", number],
    typeExceptions: ["typeExceptions", typesCodec],
    hints: ["rowHashes", optional(bytes)],
  }),
  "format-1": record({ part: ["part", oneOf("format-1")], old: ["old", oldPartCodec] }),
  results: record({
    part: ["part", oneOf("results")],
    results: ["results", flushCodec],
    hasMore: ["hasMore", boolean],
  }),
  places: record({ part: ["part", oneOf("places")], ...placesFields }),
  order: record({
    part: ["part", oneOf("order")],
    seed: ["seed", number],
    entries: ["entries", bytes],
    leftOut: ["leftOut", optional(leftOutCodec)],
  }),
  waiting: record({ part: ["part", oneOf("waiting")] }),
});

const oldInput = record<OldInput>({
  format: ["format", oneOf("prometheus-1", "prometheus-2", "otlp", "otlp-json", "statsd", "m3")],
  source: ["source", text],
  receivedMillis: ["receivedMillis", number],
  bytes: ["bytes", { write: compressSync, read: (stored) => uncompress(bytes.read(stored)) }],
});

const oldRecord = union<"kind", OldRecord>("kind", {
  batch: record({
    kind: ["kind", oneOf("batch")],
    sizeBytes: ["sizeBytes", number],
    tenant: ["tenant", text],
    receivedMillis: ["receivedMillis", number],
    canRepeat: ["canRepeat", boolean],
  }),
  close: record({
    kind: ["kind", oneOf("close")],
    windowMillis: ["windowMillis", number],
    endMillis: ["endMillis", number],
  }),
  forget: record({ kind: ["kind", oneOf("forget")], closedMillis: ["closedMillis", number] }),
  totals: record({
    kind: ["kind", oneOf("totals")],
    windowMillis: ["windowMillis", number],
    closedMillis: ["closedMillis", number],
    outputs: [
      "outputs",
      list(
        record({
          level: ["level", levelCodec],
          totals: ["totals", record<OutputTotals>(outputTotals)],
        }),
      ),
    ],
  }),
  input: record({ kind: ["kind", oneOf("input")], input: ["input", oldInput] }),
});
