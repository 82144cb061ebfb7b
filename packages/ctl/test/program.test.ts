import assert from "node:assert/strict";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { describe, test } from "node:test";
import { parseInstant } from "@quorate/operations";
import {
  command,
  type Group,
  completions,
  choice,
  count,
  text,
  texts,
  toggle,
} from "@quorate/program";
import { Failure } from "../src/program/failure.ts";
import { formatTable } from "../src/program/table.ts";
import { quoratectl, type HostOptions, type Outcome } from "./host.ts";
import type { Context } from "../src/program/context.ts";
import { globalFlags } from "../src/program/global-flags.ts";

const group: Group<Context> = {
  name: "tool",
  summary: "a program for tests",
  commands: [
    {
      name: "keys",
      summary: "keys of the store",
      commands: [
        command({
          name: "show",
          summary: "show what was given",
          operands: "KEY [OTHER...]",
          examples: [["keys show a", "one key"]],
          flags: {
            file: text({ short: "f", placeholder: "FILE", help: "a file" }),
            tag: texts({ placeholder: "TAG", help: "a tag" }),
            limit: count({ placeholder: "COUNT", help: "a limit" }),
            colour: choice(["red", "green"], { placeholder: "COLOUR", help: "a colour" }),
            all: toggle({ help: "everything" }),
          },
          load: () =>
            Promise.resolve(
              async ({ output, globals }: Context, flags: object, operands: readonly string[]) => {
                const { endpoints } = globals;
                await output.print(
                  { ...flags, operands, endpoints },
                  () => `${operands.join(" ")}\n`,
                );
              },
            ),
        }),
        command({
          name: "fail",
          summary: "fail",
          examples: [],
          flags: {},
          load: (): Promise<never> =>
            Promise.reject(new Failure("io", "Cannot read the disk: it is on fire")),
        }),
      ],
    },
  ],
};

function tool(line: string, options: HostOptions = {}): Promise<Outcome> {
  return quoratectl(line === "" ? [] : line.split(" "), { ...options, group });
}

