import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { gzipSync } from "node:zlib";
import type { RpcMethod, UnaryCall, UnaryHandler } from "../../../packages/grpc/src/rpc-server.ts";
import { StatusCode } from "../../../packages/grpc/src/status-code.ts";
import type { Run } from "./harness.ts";
import { connectRaw, frame, openRaw, rawOutcome } from "./raw-call.ts";

const path = "/test.Unary/Call";
const bytes = (text: string): Buffer => Buffer.from(text);

function unary(handle: UnaryHandler): RpcMethod {
  return { kind: "unary", path, handle };
}

const echo = unary((request, call) => call.respond([request]));

/** Requirements on how an RPC server handles unary calls. */
export function describeUnaryCalls(run: Run): void {
  describeAnswers(run);
  describeCancel(run);
  describeRequests(run);
}

function describeAnswers(run: Run): void {
  describe("unary responses", () => {
    it("come back byte for byte, in one message whatever the number of chunks", async () => {
      const join = unary((request, call) => {
        call.respond(request.length === 0 ? [] : [bytes("<"), request, bytes(">")]);
      });
      await run([join], async (harness) => {
        const client = harness.client();
        for (const text of ["", "a", "x".repeat(100_000)]) {
          const { code, messages } = await client.unary(path, bytes(text)).outcome;
          const expected = text === "" ? text : `<${text}>`;
          assert.deepEqual({ code, messages }, { code: 0, messages: [bytes(expected)] });
        }
      });
    });

    it("reach many concurrent calls, each its own, in any order", async () => {
      const waiting: (() => void)[] = [];
      const late = unary((request, call) => {
        waiting.push(() => call.respond([request]));
        if (waiting.length === 300) for (const answer of waiting.reverse()) setImmediate(answer);
      });
      await run([late], async (harness) => {
        const clients = [harness.client(), harness.client(), harness.client()];
        const calls = Array.from({ length: 100 }, (_, index) => {
          return clients.map(async (client, which) => {
            const text = `call ${index} of ${which}`;
            const { messages } = await client.unary(path, bytes(text)).outcome;
            assert.deepEqual(messages, [bytes(text)]);
          });
        });
        await Promise.all(calls.flat());
      });
    });

    it("are the first one given: later ones are ignored", async () => {
      const twice = unary((request, call) => {
        call.respond([request]);
        call.respond([bytes("again")]);
        call.fail({ code: StatusCode.INTERNAL, message: "again" });
      });
      await run([twice], async (harness) => {
        const { code, messages } = await harness.client().unary(path, bytes("a")).outcome;
        assert.deepEqual({ code, messages }, { code: 0, messages: [bytes("a")] });
        assert.deepEqual(harness.handlerErrors, []);
      });
    });

    it("may be errors, with code and text byte for byte", async () => {
      const fail = unary((request, call) => {
        const message = Buffer.from(request).toString();
        call.fail({ code: StatusCode.FAILED_PRECONDITION, message });
      });
      await run([fail], async (harness) => {
        const client = harness.client();
        for (const text of [
          'etcdserver: "100%" größer\n→ 日本',
          "Cannot read: ",
          " two  spaces ",
        ]) {
          const { code, details } = await client.unary(path, bytes(text)).outcome;
          assert.deepEqual({ code, details }, { code: 9, details: text });
        }
      });
    });

    it("are INTERNAL if the handler throws, and only the owner gets the error", async () => {
      const error = new Error("secret detail");
      const other: RpcMethod = { ...echo, path: "/test.Unary/Other" };
      const broken = unary(() => {
        throw error;
      });
      await run([broken, other], async (harness) => {
        const client = harness.client();
        const { code, details } = await client.unary(path, bytes("")).outcome;
        assert.deepEqual({ code, details }, { code: 13, details: "internal error" });
        assert.deepEqual(harness.handlerErrors, [{ path, error }]);
        assert.equal((await client.unary(other.path, bytes("a")).outcome).code, 0);
      });
    });
  });
}

function describeCancel(run: Run): void {
  describe("abandoned unary calls", () => {
    const hanging = () => {
      const begun = Promise.withResolvers<UnaryCall>();
      const cancelled = Promise.withResolvers<void>();
      const method = unary((_request, call) => {
        call.onCancel(() => cancelled.resolve());
        begun.resolve(call);
      });
      return { method, begun: begun.promise, cancelled: cancelled.promise };
    };

    it("notify the handler of the cancellation, and ignore a late response", async () => {
      const { method, begun, cancelled } = hanging();
      await run([method], async (harness) => {
        const call = harness.client().unary(path, bytes("ab"));
        const serverSide = await begun;
        assert.equal(serverSide.isCancelled, false);
        call.cancel();
        await cancelled;
        assert.equal(serverSide.isCancelled, true);
        // Listeners set later run as well.
        await new Promise<void>((resolve) => serverSide.onCancel(resolve));
        serverSide.respond([bytes("late")]);
        assert.equal((await call.outcome).code, StatusCode.CANCELLED);
        assert.deepEqual(harness.observed, [
          `started ${path}`,
          `received ${path} 2`,
          `ended ${path} 1`,
        ]);
      });
    });

    it("notify the handler of a lost connection", async () => {
      const { method, begun, cancelled } = hanging();
      await run([method], async (harness) => {
        const session = await connectRaw(harness.port);
        openRaw(session, path).end(frame(bytes("")));
        await begun;
        session.destroy();
        await cancelled;
      });
    });

    it("end by themselves at the deadline", async () => {
      const { method, cancelled } = hanging();
      await run([method], async (harness) => {
        const session = await connectRaw(harness.port);
        const stream = openRaw(session, path, { "grpc-timeout": "50m" });
        stream.end(frame(bytes("")));
        const { grpcStatus, grpcMessage } = await rawOutcome(stream);
        assert.equal(grpcStatus, String(StatusCode.DEADLINE_EXCEEDED));
        assert.equal(grpcMessage, "context deadline exceeded");
        await cancelled;
        session.destroy();
      });
    });

    it("may have a deadline months away, or none", async () => {
      const left: (number | undefined)[] = [];
      const method = unary((request, call) => {
        left.push(call.remainingMillis());
        call.respond([request]);
      });
      await run([method], async (harness) => {
        const session = await connectRaw(harness.port);
        for (const timeout of ["1000H", "99999999H", undefined]) {
          const stream = openRaw(session, path, { "grpc-timeout": timeout });
          stream.end(frame(bytes("")));
          assert.equal((await rawOutcome(stream)).grpcStatus, "0");
        }
        assert.deepEqual(
          left.map((each) => each !== undefined && Math.round(each / 60_000)),
          [60_000, 5_999_999_940, false],
        );
        session.destroy();
      });
    });
  });
}

