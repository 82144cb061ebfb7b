import assert from "node:assert/strict";
import { test } from "node:test";
import { notConnected, tlsFailureOf } from "../src/endpoints/connect-failure.ts";

test("a failure of TLS is known by its cause, whatever the endpoint is called", () => {
  for (const [connectFailure, expected] of [
    ["getaddrinfo ENOTFOUND certificates", undefined],
    ["no response within 5 ms", undefined],
    ["tlsv13 alert certificate required", "client-certificate"],
    ["unable to verify the first certificate", "server-certificate"],
    ["wrong version number", "no-tls"],
  ]) {
    const cause = notConnected("/Put", { name: "certificates:2379", connectFailure });
    assert.equal(tlsFailureOf(new Error("Cannot join", { cause })), expected, connectFailure);
    assert.equal(cause.isOutcomeUnknown, false);
  }
});
