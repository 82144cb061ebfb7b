/**
 * The entries of a shard set's log, and their stored form. See `state-format.ts` for the rules of
 * that form.
 */
import type { AggregationOptions } from "../aggregate/aggregation.ts";
import { guessedTypeOf, type TypeException } from "../aggregate/matching/series-type.ts";
import type { Flush, FlushWindow } from "../model/flush.ts";
import type { LeftOut, LeftOutChanges } from "../model/left-out.ts";
import {
  boolean,
  bytes,
  type Codec,
  type Fields,
  list,
  number,
  numbers,
  oneOf,
  optional,
  record,
  text,
  union,
} from "../model/record-codec.ts";
import type { LinesId, Revisions, RoutedPart } from "../model/routed-part.ts";
import type { SavedPlaces } from "../model/saved-places.ts";
import {
  type Moment,
  momentCodec,
  type SavedWatermarks,
  watermarksCodec,
} from "./saved-senders.ts";

/**
 * Names the arithmetic by which this release turns entries into results. Raise it with every change
 * of that. Only `door.ts` asks for a certain version:
 *
 * - A replica applies the entries of any other version in its own way, and goes on from the totals
 *   in their results; see `sent-results.ts`.
 * - A leader writes its own version, which followers then copy its state for, and it refuses
 *   followers of an earlier one.
 */
export const logVersion = 5;

/** The flags that decide how samples are aggregated. All replicas use their leader's. */
export type Settings = Pick<
  AggregationOptions,
  | "passesOriginals"
  | "latenessMillis"
  | "storagePolicies"
  | "seriesTtlMillis"
  | "settlingMillis"
  | "maxSeries"
>;

/** The rules of one namespace, as the store has them. */
export interface StoredRules {
  readonly namespace: string;
  readonly ruleSet: Uint8Array;
  readonly options: Uint8Array | undefined;
}

/** Everything but samples that results depend on. */
export interface Config {
  /** The {@link logVersion} of the entries that follow; absent for version 1. */
  readonly version?: number | undefined;
  readonly settings: Settings;
  readonly rules: readonly StoredRules[];
  /** The placement as JSON, if there is one. */
  readonly placement: string | undefined;
  readonly revisions?: Revisions | undefined;
  /** The leader's shard set; undefined for an instance that the placement does not list. */
  readonly shardSet: number | undefined;
  /** The names of the receivers. A flush leaves the queue once all of them have it. */
  readonly receivers: readonly string[];
}

/** A request, or a router's heartbeat, and what the leader has decided about it. */
export interface RequestEntry
  extends Pick<RoutedPart, "windowsMillis" | "expectsDisorder">, LeftOutChanges {
  readonly kind: "request";
  /** The value of `isDivided` for the request's part. */
  readonly isDivided: boolean;
  readonly source: string;
  readonly tenant: string;
  readonly receivedMillis: number;
  /** When the leader made the entry; absent in earlier releases. */
  readonly at?: Moment | undefined;
  /** The leader's record of the entrances, in one entry of each heartbeat's interval. */
  readonly watermarks?: SavedWatermarks | undefined;
  /** The number of samples that were accepted. */
  readonly samples: number;
  /** The newest timestamp in the request, and the oldest one that a rule aggregates. */
  readonly newestMillis: number;
  readonly oldestMillis: number;
  /** The newest timestamp that a router has seen since its last heartbeat. */
  readonly heardMillis?: number | undefined;
  /** The timestamp of the shard set's very first sample. */
  readonly beganMillis: number;
  /** The identity of a batch of StatsD, whose samples cannot be repeated. */
  readonly lines?: (LinesId & { readonly isSingle: boolean }) | undefined;
  /**
   * The batch, or at least its series that have a row, compressed with Snappy; absent if it changes
   * none.
   */
  readonly batch?: Uint8Array | undefined;
  /** The offsets in the batch of the new series that a budget has rejected. */
  readonly refused?: readonly number[] | undefined;
  /** The whole list of types, which releases up to 0.6.0 write if the request has changed it. */
  readonly types?: readonly TypeException[] | undefined;
  /** What the request has taught about types. */
  readonly learnt?: readonly TypeException[] | undefined;
  /** The pass-through samples, ready to be sent. */
  readonly originals?: Flush | undefined;
}

/**
 * The round of pass-through requests that a receiver gets next. See `pass-through-feed.ts` for
 * rounds.
 */
