import assert from "node:assert/strict";
import { Duplex } from "node:stream";
import { describe, it } from "node:test";
import { setImmediate as nextTurn } from "node:timers/promises";
import { fc } from "../../../test/support/property.ts";
import { HeaderField } from "../src/hpack/header-field.ts";
import { AbuseBudget } from "../src/http2/abuse-budget.ts";
import { FlushScheduler } from "../src/http2/flush-scheduler.ts";
import { FrameType } from "../src/http2/frame.ts";
import { FrameReader } from "../src/http2/frame-reader.ts";
import { FrameSender, type SenderOwner } from "../src/http2/frame-sender.ts";
import { Http2Connection } from "../src/http2/http2-connection.ts";
import { Http2Stream, type StreamConnection } from "../src/http2/http2-stream.ts";
import { KeepaliveMonitor } from "../src/http2/keepalive-monitor.ts";
import { StreamQueue } from "../src/http2/stream-queue.ts";
import { StreamSlots } from "../src/http2/stream-slots.ts";
import { StreamTable } from "../src/http2/stream-table.ts";
import { LoopBudget, type EventLoop } from "../src/http2/loop-budget.ts";
import { WriteBuffer } from "../src/http2/write-buffer.ts";
import { MessageQueue } from "../src/message-queue.ts";
import { PingPolicy } from "../src/ping-policy.ts";
import { block, encodeFrame, headers, pieces, preface, settings } from "./http2/frames.ts";

const idleConnection: StreamConnection = {
  enqueue: () => undefined,
  extendWindow: () => undefined,
  reset: () => undefined,
};

function streamOf(id: number): Http2Stream {
  return new Http2Stream(id, 65_535, 0, idleConnection);
}

describe("StreamSlots", () => {
  it("behave as a map, however long some streams stay open", async () => {
    const step = fc.record({ adds: fc.integer({ min: 0, max: 40 }), removes: fc.float() });
    await fc.assert(
      fc.property(fc.array(step, { maxLength: 60 }), (steps) => {
        const slots = new StreamSlots();
        const model = new Map<number, Http2Stream>();
        let id = 1;
        for (const { adds, removes } of steps) {
          for (let added = 0; added < adds; added += 1, id += 2) {
            const stream = streamOf(id);
            slots.add(stream);
            model.set(id, stream);
          }
          const gone = [...model.keys()].filter((_, index) => (index * 7) % 10 < removes * 10);
          for (const each of gone) {
            slots.remove(each);
            slots.remove(each); // Removing twice does no harm.
            model.delete(each);
          }
          assert.equal(slots.size, model.size);
          for (let each = 1; each < id + 4; each += 2) {
            assert.equal(slots.get(each), model.get(each));
          }
          assert.deepEqual(new Set(slots.values()), new Set(model.values()));
        }
      }),
    );
  });
});

describe("StreamTable", () => {
  it("knows why an id has no stream", () => {
    const table = new StreamTable();
    for (const id of [1, 3, 9]) {
      table.use(id);
      table.add(streamOf(id));
    }
    table.remove(1);
    table.removeReset(3);
    const reasons = [1, 3, 5, 7, 11].map((id) => table.reasonClosed(id));
    assert.deepEqual(reasons, ["closed", "reset", "skipped", "skipped", "idle"]);
    assert.equal(table.lastId, 9);
    assert.equal(table.size, 1);
  });

  it("remembers a limited number of resets, and treats all earlier streams as reset", () => {
    const table = new StreamTable();
    for (let id = 1; id < 10_000; id += 2) {
      table.use(id);
      if (id % 4 === 1) table.removeReset(id);
    }
    const reasonOf = (resetsBefore: number, more: number): string =>
      table.reasonClosed(9_997 - 4 * resetsBefore + more);
    assert.deepEqual([reasonOf(0, 0), reasonOf(0, 2)], ["reset", "closed"]);
    assert.deepEqual([reasonOf(1_023, 0), reasonOf(1_023, 2)], ["reset", "closed"]);
    assert.deepEqual([reasonOf(1_024, 0), reasonOf(1_024, 2)], ["reset", "closed"]);
    assert.deepEqual([reasonOf(1_025, 0), reasonOf(1_025, 2)], ["reset", "reset"]);
    assert.equal(table.reasonClosed(1), "reset");
  });
});

