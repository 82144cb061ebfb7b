import {
  TransportError,
  WatchCompactedError,
  type KeyRange,
  type KeyValue,
  type Watcher,
} from "@quorate/client";
import type { SeededRandom } from "../../support/sim/index.ts";
import type { SeenEvent, WatchWish } from "../history/watch-history.ts";
import type { ClientMachine } from "../world/client-machine.ts";
import { fromLatin1, latin1, pause } from "./pacing.ts";
import { WatchLog } from "./watch-log.ts";
import { catchUpMillis, drawWish, type Mirrored } from "./watch-workload.ts";

/** A mirror by the client's own watchers, which go on by themselves after everything (W5). */
export class ClientMirror {
  readonly #name: string;
  readonly #mirrored: Mirrored;
  readonly #machine: ClientMachine;
  readonly #random: SeededRandom;
  #count = 0;
  #log: WatchLog | undefined;
  #watcher: Watcher | undefined;
  #isEnding = false;

  constructor(name: string, mirrored: Mirrored, machine: ClientMachine) {
    this.#name = name;
    this.#mirrored = mirrored;
    this.#machine = machine;
    this.#random = mirrored.random.split(name);
  }

  /** Watches, one watcher after the other, until {@link ClientMirror.catchUp} ends the last one. */
  async run(): Promise<void> {
    while (!this.#mirrored.signal.aborted) await this.#watch();
    this.#watcher = undefined;
  }

  /** Waits until the watcher that lives covers a revision, then ends it. */
  async catchUp(revision: number): Promise<void> {
    const { nowMillis, catchUps } = this.#mirrored;
    const askedMillis = nowMillis();
    const log = this.#log;
    const isCovered = (): boolean =>
      log === undefined ||
      this.#watcher === undefined ||
      log.isCancelled ||
      Math.max(log.nextRevision, log.wish.startRevision) > revision;
    while (!isCovered() && nowMillis() < askedMillis + catchUpMillis + 1_000) {
      this.#watcher?.requestProgress();
      await pause(this.#machine.timers, 250);
    }
    const reachedMillis = isCovered() ? nowMillis() : undefined;
    const times = { askedMillis, reachedMillis, withinMillis: catchUpMillis };
    catchUps.push({ name: this.#name, revision, ...times });
    this.#isEnding = true;
    this.#watcher?.close();
  }

  async #watch(): Promise<void> {
    const random = this.#random;
    const { signal, nowMillis, logs, known } = this.#mirrored;
    const { client, timers } = this.#machine;
    const wish = drawWish(random, this.#mirrored);
    this.#count += 1;
    const log = new WatchLog(`${this.#name}.${this.#count}`, wish);
    logs.push(log);
    const { startRevision, previous, withoutPuts, withoutDeletes } = wish;
    const watcher = client.watch(rangeOf(wish), {
      ...{ startRevision, previous, progress: true },
      ...(withoutPuts ? { only: "deletes" } : withoutDeletes ? { only: "puts" } : {}),
    });
    this.#log = log;
    this.#watcher = watcher;
    // Ends by itself after a while, unless the end of the run comes first.
    const life = timers.setTimer(random.between(200, 20_000), () => {
      if (!signal.aborted) watcher.close();
    });
    const isSlow = random.chance(0.2);
    try {
      const createdRevision = await watcher.whenCreated();
      log.created(nowMillis(), createdRevision);
      for await (const batch of watcher.batches()) {
        if (batch.kind === "progress") log.progress(nowMillis(), batch.revision);
        else log.events(nowMillis(), batch.events.map(toSeenEvent), false);
        known.newest = Math.max(known.newest, batch.revision);
        if (isSlow) await pause(timers, random.between(0, 800), signal);
      }
      log.cancelled(nowMillis(), { isAsked: true, reason: "", compactRevision: 0 });
    } catch (error) {
      this.#ended(log, error);
    }
    life.cancel();
  }

  #ended(log: WatchLog, error: unknown): void {
    const { nowMillis, known } = this.#mirrored;
    if (error instanceof WatchCompactedError) {
      const { compactRevision, startRevision: resumeRevision } = error;
      const end = { isAsked: false, reason: "", compactRevision, resumeRevision };
      log.cancelled(nowMillis(), end);
      known.compacted = Math.max(known.compacted, compactRevision);
      return;
    }
    // Closed by us before it was created.
    const isOurs = error instanceof Error && error.message.includes("it was closed");
    const isCancelled = error instanceof TransportError && error.code === "cancelled";
    if (!isOurs && !isCancelled && !this.#isEnding) throw error;
  }
}

function rangeOf({ key, rangeEnd }: WatchWish): KeyRange {
  if (rangeEnd === "") return fromLatin1(key);
  if (rangeEnd === "\0") return { from: fromLatin1(key) };
  return { begin: fromLatin1(key), end: fromLatin1(rangeEnd) };
}

function toSeenEvent(event: {
  readonly type: SeenEvent["kind"];
  readonly kv: KeyValue;
  readonly previous?: KeyValue | undefined;
}): SeenEvent {
  const { type, kv, previous } = event;
  return { kind: type, key: latin1(kv.key), ...pairOf(kv), previous: previous && pairOf(previous) };
}

function pairOf(kv: KeyValue): Omit<SeenEvent, "kind" | "key" | "previous"> {
  const { createRevision, modRevision, version, lease } = kv;
  return { value: latin1(kv.value), createRevision, modRevision, version, lease };
}