export interface Sending {
  readonly receiver: string;
  /** The `endMillis` of the last flush from which the rounds are made. */
  readonly untilMillis: number;
  readonly round: number;
  /** All rounds, if they were sorted. Otherwise they follow from the flushes. */
  readonly sorted?: readonly Flush[] | undefined;
  /**
   * Set for the first results after a move of shards, and `receiver` is then a `progressId`; see
   * `handover.ts`.
   */
  readonly needlessZeros?: Uint8Array | undefined;
  /** The value of {@link Sent.gateMillis} once all rounds have arrived. */
  readonly gateMillis?: number | undefined;
}

/** A receiver has all flushes of a window length up to `endMillis`. */
export interface Sent extends FlushWindow {
  readonly receiver: string;
  /**
   * If present, it still lacks the pass-through series that have moved here at this cut-over or
   * later.
   */
  readonly gateMillis?: number | undefined;
}

/** The queued requests with the companions that had no room, so that their totals count them. */
interface Refused {
  readonly refused?: readonly Uint8Array[] | undefined;
}

/**
 * One change of a shard set's state. Closing windows and forgetting series take long, so they are
 * done in steps, with requests in between. Each step is an entry, and so has the same place on all
 * replicas:
 *
 * ```text
 * request   close   step   request   step   done, with the results   request
 * ```
 */
export type Entry =
  | { readonly kind: "config"; readonly config: Config }
  | RequestEntry
  /** The types that names do not tell, with those of another shard set. */
  | { readonly kind: "types"; readonly types: readonly TypeException[] }
  | ({
      readonly kind: "close";
      readonly hasSlowSenders?: boolean | undefined;
      readonly slowReachedMillis?: number | undefined;
      readonly hasCompanions?: boolean | undefined;
    } & FlushWindow)
  /** Series with a staleness marker before `endedMillis` are removed too. */
  | {
      readonly kind: "forget";
      readonly closedMillis: number;
      readonly endedMillis?: number | undefined;
    }
  | { readonly kind: "step" }
  | ({ readonly kind: "done"; readonly results?: Flush | undefined } & Refused)
  /** The series that budgets have admitted or freed. */
  | ({ readonly kind: "admissions" } & Omit<SavedPlaces, "part">)
  | ({ readonly kind: "sending" } & Sending)
  | ({ readonly kind: "sent" } & Sent & Refused);

/**
 * The place of an entry in the log. Two logs with an entry at the same position are equal up to
 * there.
 */
export interface Position {
  /** The term of the leader that made the entry; 0 before the first one. */
  readonly term: number;
  readonly index: number;
}

/** An entry at its position. */
export interface LogRecord extends Position {
  readonly entry: Entry;
}

export const flushCodec: Codec<Flush> = record<Flush>({
  windowMillis: ["windowMillis", number],
  endMillis: ["endMillis", number],
  requests: ["requests", list(bytes)],
  samples: ["samples", number],
});

export const leftOutCodec: Codec<LeftOut> = record<LeftOut>({
  id: ["id", number],
  tenant: ["tenant", text],
  prometheusUrl: ["prometheusUrl", optional(text)],
  intervalMillis: ["intervalMillis", number],
  samples: ["samples", number],
  hasStartTimes: ["hasStartTimes", optional(boolean)],
  body: ["body", bytes],
});

const exceptions = list(
  record<TypeException>({
    tenant: ["tenant", text],
    name: ["name", text],
    type: ["type", optional(oneOf("counter", "gauge"))],
    isInherited: ["isInherited", optional(boolean)],
  }),
);

const storedTypes = list(
  record<{
    readonly tenant: string;
    readonly name: string;
    readonly known?: readonly TypeException[] | undefined;
  }>({
    tenant: ["tenant", text],
    name: ["name", text],
    known: ["known", optional<readonly TypeException[]>(exceptions)],
  }),
);

/**
 * Releases up to 0.6.0 list the metrics whose type is not the one that they guess, and would take
 * any other for such a one. So the others lie within an element that has no name.
 */
export const typesCodec: Codec<readonly TypeException[]> = {
  write: (types) => {
    const isGuessed = ({ name, type }: TypeException): boolean => type === guessedTypeOf(name);
    const known = types.filter(isGuessed);
    const others = types.filter((each) => !isGuessed(each));
    return storedTypes.write(
      known.length > 0 ? [...others, { tenant: "", name: "", known }] : others,
    );
  },
  read: (stored) =>
    storedTypes
      .read(stored)
      .flatMap(
        ({ tenant, name, known }): readonly TypeException[] =>
          known ?? [{ tenant, name, type: guessedTypeOf(name) === "gauge" ? "counter" : "gauge" }],
      ),
};

export const placesFields: Fields<Omit<SavedPlaces, "part">> = {
  pools: ["pools", list(record({ budget: ["budget", text], value: ["value", text] }))],
  records: ["records", bytes],
};

