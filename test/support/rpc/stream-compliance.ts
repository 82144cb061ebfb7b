import assert from "node:assert/strict";
import { once } from "node:events";
import { describe, it } from "node:test";
import { gzipSync } from "node:zlib";
import type { BidiStream, RpcMethod, RpcStream } from "../../../packages/grpc/src/rpc-server.ts";
import { StatusCode } from "../../../packages/grpc/src/status-code.ts";
import type { Run } from "./harness.ts";
import { connectRaw, frame, openRaw, rawOutcome } from "./raw-call.ts";
import { readAll } from "./rpc-client.ts";

const path = "/test.Stream/Call";
const bytes = (text: string): Buffer => Buffer.from(text);

function bidi(handle: (stream: BidiStream) => void): RpcMethod {
  return { kind: "bidi-stream", path, handle };
}

function serverStream(handle: (request: Uint8Array, stream: RpcStream) => void): RpcMethod {
  return { kind: "server-stream", path, handle };
}

const echo = bidi((stream) => {
  stream.onMessage((message) => stream.write([message]));
  stream.onHalfClose(() => stream.end());
});

/** Requirements on how an RPC server handles streaming calls. */
export function describeStreamingCalls(run: Run): void {
  describeMessages(run);
  describeBackPressure(run);
  describeStreamEnds(run);
}

function describeMessages(run: Run): void {
  describe("streamed messages", () => {
    it("arrive in order, then the end", async () => {
      const count = serverStream((request, stream) => {
        for (let index = 0; index < Number(request.toString()); index += 1) {
          stream.write([bytes("n"), bytes(String(index))]);
        }
        stream.end();
      });
      await run([count], async (harness) => {
        const { code, messages } = await readAll(harness.client().serverStream(path, bytes("500")));
        assert.equal(code, 0);
        assert.deepEqual(
          messages.map(String),
          Array.from({ length: 500 }, (_, index) => `n${index}`),
        );
      });
    });

    it("arrive one by one where several were written as one framed piece", async () => {
      const parts = [frame(bytes("one")), frame(bytes("")), frame(Buffer.alloc(40_000, "3"))];
      const pieces = Buffer.concat(parts);
      const framed = serverStream((_request, stream) => {
        stream.write([bytes("before")]);
        for (let index = 0; index < 3; index += 1) stream.writeFramed(pieces, parts.length);
        stream.write([bytes("behind")]);
        stream.end();
      });
      await run([framed], async (harness) => {
        const { code, messages } = await readAll(harness.client().serverStream(path, bytes("")));
        assert.equal(code, 0);
        const piece = ["one", "", "3".repeat(40_000)];
        assert.deepEqual(messages.map(String), [
          "before",
          ...[...piece, ...piece, ...piece],
          "behind",
        ]);
      });
    });

    it("arrive before the error that ends the stream", async () => {
      const failing = serverStream((_request, stream) => {
        stream.write([bytes("one")]);
        stream.fail({ code: StatusCode.OUT_OF_RANGE, message: "compacted" });
        stream.write([bytes("ignored")]);
      });
      await run([failing], async (harness) => {
        const outcome = await readAll(harness.client().serverStream(path, bytes("")));
        assert.deepEqual(outcome, { code: 11, details: "compacted", messages: [bytes("one")] });
      });
    });

    it("go both ways at once", async () => {
      await run([echo], async (harness) => {
        const stream = harness.client().bidiStream(path);
        for (const text of ["a", "b", "c"]) {
          stream.write(bytes(text));
          const [answer] = await once(stream, "data");
          assert.equal(String(answer), text);
        }
        stream.end();
        assert.equal((await readAll(stream)).code, 0);
      });
    });

    it("go on after the caller's half close", async () => {
      const after = bidi((stream) => {
        stream.onHalfClose(() => {
          setImmediate(() => {
            stream.write([bytes("after")]);
            stream.end();
          });
        });
      });
      await run([after], async (harness) => {
        const stream = harness.client().bidiStream(path);
        stream.end();
        assert.deepEqual((await readAll(stream)).messages, [bytes("after")]);
      });
    });

    it("that are many and tiny in one frame arrive one by one, also after a pause", async () => {
      const opened = Promise.withResolvers<BidiStream>();
      let received = 0;
      const counting = bidi((stream) => {
        stream.pause();
        stream.onMessage(() => (received += 1));
        stream.onHalfClose(() => stream.end());
        opened.resolve(stream);
      });
      await run([counting], async (harness) => {
        const session = await connectRaw(harness.port);
        const stream = openRaw(session, path);
        stream.end(Buffer.concat(Array.from({ length: 2_000 }, () => frame(Buffer.alloc(0)))));
        const serverSide = await opened.promise;
        if (!stream.writableFinished) await once(stream, "finish");
        assert.equal(received, 0);
        serverSide.resume();
        assert.equal((await rawOutcome(stream)).grpcStatus, "0");
        assert.equal(received, 2_000);
        session.destroy();
      });
    });
  });
}

