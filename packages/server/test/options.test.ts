import assert from "node:assert/strict";
import { mkdtemp, rm, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, test } from "node:test";
import { parseDuration } from "@quorate/platform";
import { testDataDirectory } from "../../../test/support/platform/index.ts";
import { variableOf } from "@quorate/program";
import { fc } from "../../../test/support/property.ts";
import { readConfigFile } from "../src/config/config-file.ts";
import { flags, helpText } from "../src/config/flags.ts";
import { loadOptions } from "../src/config/load.ts";
import { completeSettings, readOptions } from "../src/config/options.ts";
import { readArguments, readEnvironment } from "../src/config/sources.ts";
import { TextReader } from "../src/config/text-reader.ts";

const directory = await mkdtemp(join(tmpdir(), "quorate-config-"));
after(() => rm(directory, { recursive: true }));
const file = join(directory, "quorate.yaml");
// Messages name the home directory.
process.env["HOME"] = "/home/one";

/** Runs `loadOptions` with arguments and variables, one per line. Prints the requested settings. */
async function load(lines: readonly string[], shown: string): Promise<string> {
  const isVariable = (line: string): boolean => /^[A-Z_]+=/.test(line);
  const variables = lines.filter(isVariable).map((line) => /^([^=]*)=(.*)$/.exec(line)?.slice(1));
  const environment = Object.fromEntries(variables as [string, string][]);
  const loaded = await loadOptions(
    lines.filter((line) => !isVariable(line)),
    environment,
  );
  if (loaded.kind === "invalid") {
    return [...loaded.problems, `exit ${loaded.exitCode}`].join("\n").replaceAll(file, "FILE");
  }
  if (loaded.kind !== "run") return loaded.kind;
  const all: Readonly<Record<string, unknown>> = {
    ...loaded.options.member,
    ...loaded.options.cluster,
  };
  const settings = shown.split("/").map((name) => {
    const value = all[name] instanceof Map ? [...all[name].entries()] : all[name];
    return `${name}=${JSON.stringify(value)}`;
  });
  const warnings = loaded.warnings.map((warning) => `warning: ${warning}`);
  return [...warnings, ...settings].join("\n").replaceAll(file, "FILE");
}

// `load` takes settings; `load-file` takes those of a file, and what begins with "-" or a variable.
testDataDirectory(join(import.meta.dirname, "testdata/options"), () => async (command) => {
  const lines = command.input.split("\n").filter((line) => line !== "");
  const shown = command.args.get("show") ?? "name";
  if (command.name === "load") return load(lines, shown);
  const isBeside = (line: string): boolean => /^(-|ETCD_)/.test(line);
  await writeFile(file, lines.filter((line) => !isBeside(line)).join("\n"));
  return load([`--config-file=${file}`, ...lines.filter(isBeside)], shown);
});

const clean = `name: Zoë
data-dir: /var/lib/quorate
listen-client-urls: http://10.0.0.1:2379,http://127.0.0.1:2379
heartbeat-interval: 50
pre-vote: false
auto-compaction-retention: 1
`;
const swapped = (text: string): Buffer => Buffer.from(text, "utf16le").swap16();

/** The same file as saved by various editors and systems. */
const saved: Readonly<Record<string, string | Buffer>> = {
  "with a byte-order mark": `\ufeff${clean}`,
  "by Windows": clean.replaceAll("\n", "\r\n"),
  "by an old Mac": `# one\n${clean}`.replaceAll("\n", "\r"),
  "in UTF-16": Buffer.from(`\ufeff${clean}`, "utf16le"),
  "in UTF-16 without a mark": Buffer.from(clean, "utf16le"),
  "in UTF-16 of the other byte order": swapped(`\ufeff${clean}`),
  "in the other byte order without a mark": swapped(clean),
  "without a line break at its end": clean.trimEnd(),
  "with spaces of a web page": clean.replaceAll(": ", ":\u00a0"),
  "with invisible letters": clean.replaceAll(":", "\u200b:"),
  "with spaces behind its values": clean.replaceAll("\n", "  \n"),
  "as a document between marks": `---\n${clean}---\n`,
  "with an end of document": `%YAML 1.2\n---\n${clean}...\n`,
  "with quotation marks": clean.replace(/: (.*)/g, ': "$1"'),
  "with comments": `# one\n\n${clean.replaceAll("\n", " # why\n")}`,
  "with lists": clean.replace(/http:.*/, (urls) => `[${urls.replace(",", ", ")}]`),
  "as JSON": `{${clean
    .trim()
    .replace(/(.*): (.*)/g, '"$1": "$2",')
    .slice(0, -1)}}`,
};
for (const [how, content] of Object.entries(saved)) {
  test(`a configuration file is read as it was meant: saved ${how}`, async () => {
    await writeFile(file, content);
    const shown = "name/dataDirectory/advertiseClientUrls/heartbeatMillis/isPreVote/autoCompaction";
    assert.equal(
      await load([`--config-file=${file}`], shown),
      `name="Zoë"
dataDirectory="/var/lib/quorate"
advertiseClientUrls=["http://10.0.0.1:2379","http://127.0.0.1:2379"]
heartbeatMillis=50
isPreVote=false
autoCompaction={"mode":"periodic","retentionMillis":3600000}`,
    );
  });
}

