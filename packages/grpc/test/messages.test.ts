import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { setFlagsFromString } from "node:v8";
import { runInNewContext } from "node:vm";
import { deflateSync, gzipSync } from "node:zlib";
import { fc } from "../../../test/support/property.ts";
import { SimClock, SimScheduler, SimTimers } from "../../../test/support/sim/index.ts";
import { Http2Stream, type StreamConnection } from "../src/http2/http2-stream.ts";
import { decodeBinaryValue } from "../src/message/binary-value.ts";
import { type Deadline, DeadlineQueue } from "../src/message/deadline-queue.ts";
import { parseGrpcTimeout } from "../src/message/grpc-timeout.ts";
import { type InflateResult, MessageInflater } from "../src/message/message-inflater.ts";
import { encodeStatusMessage } from "../src/message/status-message.ts";
import { MessageQueue } from "../src/message-queue.ts";
import { type MessageFault, MessageReader } from "../src/message-reader.ts";
import { RequestBody, type RequestBodyOwner } from "../src/request-body.ts";
import { RequestMemory } from "../src/request-memory.ts";
import { grpcMessage, pieces } from "./http2/frames.ts";

/** Cuts bytes at places that fast-check draws. */
const cuts = fc.array(fc.integer({ min: 1, max: 40 }), { minLength: 1, maxLength: 30 });

describe("MessageQueue", () => {
  it("returns the framed messages, in portions of any size", async () => {
    const message = fc.array(fc.uint8Array({ maxLength: 60 }), { maxLength: 4 });
    const queued = fc.record({ message, isFramed: fc.boolean() });
    await fc.assert(
      fc.property(fc.array(queued, { maxLength: 20 }), cuts, (all, sizes) => {
        const queue = new MessageQueue();
        const wanted: Buffer[] = [];
        for (const { message: chunks, isFramed } of all) {
          const bytes = grpcMessage(Buffer.concat(chunks));
          wanted.push(bytes);
          if (isFramed) queue.pushFramed(bytes);
          else assert.equal(queue.push(chunks), bytes.length - 5);
        }
        const whole = Buffer.concat(wanted);
        assert.equal(queue.bytesLeft, whole.length);
        const taken = Buffer.alloc(whole.length);
        for (let at = 0, index = 0; at < whole.length; index += 1) {
          const length = Math.min(sizes[index % sizes.length] ?? 1, queue.bytesLeft);
          queue.copyTo(taken, at, length);
          at += length;
          assert.equal(queue.bytesLeft, whole.length - at);
        }
        assert.deepEqual(taken, whole);
      }),
    );
  });

  it("does not take a message whose length its head could not say to every client", () => {
    const queue = new MessageQueue();
    const chunk = new Uint8Array(2 ** 20);
    const chunks = Array.from({ length: 2_048 }, () => chunk);
    assert.equal(queue.push(chunks), 2 ** 31);
    assert.equal(queue.bytesLeft, 0);
    const largest = [...chunks.slice(1), chunk.subarray(1)];
    assert.equal(queue.push(largest), 2 ** 31 - 1);
    assert.equal(queue.bytesLeft, 2 ** 31 + 4);
  });

  it("releases sent messages, even if it never becomes empty", async () => {
    const queue = new MessageQueue();
    const target = Buffer.alloc(50_005);
    queue.push([Buffer.alloc(50_000)]);
    await expectMemory(10_000_000, () => {
      for (let round = 0; round < 1_500; round += 1) {
        queue.push([Buffer.alloc(50_000)]);
        queue.copyTo(target, 0, target.length);
      }
      return Promise.resolve();
    });
    assert.equal(queue.bytesLeft, target.length);
  });

  it("discards waiting messages, but not the rest of a partly sent one", () => {
    const queue = new MessageQueue();
    queue.push([Buffer.from("abc")]);
    queue.push([Buffer.from("def")]);
    const taken = Buffer.alloc(8);
    queue.copyTo(taken, 0, 6);
    queue.dropWaiting();
    assert.equal(queue.bytesLeft, 2);
    queue.copyTo(taken, 6, 2);
    assert.deepEqual(taken, grpcMessage(Buffer.from("abc")));
    queue.push([Buffer.from("gh")]);
    queue.dropWaiting();
    assert.equal(queue.bytesLeft, 0, "nothing of it had been taken");
    queue.push([Buffer.from("ij")]);
    queue.copyTo(taken, 0, 7);
    assert.deepEqual(taken.subarray(0, 7), grpcMessage(Buffer.from("ij")));
  });
});

