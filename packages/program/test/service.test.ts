import assert from "node:assert/strict";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, test } from "node:test";
import {
  count,
  duration,
  type Environment,
  guardSettings,
  list,
  listenTlsSettings,
  logLevel,
  text,
  toggle,
  withListenTls,
} from "../src/index.ts";
import { defineService } from "../src/service.ts";
import { ChildProgram } from "../../../test/support/child-program.ts";

const directory = mkdtempSync(join(tmpdir(), "quorate-program-"));
after(() => rmSync(directory, { recursive: true }));
const file = join(directory, "tool.yaml");

const tool = defineService({
  name: "tool",
  prefix: "TOOL_",
  summary: "a program for tests",
  examples: [],
  settings: {
    name: text({ help: "a name" }),
    peers: list({ help: "others" }),
    waitMillis: duration({ flag: "wait", default: "5s", range: ["1s", "1d"], help: "a pause" }),
    long: count({ flag: "a-count-with-a-name-that-is-longer-than-a-column", help: "a count" }),
    verbose: toggle({ help: "more output" }),
    logLevel,
    ...listenTlsSettings,
  },
  toOptions: (values) => withListenTls(values),
});

/** The options that are set, or the problems. */
function parse(line: string, environment: Environment = {}, content?: string | Buffer): unknown {
  if (content !== undefined) writeFileSync(file, content);
  const words = line.split(" ").filter((word) => word !== "");
  const parsed = tool.parse(words, {
    ...environment,
    TOOL_CONFIG_FILE: content === undefined ? "" : file,
  });
  if (parsed.kind === "invalid")
    return parsed.problems.map((each) => each.replaceAll(file, "FILE"));
  return parsed.kind === "run" ? JSON.parse(JSON.stringify(parsed.options)) : parsed.kind;
}

const defaults = { peers: [], waitMillis: 5_000, verbose: false, logLevel: "info" };

test("a flag overrides a variable, and a variable the file", () => {
  const content = "name: filed\nwait: 1h\nlog-level: warn\npeers: [a, b]\n";
  const environment = { TOOL_NAME: "variable", TOOL_WAIT: "1m30s", TOOL_LOG_LEVEL: "" };
  assert.deepEqual(parse("--name flag --peers c", environment, content), {
    ...defaults,
    name: "flag",
    waitMillis: 90_000,
    logLevel: "warn",
    peers: ["c"],
  });
  assert.deepEqual(parse("--name=", environment, "# nothing yet\n"), {
    ...defaults,
    waitMillis: 90_000,
  });
});

test("a switch is on without a value, and unset with an empty one", () => {
  assert.deepEqual(parse("--verbose"), { ...defaults, verbose: true });
  assert.deepEqual(parse("--verbose="), defaults);
});

test("a bare asterisk in a file, which YAML takes for an alias, gets a hint", () => {
  assert.match(String(parse("", {}, "peers: *\n")), /^FILE:1: .*; write "\*" in quotes$/);
});

test("a list flag that is given twice loses nothing", () => {
  assert.deepEqual(parse("--peers a,b --peers=c,a"), { ...defaults, peers: ["a", "b", "c"] });
});

test("a file is read as it was saved, and its texts stay as written", () => {
  const yaml = "name: 1.10\r\nverbose: yes\r\nwait:\r\npeers:\r\n  - a, b\r\n  - 007\r\n";
  const json = '{"name": "1.10", "verbose": true, "wait": null, "peers": "a,b,007"}';
  for (const content of [yaml, json, `\ufeff${yaml}`, Buffer.from(`\ufeff${json}`, "utf16le")]) {
    assert.deepEqual(parse("", {}, content), {
      ...defaults,
      name: "1.10",
      verbose: true,
      peers: ["a", "b", "007"],
    });
  }
});

test("every problem names its flag, variable or line", () => {
  const content = "wait: 2d\nnmae: a\nname: [a, b]\npeers: a\npeers: b\ntls-key-file: k\n";
  assert.deepEqual(parse("--password secret", { TOOL_VERBOSE: "maybe" }, content), [
    'flag "--password" is not known: see tool --help',
    'FILE:2: unknown setting "nmae"; did you mean name?',
    "FILE:3: name has a value of the wrong type, expected a single text",
    "FILE:5: peers is set twice: expected only FILE:4: peers",
    'FILE:1: wait is "2d": expected a duration from 1s to 1d such as 5s',
    'TOOL_VERBOSE is "maybe": expected true or false',
    "FILE:6: tls-key-file needs --tls-cert-file",
  ]);
  assert.deepEqual(parse("", {}, "TOOL_WAIT=1s\n"), [
    "FILE:1: expected `wait: 1s`, found `TOOL_WAIT=1s`",
  ]);
  assert.match(
    String(parse(`--config-file ${directory}`)),
    /^Cannot read configuration file .*EISDIR/,
  );
  assert.match(String(parse("", {}, "#".repeat(2 ** 20))), /larger than 262144 bytes/);
});

test("the settings of a server certificate become one option", () => {
  assert.deepEqual(parse("--tls-cert-file c --tls-key-file k --tls-client-ca-file ca"), {
    ...defaults,
    listenTls: { certFile: "c", keyFile: "k", clientCaFile: "ca" },
  });
});

test("help and completion follow from the declarations", () => {
  assert.match(tool.helpText(), /--wait DURATION +a pause \(default 5s\)\n/);
  assert.match(tool.helpText(), /than-a-column NUMBER {2}a count\n/);
  assert.deepEqual(tool.complete(["--ver"]), ["--verbose", "--version"]);
  assert.deepEqual(tool.complete(["--log-level", "w"]), ["warn"]);
});

test("a signal during the start closes the service and ends the process", async () => {
  const entry = new URL("../src/service.ts", import.meta.url);
  const script = `
    const start = () => new Promise(() => {
      setInterval(() => {}, 1000);
      process.kill(process.pid, "SIGTERM");
    });
    const create = () => ({ start, close: async () => console.log("closed") });
    const { runParsed } = await import("${entry}");
    await runParsed({ create }, { kind: "run", options: { logLevel: "error" }, warnings: [] });`;
  const words = ["--input-type=module", "--eval", script];
  const { code, stdout } = await ChildProgram.run(process.execPath, words, {
    timeoutMillis: 100_000,
  });
  assert.deepEqual({ code, stdout }, { code: 0, stdout: "closed\n" });
});

test("an origin that no page can have is refused with the right spelling", () => {
  const { read } = guardSettings.corsOrigins;
  const valid = ["*", "null", "http://a:3000", "https://b/", "chrome-extension://c"];
  assert.deepEqual(read(valid), valid);
  assert.throws(() => read(["http://a,b:3000"]), /such as https:\/\/b:3000$/);
  assert.throws(() => read(["http://a/app"]), /such as http:\/\/a$/);
});
