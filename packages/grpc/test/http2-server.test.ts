import assert from "node:assert/strict";
import { Duplex } from "node:stream";
import { describe, it } from "node:test";
import { gzipSync } from "node:zlib";
import { Http2RpcServer, StatusCode, type UnaryCall } from "@quorate/grpc";
import { FrameFlag, FrameType } from "../src/http2/frame.ts";
import {
  block,
  call,
  continuation,
  data,
  dataFrames,
  encodeFields,
  encodeFrame,
  errorName,
  grpcMessage,
  headers,
  ping,
  preface,
  priority,
  rstStream,
  settings,
  windowUpdate,
} from "./http2/frames.ts";
import { RawClient } from "./http2/raw-client.ts";
import { paths, TestServer, until } from "./http2/test-server.ts";

const message = grpcMessage("x");
const last = { endStream: true };
const maxWindow = 2 ** 31 - 1;
const unknownPath = "/no.Such/Call";

describe("Http2RpcServer: the connection", () => {
  it("acknowledges each SETTINGS once and answers each PING by its own bytes", async () => {
    await TestServer.run(async (server) => {
      const client = await server.open();
      client.send(settings(), settings([4, 1]), settings([9, 9]));
      for (const byte of [1, 2, 3]) client.send(ping(Buffer.alloc(8, byte)));
      for (const byte of [1, 2, 3]) {
        const { flags, payload } = await client.expectType(FrameType.PING);
        assert.deepEqual([flags, payload], [FrameFlag.ACK, Buffer.alloc(8, byte)]);
      }
      const acks = client.seen.filter(({ type, flags }) => {
        return type === FrameType.SETTINGS && flags === FrameFlag.ACK;
      });
      assert.equal(acks.length, 4);
      await client.destroy();
    });
  });

  it("declares a header table that was small in between small first (RFC 7541, 4.2)", async () => {
    await TestServer.run(async (server) => {
      for (const change of [
        settings([1, 0]),
        settings([1, 0], [1, 4_096]),
        Buffer.concat([settings([1, 4_096], [1, 0]), settings([1, 100], [1, 4_096])]),
      ]) {
        const client = await server.open();
        for (let round = 0; round < 3; round += 1) await client.call(paths.echo, "x");
        client.send(change, call(7, paths.echo));
        const head = await client.expectType(FrameType.HEADERS, 7);
        assert.equal(head.payload[0], 0x20, head.payload.toString("hex"));
        client.send(call(9, paths.echo));
        assert.equal((await client.answer(9)).grpcStatus, "0");
        await client.destroy();
      }
    });
  });

  it("refuses streams above its limit and runs no handler for them", async () => {
    await TestServer.run(
      async (server) => {
        const client = await server.open();
        const halfOpen = headers(1, block(paths.chat));
        client.send(halfOpen, call(3, paths.hold), call(5, paths.echo));
        assert.equal((await client.answer(5)).reset, "REFUSED_STREAM");
        client.send(rstStream(3, 8), call(7, paths.echo));
        assert.equal((await client.answer(7)).grpcStatus, "0");
        const started = server.harness.observed.filter((each) => each.startsWith("started"));
        assert.equal(started.length, 3);
        await client.destroy();
      },
      { maxConcurrentStreams: 2 },
    );
  });

  it("ignores everything after an error, and cancels the open calls", async () => {
    await TestServer.run(async (server) => {
      const client = await server.open();
      client.send(call(7, paths.hold), data(0, message), call(9, paths.echo));
      const goAway = await client.expectGoAway("PROTOCOL_ERROR");
      assert.equal(goAway.payload.readUInt32BE(0), 7, "the last stream that was taken");
      await server.untilIdle();
      const { observed } = server.harness;
      assert.deepEqual(
        [observed[0], observed.at(-1)],
        [`started ${paths.hold}`, `ended ${paths.hold} 1`],
      );
      assert.ok(!observed.includes(`started ${paths.echo}`));
    });
  });

  it("announces that it closes, and a round trip later names its last stream", async () => {
    await TestServer.run(async (server) => {
      const client = await server.open({ isPolite: false });
      client.send(call(1, paths.hold));
      await until("the call is held", () => server.held.size === 1);
      const closed = server.harness.rpc.close(60_000);
      const first = await client.expectType(FrameType.GOAWAY);
      assert.equal(first.payload.readUInt32BE(0), maxWindow);
      assert.equal(errorName(first.payload.readUInt32BE(4)), "NO_ERROR");
      client.send(call(3, paths.echo)); // This call was on its way when GOAWAY arrived.
      const probe = await client.expectType(FrameType.PING);
      client.send(ping(probe.payload, FrameFlag.ACK));
      assert.equal((await client.expectType(FrameType.GOAWAY)).payload.readUInt32BE(0), 3);
      assert.equal((await client.answer(3)).reset, "REFUSED_STREAM");
      server.releaseHeld();
      assert.equal((await client.answer(1)).grpcStatus, "0");
      await client.expectClose();
      await closed;
    });
  });

  it("closes without waiting for suspended clients whose streams have ended", async () => {
    await TestServer.run(
      async (server) => {
        const idle = await server.open();
        const watcher = await server.open({ settings: [[4, 0]] });
        watcher.open(paths.sink);
        await until("the stream is open", () => server.sinks.length === 1);
        for (const { socket } of [idle, watcher]) socket.pause();
        server.sinks[0]?.write([message]);
        server.sinks[0]?.fail({ code: StatusCode.UNAVAILABLE, message: "stopped" });
        const closed = server.harness.rpc.close(3_600_000);
        await server.untilDeserted();
        await closed;
        for (const client of [idle, watcher]) await client.destroy();
      },
      { keepaliveTimeoutMillis: 3_600_000 },
    );
  });

  it("refills the windows for padding and late data", async () => {
    await TestServer.run(async (server) => {
      const client = await server.open();
      const chat = client.open(paths.chat);
      for (let sent = 0; sent < 40_000; sent += 262) {
        client.send(data(chat, message, { padding: 255 }));
      }
      await client.expectType(FrameType.WINDOW_UPDATE, chat);
      await client.expectType(FrameType.WINDOW_UPDATE, 0); // That of the beginning.
      const empty = client.open(paths.chat);
      const padding = data(empty, Buffer.alloc(0), { padding: 255 });
      for (let sent = 0; sent < 131_072; sent += 256) client.send(padding);
      client.send(data(empty, message, last));
      assert.equal((await client.answer(empty)).grpcStatus, "0");
      const late = client.open(unknownPath);
      await client.answer(late);
      const frame = data(late, Buffer.alloc(16_384));
      for (let sent = 0; sent < 8_500_000; sent += 16_384) client.send(frame);
      await client.expectType(FrameType.WINDOW_UPDATE, 0);
      await client.destroy();
    });
  });

  it("sets up connections of a busy turn in a later one, unless they have closed", async (context) => {
    let nowMillis = performance.now();
    context.mock.method(performance, "now", () => nowMillis);
    const rpc = new Http2RpcServer({}, { onHandlerError: (_path, error) => assert.ifError(error) });
    const sockets = [silentSocket(), silentSocket(), silentSocket()] as const;
    rpc.accept(sockets[0]);
    nowMillis += 20; // Longer than a turn's budget.
    rpc.accept(sockets[1]);
    rpc.accept(sockets[2]);
    assert.equal(rpc.connectionCount, 1);
    sockets[2].destroy(new Error("gone before its turn"));
    await until("the second one is served", () => rpc.connectionCount === 2);
    await rpc.close(0);
    assert.equal(rpc.connectionCount, 0);
  });

  it("gives a slow client time to read its last response when closing", async ({ mock }) => {
    mock.timers.enable({ apis: ["setTimeout"] });
    const rpc = new Http2RpcServer({}, { onHandlerError: (_path, error) => assert.ifError(error) });
    const path = "/test.Slow/Echo";
    rpc.addMethod({ kind: "unary", path, handle: (request, each) => each.respond([request]) });
    const answered = Promise.withResolvers<() => void>();
    const socket = new Duplex({
      read: () => undefined,
      write: (bytes: Buffer, _encoding, done) => {
        if (bytes.includes("the answer")) answered.resolve(done);
        else done();
      },
    });
    rpc.accept(socket);
    socket.push(Buffer.concat([preface, settings(), call(1, path, "the answer")]));
    const read = await answered.promise;
    const closed = rpc.close(60_000);
    mock.timers.tick(10_000);
    assert.equal(socket.destroyed, false);
    read();
    socket.push(null);
    await closed;
  });
});