describe("FrameReader", () => {
  it("finds the same frames however the bytes are split", async () => {
    const payload = fc.uint8Array({ maxLength: 100 });
    const sizes = fc.array(fc.integer({ min: 1, max: 40 }), { minLength: 1, maxLength: 30 });
    const frame = fc.record(
      {
        type: fc.nat(9),
        flags: fc.nat(255),
        id: fc.nat(2 ** 31 - 1),
        payload,
      },
      { noNullPrototype: true },
    );
    await fc.assert(
      fc.property(fc.array(frame, { maxLength: 20 }), sizes, (frames, cuts) => {
        const bytes: Buffer[] = [Buffer.from("PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n")];
        for (const each of frames) {
          const { type, flags, id: stream } = each;
          bytes.push(encodeFrame({ type, flags, stream }, each.payload));
        }
        const found: unknown[] = [];
        const reader = new FrameReader({
          onFrame: (type, flags, id, chunk, begin, end) => {
            found.push({ type, flags, id, payload: new Uint8Array(chunk.subarray(begin, end)) });
          },
        });
        for (const piece of pieces(Buffer.concat(bytes), cuts)) reader.push(piece);
        assert.deepEqual(found, frames);
      }),
    );
  });
});

describe("AbuseBudget", () => {
  it("starts with 1,000 credits and earns 33 a second", () => {
    const budget = new AbuseBudget(0);
    for (let count = 0; count < 1_000; count += 1) assert.ok(budget.pay(0, 1), `${count}`);
    assert.equal(budget.pay(0, 1), false);
    assert.equal(budget.pay(1_000, 32), true);
    assert.equal(budget.pay(1_000, 1), false);
  });

  it("earns credits for completed calls, up to the initial number", () => {
    const budget = new AbuseBudget(0);
    for (let count = 0; count < 5_000; count += 1) budget.refund();
    assert.ok(budget.pay(0, 1_000));
    budget.refund();
    assert.ok(budget.pay(0, 1));
    assert.equal(budget.pay(0, 1), false);
  });

  it("does not charge for resets of older streams", () => {
    const budget = new AbuseBudget(0);
    for (let count = 0; count < 5_000; count += 1) assert.ok(budget.payForReset(1_000, 0));
    const rapid = Array.from({ length: 1_100 }, () => budget.payForReset(1_000, 1));
    assert.equal(rapid.at(-1), false);
  });
});

describe("KeepaliveMonitor", () => {
  it("accepts any data as a sign of life", async () => {
    let pings = 0;
    const thirdPing = Promise.withResolvers<void>();
    const watch = new KeepaliveMonitor(
      { silenceMillis: 10, responseMillis: 2 },
      () => {
        pings += 1;
        watch.lastMillis = performance.now();
        if (pings === 3) thirdPing.resolve();
      },
      () => assert.fail("given up"),
    );
    const alive = setTimeout(() => undefined, 60_000);
    await thirdPing.promise;
    watch.stop();
    clearTimeout(alive);
  });
});

describe("PingPolicy", () => {
  it("treats the third early ping as abuse", () => {
    const policy = new PingPolicy(5_000);
    const verdicts = [0, 10, 20, 30].map((millis) => policy.isAbuse(millis));
    assert.deepEqual(verdicts, [false, false, false, true]);
  });

  it("allows a ping every ten seconds on a connection without calls", () => {
    const policy = new PingPolicy(5_000);
    for (let round = 0; round < 10; round += 1) assert.ok(!policy.isAbuse(round * 10_000));
  });

  it("resets the strikes when the server has sent something", () => {
    const policy = new PingPolicy(5_000);
    for (let round = 0; round < 100; round += 1) {
      assert.ok(!policy.isAbuse(round));
      policy.forgive();
    }
  });
});

/** A sender on a socket that keeps the buffers it gets, as TLS sockets do. */
class SenderBench implements SenderOwner, StreamConnection {
  readonly sent: Uint8Array[] = [];
  readonly answered: number[] = [];
  readonly sender: FrameSender;

  constructor() {
    const socket = new Duplex({
      read: () => undefined,
      write: (chunk: Uint8Array, _encoding, done) => {
        this.sent.push(chunk);
        done();
      },
    });
    const shared = { buffer: new WriteBuffer(), flushes: { add: () => undefined } };
    this.sender = new FrameSender(socket, false, shared, this);
  }