export const sendingFields: Fields<Sending> = {
  receiver: ["receiver", text],
  untilMillis: ["untilMillis", number],
  round: ["round", number],
  sorted: ["sorted", optional<readonly Flush[]>(list(flushCodec))],
  needlessZeros: ["needlessZeros", optional(bytes)],
  gateMillis: ["gateMillis", optional(number)],
};

export const configCodec: Codec<Config> = record<Config>({
  version: ["logVersion", optional(number)],
  settings: [
    "settings",
    record<Settings>({
      passesOriginals: ["passesOriginals", boolean],
      latenessMillis: ["latenessMillis", number],
      storagePolicies: ["storagePolicies", optional<readonly string[]>(list(text))],
      seriesTtlMillis: ["seriesTtlMillis", number],
      settlingMillis: ["settlingMillis", number],
      maxSeries: ["maxSeries", number],
    }),
  ],
  rules: [
    "rules",
    list(
      record<StoredRules>({
        namespace: ["namespace", text],
        ruleSet: ["ruleSet", bytes],
        options: ["options", optional(bytes)],
      }),
    ),
  ],
  placement: ["placement", optional(text)],
  revisions: ["revisions", optional(numbers<Revisions>(2))],
  shardSet: ["shardSet", optional(number)],
  receivers: ["receivers", list(text)],
});

const numberList = optional<readonly number[]>(list(number));

const request = record<RequestEntry>({
  kind: ["kind", oneOf("request")],
  isDivided: ["isRouted", boolean],
  source: ["source", text],
  tenant: ["tenant", text],
  receivedMillis: ["receivedMillis", number],
  at: ["at", optional(momentCodec)],
  watermarks: ["watermarks", optional(watermarksCodec)],
  samples: ["samples", number],
  newestMillis: ["newestMillis", number],
  oldestMillis: ["oldestMillis", number],
  heardMillis: ["heardMillis", optional(number)],
  beganMillis: ["beganMillis", number],
  windowsMillis: ["windowsMillis", numberList],
  expectsDisorder: ["expectsDisorder", optional(boolean)],
  lines: [
    "lines",
    optional(
      record({
        entrance: ["entrance", text],
        serial: ["serial", number],
        isSingle: ["isSingle", boolean],
      }),
    ),
  ],
  refused: ["refused", numberList],
  types: ["types", optional(typesCodec)],
  learnt: ["learnt", optional<readonly TypeException[]>(exceptions)],
  batch: ["batch", optional(bytes)],
  originals: ["originals", optional(flushCodec)],
  leftOut: ["leftOut", optional<readonly LeftOut[]>(list(leftOutCodec))],
  settled: ["settled", numberList],
});

const window: Fields<FlushWindow> = {
  windowMillis: ["windowMillis", number],
  endMillis: ["endMillis", number],
};

export const sentFields: Fields<Sent> = {
  receiver: ["receiver", text],
  ...window,
  gateMillis: ["gateMillis", optional(number)],
};

const refused: Fields<Refused> = {
  refused: ["refused", optional<readonly Uint8Array[]>(list(bytes))],
};

export const recordCodec: Codec<LogRecord> = record<LogRecord>({
  term: ["term", number],
  index: ["index", number],
  entry: [
    "entry",
    union<"kind", Entry>("kind", {
      config: record({ kind: ["kind", oneOf("config")], config: ["config", configCodec] }),
      request,
      types: record({ kind: ["kind", oneOf("types")], types: ["types", typesCodec] }),
      close: record({
        kind: ["kind", oneOf("close")],
        ...window,
        hasSlowSenders: ["hasSlowSenders", optional(boolean)],
        slowReachedMillis: ["slowReachedMillis", optional(number)],
        hasCompanions: ["hasCompanions", optional(boolean)],
      }),
      forget: record({
        kind: ["kind", oneOf("forget")],
        closedMillis: ["closedMillis", number],
        endedMillis: ["endedMillis", optional(number)],
      }),
      step: record({ kind: ["kind", oneOf("step")] }),
      done: record({
        kind: ["kind", oneOf("done")],
        results: ["results", optional(flushCodec)],
        ...refused,
      }),
      admissions: record({ kind: ["kind", oneOf("admissions")], ...placesFields }),
      sending: record({ kind: ["kind", oneOf("sending")], ...sendingFields }),
      sent: record({ kind: ["kind", oneOf("sent")], ...sentFields, ...refused }),
    }),
  ],
});

/**
 * Whether an entry must be synced before it counts: all that a sender will not send again, and
 * totals that receivers will get.
 */
export function needsSync(entry: Entry): boolean {
  if (entry.kind !== "request") return entry.kind === "done";
  return (entry.batch ?? entry.originals ?? entry.leftOut ?? entry.learnt) !== undefined;
}