describe("Http2RpcServer: calls", () => {
  it("keeps the order of compressed messages among plain ones", async () => {
    await TestServer.run(async (server) => {
      const client = await server.open({ settings: [[4, maxWindow]] });
      client.send(windowUpdate(0, 1_000_000));
      const texts = Array.from({ length: 50 }, (_, index) => `${index} ${"x".repeat(index * 40)}`);
      const sent = texts.map((text, index) => {
        return index % 3 === 0 ? grpcMessage(text) : grpcMessage(gzipSync(text), 1);
      });
      const stream = client.open(paths.chat, { "grpc-encoding": "gzip" });
      client.send(dataFrames(stream, Buffer.concat(sent)));
      const { body } = await client.answer(stream);
      assert.deepEqual(body, Buffer.concat(texts.map((text) => grpcMessage(text))));
      await client.destroy();
    });
  });

  it("refuses to send 2 GiB or more in one message", async () => {
    await TestServer.run(async (server) => {
      const client = await server.open();
      const text = "trying to send message larger than max (4294967303 vs. 2147483647)";
      const chunk = new Uint8Array(2 ** 20);
      const chunks = [...Array.from({ length: 4_096 }, () => chunk), new Uint8Array(7)];
      client.send(call(1, paths.hold), headers(3, block(paths.sink)));
      await until("both calls are open", () => server.harness.openCalls === 2);
      for (const held of server.held) held.respond(chunks);
      server.held.clear();
      const unary = await client.answer(1);
      assert.deepEqual([unary.grpcStatus, unary.grpcMessage], ["8", `grpc: ${text}`]);
      const [sink] = server.sinks;
      sink?.write([Buffer.from("fits")]);
      sink?.write(chunks);
      assert.ok(sink?.isCancelled, "its handler is told");
      const streamed = await client.answer(3);
      assert.deepEqual([streamed.grpcStatus, streamed.grpcMessage], ["8", text]);
      await client.destroy();
    });
  });

  it("cuts a status message that would make clients refuse the headers", async () => {
    await TestServer.run(async (server) => {
      const client = await server.open();
      const { grpcStatus, grpcMessage: text = "" } = await client.call(
        paths.fail,
        "€".repeat(20_000),
      );
      assert.equal(grpcStatus, "10");
      assert.ok(text.length > 7_000 && text.length < 8_192, `${text.length} bytes`);
      assert.match(decodeURIComponent(text), /^€+$/);
      await client.destroy();
    });
  });

  it("limits the unsent data of each stream, and sends where the client opens a window", async () => {
    await TestServer.run(
      async (server) => {
        const client = await server.open({ settings: [[4, 0]] });
        client.send(windowUpdate(0, 100_000_000));
        const ids = [1, 3, 5, 7];
        client.send(...ids.map((id) => call(id, paths.flood, "100 10000")));
        await client.barrier();
        const { bytes } = server.flooded;
        assert.ok(bytes >= 4 * 50_000 && bytes <= 4 * 70_000, `${bytes} bytes wait`);
        client.send(windowUpdate(5, 2_000_000));
        const { grpcStatus, body } = await client.answer(5);
        assert.deepEqual([grpcStatus, body.length], ["0", 1_000_500]);
        await client.expectBytes(1_000_500);
        await client.destroy();
      },
      { writeBufferBytes: 50_000 },
    );
  });

  it("completes a partly sent message before it reports a time-out", async () => {
    await TestServer.run(async (server) => {
      const client = await server.open({ settings: [[4, 100]] });
      const head = headers(1, block(paths.flood, { "grpc-timeout": "30m" }));
      client.send(head, dataFrames(1, grpcMessage("400 1000")));
      await client.expectBytes(100);
      await server.untilIdle();
      client.send(windowUpdate(1, 1_000_000));
      const { grpcStatus, body } = await client.answer(1);
      assert.deepEqual([grpcStatus, body.length], ["4", 1_005]);
      await client.destroy();
    });
  });
});

