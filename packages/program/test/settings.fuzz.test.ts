/** No value of a setting crashes a program or takes more than linear time (S11). */
import assert from "node:assert/strict";
import { parseDuration } from "@quorate/platform";
import { fuzz } from "../../../test/support/fuzz.ts";
import { growsLinearly } from "../../../test/support/growth.ts";
import { fc } from "../../../test/support/property.ts";
import {
  address,
  count,
  duration,
  keyPrefix,
  list,
  parseAddress,
  parseList,
  parseSize,
  toggle,
  url,
  type Setting,
} from "../src/index.ts";
import { defineService } from "../src/service.ts";

const kinds: Record<string, (declared: { help: string }) => Setting<unknown>> = {
  address,
  count,
  duration,
  keyPrefix,
  list,
  toggle,
  url,
};
const settings = Object.fromEntries(
  Object.entries(kinds).map(([name, kind]) => [name, kind({ help: "" })]),
);
const tool = defineService({
  name: "tool",
  prefix: "T_",
  summary: "",
  examples: [],
  settings,
  toOptions: (values) => values,
});
const flags = [...Object.keys(kinds), "key-prefix", "constructor", "__proto__"].map(
  (name) => `--${name}`,
);
const parts = fc.constantFrom(...flags, "http://", "ms", "1e999", ..."-=:/[],.019dhs \0");

fuzz(
  "any command line yields options or problems",
  { inputs: fc.array(fc.string({ unit: parts, maxLength: 5 }), { maxLength: 4 }), runs: 500 },
  (words) => {
    const parsed = tool.parse(words, {});
    if (parsed.kind === "invalid") assert.notEqual(parsed.problems.length, 0);
    if (parsed.kind !== "run") return;
    for (const value of Object.values(parsed.options)) {
      assert.ok(typeof value !== "number" || Number.isFinite(value));
    }
  },
);

growsLinearly<string>("parsing a value takes linear time", {
  shapes: {
    "a long number": (size) => "1".repeat(size),
    "many parts": (size) => "1s".repeat(size / 2),
    "many colons": (size) => `[${":1".repeat(size / 2)}x`,
    "many items": (size) => "a, ".repeat(size / 3),
  },
  read: (text) => [parseDuration, parseSize, parseAddress, parseList].map((parse) => parse(text)),
  isRefusal: () => false,
  size: 2 ** 17,
});
