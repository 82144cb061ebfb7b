import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { test } from "node:test";
import { credentials } from "@grpc/grpc-js";
import { services } from "@quorate/api";
import { type BidiStream, Http2RpcServer, PortServer } from "@quorate/grpc";
import { RpcClient } from "../../../test/support/rpc/index.ts";
import { noteHandshakeDelay } from "../src/handshake-delay.ts";

const pem = (name: string) =>
  readFileSync(`${import.meta.dirname}/../../grpc/test/testdata/${name}.pem`);

test("the wait for a handshake is a delay only if its connection renews leases, and only once", async (t) => {
  const rpc = new Http2RpcServer({}, { onHandlerError: (_path, error) => assert.ifError(error) });
  const tls = { cert: pem("server"), key: pem("server-key") };
  const port = new PortServer(
    { address: { kind: "tcp", host: "127.0.0.1", port: 0 }, tls },
    { rpc },
  );
  const watch = services.watch.watch.path;
  const renew = services.lease.leaseKeepAlive.path;
  let delays = 0;
  for (const path of [watch, renew]) {
    const method = {
      kind: "bidi-stream",
      path,
      handle: (stream: BidiStream) => stream.end(),
    } as const;
    rpc.addMethod(noteHandshakeDelay(method, [port], (millis) => (delays += Number(millis > 0))));
  }
  const address = await port.listen();
  assert.ok(address.kind === "tcp");
  const client = new RpcClient(`localhost:${address.port}`, {}, credentials.createSsl(pem("ca")));
  t.after(() => client.close());
  t.after(() => Promise.all([rpc.close(0), port.close()]));
  const counts = [];
  for (const path of [watch, renew, renew]) {
    await client.unary(path, Buffer.alloc(0)).outcome;
    counts.push(delays);
  }
  assert.deepEqual(counts, [0, 1, 1]);
});
