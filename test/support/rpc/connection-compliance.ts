import assert from "node:assert/strict";
import { once } from "node:events";
import { constants } from "node:http2";
import { describe, it } from "node:test";
import type { RpcMethod } from "../../../packages/grpc/src/rpc-server.ts";
import type { Run } from "./harness.ts";
import { connectRaw, frame, openRaw, rawOutcome } from "./raw-call.ts";

const path = "/test.Connection/Echo";

const echo: RpcMethod = {
  kind: "unary",
  path,
  handle: (message, call) => call.respond([message]),
};

/** Requirements on how an RPC server handles connections. */
export function describeConnections(run: Run): void {
  describe("connections", () => {
    it("announce the limit of concurrent calls, and end after too many pings, as in grpc-go", async () => {
      await run(
        [echo],
        async (harness) => {
          const session = await connectRaw(harness.port);
          assert.equal(session.remoteSettings.maxConcurrentStreams, 7);
          const goaway = once(session, "goaway");
          for (let ping = 0; ping < 5; ping += 1) session.ping(() => undefined);
          const [code, , data] = await goaway;
          assert.equal(code, constants.NGHTTP2_ENHANCE_YOUR_CALM);
          assert.equal(String(data), "too_many_pings");
        },
        { maxConcurrentStreams: 7, minPingIntervalMillis: 5_000 },
      );
    });

    it("may ping more often if they call in between", async () => {
      await run(
        [echo],
        async (harness) => {
          const session = await connectRaw(harness.port);
          for (let ping = 0; ping < 8; ping += 1) {
            const stream = openRaw(session, path);
            stream.end(frame(Buffer.from("a")));
            assert.equal((await rawOutcome(stream)).grpcStatus, "0");
            await new Promise((resolve) => session.ping(resolve));
          }
          session.destroy();
        },
        { minPingIntervalMillis: 5_000 },
      );
    });

    it("are closed if their client does not respond to pings", async () => {
      await run(
        [echo],
        async (harness) => {
          const socket = harness.socket();
          socket.write("PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n");
          socket.write(Buffer.from([0, 0, 0, 4, 0, 0, 0, 0, 0])); // SETTINGS
          socket.resume();
          await once(socket, "close");
        },
        { keepaliveTimeMillis: 30, keepaliveTimeoutMillis: 30 },
      );
    });

    it("outlive a header list above the limit", async () => {
      await run([echo], async (harness) => {
        const session = await connectRaw(harness.port);
        for (const big of ["h".repeat(20_000), undefined]) {
          const stream = openRaw(session, path, { big });
          stream.end(frame(Buffer.from("a")));
          assert.equal((await rawOutcome(stream)).grpcStatus === "0", big === undefined);
        }
        session.destroy();
      });
    });
  });
}