function describeBackPressure(run: Run): void {
  describe("back-pressure", () => {
    it("of a slow reader stops the writer, shows the backlog and lets it continue", async () => {
      const message = Buffer.alloc(16_384);
      const stopped = Promise.withResolvers<number>();
      const drained = Promise.withResolvers<number>();
      let written = 0;
      const flood = serverStream((_request, stream) => {
        let drains = 0;
        const fill = (): void => {
          while (written < 400) {
            written += 1;
            if (!stream.write([message])) {
              stopped.resolve(stream.bufferedBytes);
              return;
            }
          }
          if (drains > 0) drained.resolve(stream.bufferedBytes);
          stream.end();
        };
        stream.onDrain(() => {
          drains += 1;
          fill();
        });
        fill();
      });
      await run(
        [flood],
        async (harness) => {
          const session = await connectRaw(harness.port);
          const stream = openRaw(session, path);
          stream.pause();
          stream.end(frame(bytes("")));
          assert.ok((await stopped.promise) >= 200_000);
          const atStop = written;
          // The round trip of another call gives the writer time to make a mistake.
          await rawOutcome(openRaw(session, "/no.Such/Call").end());
          await rawOutcome(openRaw(session, "/no.Such/Call").end());
          assert.ok(written - atStop <= 8, `${written - atStop} messages more than the stop`);
          stream.resume();
          const { body, grpcStatus } = await rawOutcome(stream);
          assert.equal(grpcStatus, "0");
          assert.equal(body.length, 400 * (message.length + 5));
          await drained.promise;
          session.destroy();
        },
        { writeBufferBytes: 200_000 },
      );
    });

    it("of the handler holds messages and half close back until it resumes", async () => {
      const opened = Promise.withResolvers<BidiStream>();
      const seen: string[] = [];
      const slow = bidi((stream) => {
        stream.onMessage((message) => {
          seen.push(message.toString());
          stream.pause();
        });
        stream.onHalfClose(() => {
          seen.push("half-close");
          stream.end();
        });
        opened.resolve(stream);
      });
      await run([slow], async (harness) => {
        const client = harness.client();
        const stream = client.bidiStream(path);
        const ended = readAll(stream);
        for (const text of ["a", "b", "c"]) stream.write(bytes(text));
        stream.end();
        const serverSide = await opened.promise;
        for (const expected of [["a"], ["a", "b"], ["a", "b", "c"]]) {
          await client.unary("/no.Such/Call", bytes("")).outcome;
          assert.deepEqual(seen, expected);
          serverSide.resume();
        }
        assert.equal((await ended).code, 0);
        assert.deepEqual(seen, ["a", "b", "c", "half-close"]);
      });
    });

    it("that ends within the listener that began it, or soon, loses nothing", async () => {
      const opened = Promise.withResolvers<BidiStream>();
      const seen: string[] = [];
      const nervous = bidi((stream) => {
        stream.pause();
        stream.onMessage((message) => {
          seen.push(message.toString());
          stream.pause();
          if (seen.length === 2) setImmediate(() => stream.resume());
          else stream.resume();
        });
        stream.onHalfClose(() => {
          seen.push("half-close");
          stream.end();
        });
        opened.resolve(stream);
      });
      await run([nervous], async (harness) => {
        const session = await connectRaw(harness.port);
        const stream = openRaw(session, path, { "grpc-encoding": "gzip" });
        const zipped = ["b", "c"].map((text) => frame(gzipSync(text), true));
        stream.end(Buffer.concat([frame(bytes("a")), ...zipped, frame(bytes("d"))]));
        const serverSide = await opened.promise;
        // After another round trip, all data has arrived and is waiting.
        await rawOutcome(openRaw(session, "/no.Such/Call").end());
        assert.deepEqual(seen, []);
        serverSide.resume();
        assert.equal((await rawOutcome(stream)).grpcStatus, "0");
        assert.deepEqual(seen, ["a", "b", "c", "d", "half-close"]);
        session.destroy();
      });
    });
  });
}

