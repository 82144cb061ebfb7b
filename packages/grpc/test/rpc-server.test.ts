import assert from "node:assert/strict";
import { it } from "node:test";
import { GrpcJsServer, Http2RpcServer, InvalidOptionsError } from "@quorate/grpc";
import { describeRpcServer } from "../../../test/support/rpc/index.ts";

describeRpcServer("Http2RpcServer", (options, dependencies) => {
  return new Http2RpcServer(options, dependencies);
});

describeRpcServer("GrpcJsServer", (options, dependencies) => {
  return new GrpcJsServer(options, dependencies);
});

it("RPC servers check all their options at once", () => {
  const options = { maxRequestBytes: 0, maxConcurrentStreams: 2 ** 32 };
  for (const Server of [Http2RpcServer, GrpcJsServer]) {
    assert.throws(
      () => new Server(options, { onHandlerError: () => undefined }),
      (error: unknown) => error instanceof InvalidOptionsError && error.problems.length === 2,
    );
  }
});