describe("MessageReader", () => {
  const collect = (
    maxBytes: number,
    isWanted: () => boolean = () => true,
  ): { reader: MessageReader; messages: string[]; faults: MessageFault[] } => {
    const messages: string[] = [];
    const faults: MessageFault[] = [];
    const reader = new MessageReader(maxBytes, {
      takeMessage: (message, isCompressed) => {
        messages.push(`${isCompressed ? "z" : ""}${message.toString("latin1")}`);
        return isWanted();
      },
      takeFault: (fault) => faults.push(fault),
    });
    return { reader, messages, faults };
  };

  it("finds the same messages however the body is split and the reader pauses", async () => {
    const message = fc.record({ text: fc.string({ maxLength: 80 }), flag: fc.nat(1) });
    const pauses = fc.array(fc.boolean(), { minLength: 1, maxLength: 10 });
    await fc.assert(
      fc.property(fc.array(message, { maxLength: 20 }), cuts, pauses, (all, sizes, wanted) => {
        let count = 0;
        const next = (): boolean => wanted[(count += 1) % wanted.length] ?? true;
        const { reader, messages, faults } = collect(1_000, next);
        const body = Buffer.concat(
          all.map(({ text, flag }) => grpcMessage(Buffer.from(text), flag)),
        );
        let sent = 0;
        for (const piece of pieces(body, sizes)) {
          reader.push(piece, 0, piece.length);
          sent += piece.length;
          if (next()) reader.resume();
          assert.ok(reader.heldBytes <= sent);
        }
        for (const _message of all) reader.resume();
        assert.deepEqual(
          messages,
          all.map(
            ({ text, flag }) => (flag === 1 ? "z" : "") + Buffer.from(text).toString("latin1"),
          ),
        );
        assert.equal(reader.heldBytes, 0);
        assert.deepEqual(faults, []);
      }),
    );
  });

  it("checks a prefix as soon as it is complete, and then accepts nothing more", () => {
    for (const [head, fault] of [
      [Buffer.from([0, 0, 0, 0, 11]), { kind: "too-large", bytes: 11 }],
      [Buffer.from([0, 255, 255, 255, 255]), { kind: "too-large", bytes: 2 ** 32 - 1 }],
      [Buffer.from([2, 0, 0, 0, 1]), { kind: "unknown-flag", flag: 2 }],
    ] as const) {
      for (const size of [1, 5]) {
        const { reader, messages, faults } = collect(10);
        for (const piece of pieces(Buffer.concat([head, grpcMessage(head)]), [size])) {
          reader.push(piece, 0, piece.length);
        }
        assert.deepEqual({ messages, faults }, { messages: [], faults: [fault] });
        assert.equal(reader.heldBytes, 0);
      }
    }
  });

  it("keeps only the bytes of an incomplete message", async () => {
    const { reader } = collect(1_000);
    reader.push(grpcMessage("", 0, 1_000), 0, 5);
    await expectMemory(10_000_000, () => {
      for (let round = 0; round < 500; round += 1) reader.push(Buffer.alloc(65_536), 0, 1);
      return Promise.resolve();
    });
    assert.equal(reader.missingBytes, 500);
  });

  it("knows how much of a message is missing once its prefix has arrived", () => {
    const { reader } = collect(1_000);
    const body = grpcMessage(Buffer.alloc(500));
    reader.push(body, 0, 4);
    assert.equal(reader.missingBytes, 0);
    reader.push(body, 4, 105);
    assert.equal(reader.missingBytes, 400);
    reader.push(body, 105, 505);
    assert.equal(reader.missingBytes, 0);
  });
});