/** More than any budget allows. */
const many = 2_000;

interface Flood {
  readonly name: string;
  /** Sent first. */
  readonly first?: Buffer;
  /** Sent repeatedly, each time for a new stream. */
  readonly piece: (stream: number) => Buffer;
}

const holdHead = (stream: number): Buffer => headers(stream, block(paths.hold));
const unfinished = headers(1, block(paths.hold), { endHeaders: false });
const chat = headers(1, block(paths.chat));
/** Calls that each end with a frame that resets their stream or violates its rules. */
const provoked = (...ends: ((stream: number) => Buffer)[]) => {
  return (stream: number): Buffer =>
    Buffer.concat([call(stream, paths.hold), ...ends.map((end) => end(stream))]);
};

/** Frames that cost the server work and the client nothing. */
const floods: readonly Flood[] = [
  { name: "calls reset at once (CVE-2023-44487)", piece: provoked((id) => rstStream(id, 8)) },
  {
    name: "WINDOW_UPDATE of 0 (CVE-2025-8671)",
    piece: provoked((id) => windowUpdate(id, 0)),
  },
  {
    name: "windows that overflow (CVE-2025-8671)",
    piece: provoked((id) => windowUpdate(id, maxWindow)),
  },
  {
    name: "DATA behind the end (CVE-2025-8671)",
    piece: provoked((id) => data(id, message)),
  },
  {
    name: "PRIORITY of a wrong length (CVE-2025-8671)",
    piece: provoked((id) => encodeFrame({ type: FrameType.PRIORITY, stream: id })),
  },
  { name: "malformed requests", piece: (id) => headers(id, encodeFields([["Upper", "case"]])) },
  {
    name: "empty CONTINUATION (CVE-2024-27316)",
    first: unfinished,
    piece: () => continuation(1, Buffer.alloc(0), false),
  },
  {
    name: "long CONTINUATION",
    first: unfinished,
    piece: () => continuation(1, Buffer.alloc(1_000), false),
  },
  { name: "SETTINGS (CVE-2019-9515)", piece: () => settings() },
  { name: "empty DATA (CVE-2019-9518)", first: chat, piece: () => data(1, Buffer.alloc(0)) },
  {
    name: "DATA of padding",
    first: chat,
    piece: () => data(1, Buffer.alloc(0), { padding: 1 }),
  },
  { name: "PRIORITY (CVE-2019-9513)", piece: (id) => priority(id, 0) },
  { name: "unknown frames", piece: () => encodeFrame({ type: 0xbe }) },
];

