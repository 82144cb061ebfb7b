/** `etcdserverpb.Watch`: streams of changes. */
import {
  services,
  watchCancelReasons,
  type WatchCancelRequest,
  type WatchCreateRequest,
  type WatchRequest,
} from "@quorate/api";
import type { BidiStream, RpcMethod } from "@quorate/grpc";
import {
  keyFromBytes,
  type Key,
  type WatchBatch,
  type WatchRefusal,
  type WatchStream,
} from "@quorate/mvcc";
import type { Timer } from "@quorate/platform";
import { checkRangeAccess } from "@quorate/state-machine";
import { failCall } from "../calls.ts";
import type { OpenStreams } from "../open-streams.ts";
import type { ServiceContext } from "../service-context.ts";
import { ServiceError, toStatus } from "../status.ts";
import { composeWatchResponse, splitEvents, type WatchResponseFields } from "./watch-response.ts";
import { WatchIds } from "./watch-ids.ts";
import { encodeIdField, WatchMessages } from "./watch-messages.ts";

/** The events of larger batches are not joined, and may be sent in fragments. */
const maxJoinedBytes = 16 * 1024;
/** Collected messages are sent when they reach this size, to learn whether the client keeps up. */
const maxCollectedBytes = 64 * 1024;
const filterNoPut = 0;
const filterNoDelete = 1;

/** The methods of the service. */
export function watchMethods(context: ServiceContext, streams: OpenStreams): readonly RpcMethod[] {
  const method = services.watch.watch;
  const messages = new WatchMessages(context.headers);
  const connections = new Set<WatchConnection>();
  context.access.onChange(() => {
    if (!context.access.isEnabled) return;
    // Not while the change is being applied.
    context.timers.setTimer(0, () => {
      for (const connection of connections) connection.checkPermissions();
    });
  });
  return [
    {
      kind: "bidi-stream",
      path: method.path,
      handle: (stream) => {
        if (!streams.admitOrFail(stream)) return;
        const connection = new WatchConnection(context, messages, stream, (error) => {
          failCall(context, stream, error);
          // Not at once: the store may be in the middle of passing events to this stream.
          context.timers.setTimer(0, () => {
            close();
            streams.delete(stream);
          });
        });
        connections.add(connection);
        const close = (): void => {
          connections.delete(connection);
          connection.close();
        };
        streams.addWatch(stream, close);
        stream.onMessage((bytes) => {
          try {
            connection.handle(method.decodeRequest(bytes));
          } catch (error) {
            close();
            streams.delete(stream);
            failCall(context, stream, error);
          }
        });
        // A half close does not end the stream: the client has no more requests but still wants
        // events.
        stream.onHalfClose(() => undefined);
        stream.onCancel(() => stream.fail(toStatus(new ServiceError("watch-cancelled"))));
      },
    },
  ];
}

interface Watcher {
  readonly id: bigint;
  /** The watcher's id, encoded by {@link encodeIdField}. */
  readonly idField: Uint8Array;
  readonly isFragmented: boolean;
  readonly hasProgress: boolean;
  /** Whether events were sent since the last progress notification was due. */
  hasNews: boolean;
  readonly key: Key;
  readonly rangeEnd: Key;
  /** The user who created the watcher; undefined if nobody had to sign in. */
  readonly user: string | undefined;
}

/** One stream with its watchers. */
class WatchConnection {
  readonly #context: ServiceContext;
  readonly #messages: WatchMessages;
  readonly #stream: BidiStream;
  readonly #onError: (error: unknown) => void;
  readonly #hub: WatchStream;
  readonly #watchers = new Map<number, Watcher>();
  /** The messages of this turn of the event loop. */
  #collected: (readonly Uint8Array[])[] = [];
  /** The events in them: their size and their number. */
  #collectedBytes = 0;
  #collectedEvents = 0;
  /** Whether the buffer of the transport is full. It calls back when it has drained. */
  #isBlocked = false;
  readonly #ids = new WatchIds();
  #progressTimer: Timer | undefined;
  #isClosed = false;