  /** A queued stream with a response of this many bytes. */
  answer(
    id: number,
    sendWindow: number,
    bytes: number,
  ): { stream: Http2Stream; queue: MessageQueue } {
    const stream = new Http2Stream(id, sendWindow, 0, this);
    stream.isRemoteClosed = true;
    const queue = new MessageQueue();
    queue.push([new Uint8Array(bytes)]);
    stream.begin([], queue);
    stream.wake();
    return { stream, queue };
  }

  onStreamFrames(): void {
    // Nobody counts.
  }

  onResponseSent(stream: Http2Stream): void {
    stream.isClosed = true;
    this.answered.push(stream.id);
  }

  onWritable(): void {
    // Nobody waits.
  }

  onInternalError(error: unknown): void {
    throw error;
  }

  enqueue(stream: Http2Stream): void {
    this.sender.enqueue(stream);
  }

  extendWindow(): void {
    // Nothing is received.
  }

  reset(): void {
    // Nothing is reset.
  }
}

describe("StreamQueue", () => {
  it("behaves as an array", async () => {
    const actions = fc.array(
      fc.record({ what: fc.constantFrom("push", "shift", "unshift", "remove"), at: fc.nat() }),
    );
    const bench = new SenderBench();
    await fc.assert(
      fc.property(actions, (all) => {
        const queue = new StreamQueue();
        const model: Http2Stream[] = [];
        for (const { what, at } of all) {
          const stream = new Http2Stream(1, 0, 0, bench);
          if (what === "push") queue.push(stream);
          if (what === "push") model.push(stream);
          if (what === "unshift") queue.unshift(stream);
          if (what === "unshift") model.unshift(stream);
          if (what === "shift") assert.equal(queue.shift(), model.shift());
          const [removed] = what === "remove" ? model.splice(at % (model.length + 1), 1) : [];
          if (removed !== undefined) queue.remove(removed);
          assert.equal(queue.isEmpty, model.length === 0);
        }
        for (const stream of model) assert.equal(queue.shift(), stream);
        assert.equal(queue.shift(), undefined);
      }),
    );
  });
});