describe("Http2RpcServer: floods end with ENHANCE_YOUR_CALM", () => {
  for (const { name, first = Buffer.alloc(0), piece } of floods) {
    it(name, async () => {
      await TestServer.run(async (server) => {
        const client = await server.open();
        client.send(first, ...Array.from({ length: many }, (_, index) => piece(2 * index + 3)));
        await client.expectGoAway("ENHANCE_YOUR_CALM");
        const started = server.harness.observed.filter((each) => each.startsWith("started"));
        assert.ok(started.length < 1_200, `${started.length} calls were started`);
        await server.canary();
      });
    });
  }

  it("streams above the limit of concurrent ones", async () => {
    await TestServer.run(
      async (server) => {
        const client = await server.open();
        client.send(...Array.from({ length: many }, (_, index) => holdHead(2 * index + 1)));
        await client.expectGoAway("ENHANCE_YOUR_CALM");
      },
      { maxConcurrentStreams: 1 },
    );
  });

  it("calls reset early, even with a very short deadline", async ({ mock }) => {
    let nowMillis = 1_000;
    mock.method(performance, "now", () => nowMillis);
    await TestServer.run(async (server) => {
      const client = await server.open();
      const head = block(paths.hold, { "grpc-timeout": "20m" });
      const ids = Array.from({ length: 1_200 }, () => client.newStream());
      client.send(...ids.map((id) => headers(id, head)));
      await client.barrier();
      nowMillis += 15;
      client.send(...ids.map((id) => rstStream(id, 8)));
      await client.expectGoAway("ENHANCE_YOUR_CALM");
    });
  });

  it("calls reset when their heads are answered, for want of a window", async ({ mock }) => {
    mock.method(performance, "now", () => 1_000); // A call that is older may be reset.
    await TestServer.run(async (server) => {
      const client = await server.open({ settings: [[4, 0]] });
      const ids = Array.from({ length: 1_200 }, () => client.newStream());
      client.send(...ids.map((id) => call(id, paths.echo)));
      await client.expectType(FrameType.HEADERS, ids.at(-1));
      client.send(...ids.map((id) => rstStream(id, 8)));
      await client.expectGoAway("ENHANCE_YOUR_CALM");
    });
  });

  it("but clients that also complete calls may reset some", async () => {
    await TestServer.run(async (server) => {
      const client = await server.open();
      for (let round = 0; round < 24; round += 1) {
        for (let each = 0; each < 50; each += 1) {
          client.send(rstStream(client.open(paths.hold), 8));
          client.send(call(client.newStream(), paths.echo));
        }
        assert.equal((await client.call(paths.echo, "x")).grpcStatus, "0");
      }
      await client.destroy();
    });
  });

  it("but streams may be reset after a complete response, as after a single keep-alive", async () => {
    await TestServer.run(async (server) => {
      const client = await server.open();
      for (let round = 0; round < 24; round += 1) {
        const ids = Array.from({ length: 50 }, () => client.open(paths.chat));
        client.send(...ids.map((id) => data(id, message)));
        await client.expectType(FrameType.DATA, ids.at(-1));
        client.send(...ids.map((id) => rstStream(id, 8)));
      }
      assert.equal((await client.call(paths.echo, "x")).grpcStatus, "0");
      await client.destroy();
    });
  });
});

