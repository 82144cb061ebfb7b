import assert from "node:assert/strict";
import { once } from "node:events";
import { mkdtempSync, rmSync } from "node:fs";
import { createSecureServer, type ServerHttp2Stream } from "node:http2";
import { type AddressInfo, createServer, type Socket } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";
import type { TLSSocket } from "node:tls";
import { connect, connectToStore } from "@quorate/client";
import { issue, save } from "../../../test/support/certificates.ts";
import { until } from "../../../test/support/deadline.ts";

test("connectToStore presents a replaced certificate once its key is there too", async (context) => {
  const folder = mkdtempSync(join(tmpdir(), "quorate certificates "));
  context.after(() => rmSync(folder, { recursive: true }));
  const ca = issue("ca", { isCa: true });
  const { cert, key } = issue("server", { issuer: ca, hosts: ["127.0.0.1"] });
  const names: unknown[] = [];
  const server = createSecureServer({ cert, key, ca: ca.cert, requestCert: true });
  // Each call is refused and ends its connection. A call that timed out would get a new channel.
  server.on("stream", (stream: ServerHttp2Stream) => {
    const { session } = stream;
    names.push((session?.socket as TLSSocket | undefined)?.getPeerCertificate().subject.CN);
    session?.close();
    stream.on("error", () => undefined).resume();
    stream.respond({ "content-type": "application/grpc", "grpc-status": "3" }, { endStream: true });
  });
  await once(server.listen(0, "127.0.0.1"), "listening");
  context.after(() => server.close());
  const old = issue("old", { issuer: ca });
  const renewed = issue("renewed", { issuer: ca });
  await using client = connectToStore({
    endpoints: [`https://127.0.0.1:${(server.address() as AddressInfo).port}`],
    caFile: save(folder, ca).certFile,
    ...save(folder, old),
  });
  const nextName = (other?: string): Promise<unknown> =>
    until(60_000, "a connection", async () => {
      await client.get("a").catch(() => undefined);
      return names.splice(0).find((name) => name !== other);
    });

  save(folder, { name: "old", cert: renewed.cert, key: old.key });
  assert.equal(await nextName(), "old");
  save(folder, { ...renewed, name: "old" });
  assert.equal(await nextName("old"), "renewed");
});

test("close ends a TLS handshake with a silent server", async (context) => {
  const server = createServer();
  await once(server.listen(0, "127.0.0.1"), "listening");
  context.after(() => server.close());
  const endpoints = [`https://127.0.0.1:${(server.address() as AddressInfo).port}`];
  const client = connect({ endpoints });
  const call = client.get("a").catch(() => undefined);
  const [socket] = (await once(server, "connection")) as [Socket];
  context.after(() => socket.destroy());
  await once(
    socket.on("error", () => undefined),
    "data",
  );
  client.close();
  await call;
  await until(20_000, "the end of the connection", async () => socket.closed || undefined);
});
