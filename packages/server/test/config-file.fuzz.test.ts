/** No configuration file crashes the member or takes more than linear time (S11). */
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { test } from "node:test";
import { damage, fuzz, fuzzDamage } from "../../../test/support/fuzz.ts";
import { growsLinearly } from "../../../test/support/growth.ts";
import { fc } from "../../../test/support/property.ts";
import { readConfigFile } from "../src/config/config-file.ts";

const problemsOf = (text: string | Uint8Array): readonly string[] =>
  readConfigFile("file", Buffer.from(text)).problems.sentences;
const example = readFileSync(new URL("../../../deploy/quorate.yaml", import.meta.url));

test("a file past a limit is refused with that limit", () => {
  assert.match(problemsOf("name: &a [*a]").join(), /file:1: more than 100 aliases/);
  assert.match(problemsOf("#".repeat(2 ** 18 + 1)).join(), /larger than 262144 bytes/);
});

fuzz(
  "the problems of a damaged file name that file",
  { inputs: fc.array(fuzzDamage, { maxLength: 3 }), runs: 300 },
  (damages) => {
    for (const problem of problemsOf(damages.reduce(damage, example)))
      assert.match(problem, /file/);
  },
);

growsLinearly<string>("reading a configuration file takes linear time", {
  shapes: {
    "a long key": (size) => `? ${"a".repeat(size)}\n: 1`,
    "many unknown keys": (size) =>
      Array.from({ length: size / 16 }, (_, index) => `k${index}: 1\n`).join(""),
    "many aliases": (size) => `name: &a a\ncors: [${"*a,".repeat(size / 4)}]`,
    "deep lists": (size) => `name: ${"[".repeat(size / 2)}${"]".repeat(size / 2)}`,
    "deep blocks": (size) => `name:\n ${"- ".repeat(size / 2)}\ncors: a`,
    "many blanks": (size) => `name${" ".repeat(size)}x`,
  },
  read: problemsOf,
  isRefusal: () => false,
  size: 2 ** 15,
});