describe("Http2RpcServer: bodies that arrive after the responses of their calls", () => {
  /** Clients first send the headers of all calls, then the bodies as windows and sockets allow. */
  const sendBodiesLate = async (client: RawClient, path: string): Promise<void> => {
    const ids = Array.from({ length: 3_000 }, () => client.newStream());
    const head = block(path);
    client.send(...ids.map((id) => headers(id, head)));
    await client.barrier();
    client.send(...ids.map((id) => data(id, message, last)));
    await client.barrier();
  };

  it("are ignored, thousands of them", async () => {
    await TestServer.run(async (server) => {
      const client = await server.open();
      for (const path of [unknownPath, paths.early]) await sendBodiesLate(client, path);
      assert.equal((await client.call(paths.echo, "x")).grpcStatus, "0");
      await client.destroy();
    });
  });

  it("are ignored while the server closes, and open calls get their responses", async () => {
    await TestServer.run(async (server) => {
      const client = await server.open();
      const held = client.newStream();
      client.send(call(held, paths.hold));
      await until("the call is held", () => server.held.size === 1);
      const closed = server.harness.rpc.close(60_000);
      await sendBodiesLate(client, paths.echo);
      server.releaseHeld();
      assert.equal((await client.answer(held)).grpcStatus, "0");
      await client.destroy();
      await closed;
    });
  });
});

describe("Http2RpcServer: responses that wait for the client", () => {
  const tooMany = "too many answers of one connection wait to be sent";
  const large = Buffer.alloc(1_000_000);
  /** More than the 128 MiB that may wait. */
  const count = 150;
  const maxWaiting = 140;

  /** Opens calls, and responds to all of them once they are open. */
  const answerAll = async (server: TestServer, client: RawClient): Promise<readonly number[]> => {
    const ids = Array.from({ length: count }, () => client.newStream());
    client.send(...ids.map((id) => call(id, paths.hold)));
    await until("all calls are held", () => server.held.size === count);
    for (const held of server.held) held.respond([large]);
    server.held.clear();
    return ids;
  };

  it("are cut beyond 128 MiB, and streams that write more end", async () => {
    await TestServer.run(async (server) => {
      const client = await server.open({ settings: [[4, 0]] });
      const talk = client.open(paths.chat);
      client.send(data(talk, message));
      const ids = await answerAll(server, client);
      for (const id of ids.slice(maxWaiting)) {
        const { grpcStatus, grpcMessage: text, body } = await client.answer(id);
        assert.deepEqual([grpcStatus, text, body.length], ["8", tooMany, 0]);
      }
      const more = data(talk, grpcMessage(Buffer.alloc(15_000)));
      client.send(...Array.from({ length: 20 }, () => more));
      assert.equal((await client.answer(talk)).grpcMessage, tooMany);
      const [first = 0] = ids;
      client.send(windowUpdate(0, 1_000_005), windowUpdate(first, 1_000_005));
      const { grpcStatus, body } = await client.answer(first);
      assert.deepEqual([grpcStatus, body.length], ["0", 1_000_005], "what waited is whole");
      await client.destroy();
    });
  });

  it("are reset beyond 128 MiB if partly sent", async () => {
    await TestServer.run(async (server) => {
      const client = await server.open({ settings: [[4, maxWindow]] });
      client.send(windowUpdate(0, count * 16_384 - 65_535));
      const ids = await answerAll(server, client);
      for (const id of ids.slice(maxWaiting)) {
        const { reset, body } = await client.answer(id);
        assert.deepEqual([reset, body.length], ["ENHANCE_YOUR_CALM", 16_384]);
      }
      await client.destroy();
    });
  });

  /**
   * Opens calls whose handlers wait for their turn.
   * @returns Their ids, and how many have responded.
   */
  const answerInTurns = async (server: TestServer, client: RawClient) => {
    const ids = Array.from({ length: 2 * count }, () => client.newStream());
    client.send(...ids.map((id) => call(id, paths.hold)));
    await until("all calls are held", () => server.held.size === ids.length);
    const composed = { count: 0 };
    const answer = (held: UnaryCall): void => {
      if (held.isCancelled || held.waitForTurn?.(() => answer(held)) === true) return;
      composed.count += 1;
      held.respond([large]);
    };
    for (const held of server.held) answer(held);
    server.held.clear();
    return { ids, composed };
  };

  it("take turns, 1 MiB at a time, if their handlers ask for that", async () => {
    await TestServer.run(
      async (server) => {
        const client = await server.open({ settings: [[4, maxWindow]] });
        const { ids, composed } = await answerInTurns(server, client);
        await client.barrier();
        assert.equal(composed.count, 2);
        const echo = client.newStream();
        client.send(call(echo, paths.echo), windowUpdate(0, maxWindow - 65_535));
        for (const id of [echo, ...ids]) assert.equal((await client.answer(id)).grpcStatus, "0");
        await client.destroy();
      },
      { keepaliveTimeoutMillis: 600_000 },
    );
  });

  it("get no turn if the client reads nothing", async () => {
    await TestServer.run(
      async (server) => {
        const client = await server.open({ settings: [[4, 0]] });
        const { ids, composed } = await answerInTurns(server, client);
        for (const id of ids.slice(2)) assert.equal((await client.answer(id)).grpcMessage, tooMany);
        assert.equal(composed.count, 2);
        await client.destroy();
      },
      { keepaliveTimeoutMillis: 100 },
    );
  });

  it("make the server stop reading from clients that do not read", async () => {
    await TestServer.run(async (server) => {
      const client = await server.open({ settings: [[4, maxWindow]] });
      client.send(windowUpdate(0, maxWindow - 65_535));
      await client.barrier();
      client.socket.pause();
      const body = Buffer.alloc(10_000);
      const sent = 3_000;
      for (let index = 0; index < sent; index += 1) {
        client.send(call(client.newStream(), paths.echo, body));
      }
      const answered = (): number => server.harness.observed.length / 4;
      await untilQuiet(answered);
      assert.ok(answered() < sent - 500, `${answered()} calls were answered`);
      await server.canary();
      client.socket.resume();
      assert.equal((await client.answer(2 * sent - 1)).grpcStatus, "0");
      await client.destroy();
    });
  });
});

