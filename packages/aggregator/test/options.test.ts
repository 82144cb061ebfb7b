import assert from "node:assert/strict";
import { test } from "node:test";
import { commandLine } from "../src/options.ts";

const parse = (line: string): ReturnType<typeof commandLine.parse> =>
  commandLine.parse(line.split(" "), {});

test("the aggregator's settings become its options", () => {
  const parsed = parse(
    "--id a --remote-write-url http://a --remote-write-url http://b --series-ttl 7d --lateness 1m30s " +
      "--leader-ttl 1.5s --listen-url https://[::1] --tls-cert-file c --tls-key-file k",
  );
  assert.ok(parsed.kind === "run");
  const expected = {
    remoteWriteUrls: ["http://a", "http://b"],
    seriesTtlMillis: 7 * 86_400_000,
    latenessMillis: 90_000,
    ttlSeconds: 2,
    dataDirectory: "a.aggregator",
    listenHost: "::1",
    listenPort: 443,
    listenTls: { certFile: "c", keyFile: "k" },
  };
  assert.deepEqual(parsed.options, { ...parsed.options, ...expected });
});

test("settings that do not fit together are refused", () => {
  const cases = {
    "--id a": /--remote-write-url is missing/,
    "--remote-write-url none,http://a": /has "none" and receivers/,
    "--remote-write-url none --listen-url https://a": /expected https with --tls-cert-file/,
    "--remote-write-url none --tls-cert-file c --tls-key-file k": /expected https with/,
  };
  for (const [line, problem] of Object.entries(cases)) {
    const parsed = parse(line);
    assert.match(parsed.kind === "invalid" ? parsed.problems.join() : "", problem, line);
  }
});
