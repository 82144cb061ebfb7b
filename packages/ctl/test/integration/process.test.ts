/** The program in a process of its own, as shells start it. */
import assert from "node:assert/strict";
import { existsSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { fileURLToPath } from "node:url";
import { ChildProgram } from "../../../../test/support/child-program.ts";

const main = fileURLToPath(new URL("../../bin/quoratectl.js", import.meta.url));
const root = fileURLToPath(new URL("../../../../", import.meta.url));
const timeoutMillis = 600_000;

/** Runs a script in which `quoratectl` is the program. */
function shell(script: string): ReturnType<typeof ChildProgram.run> {
  const prepared = `cd '${root}'; quoratectl() { '${process.execPath}' '${main}' "$@"; }; ${script}`;
  return ChildProgram.run("bash", ["-c", prepared], { timeoutMillis });
}

test("prints results to standard output and mistakes to standard error, and ends with a code", async () => {
  const { code, stdout, stderr } = await shell("quoratectl --version; quoratectl rulse");
  assert.match(stdout, /^quoratectl \d+\.\d+\.\d+ \(commit \S+\) on Node v[\d.]+\n$/);
  assert.equal(
    stderr,
    'quoratectl: "rulse" is not a command of quoratectl: did you mean "rules"?\n',
  );
  assert.equal(code, 128);
});

test("a short command loads three files, and none of Node's rarer modules", async () => {
  const report = `process.on("exit", () => console.log(JSON.stringify({
    files: Object.keys(process.getBuiltinModule("module")._cache),
    modules: process.moduleLoadList,
  })))`;
  const hook = `--import=data:text/javascript,${encodeURIComponent(report)}`;
  const words = [hook, main, "get", "key", "--endpoints=unix:/no/such/socket"];
  const { code, stdout } = await ChildProgram.run(process.execPath, words, { timeoutMillis });
  const { files, modules } = JSON.parse(stdout) as { files: string[]; modules: string[] };
  assert.deepEqual([code, files.length], [2, 3]);
  const rare = /zlib|webcrypto|worker_threads/;
  assert.deepEqual(
    modules.filter((name) => rare.test(name)),
    [],
  );
});

test("exits silently when its output pipe is closed", async () => {
  const series = "for i in {1..3000}; do echo up$i; done";
  const explain =
    "quoratectl rules explain --originals send --file examples/rules/connections.yaml -o json";
  const { stdout, stderr } = await shell(`${series} | ${explain} | head -n 1`);
  assert.match(stdout, /^\{"id":"up1",.*\}\n$/);
  assert.equal(stderr, "");
});

test("fails if a file takes only a part of its output, or none", async () => {
  const limited = '(ulimit -f 1; quoratectl --help > "$file"); echo $?; rm "$file"';
  const cut = await shell(`file=$(mktemp); ${limited}`);
  assert.equal(cut.stdout, "6\n");
  assert.match(cut.stderr, /^Cannot write the output: /);
  if (!existsSync("/dev/full")) return;
  const full = await shell("quoratectl --version > /dev/full");
  assert.equal(full.code, 6);
  assert.match(full.stderr, /^Cannot write the output: .*(full|space)/);
});

test("a failure keeps its exit code when its pipes are closed", async () => {
  const { stdout } = await shell('quoratectl rulse 2>&1 | true; echo "${PIPESTATUS[0]}"');
  assert.equal(stdout, "128\n");
});

test("Ctrl-C shuts a server down cleanly, and interrupts a command that is reading input", async () => {
  const start = (words: readonly string[]): ChildProgram =>
    new ChildProgram(process.execPath, [main, "rules", ...words], {
      timeoutMillis,
    });
  await using server = start(["serve", "--listen=127.0.0.1:0", "--endpoints=127.0.0.1:1"]);
  await server.errorOutput(/Serving http:\/\/127\.0\.0\.1:\d+\/r2\/v1/);
  server.signal("SIGINT");
  assert.equal((await server.end()).code, 0);

  await using reader = start(["explain", "--file", join(root, "examples/rules/connections.yaml")]);
  reader.write("up\n");
  await reader.output(/no rule matches/);
  reader.signal("SIGINT");
  assert.equal((await reader.end()).code, 130);
});

test("completes in bash", async () => {
  const complete = (line: string): string =>
    `COMP_LINE='${line}' COMP_POINT=${line.length}; COMPREPLY=(); _quoratectl; echo "\${COMPREPLY[@]}"; `;
  const { stdout, stderr } = await shell(
    `eval "$(quoratectl completion bash)"; ` +
      complete("quoratectl rules hi") +
      complete("quoratectl rules list --output=j") +
      complete("quoratectl rules list -o "),
  );
  assert.equal(stderr, "");
  assert.equal(stdout, "history\njson\ntable json yaml\n");
});