describe("Http2RpcServer: clients that are slow on purpose", () => {
  const options = { answerTimeoutMillis: 100 };

  it("may not leave a header block incomplete, however steadily it grows", async ({ mock }) => {
    await TestServer.run(async (server) => {
      const client = await server.open();
      await client.barrier();
      mock.timers.enable({ apis: ["setTimeout"] });
      const head = block(paths.hold);
      client.send(headers(1, head.subarray(0, 9), { endHeaders: false }));
      for (let at = 9; !client.isClosed; at += 1) {
        if (at < head.length) client.send(continuation(1, head.subarray(at, at + 1), false));
        await new Promise((resolve) => setImmediate(resolve));
        mock.timers.tick(2);
      }
      mock.timers.reset();
      await client.expectGoAway("ENHANCE_YOUR_CALM");
    }, options);
  });

  it("must acknowledge SETTINGS and send their own, but may take their time for a body", async (context) => {
    const { timers } = context.mock;
    timers.enable({ apis: ["setTimeout"] });
    await TestServer.run(async (server) => {
      const patient = await server.open();
      patient.send(headers(1, block(paths.echo)), data(1, message.subarray(0, 2)));
      await patient.barrier();
      const mute = await server.open({ isPolite: false });
      const silent = new RawClient(server.port, { isPolite: false });
      silent.send(preface);
      await silent.expectType(FrameType.SETTINGS);
      timers.tick(100);
      for (const client of [mute, silent]) await client.expectGoAway("SETTINGS_TIMEOUT");
      patient.send(data(1, message.subarray(2), last));
      assert.equal((await patient.answer(1)).grpcStatus, "0");
      await patient.destroy();
      timers.reset();
    }, options);
  });
});

function silentSocket(): Duplex {
  return new Duplex({
    read: () => undefined,
    write: (_bytes, _encoding, done) => done(),
  });
}

/** Waits until a number has not changed for many turns of the event loop. */
async function untilQuiet(read: () => number): Promise<void> {
  let before = read();
  for (let idle = 0; idle < 300; idle += 1) {
    await new Promise((resolve) => setImmediate(resolve));
    if (read() === before) continue;
    before = read();
    idle = 0;
  }
}
