import { mkdtempDisposable, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";
import { ChildProgram } from "../support/child-program.ts";

const program = join(import.meta.dirname, "../../node_modules/.bin/quorate-aggregator");

/** Stops the process at its first connection, for longer than a client waits for a first contact. */
const starving = `
import { Socket } from "node:net";
const { connect } = Socket.prototype;
Socket.prototype.connect = function (...given) {
  Socket.prototype.connect = connect;
  process.nextTick(() => Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 8500));
  return connect.apply(this, given);
};`;

test("an aggregator with --rules-file starts on a starved host", async () => {
  await using directory = await mkdtempDisposable(join(tmpdir(), "starved-"));
  const rules = join(directory.path, "rules.yaml");
  await writeFile(rules, "rules: []");
  await using aggregator = new ChildProgram(
    process.execPath,
    [
      `--import=data:text/javascript,${encodeURIComponent(starving)}`,
      ...[program, `--rules-file=${rules}`, `--data-dir=${directory.path}/data`],
      ...["--listen-url=http://127.0.0.1:0", "--remote-write-url=none"],
    ],
    { timeoutMillis: 120_000 },
  );
  await aggregator.errorOutput(/"serving"/);
});