const unread: ReadonlyArray<readonly [how: string, content: string | Buffer, problem: string]> = [
  ["nothing", "", 'Cannot read configuration file "FILE": it has no settings, expected some'],
  [
    "comments alone",
    "# name: one\n---\n",
    'Cannot read configuration file "FILE": it has no settings, expected some',
  ],
  [
    "a legacy code page",
    Buffer.from("data-dir: /x\nname: Zoë\n", "latin1"),
    "FILE:2: expected UTF-8, found other bytes; save the file as UTF-8",
  ],
  [
    "two documents",
    "name: one\n---\nname: two\n",
    'FILE:2: expected one document, found another after "---"',
  ],
  [
    "variables",
    "# quorate\nETCD_NAME=one\nexport ETCD_DATA_DIR=/x\n",
    "FILE:2: expected `name: one`, found `ETCD_NAME=one`\n" +
      "FILE:3: expected `data-dir: /x`, found `export ETCD_DATA_DIR=/x`",
  ],
];
for (const [how, content, problem] of unread) {
  test(`a configuration file that cannot be read says why: ${how}`, async () => {
    await writeFile(file, content);
    assert.equal(await load([`--config-file=${file}`], "name"), `${problem}\nexit 1`);
  });
}

test("flags have unique names and valid defaults, and are listed in the help", async () => {
  assert.equal(new Set(flags.map(({ name }) => name)).size, flags.length);
  const others = ["help", "version", "max-snapshots", "v2-deprecation"];
  const texts = flags
    .filter(({ name, defaultText }) => !others.includes(name) && defaultText !== "")
    .map(({ name, defaultText }) => `--${name}=${defaultText}`);
  assert.equal(await load(texts, "name"), 'name="default"');
  for (const { name } of flags) assert.ok(helpText().includes(`--${name}`), name);
  assert.equal(variableOf("listen-client-urls", "ETCD_"), "ETCD_LISTEN_CLIENT_URLS");
});

test("durations are parsed as in Go", () => {
  const durations = { "0": 0, "100ms": 100, "1h30m": 5_400_000, "1.5s": 1_500, "-5s": -5_000 };
  for (const [text, millis] of Object.entries(durations)) assert.equal(parseDuration(text), millis);
  assert.equal(parseDuration("2us"), 0.002);
  for (const text of ["5", "ms", "5 s", ""]) assert.equal(parseDuration(text), undefined, text);
});

test("any settings lead to options or problems, never to an exception", async () => {
  const names = fc.oneof(fc.constantFrom(...flags.map(({ name }) => name)), fc.string());
  const words = fc.oneof(
    fc.string(),
    fc.constantFrom("true", "-1", "1e9", "1h", "9999999999h", "0x10", "http://:0", "a=http://b:1"),
    fc.constantFrom("http://[::1]:99999", "__proto__", "off", "periodic", "\0", "NaN"),
  );
  const settings = fc.array(fc.tuple(names, words));
  await fc.assert(
    fc.property(settings, fc.array(words), fc.json({ maxDepth: 4 }), (given, rest, text) => {
      const source = readArguments([...given.map(([name, word]) => `--${name}=${word}`), ...rest]);
      const variables = given.map(([name, word]) => [variableOf(name, "ETCD_"), word]);
      readEnvironment(Object.fromEntries(variables) as Record<string, string>, source);
      const lines = JSON.stringify(Object.fromEntries(given));
      const files = [text, lines].map((content) => readConfigFile("f", Buffer.from(content)));
      for (const { settings, problems } of [source, ...files]) {
        const complete = completeSettings(settings);
        readOptions(complete, new TextReader(complete, problems), problems);
        assert.ok(problems.sentences.every((problem) => problem !== ""));
      }
      for (const word of rest) assert.ok(!Number.isNaN(parseDuration(word)), word);
    }),
    { seed: 1, numRuns: 200 },
  );
});