describe("FrameSender", () => {
  it("releases the memory of responses dropped while waiting for their window", () => {
    const bench = new SenderBench();
    const { stream, queue } = bench.answer(1, 0, 1_000_000);
    bench.sender.flush();
    assert.ok(bench.sender.waitingBytes >= 1_000_005);
    queue.dropWaiting();
    stream.end([]);
    bench.sender.flush();
    assert.deepEqual(bench.answered, [1]);
    assert.equal(bench.sender.waitingBytes, 0);
  });

  it("keeps no stream that ended while waiting for the window of the connection", () => {
    const bench = new SenderBench();
    const ids = [1, 3, 5, 7];
    const streams = ids.map((id) => bench.answer(id, 1_000_000, 65_530).stream);
    for (const stream of streams) stream.end([]);
    for (let round = 0; round < 8; round += 1) bench.sender.flush();
    assert.deepEqual(bench.answered, []);
    const [first, second, third, fourth] = streams;
    assert.ok(second !== undefined && third !== undefined);
    for (const gone of [second, third]) {
      gone.isClosed = true;
      bench.sender.forget(gone);
    }
    for (const rest of [first, fourth]) {
      const linked = [rest?.nextInQueue, rest?.previousInQueue];
      assert.ok(!linked.includes(second) && !linked.includes(third), `beside ${rest?.id}`);
    }
    bench.sender.extendWindow(1_000_000);
    for (let round = 0; round < 8; round += 1) bench.sender.flush();
    assert.deepEqual(bench.answered, [1, 7]);
    assert.equal(bench.sender.waitingBytes, 0);
  });

  it("ends a stream without data even while others wait for the window of the connection", () => {
    const bench = new SenderBench();
    const answers = [1, 3, 5].map((id) => bench.answer(id, 1_000_000, 100_000));
    bench.sender.sendWindow = 0;
    bench.sender.flush();
    const late = answers[1];
    late?.queue.dropWaiting();
    late?.stream.end([]);
    bench.sender.flush();
    assert.deepEqual(bench.answered, [3]);
    bench.sender.extendWindow(1_000_000);
    for (const { stream } of answers) if (!stream.isClosed) stream.end([]);
    bench.sender.flush();
    assert.deepEqual(bench.answered.sort(), [1, 3, 5]);
    assert.equal(bench.sender.waitingBytes, 0);
  });

  it("visits only as many waiting streams as the window of the connection can serve", () => {
    const bench = new SenderBench();
    let looks = 0;
    for (let id = 1; id < 2_000; id += 2) {
      const { stream, queue } = bench.answer(id, 1_000_000, 100);
      stream.source = {
        get bytesLeft() {
          looks += 1;
          return queue.bytesLeft;
        },
        copyTo: (target, offset, length) => queue.copyTo(target, offset, length),
      };
      stream.end([]);
    }
    bench.sender.flush();
    const before = bench.answered.length;
    looks = 0;
    for (let byte = 0; byte < 210; byte += 1) {
      bench.sender.extendWindow(1);
      bench.sender.flush();
    }
    assert.ok(looks < 2_000, `${looks} looks for 210 bytes`);
    assert.equal(bench.answered.length, before);
    bench.sender.extendWindow(1_000_000);
    bench.sender.flush();
    assert.equal(bench.answered.length, 1_000);
    assert.equal(bench.sender.waitingBytes, 0);
  });

  it("lets a small response overtake a large one", () => {
    const bench = new SenderBench();
    bench.sender.sendWindow = 10_000_000;
    for (const bytes of [900_000, 10]) {
      bench.answer(bytes + 1, 10_000_000, bytes).stream.end([]);
    }
    for (let round = 0; round < 8; round += 1) bench.sender.flush();
    assert.deepEqual(bench.answered, [11, 900_001]);
  });

  it("sends a field block above the maximum of a frame in CONTINUATIONs", () => {
    const bench = new SenderBench();
    // Its Huffman code is longer than itself.
    bench.answer(1, 1_000, 5).stream.end([new HeaderField("grpc-message", "<".repeat(40_000))]);
    bench.sender.flush();
    const bytes = Buffer.concat(bench.sent);
    const frames: { readonly type: number; readonly flags: number; readonly length: number }[] = [];
    for (let at = 0; at < bytes.length; at += 9 + bytes.readUIntBE(at, 3)) {
      const [type = 0, flags = 0] = bytes.subarray(at + 3, at + 5);
      frames.push({ type, flags, length: bytes.readUIntBE(at, 3) });
    }
    const { HEADERS, DATA, CONTINUATION } = FrameType;
    const types = frames.map(({ type }) => type);
    assert.deepEqual(types, [HEADERS, DATA, HEADERS, CONTINUATION, CONTINUATION]);
    assert.ok(frames.every(({ length }) => length <= 16_384));
    const endHeaders = 4;
    const ends = frames.slice(2).map(({ flags }) => (flags & endHeaders) !== 0);
    assert.deepEqual(ends, [false, false, true]);
  });

  it("yields to the event loop after a mebibyte, even if the socket accepts more", async () => {
    const bench = new SenderBench();
    bench.sender.sendWindow = 100_000_000;
    bench.answer(1, 100_000_000, 10_000_000).stream.end([]);
    let turns = 0;
    let before = 0;
    for (; bench.answered.length === 0; turns += 1) {
      for (let round = 0; round < 4; round += 1) bench.sender.flush();
      const bytes = bench.sent.reduce((sum, chunk) => sum + chunk.length, 0);
      assert.ok(bytes - before < 1_200_000, `${bytes - before} bytes in turn ${turns}`);
      before = bytes;
      await nextTurn();
    }
    assert.equal(turns, 10);
  });

  it("does not modify its last frames after passing them to the socket", () => {
    const bench = new SenderBench();
    bench.sender.controlNumber(FrameType.RST_STREAM, 1, 8);
    bench.sender.end();
    bench.sender.controlNumber(FrameType.WINDOW_UPDATE, 3, 77);
    const wanted = Buffer.from([0, 0, 4, 3, 0, 0, 0, 0, 1, 0, 0, 0, 8]);
    assert.deepEqual(Buffer.concat(bench.sent), wanted);
  });
});

/** An event loop whose clock and iterations are controlled by the test. */
class TestEventLoop implements EventLoop {
  nowMillis = 0;
  #immediates: (() => void)[] = [];

