/**
 * The records of an instance's state and journal, on disk and between replicas.
 *
 * The strings in this file are the format. A live field may be renamed; its stored name may not.
 * Readers ignore fields that they do not know, so an optional one can be added. Any other change
 * needs a new version. Version 2 is written. A record without `version` has version 1, which is read.
 *
 * Records hold only objects, arrays, maps, numbers, strings, booleans and bytes, in the encoding of
 * `node:v8`, which all supported versions of Node share. States are compressed with Snappy; of an
 * entry of the journal, only the samples are.
 */
import { deserialize, serialize } from "node:v8";
import { messageOf } from "@quorate/platform";
import { type Input, type NativeHistogram, type Scratch, unpack } from "@quorate/samples";
import { compressSync } from "snappy";
import type { Arrival } from "../aggregate/ingester.ts";
import type { SavedOutput, SavedWindow } from "../aggregate/output.ts";
import type { Flush } from "../model/flush.ts";
import type { BindingDefinition } from "../aggregate/matching/binding.ts";
import { seriesTypes } from "../aggregate/matching/series-type.ts";
import { oldPartCodec } from "./format-1.ts";
import { planCodec } from "./plan-codec.ts";
import {
  boolean,
  bytes,
  type Codec,
  fieldOf,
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
import { blockNames, type TransferredState, type SavedBinding } from "./saved-state.ts";
import { histogramCodec, levelCodec, memoriesCodec } from "../aggregate/value-codecs.ts";

/** One step in the life of an instance. */
export type JournalEntry =
  | ({
      readonly kind: "batch";
      /** The normal form, in Snappy. */ readonly compressed: Uint8Array;
    } & Arrival)
  | { readonly kind: "close"; readonly windowMillis: number; readonly endMillis: number }
  | { readonly kind: "forget"; readonly closedMillis: number }
  /** Only in format 1. */
  | { readonly kind: "input"; readonly input: OldInput };

type EntryRecord =
  | Exclude<JournalEntry, { readonly kind: "batch" }>
  | ({ readonly kind: "batch"; readonly sizeBytes: number } & Arrival);

type OldInput = Pick<Input, "format" | "source" | "receivedMillis" | "bytes">;

/** A state or a journal is damaged, or was written in a later version of the format. */
export class StateFormatError extends Error {
  override readonly name = "StateFormatError";
  readonly code = "state-format";
  /** Whether a later release can read it. */
  readonly isLater: boolean;

  constructor(message: string, options: ErrorOptions & { readonly isLater?: boolean } = {}) {
    super(message, options);
    this.isLater = options.isLater ?? false;
  }
}

const version = 2;

/** Encodes one part of a state. */
export function encodeState(state: TransferredState): Uint8Array {
  return compressSync(encode(statePart, state));
}

/** The opposite of {@link encodeState}. @throws {@link StateFormatError} */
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

/** Encodes one entry of the journal, in parts. The samples of a batch follow its record, not copied. */
export function encodeEntry(entry: JournalEntry): readonly Uint8Array[] {
  if (entry.kind !== "batch") return [encode(journalEntry, entry)];
  const { compressed, ...arrival } = entry;
  return [encode(journalEntry, { ...arrival, sizeBytes: compressed.length }), compressed];
}

/** The opposite of {@link encodeEntry}. @throws {@link StateFormatError} */
export function decodeEntry(encoded: Uint8Array): JournalEntry {
  const entry = decode(() => encoded, journalEntry.read);
  if (entry.kind !== "batch") return entry;
  return { ...entry, compressed: encoded.subarray(encoded.length - entry.sizeBytes) };
}

/** Undoes Snappy, without a limit but that of the format. */
export function uncompress(compressed: Uint8Array, scratch?: Scratch): Uint8Array {
  // Snappy shrinks nothing below 3 bytes for 64, so a longer result is a lie.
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
    if (found === 1 || found === version) return read(stored, found);
  } catch (cause) {
    const reason = messageOf(cause);
    throw new StateFormatError(`Cannot read a record of the state: ${reason}`, { cause });
  }
  throw new StateFormatError(
    `Cannot read a record of the state: its format has version ${found}, expected 1 or ` +
      `${version}; use the release that wrote it, or a later one`,
    { isLater: true },
  );
}

/** Whoever takes it checks it. */
const checkedLater = plain("a value", (value): value is unknown => value !== undefined);

const window = record<SavedWindow>({
  endMillis: ["endMillis", number],
  liveSeries: ["liveSeries", number],
  accumulator: ["accumulator", checkedLater],
});

const output = record<SavedOutput>({
  plan: ["plan", planCodec],
  windows: ["windows", list(window)],
  memories: ["memories", memoriesCodec],
  histogramTotal: ["histogramTotal", optional(histogramCodec)],
  activeMillis: ["activeMillis", number],
  openResults: ["openResults", number],
  isLive: ["isLive", boolean],
  isRenamed: ["isRenamed", boolean],
  feeder: ["feeder", optional(checkedLater)],
});

const definition = record<BindingDefinition>({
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
  definition: ["definition", shared(definition)],
  outputs: ["outputs", list(number)],
});

const flush = record<Flush>({
  windowMillis: ["windowMillis", number],
  endMillis: ["endMillis", number],
  requests: ["requests", list(bytes)],
  samples: ["samples", number],
});

const statePart = union<"part", TransferredState>("part", {
  head: record({
    part: ["part", oneOf("head")],
    beganMillis: ["beganMillis", number],
    closed: ["closed", list(numbers<readonly [number, number]>(2))],
    shardSet: ["shardSet", optional(number)],
    receivedMillis: ["receivedMillis", optional(number)],
  }),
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
    typeExceptions: [
      "typeExceptions",
      list(record({ tenant: ["tenant", text], name: ["name", text] })),
    ],
  }),
  "format-1": record({ part: ["part", oneOf("format-1")], old: ["old", oldPartCodec] }),
  results: record({
    part: ["part", oneOf("results")],
    results: ["results", flush],
    hasMore: ["hasMore", boolean],
  }),
  waiting: record({ part: ["part", oneOf("waiting")] }),
});

const oldInput = record<OldInput>({
  format: ["format", oneOf("prometheus-1", "prometheus-2", "otlp", "otlp-json", "statsd", "m3")],
  source: ["source", text],
  receivedMillis: ["receivedMillis", number],
  bytes: ["bytes", { write: compressSync, read: (stored) => uncompress(bytes.read(stored)) }],
});

const journalEntry = union<"kind", EntryRecord>("kind", {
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
  input: record({ kind: ["kind", oneOf("input")], input: ["input", oldInput] }),
});