describe("RequestMemory", () => {
  const waiting = (): { onAdmitted(): void; isAdmitted: boolean } => {
    const message = { isAdmitted: false, onAdmitted: () => (message.isAdmitted = true) };
    return message;
  };
  const half = 16_777_216;

  it("admits messages while they fit, and the others in order of arrival", () => {
    const memory = new RequestMemory();
    const first = waiting();
    const second = waiting();
    const third = waiting();
    const fourth = waiting();
    assert.equal(memory.admit(first, half), true);
    assert.equal(memory.admit(second, half), true);
    assert.equal(memory.admit(third, half + 1), false);
    assert.equal(memory.admit(fourth, 1), false, "no small one overtakes a large one");
    memory.release(first, half, true);
    assert.equal(third.isAdmitted, false);
    memory.release(second, half, true);
    assert.deepEqual([third.isAdmitted, fourth.isAdmitted], [true, true]);
  });

  it("keeps the order when messages leave the queue and return", async () => {
    const steps = fc.array(fc.tuple(fc.nat(9), fc.integer({ min: 1, max: 2 * half })));
    const play = (all: readonly (readonly [number, number])[]): void => {
      const memory = new RequestMemory();
      const messages = Array.from({ length: 10 }, waiting);
      const admitted = new Map<number, number>();
      const line = new Map<number, number>();
      for (const [number, newBytes] of all) {
        const message = messages[number] ?? waiting();
        const bytes = admitted.get(number) ?? line.get(number);
        if (bytes === undefined) {
          line.set(number, newBytes);
          message.isAdmitted = memory.admit(message, newBytes);
        } else {
          line.delete(number);
          admitted.delete(number);
          memory.release(message, bytes, message.isAdmitted);
          message.isAdmitted = false;
        }
        for (const [next, nextBytes] of line) {
          const sum = [...admitted.values()].reduce((one, other) => one + other, nextBytes);
          if (admitted.size > 0 && sum > 2 * half) break;
          line.delete(next);
          admitted.set(next, nextBytes);
        }
        const isAdmitted = messages.map((each) => each.isAdmitted);
        assert.deepEqual(
          isAdmitted,
          messages.map((_each, index) => admitted.has(index)),
        );
      }
    };
    await fc.assert(fc.property(steps, play));
  });

  it("is full above 128 MiB", () => {
    const memory = new RequestMemory();
    memory.hold(134_217_728);
    assert.equal(memory.isFull, false);
    memory.hold(1);
    assert.equal(memory.isFull, true);
    memory.hold(-1);
    assert.equal(memory.isFull, false);
  });
});

describe("parseGrpcTimeout", () => {
  it("knows the six units", () => {
    const parsed = ["2H", "2M", "2S", "2m", "2u", "2n"].map(parseGrpcTimeout);
    assert.deepEqual(parsed, [7_200_000, 120_000, 2_000, 2, 0.002, 0.000002]);
  });

  it("takes up to eight digits, zeros too", () => {
    assert.equal(parseGrpcTimeout("99999999H"), 99_999_999 * 3_600_000);
    assert.equal(parseGrpcTimeout("00000000n"), 0);
    assert.equal(parseGrpcTimeout("00000012m"), 12);
  });

  it("rejects everything else", () => {
    const texts = [
      "",
      "1",
      "H",
      "1h",
      "1s",
      "-1S",
      "+1S",
      "1.5S",
      "123456789m",
      " 1S",
      "1S ",
      "1SS",
    ];
    for (const text of [...texts, "1\u0660S", "S1", "1m1m", "\0\0S"]) {
      assert.equal(parseGrpcTimeout(text), undefined, JSON.stringify(text));
    }
  });
});

describe("decodeBinaryValue", () => {
  it("takes base64 with padding and without", async () => {
    await fc.assert(
      fc.property(fc.uint8Array({ maxLength: 40 }), (bytes) => {
        const padded = Buffer.from(bytes).toString("base64");
        const plain = Buffer.from(bytes).toString("latin1");
        assert.equal(decodeBinaryValue(padded), plain);
        assert.equal(decodeBinaryValue(padded.replaceAll("=", "")), plain);
      }),
    );
  });

  it("takes the first of several values", () => {
    assert.equal(decodeBinaryValue("YQ==,Yg=="), "a");
    assert.equal(decodeBinaryValue("YQ,Yg"), "a");
    assert.equal(decodeBinaryValue(",Yg"), "");
  });
});

