import type { ClientMachine } from "../world/client-machine.ts";
import type { SeededRandom } from "../../support/sim/index.ts";
import { pause } from "./pacing.ts";
import { WatchLog } from "./watch-log.ts";
import { WatchStream } from "./watch-stream.ts";
import { catchUpMillis, drawWish, type Mirrored } from "./watch-workload.ts";

/** A stream that says nothing for so long while it is asked is given up. */
const silenceMillis = 4_000;

/** A mirror on raw streams: connects, watches, breaks off, goes on from where it was (W5). */
export class StreamMirror {
  readonly #name: string;
  readonly #mirrored: Mirrored;
  readonly #machine: ClientMachine;
  readonly #random: SeededRandom;
  readonly #watchersMax: number;
  /** Watchers that live, or wait for a stream to go on. */
  #wanted: WatchLog[] = [];
  #count = 0;

  constructor(name: string, mirrored: Mirrored, machine: ClientMachine, watchersMax: number) {
    this.#name = name;
    this.#mirrored = mirrored;
    this.#machine = machine;
    this.#random = mirrored.random.split(name);
    this.#watchersMax = watchersMax;
  }

  /** Watches until the signal aborts. */
  async run(): Promise<void> {
    const { signal, nowMillis } = this.#mirrored;
    while (!signal.aborted) {
      const endMillis = nowMillis() + this.#random.between(100, 8_000);
      await this.#session((stream) => {
        if (signal.aborted || nowMillis() > endMillis) stream.close();
        else this.#disturb(stream);
      });
    }
  }

  /** Goes on with what is left until all of it covers a revision. */
  async catchUp(revision: number): Promise<void> {
    const { nowMillis, catchUps } = this.#mirrored;
    const askedMillis = nowMillis();
    const isTooLate = (): boolean => nowMillis() > askedMillis + catchUpMillis + 1_000;
    const isCovered = (): boolean =>
      this.#wanted.every((log) => log.isCancelled || log.nextRevision > revision);
    while (!isCovered() && !isTooLate()) {
      // While a stream has a watcher for the future, it says nothing about all of its watchers.
      this.#wanted = this.#wanted.filter(({ nextRevision }) => nextRevision <= revision);
      await this.#session((stream) => {
        const isSilent = nowMillis() - stream.heardMillis > silenceMillis;
        if (isCovered() || isSilent || isTooLate()) stream.close();
        else stream.requestProgress();
      });
    }
    const reachedMillis = isCovered() ? nowMillis() : undefined;
    const times = { askedMillis, reachedMillis, withinMillis: catchUpMillis };
    catchUps.push({ name: this.#name, revision, ...times });
  }

  /** One stream from its opening to its end. @param tick - Runs now and then; ends it */
  async #session(tick: (stream: WatchStream) => void): Promise<void> {
    const random = this.#random;
    const { client, timers } = this.#machine;
    const channel = this.#machine.openChannel(random.pick(client.endpoints));
    if (await channel.connect(2_000, undefined)) {
      const headers = new Map(random.chance(0.8) ? [["hasleader", "true"]] : []);
      const stream = new WatchStream(channel, headers, this.#mirrored.nowMillis);
      this.#wanted = this.#wanted
        .filter(({ isCancelled }) => !isCancelled)
        .map(({ wish, nextRevision, steps }) => {
          const isResumption = steps.length > 0;
          return this.#create(stream, { ...wish, startRevision: nextRevision }, isResumption);
        });
      while (stream.isOpen) {
        await pause(timers, random.between(20, 400));
        tick(stream);
      }
      await stream.ended;
    }
    channel.close();
    await pause(timers, random.between(0, 300));
  }

  /** Something that clients do on a stream. */
  #disturb(stream: WatchStream): void {
    const random = this.#random;
    const act = random.nextInt(12);
    if (act < 6) {
      const burst = this.#watchersMax > 20 ? random.between(10, 60) : 1;
      for (let count = 0; count < burst && this.#wanted.length < this.#watchersMax; count += 1) {
        this.#wanted.push(this.#create(stream, drawWish(random, this.#mirrored), false));
      }
    } else if (act < 10) stream.requestProgress();
    else {
      const ids = stream.liveIds;
      if (ids.length > 0) stream.cancelWatcher(random.pick(ids));
    }
    // Watchers that ended by compaction begin again where history begins.
    this.#wanted = this.#wanted.flatMap((log) => {
      const last = log.steps.at(-1);
      if (last?.kind !== "cancelled") return [log];
      if (last.compactRevision === 0) return [];
      const { known } = this.#mirrored;
      known.compacted = Math.max(known.compacted, last.compactRevision);
      return [this.#create(stream, { ...log.wish, startRevision: last.compactRevision }, false)];
    });
  }

  #create(stream: WatchStream, wish: WatchLog["wish"], isResumption: boolean): WatchLog {
    const random = this.#random;
    this.#count += 1;
    const options = { isResumption, mayFragment: random.chance(0.5) };
    const log = new WatchLog(`${this.#name}.${this.#count}`, wish, options);
    this.#mirrored.logs.push(log);
    stream.create(log, random.chance(0.2) ? BigInt.asIntN(64, random.nextBigUint64()) : 0n);
    return log;
  }
}
