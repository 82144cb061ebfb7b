/** An exception while one call is served ends that call, and the member goes on. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { services } from "@quorate/api";
import type { RpcMethod, RpcStatus } from "@quorate/grpc";
import { noopLogger } from "@quorate/platform";
import { EmbeddedClient } from "../src/services/embedded/embedded-client.ts";
import { internalStatus } from "../src/services/status.ts";
import { RecordedStream } from "./support/recorded-stream.ts";
import { ServiceSetting } from "./support/service-setting.ts";

const { kv, lease, maintenance, watch } = services;

function fail(): never {
  throw new Error("planted");
}

test("a call of the HTTP APIs ends with INTERNAL if its method or its receiver throws", () => {
  const methods: readonly RpcMethod[] = [
    { kind: "unary", path: "/unary", handle: fail },
    { kind: "unary", path: "/receiver", handle: (bytes, call) => call.respond([bytes]) },
    { kind: "bidi-stream", path: "/open", handle: fail },
    { kind: "bidi-stream", path: "/message", handle: (stream) => stream.onMessage(fail) },
    { kind: "bidi-stream", path: "/half-close", handle: (stream) => stream.onHalfClose(fail) },
    { kind: "bidi-stream", path: "/drain", handle: (stream) => stream.onDrain(fail) },
    { kind: "bidi-stream", path: "/cancel", handle: (stream) => stream.onCancel(fail) },
  ];
  for (const { path } of methods) {
    const seen: unknown[] = [];
    const logger = { ...noopLogger, error: (_: string, fields: unknown) => seen.push(fields) };
    const caller = new RecordedStream();
    const end = (status: RpcStatus | undefined): number => seen.push(status);
    const call = new EmbeddedClient(methods, logger).open(path, caller, { receive: fail, end });
    call.send(Buffer.of());
    call.halfClose();
    call.drain();
    caller.cancel();
    assert.deepEqual(seen, [{ path, error: "Error: planted" }, internalStatus]);
  }
});

test("an exception while a response is sent in a later turn ends only that call", async () => {
  const setting = await ServiceSetting.start();
  const key = Buffer.from("a");
  const broken = setting.open(watch.watch);
  const healthy = setting.open(watch.watch);
  const requestUnion = { case: "createRequest", value: { key } } as const;
  for (const each of [broken, healthy]) each.receive(watch.watch.encodeRequest({ requestUnion }));
  broken.write = fail;
  const renewals = setting.open(lease.leaseKeepAlive);
  renewals.writeFramed = fail;
  renewals.receive(lease.leaseKeepAlive.encodeRequest({ id: 1n }));
  const hash = setting.call(maintenance.hashKv, Buffer.of());
  hash.respond = fail;
  const put = setting.call(kv.put, kv.put.encodeRequest({ key }));
  await setting.cluster.advance(1_000);
  for (const each of [broken, renewals, hash]) assert.deepEqual(each.status, internalStatus);
  assert.deepEqual([put.status, healthy.messages.length], ["ok", 2]);
  assert.equal(setting.member.state.store.stats().watcherTotal, 1);
});