describe("encodeStatusMessage", () => {
  it("escapes everything except printable ASCII, and the percent sign", () => {
    const printable = 'etcdserver: mvcc: "key" is not provided <~!/?#[]@&=+,;\'()*$>';
    assert.equal(encodeStatusMessage(printable), printable);
    assert.equal(
      encodeStatusMessage("100%\n\x7f\0é€😀"),
      "100%25%0A%7F%00%C3%A9%E2%82%AC%F0%9F%98%80",
    );
    assert.equal(encodeStatusMessage("a\ud800b"), "a%EF%BF%BDb");
  });

  it("can be read back as a URI component can", async () => {
    const words = fc.string({ unit: fc.constantFrom(" ", "a", "%", "é") });
    await fc.assert(
      fc.property(fc.oneof(fc.string({ unit: "grapheme" }), words), (text) => {
        const encoded = encodeStatusMessage(text);
        assert.match(encoded, /^([!-~]([ -~]*[!-~])?)?$/);
        assert.equal(decodeURIComponent(encoded), text);
      }),
    );
  });

  it("cuts what is too long between characters, and leaves no space there", () => {
    const cuts = { abcdefgh: "abcdef", "é€": "%C3%A9", "ab cd ef": "ab cd", "abcde fg": "abcde" };
    for (const [text, cut] of Object.entries(cuts)) assert.equal(encodeStatusMessage(text, 6), cut);
  });
});

describe("MessageInflater", () => {
  const inflated = (inflater: MessageInflater, bytes: Uint8Array): Promise<InflateResult> =>
    new Promise((resolve) => inflater.inflate(bytes, inflater, resolve));

  it("inflates small messages before it returns", () => {
    const inflater = new MessageInflater(1_000_000);
    for (const text of ["", "a", "b".repeat(65_536)]) {
      let result: InflateResult | undefined;
      inflater.inflate(gzipSync(text), inflater, (told) => (result = told));
      assert.equal(result?.kind === "message" && result.bytes.toString(), text);
    }
  });

  it("does not block the event loop while inflating large ones", async () => {
    const inflater = new MessageInflater(10_000_000);
    const large = Buffer.alloc(3_000_000, "large message ");
    let isTold = false;
    const result = new Promise<InflateResult>((resolve) => {
      inflater.inflate(gzipSync(large), inflater, (told) => {
        isTold = true;
        resolve(told);
      });
    });
    assert.ok(!isTold);
    const told = await result;
    assert.ok(told.kind === "message" && told.bytes.equals(large));
  });

  it("accepts a message of the maximum size and rejects one byte more", async () => {
    for (const maxBytes of [100, 65_536, 65_537, 300_000]) {
      const inflater = new MessageInflater(maxBytes);
      const fits = await inflated(inflater, gzipSync(Buffer.alloc(maxBytes)));
      assert.ok(fits.kind === "message" && fits.bytes.length === maxBytes, `${maxBytes}`);
      const larger = await inflated(inflater, gzipSync(Buffer.alloc(maxBytes + 1)));
      assert.equal(larger.kind, "too-large", `${maxBytes} and one`);
    }
  });

  it("takes two threads of the pool at most: the third message waits for one of them", async () => {
    const inflater = new MessageInflater(100_000_000);
    const large = gzipSync(Buffer.alloc(5_000_000));
    const medium = gzipSync(Buffer.alloc(100_000));
    const order: string[] = [];
    const ended = [large, large, medium].map(async (bytes) => {
      const { kind } = await inflated(inflater, bytes);
      order.push(`${kind} of ${bytes.length}`);
    });
    await Promise.all(ended);
    assert.equal(order[0], `message of ${large.length}`);
    assert.ok(order.includes(`message of ${medium.length}`));
  });

  it("serves connections in rotation", async () => {
    const inflater = new MessageInflater(10_000_000);
    const bytes = gzipSync(Buffer.alloc(300_000));
    const ended: string[] = [];
    const lines = { many: {}, one: {} };
    const inflate = (name: keyof typeof lines): Promise<void> =>
      new Promise((resolve) => {
        inflater.inflate(bytes, lines[name], () => {
          ended.push(name);
          resolve();
        });
      });
    await Promise.all([...Array.from({ length: 20 }, () => inflate("many")), inflate("one")]);
    const place = ended.indexOf("one");
    assert.ok(place < 8, `${place} messages of one connection went before another's`);
  });

  it("drops withdrawn messages, unless inflation has started", async () => {
    const inflater = new MessageInflater(10_000_000);
    const bytes = gzipSync(Buffer.alloc(1_000_000));
    const told: number[] = [];
    const last = Promise.withResolvers<void>();
    const jobs = [0, 1, 2, 3].map((each) => {
      return inflater.inflate(bytes, {}, () => {
        told.push(each);
        if (told.length === 3) last.resolve();
      });
    });
    const [first, , third] = jobs;
    assert.ok(first !== undefined && third !== undefined);
    assert.deepEqual([inflater.drop(first), inflater.drop(third)], [false, true]);
    assert.equal(inflater.drop(third), false, "it is gone");
    await last.promise;
    await inflated(inflater, bytes);
    assert.deepEqual(told.sort(), [0, 1, 3]);
  });

  it("reports invalid gzip as malformed, small or large", async () => {
    const inflater = new MessageInflater(1_000_000);
    const whole = gzipSync(Buffer.from(Array.from({ length: 100_000 }, (_value, at) => at % 251)));
    const flipped = Buffer.from(whole);
    flipped[flipped.length - 6] = (flipped.at(-6) ?? 0) ^ 0xff; // In the checksum.
    const broken = [
      Buffer.from("plain"),
      Buffer.alloc(0),
      whole.subarray(0, -1),
      flipped,
      Buffer.alloc(100_000, 7),
      deflateSync("another format"),
    ];
    for (const [place, bytes] of broken.entries()) {
      const result = await inflated(inflater, bytes);
      assert.ok(result.kind === "malformed" && result.reason !== "", `case ${place}`);
    }
  });
});

