import assert from "node:assert/strict";
import { ClientRequest } from "node:http";
import { test } from "node:test";
import { openRequest, parseWindowQuery } from "../src/storage/state-transfer.ts";

test("parseWindowQuery rejects a malformed time with 400, and names it", () => {
  const parse = (query: string) => parseWindowQuery(new URLSearchParams(query));
  assert.deepEqual(parse("window=1000&after=0"), { windowMillis: 1_000, afterMillis: 0 });
  for (const [query, message] of [
    ["window=1m&after=0", /"window" is "1m", expected a whole number of milliseconds/],
    ["window=0&after=0", /"window" is "0".*at least 1/],
    ["after=0", /"window" is ""/],
    ["window=1000&after=now", /"after" is "now"/],
  ] as const)
    assert.throws(() => parse(query), { status: 400, message });
});

test("a connection to a peer sends small messages without delay", async (t) => {
  const { mock } = t.mock.method(ClientRequest.prototype, "setNoDelay");
  const options = { signal: AbortSignal.abort(), authorization: undefined, tls: [] };
  await assert.rejects(openRequest(new URL("https://127.0.0.1:1"), options));
  assert.deepEqual(mock.calls[0]?.arguments, [true]);
});
