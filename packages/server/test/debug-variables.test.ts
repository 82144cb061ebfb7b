import assert from "node:assert/strict";
import { test } from "node:test";
import { redactCommandLine } from "../src/node/debug-variables.ts";

test("the command line of /debug/vars hides the backup command, however the flag is written", () => {
  const shown = (...words: readonly string[]): string => redactCommandLine(words).join(" ");
  assert.equal(
    shown("--backup-command=KEY=a\ncopy", "--name=m"),
    "--backup-command=xxxxx --name=m",
  );
  assert.equal(
    shown("-backup-command", "KEY=a copy", "--name=m"),
    "-backup-command xxxxx --name=m",
  );
  assert.equal(shown("--backup-command-timeout", "1h"), "--backup-command-timeout 1h");
});
