import assert from "node:assert/strict";
import { test } from "node:test";
import { parseUtf8 } from "@quorate/encoding";

for (const [what, hex, expected] of [
  ["keeps a byte order mark", "efbbbf61", "\ufeffa"],
  ["keeps U+FFFD", "61efbfbd", "a\ufffd"],
  ["finds a wrong byte after U+FFFD", "efbfbdff", 4],
  ["finds the start of a broken sequence", "c3a9efbf41", 3],
  ["does not read past the end", "61efbf", 2],
] as const) {
  test(`parseUtf8 ${what}`, () => {
    const bytes = Uint8Array.fromHex(`ff${hex}bd`);
    assert.equal(parseUtf8(bytes, 1, bytes.length - 1), expected);
  });
}
