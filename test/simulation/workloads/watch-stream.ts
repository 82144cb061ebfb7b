/** One Watch stream as it is on the wire: requests out, answers into the records of watchers. */
import {
  EventEventType,
  services,
  WatchCreateRequestFilterType,
  type KeyValue,
  type WatchResponse,
} from "@quorate/api";
import type { Channel } from "@quorate/client";
import type { SeenEvent } from "../history/watch-history.ts";
import { fromLatin1, latin1 } from "./pacing.ts";
import type { WatchLog } from "./watch-log.ts";

const method = services.watch.watch;

export class WatchStream {
  /** When the server has said something last. */
  heardMillis: number;
  /** Resolves when the stream has ended; rejects with what no server may say. */
  readonly ended: Promise<void>;
  readonly #stream: ReturnType<Channel["bidiStream"]>;
  readonly #nowMillis: () => number;
  /** Whose creation was asked for, in order. */
  readonly #pending: WatchLog[] = [];
  readonly #logs = new Map<bigint, WatchLog>();
  readonly #cancelling = new Set<bigint>();
  #isOpen = true;

  constructor(channel: Channel, headers: ReadonlyMap<string, string>, nowMillis: () => number) {
    this.#nowMillis = nowMillis;
    this.heardMillis = nowMillis();
    let breach: Error | undefined;
    let end: () => void = () => undefined;
    this.ended = new Promise<void>((resolve) => {
      end = resolve;
    }).then(() => {
      if (breach !== undefined) throw breach;
    });
    const listener = {
      onMessage: (message: Uint8Array) => {
        this.heardMillis = nowMillis();
        try {
          this.#answer(method.decodeResponse(message));
        } catch (error) {
          breach ??= error instanceof Error ? error : new Error(String(error));
          this.close();
        }
      },
      onEnd: () => {
        this.#isOpen = false;
        end();
      },
    };
    this.#stream = channel.bidiStream(method.path, { headers }, listener);
  }

  get isOpen(): boolean {
    return this.#isOpen;
  }

  /** Ids that are in use and will be until we say otherwise. */
  get liveIds(): readonly bigint[] {
    const ids = [...this.#logs.keys()].filter((id) => !this.#cancelling.has(id));
    return ids.filter((id) => this.#logs.get(id)?.isCancelled === false);
  }

  /** Creates a watcher. @param watchId - 0n: the server's choice */
  create(log: WatchLog, watchId: bigint = 0n): void {
    this.#pending.push(log);
    const { key, rangeEnd, startRevision, previous, withoutPuts, withoutDeletes } = log.wish;
    this.#write({
      case: "createRequest",
      value: {
        ...{ key: fromLatin1(key), rangeEnd: fromLatin1(rangeEnd), startRevision, watchId },
        filters: [
          ...(withoutPuts ? [WatchCreateRequestFilterType.NOPUT] : []),
          ...(withoutDeletes ? [WatchCreateRequestFilterType.NODELETE] : []),
        ],
        ...{ prevKv: previous, progressNotify: true, fragment: log.mayFragment },
      },
    });
  }

  cancelWatcher(watchId: bigint): void {
    this.#cancelling.add(watchId);
    this.#write({ case: "cancelRequest", value: { watchId } });
  }

  /** Asks how far the whole stream is. */
  requestProgress(): void {
    this.#write({ case: "progressRequest", value: {} });
  }

  close(): void {
    this.#stream.cancel();
  }

  #write(requestUnion: Parameters<typeof method.encodeRequest>[0]["requestUnion"]): void {
    this.#stream.write(method.encodeRequest({ requestUnion }));
  }

  #answer(response: WatchResponse): void {
    const { watchId, events, canceled, compactRevision, cancelReason: reason } = response;
    const atMillis = this.#nowMillis();
    const revision = response.header?.revision ?? 0;
    if (watchId === -1n && events.length === 0 && !canceled) {
      const live = [...this.#logs.values()].filter(({ isCancelled }) => !isCancelled);
      for (const log of live) log.progress(atMillis, revision);
      return;
    }
    const log = response.created ? this.#pending.shift() : this.#logs.get(watchId);
    if (log === undefined) throw new Error(`an answer for watcher ${watchId}, unknown`);
    if (canceled || compactRevision !== 0) {
      const isAsked = compactRevision === 0 && this.#cancelling.delete(watchId);
      // One that compaction ended is known to the server until it is cancelled.
      if (!log.isCancelled || !isAsked) {
        log.cancelled(atMillis, { isAsked, reason, compactRevision });
      }
    } else if (response.created) {
      this.#logs.set(watchId, log);
      log.created(atMillis, revision);
    } else if (events.length === 0) log.progress(atMillis, revision);
    else {
      const seen = events.map(({ type, kv, prevKv }): SeenEvent => {
        const kind = type === EventEventType.DELETE ? "delete" : "put";
        const key = kv === undefined ? "" : latin1(kv.key);
        return { kind, key, ...pairOf(kv), previous: prevKv && pairOf(prevKv) };
      });
      log.events(atMillis, seen, response.fragment);
    }
  }
}

function pairOf(kv: KeyValue | undefined): Omit<SeenEvent, "kind" | "key" | "previous"> {
  return {
    value: kv === undefined ? "" : latin1(kv.value),
    createRevision: kv?.createRevision ?? 0,
    modRevision: kv?.modRevision ?? 0,
    version: kv?.version ?? 0,
    lease: kv?.lease ?? 0n,
  };
}