function describeStreamEnds(run: Run): void {
  describe("the end of a stream", () => {
    const hanging = () => {
      const opened = Promise.withResolvers<BidiStream>();
      const cancelled = Promise.withResolvers<void>();
      const method = bidi((stream) => {
        stream.onCancel(() => cancelled.resolve());
        stream.write([bytes("hello")]);
        opened.resolve(stream);
      });
      return { method, opened: opened.promise, cancelled: cancelled.promise };
    };

    it("by the caller's cancel reaches the handler, whose writes go nowhere then", async () => {
      const { method, opened, cancelled } = hanging();
      await run([method], async (harness) => {
        const stream = harness.client().bidiStream(path);
        const ended = readAll(stream);
        await once(stream, "data");
        stream.cancel();
        await cancelled;
        const serverSide = await opened;
        assert.equal(serverSide.isCancelled, true);
        assert.equal(serverSide.write([bytes("late")]), true);
        assert.equal(serverSide.bufferedBytes, 0);
        assert.equal((await ended).code, StatusCode.CANCELLED);
      });
    });

    it("by a handler or a listener that throws is INTERNAL", async () => {
      const error = new Error("broken");
      let isAtOnce = true;
      const broken = bidi((stream) => {
        if (isAtOnce) throw error;
        stream.onMessage(() => {
          throw error;
        });
      });
      await run([broken], async (harness) => {
        for (isAtOnce of [true, false]) {
          const stream = harness.client().bidiStream(path);
          stream.write(bytes(""));
          assert.equal((await readAll(stream)).code, StatusCode.INTERNAL);
          assert.deepEqual(harness.handlerErrors.splice(0), [{ path, error }]);
        }
      });
    });

    it("by a message over the limit is reported to both sides", async () => {
      const { method, cancelled } = hanging();
      await run(
        [method],
        async (harness) => {
          const stream = harness.client().bidiStream(path);
          stream.write(Buffer.alloc(101));
          const { code, details } = await readAll(stream);
          assert.equal(code, StatusCode.RESOURCE_EXHAUSTED);
          assert.equal(details, "grpc: received message larger than max (101 vs. 100)");
          await cancelled;
        },
        { maxRequestBytes: 100 },
      );
    });

    it("is counted once, with all messages", async () => {
      await run([echo], async (harness) => {
        const stream = harness.client().bidiStream(path);
        stream.write(bytes("abc"));
        stream.end();
        await readAll(stream);
        assert.deepEqual(harness.observed, [
          `started ${path}`,
          `received ${path} 3`,
          `sent ${path} 3`,
          `ended ${path} 0`,
        ]);
      });
    });
  });

  describe("close", () => {
    it("lets calls under way finish and takes no new ones", async () => {
      const begun = Promise.withResolvers<() => void>();
      const held: RpcMethod = {
        kind: "unary",
        path,
        handle: (request, call) => begun.resolve(() => call.respond([request])),
      };
      await run([held], async (harness) => {
        const client = harness.client();
        const first = client.unary(path, bytes("a")).outcome;
        const answer = await begun.promise;
        const closed = harness.rpc.close(60_000);
        const second = await client.unary(path, bytes("b"), { timeoutMillis: 60_000 }).outcome;
        assert.equal(second.code, StatusCode.UNAVAILABLE);
        answer();
        assert.deepEqual((await first).messages, [bytes("a")]);
        await closed;
      });
    });

    it("ends remaining calls at the deadline with UNAVAILABLE, so that clients go elsewhere", async () => {
      const opened = Promise.withResolvers<BidiStream>();
      const cancelled = Promise.withResolvers<void>();
      const method = bidi((stream) => {
        stream.onCancel(() => cancelled.resolve());
        opened.resolve(stream);
      });
      await run([method], async (harness) => {
        const ended = readAll(harness.client().bidiStream(path));
        await opened.promise;
        await harness.rpc.close(10);
        const { code, details } = await ended;
        assert.deepEqual({ code, details }, { code: 14, details: "server is shutting down" });
        await cancelled.promise;
        assert.deepEqual(harness.observed, [`started ${path}`, `ended ${path} 14`]);
      });
    });

    it("finishes at once without calls, and may be repeated", async () => {
      await run([echo], async (harness) => {
        const stream = harness.client().bidiStream(path);
        stream.end();
        await readAll(stream);
        await Promise.all([harness.rpc.close(60_000), harness.rpc.close(60_000)]);
      });
    });
  });
}