  /**
   * @param onError - Ends the stream. Events are sent while the log is applied: nothing may throw.
   */
  constructor(
    context: ServiceContext,
    messages: WatchMessages,
    stream: BidiStream,
    onError: (error: unknown) => void,
  ) {
    this.#onError = onError;
    this.#context = context;
    this.#messages = messages;
    this.#stream = stream;
    this.#hub = context.member.state.store.openWatchStream({
      send: (watchId, batch) => {
        try {
          return this.#sendEvents(watchId, batch);
        } catch (error) {
          onError(error);
          return true;
        }
      },
      flush: () => {
        try {
          this.#flush();
        } catch (error) {
          onError(error);
        }
      },
      compacted: (watchId, compactRevision) => {
        const id = this.#watchers.get(watchId)?.id;
        if (id !== undefined) this.#send({ id, revision: 0, isCanceled: true, compactRevision });
      },
    });
    stream.onDrain(() => {
      this.#isBlocked = false;
      if (this.#isClosed) return;
      this.#hub.resume();
      stream.resume();
    });
    const { watchProgressMillis } = context.options;
    // Up to a tenth longer, so that streams opened at the same time do not all notify at once.
    const jitter = context.random.nextInt(Math.ceil(watchProgressMillis / 10));
    this.#scheduleProgress(watchProgressMillis + jitter);
  }

  handle({ requestUnion }: WatchRequest): void {
    switch (requestUnion?.case) {
      case "createRequest":
        this.#create(requestUnion.value);
        return;
      case "cancelRequest":
        this.#cancel(requestUnion.value);
        return;
      case "progressRequest":
        this.#progress();
        return;
      case undefined:
    }
  }

  close(): void {
    if (this.#isClosed) return;
    this.#isClosed = true;
    this.#progressTimer?.cancel();
    this.#hub.close();
  }

  #create(request: WatchCreateRequest): void {
    const id = this.#ids.choose(request.watchId);
    if (id === undefined) {
      this.#refuse("duplicate-id");
      return;
    }
    const key = request.key.length === 0 ? "\0" : keyFromBytes(request.key);
    const rangeEnd = keyFromBytes(request.rangeEnd);
    let user: string | undefined;
    try {
      user = this.#context.access.identityOf(this.#stream)?.user;
      this.#checkPermission({ key, rangeEnd, user });
    } catch (error) {
      this.#refuseWith(denialOf(error));
      return;
    }
    const result = this.#hub.watch({
      key,
      rangeEnd,
      startRevision: request.startRevision,
      withoutPuts: request.filters.includes(filterNoPut),
      withoutDeletes: request.filters.includes(filterNoDelete),
      previousKeyValue: request.prevKv,
    });
    if (result.kind === "refused") {
      this.#refuse(result.reason);
      return;
    }
    this.#ids.use(id, result.watchId, request.watchId !== 0n);
    this.#watchers.set(result.watchId, {
      id,
      idField: encodeIdField(id),
      isFragmented: request.fragment,
      hasProgress: request.progressNotify,
      // As in etcd, the first notification follows after one period without events, not after two.
      hasNews: false,
      key,
      rangeEnd,
      user,
    });
    this.#send({ id, revision: result.revision, isCreated: true });
  }

  /** Cancels watchers whose users may no longer read what they watch. */
  checkPermissions(): void {
    for (const [hubId, watcher] of this.#watchers) {
      try {
        this.#checkPermission(watcher);
      } catch (error) {
        const { id } = watcher;
        this.#ids.release(id);
        this.#hub.cancel(hubId);
        this.#watchers.delete(hubId);
        const cancelReason = denialOf(error);
        this.#send({ id, revision: this.#currentRevision, isCanceled: true, cancelReason });
      }
    }
  }

  #checkPermission({ key, rangeEnd, user }: Pick<Watcher, "key" | "rangeEnd" | "user">): void {
    const { access, member } = this.#context;
    if (!access.isEnabled) return;
    if (user === undefined) throw new ServiceError("user-empty");
    checkRangeAccess(member.state, user, "read", { key, rangeEnd });
  }

  #refuse(refusal: WatchRefusal): void {
    this.#refuseWith(refusalReasons[refusal]);
  }

  #refuseWith(cancelReason: string): void {
    this.#send({
      id: -1n,
      revision: this.#currentRevision,
      isCreated: true,
      isCanceled: true,
      cancelReason,
    });
  }

  #cancel({ watchId: id }: WatchCancelRequest): void {
    const hubId = this.#ids.release(id);
    if (hubId === undefined) return;
    this.#hub.cancel(hubId);
    this.#watchers.delete(hubId);
    this.#send({ id, revision: this.#currentRevision, isCanceled: true });
  }

  #progress(): void {
    const revision = this.#hub.progressRevision();
    if (revision !== undefined) this.#send({ id: -1n, revision });
  }

  #scheduleProgress(periodMillis: number): void {
    this.#progressTimer = this.#context.timers.setTimer(periodMillis, () => {
      this.#notifyProgress();
      this.#scheduleProgress(periodMillis);
    });
  }

  #notifyProgress(): void {
    const { clock, meter } = this.#context;
    const beganMillis = clock.monotonicMillis();
    const revision = this.#hub.settle();
    for (const [hubId, watcher] of this.#watchers) {
      const isDue = watcher.hasProgress && !watcher.hasNews;
      watcher.hasNews = false;
      if (isDue && this.#hub.isCaughtUp(hubId, revision)) this.#send({ id: watcher.id, revision });
    }
    meter?.watchProgressSeconds.observe((clock.monotonicMillis() - beganMillis) / 1000);
  }

  #sendEvents(watchId: number, batch: WatchBatch): boolean {
    const watcher = this.#watchers.get(watchId);
    if (watcher === undefined || this.#isClosed) return true;
    watcher.hasNews = true;
    if (batch.sizeBytes > maxJoinedBytes) {
      this.#sendLong(watcher, batch);
    } else {
      const { term } = this.#context.member;
      this.#collected.push(this.#messages.compose(batch, term, watcher.idField));
      this.#collectedBytes += batch.sizeBytes;
      this.#collectedEvents += batch.events.length;
      if (this.#collectedBytes > maxCollectedBytes) this.#flush();
    }
    // Do not pause watchers unless the transport is blocked: it would never call back to resume
    // them.
    const { watchBufferBytes } = this.#context.options;
    return !this.#isBlocked || this.#collectedBytes + this.#stream.bufferedBytes < watchBufferBytes;
  }

  #sendLong({ id, isFragmented }: Watcher, { revision, events, sizeBytes }: WatchBatch): void {
    const maxPartBytes = this.#context.options.requestBytesMax + 512 * 1024;
    if (!isFragmented || sizeBytes <= maxPartBytes) {
      this.#send({ id, revision, events });
      return;
    }
    const parts = splitEvents(events, maxPartBytes);
    for (const [index, part] of parts.entries()) {
      this.#send({ id, revision, events: part, isFragment: index < parts.length - 1 });
    }
  }

  /** Sends the messages of this turn. */
  #flush(): void {
    const messages = this.#collected;
    if (messages.length === 0) return;
    const events = this.#collectedEvents;
    this.#collected = [];
    this.#collectedBytes = 0;
    this.#collectedEvents = 0;
    if (this.#isClosed) return;
    const { clock, meter } = this.#context;
    const beganMillis = clock.monotonicMillis();
    for (const message of messages) if (!this.#stream.write(message)) this.#block();
    if (meter === undefined) return;
    const seconds = (clock.monotonicMillis() - beganMillis) / 1000;
    meter.watchEventsSeconds.observe(seconds);
    meter.watchEventSeconds.observe(seconds / events);
  }

  /**
   * Called when the buffer of the transport is full. Events can wait in the store, but responses to
   * requests cannot, so the server also stops reading requests from this client.
   */
  #block(): void {
    if (this.#isBlocked) return;
    this.#isBlocked = true;
    this.#stream.pause();
  }

  #send(response: Omit<WatchResponseFields, "raftTerm">): void {
    if (this.#isClosed) return;
    try {
      this.#flush();
      this.#write(response);
    } catch (error) {
      this.#onError(error);
    }
  }

  #write(response: Omit<WatchResponseFields, "raftTerm">): void {
    const { headers, member, clock, meter } = this.#context;
    const beganMillis = clock.monotonicMillis();
    const encoded = composeWatchResponse(headers, { ...response, raftTerm: member.term });
    if (!this.#stream.write(encoded)) this.#block();
    if (meter === undefined) return;
    const seconds = (clock.monotonicMillis() - beganMillis) / 1000;
    if (response.events === undefined) {
      meter.watchControlSeconds.observe(seconds);
    } else {
      meter.watchEventsSeconds.observe(seconds);
      meter.watchEventSeconds.observe(seconds / response.events.length);
    }
  }

  get #currentRevision(): number {
    return this.#context.member.state.store.currentRevision;
  }
}

const refusalReasons: Readonly<Record<WatchRefusal, string>> = {
  "duplicate-id": watchCancelReasons["duplicate-watch-id"],
  "empty-range": watchCancelReasons["range-empty"],
  "negative-start-revision": watchCancelReasons.compacted,
};

/** Words a denial as etcd does. */
function denialOf(error: unknown): string {
  const { message } = toStatus(error);
  const reasons: readonly string[] = Object.values(watchCancelReasons);
  return (
    reasons.find((reason) => reason.endsWith(message)) ?? watchCancelReasons["permission-denied"]
  );
}