/** A request that no library would send, with the HTTP and gRPC status of its response. */
type OddRequest = readonly [
  what: string,
  headers: Readonly<Record<string, string>>,
  body: Buffer,
  httpStatus: number,
  grpcStatus: StatusCode | undefined,
];

const whole = frame(bytes("abc"));
const gzip = { "grpc-encoding": "gzip" };
const oddRequests: readonly OddRequest[] = [
  ["no message", {}, bytes(""), 200, StatusCode.INTERNAL],
  ["two messages", {}, Buffer.concat([whole, whole]), 200, StatusCode.INTERNAL],
  ["half a message", {}, whole.subarray(0, 6), 200, StatusCode.INTERNAL],
  ["gzip", gzip, frame(gzipSync(Buffer.alloc(900)), true), 200, StatusCode.OK],
  ["gzip of too much", gzip, frame(gzipSync(Buffer.alloc(1e5)), true), 200, 8],
  ["broken gzip", gzip, frame(bytes("no gzip"), true), 200, StatusCode.INTERNAL],
  ["an unknown encoding", { "grpc-encoding": "br" }, frame(whole, true), 200, 12],
  ["a suffix", { "content-type": "application/grpc+proto" }, whole, 200, StatusCode.OK],
  ["another content type", { "content-type": "text/html" }, whole, 415, undefined],
  ["another verb", { ":method": "PUT" }, whole, 405, undefined],
  ["a time-out that is none", { "grpc-timeout": "soon" }, whole, 400, undefined],
];

function describeRequests(run: Run): void {
  describe("unary requests", () => {
    it("of the largest size pass, one byte more is refused in grpc-go's words", async () => {
      await run(
        [echo],
        async (harness) => {
          const client = harness.client();
          const most = Buffer.alloc(4_000_000, "abc");
          assert.ok((await client.unary(path, most).outcome).messages[0]?.equals(most));
          const { code, details } = await client.unary(path, Buffer.alloc(4_000_001)).outcome;
          assert.equal(code, StatusCode.RESOURCE_EXHAUSTED);
          assert.equal(details, "grpc: received message larger than max (4000001 vs. 4000000)");
        },
        { maxRequestBytes: 4_000_000 },
      );
    });

    it("are judged on the length prefix, before the bytes have come", async () => {
      await run([echo], async (harness) => {
        const session = await connectRaw(harness.port);
        const stream = openRaw(session, path);
        stream.write(Buffer.from([0, 0xff, 0xff, 0xff, 0xff]));
        const { grpcStatus } = await rawOutcome(stream);
        assert.equal(grpcStatus, String(StatusCode.RESOURCE_EXHAUSTED));
        session.destroy();
      });
    });

    it("that are invalid get an HTTP or gRPC status, and the next one is served", async () => {
      await run(
        [echo],
        async (harness) => {
          const session = await connectRaw(harness.port);
          for (const [what, headers, body, httpStatus, grpcStatus] of oddRequests) {
            const stream = openRaw(session, path, headers);
            stream.end(body);
            const outcome = await rawOutcome(stream);
            assert.equal(outcome.httpStatus, httpStatus, what);
            if (grpcStatus !== undefined) assert.equal(outcome.grpcStatus, `${grpcStatus}`, what);
          }
          session.destroy();
        },
        { maxRequestBytes: 1_000 },
      );
    });

    it("to unknown services and methods fail with grpc-go's texts", async () => {
      await run([echo], async (harness) => {
        const client = harness.client();
        const method = await client.unary("/test.Unary/No", bytes("")).outcome;
        assert.deepEqual(
          [method.code, method.details],
          [StatusCode.UNIMPLEMENTED, "unknown method No for service test.Unary"],
        );
        const service = await client.unary("/no.Such/Call", bytes("")).outcome;
        assert.equal(service.details, "unknown service no.Such");
        assert.deepEqual(harness.observed, []);
      });
    });

    it("bring headers, found by lower-case name, and the address of the caller", async () => {
      const seen: (string | undefined)[] = [];
      const method = unary((request, call) => {
        for (const name of ["token", "twice", "data-bin", "absent"]) seen.push(call.header(name));
        seen.push(call.peer.replace(/\d+$/, "PORT"));
        call.respond([request]);
      });
      await run([method], async (harness) => {
        const session = await connectRaw(harness.port);
        const stream = openRaw(session, path, {
          token: "a.1, b",
          twice: ["first", "second"],
          "data-bin": Buffer.from("\0\xff", "latin1").toString("base64"),
        });
        stream.end(frame(bytes("")));
        await rawOutcome(stream);
        assert.deepEqual(seen, ["a.1, b", "first", "\0\xff", undefined, "127.0.0.1:PORT"]);
        session.destroy();
      });
    });
  });
}