  now(): number {
    return this.nowMillis;
  }

  setImmediate(callback: () => void): void {
    this.#immediates.push(callback);
  }

  /** @returns How many immediates ran. */
  endIteration(): number {
    const immediates = this.#immediates;
    this.#immediates = [];
    for (const run of immediates) run();
    return immediates.length;
  }
}

/** A budget of ten milliseconds and a thousand bytes, with tasks of three milliseconds. */
class Scene {
  readonly loop = new TestEventLoop();
  readonly budget = new LoopBudget({ sliceMillis: 10, maxHeldBytes: 1_000 }, this.loop);
  readonly log: string[] = [];

  arrive(name: string, bytes = 1): void {
    const taker = { runDeferred: () => this.work(name) };
    if (this.budget.isSpent(this.loop.nowMillis)) this.budget.hold(taker, bytes);
    else this.work(name);
  }

  leave(name: string): void {
    const taker = { runDeferred: () => this.work(name) };
    if (this.budget.isSpent(this.loop.nowMillis)) this.budget.holdClose(taker);
    else this.work(name);
  }

  work(name: string): void {
    this.log.push(name);
    this.loop.nowMillis += 3;
  }

  endIteration(): string {
    this.loop.endIteration();
    return this.log.splice(0).join(" ");
  }
}

describe("LoopBudget", () => {
  it("splits a burst into turns and keeps its order", () => {
    const scene = new Scene();
    for (let index = 1; index <= 10; index += 1) scene.arrive(`${index}`);
    assert.equal(scene.log.splice(0).join(" "), "1 2 3 4", "until ten milliseconds are over");
    assert.equal(scene.endIteration(), "5 6 7 8");
    assert.equal(scene.endIteration(), "9 10");
    assert.equal(scene.loop.endIteration(), 0, "an idle budget asks for no turns");
  });

  it("handles new data at once in a new turn, besides the backlog", () => {
    const scene = new Scene();
    for (let index = 1; index <= 10; index += 1) scene.arrive(`${index}`);
    scene.endIteration();
    scene.arrive("late");
    assert.equal(scene.endIteration(), "late 9 10");
  });

  it("alternates between work and closing connections", () => {
    const scene = new Scene();
    for (let index = 1; index <= 4; index += 1) scene.arrive("first");
    for (let index = 1; index <= 6; index += 1) scene.leave(`bye${index}`);
    scene.arrive("work");
    scene.log.length = 0;
    assert.equal(scene.endIteration(), "work bye1 bye2 bye3");
    assert.equal(scene.endIteration(), "bye4 bye5 bye6");
  });

  it("defers no more bytes than allowed", () => {
    const scene = new Scene();
    for (let index = 1; index <= 4; index += 1) scene.arrive("first");
    scene.arrive("held", 1_000);
    scene.log.length = 0;
    scene.arrive("now");
    assert.deepEqual(scene.log, ["now"]);
    scene.budget.release(1_000);
    scene.arrive("later");
    assert.deepEqual(scene.log, ["now"]);
  });
});

/** Connections on a budget that allows one chunk in each turn, and defers the others. */
class Connections {
  readonly loop = new TestEventLoop();
  /** A budget whose time never suffices for a second chunk. */
  readonly budget = new LoopBudget({ sliceMillis: 0, maxHeldBytes: 1_000_000 }, this.loop);
  readonly log: string[] = [];
  readonly #shared = {
    buffer: new WriteBuffer(),
    flushes: new FlushScheduler(),
    loopBudget: this.budget,
  };

  /** A connection that has exchanged SETTINGS. */
  async open(name: string): Promise<{ socket: Duplex; http2: Http2Connection }> {
    const socket = new Duplex({
      read: () => undefined,
      write: (_bytes, _encoding, done) => done(),
    });
    const options = {
      maxConcurrentStreams: 100,
      maxHeaderBytes: 10_000,
      minPingIntervalMillis: 0,
      silenceMillis: 60_000,
      keepaliveTimeoutMillis: 60_000,
      answerTimeoutMillis: 60_000,
    };
    const http2 = new Http2Connection(options, socket, this.#shared, {
      onRequest: (stream) => {
        const number = (stream.id + 1) / 2;
        this.log.push(`${name}${number}`);
        stream.handler = {
          onData: () => undefined,
          onEnd: () => undefined,
          onReset: () => this.log.push(`${name}${number} lost`),
          isOverdue: () => false,
          onSent: () => undefined,
          onOverflow: () => undefined,
          onShutdown: () => undefined,
        };
      },
      onClosed: () => this.log.push(`${name} closed`),
      onInternalError: (error) => assert.fail(String(error)),
    });
    http2.start();
    await nextTurn(); // A stream flows from the next turn on.
    socket.push(Buffer.concat([preface, settings()]));
    this.loop.endIteration();
    return { socket, http2 };
  }

  /** Uses up the current turn, so that everything from here on is deferred. */
  spend(): void {
    assert.equal(this.budget.isSpent(performance.now()), false);
    assert.equal(this.budget.isSpent(performance.now()), true);
  }

  /** Ends turns until nothing is deferred, including what the sockets deliver in between. */
  async settle(): Promise<string> {
    do await nextTurn();
    while (this.loop.endIteration() > 0);
    return this.log.join(" ");
  }
}

