/**
 * The state of a shard set, which only the entries of its log change. Replicas that apply the same
 * entries have the same open windows and totals. Their queues are equal byte for byte, because
 * flushes are entries too.
 *
 * ```text
 * config ─► aggregation ─► results ─┬─► queue ─► sent
 * request ──────┴─────► originals ──┘
 * ```
 */
import { assertNever } from "@quorate/encoding";
import { decodePlacement } from "@quorate/placement";
import type { Plan } from "@quorate/planner";
import type { Clock } from "@quorate/platform";
import type { CompiledRules } from "@quorate/rules";
import {
  isStaleMarker,
  type NativeHistogram,
  rereadBatch,
  Scratch,
  type SeriesBatch,
  type SeriesKey,
  staleMarker,
} from "@quorate/samples";
import { Aggregation, type AggregationOptions, type Emit } from "../aggregate/aggregation.ts";
import { isCompanion } from "../aggregate/companions.ts";
import { type Arrival, Ingester, type IngestResult } from "../aggregate/ingester.ts";
import { guessedTypeOf } from "../aggregate/matching/series-type.ts";
import { ThinnedSeries } from "../aggregate/matching/thinned-series.ts";
import { Budgets } from "../budgets/budgets.ts";
import {
  type Flush,
  type FlushWindow,
  laneName,
  passThroughWindow,
  progressId,
} from "../model/flush.ts";
import type { LeftOut } from "../model/left-out.ts";
import { Ownership } from "../model/ownership.ts";
import { decodeQueued } from "../model/queued-request.ts";
import type { Share } from "../model/routed-part.ts";
import type { SavedPlaces } from "../model/saved-places.ts";
import { SeriesOrder } from "../remote-write/pass-through/series-order.ts";
import {
  type Config,
  type Entry,
  logVersion,
  type RequestEntry,
  type Sending,
  type Sent,
  type Settings,
} from "../storage/entry.ts";
import type { FlushQueue } from "../storage/flush-queue.ts";
import { Restorer } from "../storage/restorer.ts";
import type { SavedLog, SavedOrder, TransferredState } from "../storage/saved-state.ts";
import { snapshotOf } from "../storage/snapshot.ts";
import { uncompress } from "../storage/state-format.ts";
import { isSameConfig, rulesOf, settingsOf } from "./config.ts";
import { Deliveries } from "./deliveries.ts";
import { LastFlushes } from "./last-flushes.ts";
import { countRefused, followResults } from "./sent-results.ts";

/**
 * A result that waits for the end of its closing. A staleness marker has no value, as a NaN could
 * lose its bits.
 */
interface Result {
  readonly key: SeriesKey;
  readonly atMillis: number;
  readonly value: number | NativeHistogram | undefined;
  readonly plan: Plan;
  readonly startMillis: number;
}

/** Closing windows or forgetting series, from its first entry until `done`. */
interface Operation {
  /** The steps that remain; undefined after the last. */
  steps: Iterator<undefined> | undefined;
  /** The window that is being closed, and the end of the one before. */
  window?: FlushWindow & { readonly beforeMillis: number };
  readonly results: Result[];
}

/** The part of a checkpoint's head that is the log's own. */
export type LogHead = Pick<SavedLog, "replica" | "term" | "index">;

export class StateMachine {
  readonly ownership: Ownership = new Ownership();
  readonly budgets: Budgets;
  readonly deliveries: Deliveries;
  readonly lastFlushes: LastFlushes;
  readonly order: SeriesOrder;
  /** The samples that are thinned out and may be the last of their series, by id, oldest first. */
  readonly leftOut: Map<number, LeftOut> = new Map();
  readonly queue: FlushQueue;
  /** The results of the last window of each length. */
  readonly latest: Map<number, Flush> = new Map();
  /** The receivers' progress. {@link SavedLog} describes this field and those after it. */
  readonly sent: Map<string, number> = new Map();
  ahead: readonly Sent[] = [];
  readonly sending: Map<string, Sending> = new Map();
  readonly serials: Map<string, number> = new Map();
  entrance: string | undefined;
  inheritedMillis: number = -Infinity;
  config: Config | undefined;
  /** Finds the series that the rules thin out; undefined if there is no such rule. */
  thinned: ThinnedSeries | undefined;
  /** The shard set that the state belongs to; undefined if it belongs to none. */
  shardSet: number | undefined;
  /** When samples were last ingested, by any leader. */
  receivedMillis: number | undefined;
  /** How many companions were made, and how many of those had no room. They are not saved. */
  readonly companions: Record<"made" | "refused", number> = { made: 0, refused: 0 };
  /**
   * An estimate of the replay cost, in samples. Samples whose rows were not guessed count twice.
   */
  work = 0;
  readonly #options: AggregationOptions;
  readonly #scratch = new Scratch();
  #rules: ReadonlyMap<string, CompiledRules> = new Map();
  #aggregation: Aggregation;
  #ingester: Ingester;
  #admitsInput: AggregationOptions["admitsInput"];
  #operation: Operation | undefined;