const maxHeldBytes = 134_217_728;
const frameBytes = 16_384;

/** The client of one call: sends its body as far as the window of the stream allows. */
class Sender implements RequestBodyOwner, StreamConnection {
  isOpen = true;
  readonly fault = Promise.withResolvers<string>();
  readonly end = Promise.withResolvers<number>();
  sentBytes = 0;
  /** The last message. */
  taken: Buffer | undefined;
  readonly body: RequestBody;
  readonly #stream = new Http2Stream(1, 0, 0, this);
  readonly #bytes: Buffer;
  #takenBytes = 0;

  constructor(inflater: MessageInflater, memory: RequestMemory, bytes: Buffer) {
    const context = { maxRequestBytes: 4_000_000, inflater };
    const options = { isKept: true, isCompressible: true };
    this.#bytes = bytes;
    this.body = new RequestBody(context, options, memory, this.#stream, this);
  }

  send(): void {
    while (this.sentBytes < this.#bytes.length && this.isOpen) {
      const left = Math.min(this.#bytes.length - this.sentBytes, frameBytes);
      const length = Math.min(left, this.#stream.receiveWindow);
      if (length === 0) return;
      this.#stream.receiveWindow -= length;
      const begin = this.sentBytes;
      this.sentBytes += length;
      this.body.push(this.#bytes, begin, begin + length);
    }
    if (this.sentBytes === this.#bytes.length && this.isOpen) this.body.end();
  }

  stop(): void {
    this.isOpen = false;
    this.body.stop();
  }

  takeRequest(message: Buffer): void {
    this.taken = message;
    this.#takenBytes += message.length;
  }

  takeEnd(): void {
    this.stop();
    this.end.resolve(this.#takenBytes);
  }

  takeFault(_code: number, message: string): void {
    this.stop();
    this.fault.resolve(message);
  }

  enqueue(): void {
    // Nothing is answered.
  }

  extendWindow(): void {
    queueMicrotask(() => this.send());
  }

  reset(): void {
    // Nothing is reset.
  }
}

describe("RequestBody", () => {
  it("keeps a copy of a message that is a small part of the chunk that it came in", () => {
    const chunk = Buffer.alloc(1_000_000);
    const length = grpcMessage("hello").copy(chunk);
    const memory = new RequestMemory();
    const sender = new Sender(new MessageInflater(100), memory, chunk.subarray(0, length));
    sender.send();
    assert.equal(String(sender.taken), "hello");
    assert.notEqual(sender.taken?.buffer, chunk.buffer);
  });

  it("accepts large compressed messages no faster than they are inflated", async () => {
    const memory = new RequestMemory();
    const inflater = new MessageInflater(4_000_000);
    const bytes = grpcMessage(gzipSync(Buffer.alloc(3_000_000, "x"), { level: 0 }), 1);
    const senders = Array.from({ length: 20 }, () => new Sender(inflater, memory, bytes));
    for (const sender of senders) sender.send();
    // Microtasks only: no inflation can end meanwhile.
    for (let round = 0; round < 1_000; round += 1) await Promise.resolve();
    const sent = senders.reduce((sum, { sentBytes }) => sum + sentBytes, 0);
    assert.ok(sent <= 33_554_432 + 20 * 65_535, `${sent} bytes wait to be inflated`);
    const taken = await Promise.all(senders.map(({ end }) => end.promise));
    assert.deepEqual(new Set(taken), new Set([3_000_000]));
    memory.hold(maxHeldBytes);
    assert.equal(memory.isFull, false, "nothing is held any more");
  });

  it("keeps a message inflated during a pause until the reader resumes", async () => {
    const memory = new RequestMemory();
    const inflater = new MessageInflater(4_000_000);
    const large = grpcMessage(gzipSync(Buffer.alloc(3_000_000, "x")), 1);
    const sender = new Sender(inflater, memory, Buffer.concat([large, grpcMessage("next")]));
    sender.send();
    sender.body.pause();
    // The pool has two threads for this: behind two others, the first one has been inflated.
    const other = gzipSync(Buffer.alloc(3_000_000));
    for (let count = 0; count < 4; count += 1) {
      await new Promise((resolve) => inflater.inflate(other, inflater, resolve));
    }
    assert.equal(sender.taken, undefined);
    sender.body.resume();
    assert.equal(String(sender.taken), "next");
    assert.equal(await sender.end.promise, 3_000_004);
  });

  it("counts messages waiting for inflation; calls that end withdraw theirs", async () => {
    const memory = new RequestMemory();
    const inflater = new MessageInflater(4_000_000);
    const bytes = grpcMessage(gzipSync(Buffer.alloc(20_000, "x"), { level: 0 }), 1);
    const senders: Sender[] = [];
    while (!memory.isFull && senders.length < 8_000) {
      const sender = new Sender(inflater, memory, bytes);
      senders.push(sender);
      sender.send();
    }
    const last = senders.at(-1);
    assert.ok(memory.isFull || last?.isOpen === false, "what waits is counted");
    for (const sender of senders.slice(2)) sender.stop();
    await Promise.all(senders.slice(0, 2).map(({ end }) => end.promise));
    memory.hold(maxHeldBytes);
    assert.equal(memory.isFull, false, "nothing is held any more");
    // Were those of the others still in line, this one would come behind all of them.
    const next = new Sender(inflater, new RequestMemory(), bytes);
    next.send();
    assert.equal(await next.end.promise, 20_000);
  });
});

/** Lateness that the tick allows. */
const maxLateMillis = 5;

class Bench {
  readonly scheduler = new SimScheduler();
  readonly clock = new SimClock(this.scheduler);
  readonly queue = new DeadlineQueue({
    clock: this.clock,
    timers: new SimTimers(this.scheduler),
  });
  readonly told: { readonly name: string; readonly millis: number }[] = [];

  get now(): number {
    return this.clock.monotonicMillis();
  }

  add(name: string, delayMillis: number, onDeadline: () => void = () => undefined): Deadline {
    return this.queue.add(this.now + delayMillis, {
      onDeadline: () => {
        this.told.push({ name, millis: this.now });
        onDeadline();
      },
    });
  }

  get names(): readonly string[] {
    return this.told.map(({ name }) => name);
  }
}

describe("DeadlineQueue", () => {
  it("behaves as a plain list of deadlines would", async () => {
    const step = fc.oneof(
      fc.record({
        kind: fc.constant("add" as const),
        delay: fc.oneof(
          fc.integer({ min: -50, max: 3_000 }),
          fc.integer({ min: 0, max: 1_000_000 }),
          fc.constantFrom(1_280, 327_680, 83_886_080, 3.6e14),
        ),
      }),
      fc.record({ kind: fc.constant("remove" as const), which: fc.nat(1_000) }),
      fc.record({
        kind: fc.constant("advance" as const),
        millis: fc.oneof(fc.integer({ min: 0, max: 2_000 }), fc.integer({ min: 0, max: 500_000 })),
      }),
    );
    await fc.assert(
      fc.property(fc.array(step, { maxLength: 60 }), (steps) => {
        const bench = new Bench();
        const model = new Map<string, { readonly at: number; readonly deadline: Deadline }>();
        let added = 0;
        for (const now of steps) {
          if (now.kind === "add") {
            const name = String(added);
            added += 1;
            const at = bench.now + Math.max(0, now.delay);
            const deadline = bench.add(name, now.delay, () => {
              const known = model.get(name);
              assert.ok(known !== undefined, "told twice or after it was removed");
              assert.ok(bench.now >= known.at, `${name} was told early`);
              model.delete(name);
            });
            model.set(name, { at, deadline });
          } else if (now.kind === "remove") {
            const entry = [...model][now.which % Math.max(1, model.size)];
            if (entry === undefined) continue;
            bench.queue.remove(entry[1].deadline);
            bench.queue.remove(entry[1].deadline);
            model.delete(entry[0]);
          } else {
            bench.scheduler.advance(now.millis);
          }
          assert.equal(bench.queue.size, model.size);
          for (const [name, { at }] of model) {
            // One tick, and one more for a deadline that had passed when it was added.
            assert.ok(at >= bench.now - 2 * maxLateMillis, `${name} is late`);
          }
        }
        bench.queue.close();
        assert.equal(bench.queue.size, 0);
        assert.equal(bench.scheduler.nextEventMillis(), undefined, "a timer is left");
      }),
      { numRuns: 100 },
    );
  });

  it("allows owners to add and remove deadlines while they are notified", () => {
    const bench = new Bench();
    const second = bench.add("second", 10);
    const third = bench.add("third", 10, () => bench.add("fourth", 0));
    bench.add("first", 5, () => bench.queue.remove(second));
    bench.scheduler.advance(100);
    assert.deepEqual(bench.names, ["first", "third", "fourth"]);
    bench.queue.remove(third);
    assert.equal(bench.queue.size, 0);
  });

  it("needs no timer for each call that ends in time", () => {
    const bench = new Bench();
    for (let call = 0; call < 10_000; call += 1) {
      bench.queue.remove(bench.add("call", 5_000));
      bench.scheduler.advance(1);
    }
    assert.ok(bench.scheduler.executed < 100, `${bench.scheduler.executed} timers ran`);
    assert.ok(bench.scheduler.pending <= 1);
    assert.deepEqual(bench.told, []);
  });

  it("notifies ten thousand owners with the same deadline in several turns", () => {
    const bench = new Bench();
    const deadlines = Array.from({ length: 10_000 }, (_value, index) =>
      bench.add(String(index), 1_000),
    );
    bench.scheduler.advance(999);
    while (bench.told.length === 0) bench.scheduler.step();
    assert.ok(bench.told.length <= 1_000, `${bench.told.length} in one turn`);
    // Removed while it waits to be told.
    const last = deadlines.at(-1);
    assert.ok(last !== undefined);
    bench.queue.remove(last);
    bench.scheduler.advance(0);
    assert.equal(bench.told.length, 9_999);
    assert.equal(bench.queue.size, 0);
  });
});

/** Checks that work leaves no more memory behind than it may, garbage aside. */
async function expectMemory(maxBytes: number, work: () => Promise<void>): Promise<void> {
  const before = await memoryInUse();
  await work();
  const growth = (await memoryInUse()) - before;
  assert.ok(growth <= maxBytes, `${growth} bytes more are in use, at most ${maxBytes} expected`);
}

async function memoryInUse(): Promise<number> {
  setFlagsFromString("--expose-gc");
  const collect: unknown = runInNewContext("gc");
  assert.ok(typeof collect === "function");
  for (let round = 0; round < 3; round += 1) {
    collect();
    await new Promise((resolve) => setImmediate(resolve)); // Buffers are freed a little later.
  }
  const { heapUsed, arrayBuffers } = process.memoryUsage();
  return heapUsed + arrayBuffers;
}