function request(number: number): Buffer {
  return headers(number * 2 - 1, block("/test/Hold"), { endStream: true });
}

describe("Http2Connection in a busy turn", () => {
  it("handles deferred data later, in order for each connection", async () => {
    const scene = new Connections();
    const logOf = (name: string): string[] => scene.log.filter((entry) => entry.startsWith(name));
    const a = await scene.open("a");
    const b = await scene.open("b");
    scene.spend();
    for (const number of [1, 2, 3]) {
      a.socket.push(request(number));
      b.socket.push(request(number));
    }
    assert.deepEqual(scene.log, []);
    assert.ok(a.socket.isPaused(), "no more than one chunk is held");
    scene.loop.endIteration();
    assert.deepEqual(scene.log, ["a1"], "a slice takes what its time allows");
    scene.loop.endIteration();
    assert.deepEqual(scene.log, ["a1", "b1"]);
    await scene.settle();
    assert.deepEqual(logOf("a"), ["a1", "a2", "a3"]);
    assert.deepEqual(logOf("b"), ["b1", "b2", "b3"]);
    a.http2.destroy();
    b.http2.destroy();
  });

  it("handles the end of a connection after its earlier data", async () => {
    const scene = new Connections();
    const { socket } = await scene.open("a");
    scene.spend();
    socket.push(request(1));
    socket.push(request(2));
    socket.push(null);
    assert.equal(await scene.settle(), "a1 a2 a1 lost a2 lost a closed");
    assert.ok(socket.destroyed);
  });

  it("discards the deferred data of a destroyed connection", async () => {
    const scene = new Connections();
    const { socket } = await scene.open("a");
    scene.spend();
    socket.push(request(1));
    socket.destroy();
    assert.equal(await scene.settle(), "a closed");
    scene.spend();
    scene.budget.hold({ runDeferred: () => undefined }, 999_999);
    assert.equal(scene.budget.isSpent(performance.now()), true, "its bytes were given back");
  });

  it("handles requests that arrived before it was drained", async () => {
    const scene = new Connections();
    const { socket, http2 } = await scene.open("a");
    scene.spend();
    socket.push(request(1));
    http2.drain();
    assert.deepEqual(scene.log, ["a1"]);
    socket.push(request(2));
    assert.equal(await scene.settle(), "a1", "the next one is refused");
    assert.equal(socket.destroyed, false, "the first one goes on");
    http2.destroy();
    assert.equal(await scene.settle(), "a1 a1 lost a closed");
  });
});

it("LoopBudget reports how long the next deferred work has waited, not the work before it", () => {
  let nowMillis = 0;
  let slice = (): void => undefined;
  const delays: number[] = [];
  const budget = new LoopBudget(
    { sliceMillis: 5, maxHeldBytes: 100, onDelay: (millis) => delays.push(millis) },
    { now: () => nowMillis, setImmediate: (callback) => (slice = callback) },
  );
  const hold = () => budget.hold({ runDeferred: () => void (nowMillis += 1_000) }, 1);
  budget.isSpent(0);
  for (const _ of [1, 2]) hold();
  for (let turn = 0; turn < 8; turn++) {
    hold();
    slice();
  }
  assert.equal(Math.max(...delays), 1_995);
});