  /** @param settings - The settings that apply until the first config entry. */
  constructor(settings: Settings, queue: FlushQueue, clock: Clock) {
    const { ownership } = this;
    const options = {
      ...settingsOf(settings),
      clock,
      ownership,
      rules: () => this.#rules,
      admitsInput: (series, index) => this.#admitsInput?.(series, index) ?? true,
    } satisfies AggregationOptions & { clock: Clock };
    this.#options = options;
    this.queue = queue;
    this.order = new SeriesOrder(options);
    this.budgets = new Budgets(options);
    this.deliveries = new Deliveries(options);
    this.lastFlushes = new LastFlushes(ownership, () => this.#aggregation.outputs);
    this.#aggregation = new Aggregation(options);
    this.#ingester = new Ingester(this.#aggregation, this.order);
  }

  get aggregation(): Aggregation {
    return this.#aggregation;
  }

  /** Whether an operation has begun and is not done. No checkpoint can be made meanwhile. */
  get isBusy(): boolean {
    return this.#operation !== undefined;
  }

  /** Whether the entries are those of a leader with another arithmetic. */
  get #isForeign(): boolean {
    return this.config !== undefined && this.config.version !== logVersion;
  }

  /** Whether they are those of a release that guesses the types of metrics. */
  get #isEarlier(): boolean {
    return this.config !== undefined && (this.config.version ?? 1) < firstVersionWithoutGuesses;
  }

  /** Whether the operation needs more steps. */
  get hasSteps(): boolean {
    return this.#operation?.steps !== undefined;
  }

  /** The window that the operation closes, if it does. */
  get closing(): FlushWindow | undefined {
    const window = this.#operation?.window;
    return window && { windowMillis: window.windowMillis, endMillis: window.endMillis };
  }

  /** The end of the newest window that is closed, of any length. */
  get closedMillis(): number {
    return Math.max(...this.#aggregation.closed.map(([, endMillis]) => endMillis));
  }

  /** Each window length, with the end up to which all results have been queued. */
  get finished(): readonly (readonly [windowMillis: number, endMillis: number])[] {
    const { windowMillis, beforeMillis = 0 } = this.#operation?.window ?? {};
    return this.#aggregation.closed.map(([length, endMillis]) => [
      length,
      length === windowMillis ? beforeMillis : endMillis,
    ]);
  }

  /** The end of the last flush of a window length that all receivers have; 0 if there is none. */
  sentMillis(windowMillis: number): number {
    const ids = (this.config?.receivers ?? [""]).map((name) => progressId(windowMillis, name));
    return Math.min(...ids.map((id) => this.sent.get(id) ?? 0));
  }

  /**
   * Applies an entry.
   *
   * @param isIngested - True on the leader, which has ingested a request in order to make its
   *   entry.
   */
  apply(entry: Entry, isIngested: boolean): void {
    // A scan counts as one step in the log, however many steps this replica needs for it.
    const changesSeries = entry.kind === "request" || entry.kind === "types";
    if (entry.kind === "config" || changesSeries || (entry.kind === "sent" && entry.refused))
      while (this.#aggregation.isScanning) this.#step();
    switch (entry.kind) {
      case "config":
        this.configure(entry.config);
        return this.guessTypes(this.#isEarlier);
      case "request":
        if (!isIngested) this.#replay(entry);
        return this.#noteRequest(entry);
      case "types":
        this.#aggregation.binder.types.restore(entry.types);
        return this.#aggregation.binder.invalidate();
      case "close": {
        const { windowMillis, endMillis } = entry;
        const beforeMillis = this.#aggregation.outputs.scheduleOf(windowMillis).closedMillis;
        const window = { windowMillis, endMillis, beforeMillis };
        const operation: Operation = { steps: undefined, window, results: [] };
        operation.steps = this.#close(window, operation.results, entry);
        this.#operation = operation;
        return this.#step();
      }
      case "forget": {
        const steps = this.#aggregation.forget(entry.closedMillis, entry.endedMillis);
        this.#operation = { steps, results: [] };
        return this.#step();
      }
      case "step":
        return this.#step();
      case "done":
        this.#finish(entry.results);
        return this.#countRefused(entry.refused);
      case "admissions":
        return isIngested ? undefined : this.budgets.ledger.applyChanges(entry);
      case "sending": {
        const known = this.sending.get(entry.receiver);
        const sorted = known?.untilMillis === entry.untilMillis ? known.sorted : undefined;
        return void this.sending.set(entry.receiver, { ...entry, sorted: entry.sorted ?? sorted });
      }
      case "sent":
        this.#noteSent(entry);
        return this.#countRefused(entry.refused);
      default:
        assertNever(entry);
    }
  }

  /** Aggregates a batch. @param admitsInput - Decides whether to admit a new input series. */
  ingest(
    batch: SeriesBatch,
    arrival: Arrival,
    share?: Share,
    admitsInput?: AggregationOptions["admitsInput"],
  ): IngestResult {
    const { index } = this.#aggregation.table;
    const searchedBefore = index.searchedRows;
    this.#admitsInput = admitsInput;
    const ingested = this.#ingester.ingest(batch, arrival, share);
    if (!ingested.isWithoutEffect)
      this.work += batch.sampleCount + index.searchedRows - searchedBefore;
    return ingested;
  }

  /** Hands the results of the window that is being closed to `emit`, in slices. */
  *results(emit: Emit): Generator<undefined> {
    const { results = [] } = this.#operation ?? {};
    const emitOne = ({ key, atMillis, value, plan, startMillis }: Result): void =>
      emit(key, atMillis, value ?? staleMarker, plan, startMillis);
    for (let first = 0; first < results.length; first += resultsPerSlice) {
      const slice = results.slice(first, first + resultsPerSlice);
      slice.forEach(emitOne);
      if (slice.length === resultsPerSlice) yield;
    }
  }

  configure(config: Config): void {
    if (isSameConfig(config, this.config) && this.shardSet === config.shardSet) return;
    if (this.shardSet !== config.shardSet) {
      this.inheritedMillis = Math.max(this.closedMillis, this.closing?.endMillis ?? -Infinity);
      // The former shard set sends them, since only it sees whether their series go on.
      this.leftOut.clear();
    }
    this.#rules = rulesOf(config, this.config, this.#rules);
    this.thinned = ThinnedSeries.of(this.#rules);
    for (const { ruleSet, options } of config.rules)
      this.work += (ruleSet.length + (options?.length ?? 0)) / ruleBytesPerSample;
    this.config = config;
    this.shardSet = config.shardSet;
    Object.assign(this.#options, config.settings);
    const placement =
      config.placement === undefined ? undefined : decodePlacement(config.placement);
    this.ownership.update(placement, config.shardSet);
    this.#aggregation.binder.invalidate();
    this.budgets.invalidate();
    for (const id of this.sent.keys()) this.#dropSent(Number.parseInt(id, 10));
  }

  /**
   * Begins or ends guessing types, as the releases up to 0.6.0 did. At the end, the metrics that are
   * being aggregated inherit their types, so that an upgrade stops no result.
   */
  guessTypes(isGuessing: boolean): void {
    const { binder, bindings } = this.#aggregation;
    if (binder.types.isGuessing === isGuessing) return;
    binder.types.isGuessing = isGuessing;
    binder.invalidate();
    if (isGuessing) return;
    for (const binding of bindings.all) {
      if (binding?.isTracked !== true || binding.statedType !== undefined) continue;
      const { tenant, name, type } = binding;
      if (type === guessedTypeOf(name) && binder.types.typeOf(tenant, name) === undefined)
        binder.adoptTypes([{ tenant, name, type, isInherited: true }]);
    }
  }

  /** Notes queued pass-through samples as seen. */
  remember({ requests, endMillis }: Flush): void {
    for (const { isOld, isCompressed, destination, body } of requests.map(decodeQueued)) {
      if (isOld === true) continue;
      const bytes = isCompressed === true ? uncompress(body, this.#scratch) : body;
      this.order.add(destination.tenant, rereadBatch(bytes, this.#scratch), endMillis, 0);
    }
  }

  /** Takes a snapshot. Until all its parts are read, no operation may begin; see `snapshot.ts`. */
  snapshot(head: LogHead): Iterable<TransferredState> {
    const { shardSet, receivedMillis, config, inheritedMillis, entrance, budgets } = this;
    const log: SavedLog = {
      ...head,
      config,
      isDivided: this.ownership.isDivided,
      inheritedMillis,
      sent: new Map(this.sent),
      ahead: this.ahead,
      sending: [...this.sending.values()],
      serials: new Map(this.serials),
      entrance,
      deliveries: { ...this.deliveries.known, late: new Map(this.deliveries.known.late) },
    };
    const parts = snapshotOf(this.#aggregation, { shardSet, receivedMillis, log });
    const places = budgets.ledger.save([...budgets.ledger.pools.values()]);
    const order = this.order.save([...this.leftOut.values()]);
    this.work = 0;
    return (function* () {
      yield* parts;
      yield* places;
      yield* order;
    })();
  }

  /**
   * Loads a snapshot, and any flushes that come with it, into a state that is still empty.
   *
   * @param current - The config for a state of an earlier release, which holds none.
   * @returns Undefined unless the snapshot is of a log.
   * @throws StateFormatError
   */
  async restore(
    parts: AsyncIterable<TransferredState>,
    current: Config,
  ): Promise<LogHead | undefined> {
    const restorer = new Restorer(this.#options);
    const places: SavedPlaces[] = [];
    const order: SavedOrder[] = [];
    let requests: Uint8Array[] = [];
    for await (const part of parts) {
      if (part.part === "places") places.push(part);
      else if (part.part === "order") order.push(part);
      else if (part.part === "results") {
        requests.push(...part.results.requests);
        if (part.hasMore) continue;
        this.queue.hold({ ...part.results, requests });
        requests = [];
      } else if (part.part !== "waiting" && part.part !== "types") restorer.add(part);
      if (part.part !== "head") continue;
      const config = part.log === undefined ? current : part.log.config;
      if (config !== undefined) this.configure(config);
    }
    this.#aggregation = restorer.finish();
    this.#ingester = new Ingester(this.#aggregation, this.order);
    const { log, shardSet, receivedMillis } = restorer.head ?? {};
    this.guessTypes(restorer.head !== undefined && (log === undefined || this.#isEarlier));
    this.shardSet = shardSet;
    this.receivedMillis = receivedMillis;
    this.order.restore(order, log?.deliveries?.at.wallMillis ?? receivedMillis ?? 0);
    for (const { leftOut } of order) if (leftOut !== undefined) this.#keep(leftOut);
    this.budgets.ledger.adopt(places, () => true);
    if (log === undefined) return undefined;
    this.ownership.isDivided = log.isDivided;
    this.inheritedMillis = log.inheritedMillis;
    this.entrance = log.entrance;
    this.ahead = log.ahead;
    this.deliveries.known = log.deliveries ?? this.deliveries.known;
    for (const [entrance, serial] of log.serials) this.serials.set(entrance, serial);
    for (const sending of log.sending) this.sending.set(sending.receiver, sending);
    for (const [id, endMillis] of log.sent) this.sent.set(id, endMillis);
    for (const id of this.sent.keys()) this.#dropSent(Number.parseInt(id, 10));
    return log;
  }

  #replay(entry: RequestEntry): void {
    const { tenant, receivedMillis, lines, types, learnt, batch, refused, originals } = entry;
    if (types !== undefined) this.apply({ kind: "types", types }, false);
    if (learnt !== undefined) this.#aggregation.binder.adoptTypes(learnt);
    if (batch !== undefined) {
      const read = rereadBatch(uncompress(batch, this.#scratch), this.#scratch);
      const turnedDown = new Set(refused);
      const arrival = { tenant, receivedMillis, canRepeat: lines === undefined };
      // The types are the leader's, which also knows the names of series that no follower sees.
      this.ingest(
        { ...read, metadata: [] },
        arrival,
        replayed,
        ({ begin }) => !turnedDown.has(begin),
      );
    }
    this.#aggregation.tracker.beganMillis = entry.beganMillis;
    if (originals !== undefined) this.remember(originals);
  }

  #noteRequest(entry: RequestEntry): void {
    const { isDivided, windowsMillis = [], lines, samples, originals } = entry;
    this.deliveries.apply(entry);
    this.ownership.isDivided ||= isDivided;
    for (const windowMillis of windowsMillis) this.#aggregation.outputs.scheduleOf(windowMillis);
    if (samples > 0) this.receivedMillis = entry.receivedMillis;
    if (lines !== undefined) this.serials.set(lines.entrance, lines.serial);
    if (lines?.isSingle === false) this.entrance = lines.entrance;
    for (const id of entry.settled ?? []) this.leftOut.delete(id);
    for (const leftOut of entry.leftOut ?? []) {
      this.#keep(leftOut);
      this.work += leftOut.samples / passThroughPerSample;
    }
    if (originals === undefined) return;
    this.queue.hold(originals);
    this.work += originals.samples / passThroughPerSample;
  }

  #keep(leftOut: LeftOut): void {
    // The body shares its memory with a request or a record.
    this.leftOut.set(leftOut.id, { ...leftOut, body: new Uint8Array(leftOut.body) });
  }

  *#close(
    window: { readonly windowMillis: number; endMillis: number },
    results: Result[],
    { hasSlowSenders, slowReachedMillis, hasCompanions }: Extract<Entry, { kind: "close" }>,
  ): Generator<undefined> {
    const aggregation = this.#aggregation;
    const { windowMillis, endMillis } = window;
    yield* aggregation.prepareClose(windowMillis, endMillis);
    // Samples for an earlier window may have arrived during the preparation.
    window.endMillis = aggregation.nextEnd(windowMillis, endMillis) ?? endMillis;
    yield* aggregation.close(
      windowMillis,
      window.endMillis,
      (key, atMillis, given, plan, startMillis = 0) => {
        const value = typeof given === "number" && isStaleMarker(given) ? undefined : given;
        if (isCompanion(key, plan) && key !== results.at(-1)?.key) this.companions.made += 1;
        results.push({ key, atMillis, value, plan, startMillis });
      },
      hasSlowSenders === true ? (slowReachedMillis ?? Infinity) : undefined,
      // The results of another release say which companions there are.
      hasCompanions === true && !this.#isForeign,
    );
  }

  #step(): void {
    const operation = this.#operation;
    if (operation?.steps?.next().done === true) operation.steps = undefined;
  }

  #finish(results: Flush | undefined): void {
    // A state from a checkpoint can have its rows in other places, and so need a different number
    // of steps.
    while (this.hasSteps) this.#step();
    this.#operation = undefined;
    if (results === undefined) return;
    if (this.#isForeign) followResults(this.#aggregation, results);
    this.latest.set(results.windowMillis, results);
    this.lastFlushes.offer(results);
    this.queue.hold(results);
  }

  #countRefused(requests: readonly Uint8Array[] | undefined): void {
    if (requests !== undefined)
      this.companions.refused += countRefused(this.#aggregation, requests);
  }

  #noteSent(sent: Sent): void {
    const { receiver, windowMillis, endMillis, gateMillis = Infinity } = sent;
    // The progress of a whole receiver replaces that of its lanes; see `lane.ts`.
    const lanes = laneName(receiver, "");
    if (gateMillis === Infinity && this.config?.receivers.includes(receiver) === true) {
      const ids = progressId(windowMillis, lanes);
      for (const [id, millis] of this.sent)
        if (millis <= endMillis && id.startsWith(ids)) this.sent.delete(id);
      for (const [name, { untilMillis }] of windowMillis === passThroughWindow ? this.sending : [])
        if (untilMillis <= endMillis && name.startsWith(lanes)) this.sending.delete(name);
    }
    if (windowMillis === passThroughWindow) {
      this.sending.delete(receiver);
      const isCovered = (each: Sent): boolean =>
        (each.receiver === receiver || each.receiver.startsWith(lanes)) &&
        each.endMillis <= endMillis &&
        (each.gateMillis ?? 0) <= gateMillis;
      this.ahead = this.ahead.filter((each) => !isCovered(each));
    }
    const id = progressId(windowMillis, receiver);
    if (endMillis >= (this.sending.get(id)?.untilMillis ?? Infinity)) this.sending.delete(id);
    if (gateMillis < Infinity) this.ahead = [...this.ahead, sent];
    else this.sent.set(id, endMillis);
    this.#dropSent(windowMillis);
  }

  #dropSent(windowMillis: number): void {
    const sentMillis = this.sentMillis(windowMillis);
    if (sentMillis > 0) void this.queue.drop(windowMillis, sentMillis);
  }
}

/** The leader has put what passes through into the entry. */
const replayed: Share = { use: "results", untilMillis: -Infinity };
const firstVersionWithoutGuesses = 5;
const resultsPerSlice = 4_000;
/** How many pass-through samples take as long to replay as one that is aggregated. */
const passThroughPerSample = 4;
/** The same for the bytes of rules, which a replay compiles at each change. */
const ruleBytesPerSample = 2;
