import assert from "node:assert/strict";
import { test } from "node:test";
import { describeFlags, parseProgram, type ProgramSettings, storeFlags } from "../src/index.ts";

test("parseProgram and describeFlags work for the programs that use them", () => {
  const flags = {
    ...storeFlags,
    wait: { fallback: "5s", value: "DURATION", help: "a pause" },
    "config-file": { fallback: "", value: "FILE", help: "in a format of the program's own" },
  };
  const toOptions = (settings: ProgramSettings<keyof typeof flags>): unknown[] => {
    settings.requireBoth("cert", "key");
    return [
      settings.durationMillis("wait", 100),
      settings.optional("user"),
      settings.list("config-file"),
    ];
  };
  const parse = (...words: string[]): unknown =>
    parseProgram({ flags, prefix: "T_", toOptions }, words, { T_WAIT: "2s" });
  assert.deepEqual(parse("--config-file", "a, b"), {
    kind: "run",
    options: [2_000, undefined, ["a", "b"]],
    warnings: [],
  });
  assert.deepEqual(parse("--wait=1ms", "--cert=c"), {
    kind: "invalid",
    problems: [
      "--cert and --key need each other",
      '--wait is "1ms": expected a duration from 100ms to 24h such as 5s',
    ],
  });
  assert.match(describeFlags(flags), /--wait DURATION +a pause \(default 5s\)/);
});
