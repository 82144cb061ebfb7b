import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { test } from "node:test";
import { parseDuration } from "@quorate/platform";
import { parseDuration as parseRuleDuration } from "../../rules/src/index.ts";
import { parseAddress, parseSize, softwareVersion } from "../src/index.ts";

test("settings take every duration that rule files take, with the same meaning", () => {
  for (const text of "1d 1m30s 1.5h 2w 1mon 1y 5min 1d12h 250ms 1000us 1000µs 1000μs".split(" ")) {
    assert.equal(parseDuration(text), Number(parseRuleDuration(text)) / 1e6, text);
  }
  for (const text of ["1", "d", "1dd", "1m30", "1 d", "-", "1.5.5h", `${"9".repeat(400)}s`]) {
    assert.equal(parseDuration(text), undefined, text);
  }
});

test("parseSize reads units as powers of 1024", () => {
  const sizes = {
    4096: 4096,
    "7B": 7,
    "1k": 1024,
    "2 MiB": 2 ** 21,
    "1.5GB": 3 * 2 ** 29,
    "1Ti": 2 ** 40,
  };
  for (const [text, bytes] of Object.entries(sizes)) assert.equal(parseSize(text), bytes, text);
  for (const text of ["", "MiB", "1.5", "-1k", "1iB", "1PiB", "9999999TiB"]) {
    assert.equal(parseSize(text), undefined, text);
  }
});

test("parseAddress reads a host and a port", () => {
  assert.deepEqual(parseAddress("127.0.0.1:2379/"), { host: "127.0.0.1", port: 2379 });
  assert.deepEqual(parseAddress("[::1]:0"), { host: "::1", port: 0 });
  assert.deepEqual(parseAddress(":80"), { host: "", port: 80 });
  for (const text of ["", "host", "host:65536", "host:1/path", "http://host:1"]) {
    assert.equal(parseAddress(text), undefined, text);
  }
});

test("softwareVersion is that of the package", () => {
  const text = readFileSync(new URL("../../../package.json", import.meta.url), "utf8");
  assert.equal(softwareVersion, JSON.parse(text).version);
});