describe("runProgram", () => {
  test("passes flags and operands in any order, global ones from the environment too", async () => {
    const { code, stdout } = await tool(
      "--output json keys show a -f - --tag=x --all b --tag y --limit 3 --colour GREEN -- --c",
      { environment: { QUORATECTL_ENDPOINTS: "", ETCDCTL_ENDPOINTS: "10.0.0.1:2379" } },
    );
    assert.equal(code, 0);
    assert.deepEqual(JSON.parse(stdout), {
      file: "-",
      tag: ["x", "y"],
      limit: 3,
      colour: "green",
      all: true,
      operands: ["a", "b", "--c"],
      endpoints: ["10.0.0.1:2379"],
    });
  });

  test("a flag wins over the environment, and -w is etcdctl's name of -o", async () => {
    const environment = {
      QUORATECTL_ENDPOINTS: "b:1",
      ETCDCTL_ENDPOINTS: "c:1",
      ETCDCTL_WRITE_OUT: "fields",
    };
    const { stdout } = await tool("keys show a -w yaml --endpoints a:1", { environment });
    assert.match(stdout, /^endpoints:\n {2}- a:1\n$/m);
  });

  test("white space around the value of a variable is dropped", async () => {
    const environment = {
      QUORATECTL_OUTPUT: "json \r",
      QUORATECTL_ENDPOINTS: "\r",
      ETCDCTL_ENDPOINTS: "c:1\r",
    };
    const { stdout } = await tool("keys show a", { environment });
    assert.deepEqual(JSON.parse(stdout).endpoints, ["c:1"]);
  });

  test("global flags come from a configuration file, unless a variable overrides them", async (t) => {
    const directory = mkdtempSync(join(tmpdir(), "quoratectl-"));
    t.after(() => rmSync(directory, { recursive: true }));
    const file = join(directory, "ctl.yaml");
    writeFileSync(file, "endpoints: [a:1, b:1]\noutput: yaml\n");
    const environment = { QUORATECTL_CONFIG_FILE: file, QUORATECTL_OUTPUT: "json" };
    const { stdout } = await tool("keys show a", { environment });
    assert.deepEqual(JSON.parse(stdout).endpoints, ["a:1", "b:1"]);
  });

  const mistakes: ReadonlyArray<readonly [line: string, problem: string]> = [
    ["kyes show", 'tool: "kyes" is not a command of tool: did you mean "keys"?'],
    ["keys drop", 'tool keys: "drop" is not a command of tool keys: expected show, fail'],
    ["keys show", "tool keys show: KEY is missing"],
    ["keys fail a", 'tool keys fail: unexpected argument "a"'],
    ["keys show a --fiel x", 'tool keys show: flag "--fiel" is not known: did you mean --file?'],
    ["keys show a --file", "tool keys show: --file has no value: expected FILE"],
    ["keys show a --file --all", "tool keys show: --file has no value: expected FILE"],
    [
      "keys show a --limit 0",
      'tool keys show: --limit is "0": expected a whole number of at least 1',
    ],
    ["keys show a --colour blue", 'tool keys show: --colour is "blue": expected red, green'],
    ["keys show a --all=maybe", 'tool keys show: --all is "maybe": expected true or false'],
    ["keys show a -o xml", 'tool keys show: --output is "xml": expected table, json, yaml'],
    [
      "keys show a --dial-timeout 5",
      'tool keys show: --dial-timeout is "5": expected a duration such as 2s',
    ],
  ];
  for (const [line, problem] of mistakes) {
    test(`${line}: ${problem}`, async () => {
      assert.deepEqual(await tool(line), { code: 128, stdout: "", stderr: `${problem}\n` });
    });
  }

  test("prints a Failure's message and exits with its code", async () => {
    const stderr = "Cannot read the disk: it is on fire\n";
    assert.deepEqual(await tool("keys fail"), { code: 6, stdout: "", stderr });
  });

  test("lists each command of quoratectl under a heading", async () => {
    const { stdout } = await quoratectl(["--help"]);
    assert.match(stdout, /\n\nMetrics:\n {2}rules +metric rules.*\n {2}aggregator +\w.*\n\n/);
    assert.doesNotMatch(stdout, /^Commands:/m);
  });

  test("prints help with examples for the program, a group and a command", async () => {
    assert.match((await tool("")).stdout, /^A program for tests\.\n\nUsage: tool COMMAND/);
    assert.match(
      (await tool("keys --help")).stdout,
      /Usage: tool keys COMMAND[^]*show {2}show what/,
    );
    for (const line of ["keys show --help", "help keys show", "keys show a -h"]) {
      const { code, stdout } = await tool(line);
      assert.equal(code, 0, line);
      assert.match(stdout, /Usage: tool keys show KEY \[OTHER\.\.\.\] \[flags\]/);
      assert.match(stdout, /Examples:\n {2}# one key\n {2}tool keys show a\n/);
      assert.match(stdout, /-f, --file FILE/);
    }
    assert.equal((await tool("--version")).stdout, "tool 1.2.3\n");
  });
});

describe("completions", () => {
  const cases: ReadonlyArray<readonly [words: string, found: string]> = [
    ["", "keys"],
    ["keys ", "show fail"],
    ["keys s", "show"],
    ["keys show --f", "--file"],
    ["keys show --colour ", "red green"],
    ["keys show --colour=g", "--colour=green"],
    ["keys show --file ", ""],
    ["keys show -o y", "yaml"],
    ["-o json keys f", "fail"],
    ["keys show ", ""],
  ];
  for (const [words, found] of cases) {
    test(`tool ${words}`, () => {
      assert.equal(completions(group, globalFlags, words.split(" ")).join(" "), found);
    });
  }
});

test("formatTable lines up cells, also with several lines", () => {
  const table = formatTable(
    ["name", "rules"],
    [
      ["ü", "1"],
      ["default", "a\nb"],
    ],
  );
  assert.equal(table, "NAME     RULES\nü        1\ndefault  a\n         b\n");
});

test("parseInstant reads dates in UTC and Unix milliseconds", () => {
  const midnight = Date.UTC(2026, 0, 31);
  for (const text of [
    String(midnight),
    "2026-01-31",
    "2026-01-31T00:00",
    "2026-01-31 01:00:00+0100",
  ]) {
    assert.equal(parseInstant(text), midnight, text);
  }
  for (const text of ["", "soon", "2026-13-01", "31.1.2026", "2026-01-31T25:00"]) {
    assert.equal(parseInstant(text), undefined, text);
  }
});
