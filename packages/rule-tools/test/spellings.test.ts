import assert from "node:assert/strict";
import { test } from "node:test";
import { readPastedDrops } from "../src/drops/read-spellings.ts";
import { formatDrops } from "../src/drops/relabel-file.ts";
import { pasteHints } from "../src/drops/spellings.ts";

const names = [
  ...["go_gc", "go_gc_seconds", "go_threads", "a.b", "it's", 'say "x"', "a|b", "(.*)"],
  ...["back\\slash", "größe", "two\nlines", "`}`", "//", "%{HOME}", "😀"],
];
const metrics = names.map((name) => ({ name, series: 1 }));

for (const spelling of ["prometheus", "operator", "vmagent", "alloy"] as const) {
  test(`the drops for ${spelling} are read back, whatever their names`, () => {
    const text = formatDrops(metrics, spelling, ["A title\nwrite_relabel_config { }"]);
    const { entries = [], ...rest } = readPastedDrops(text) ?? {};
    assert.deepEqual(rest, { spelling });
    assert.deepEqual(entries.flatMap((each) => each.names ?? []).sort(), names.toSorted());
    for (const { start, end } of entries)
      assert.match(text.slice(start, end), /^ *(- source|write_)[^]*(drop|\})\n$/);
  });

  test(`no drops for ${spelling} are read back as none`, () => {
    const text = formatDrops([], spelling, [pasteHints[spelling]]);
    assert.deepEqual(readPastedDrops(text), { spelling, entries: [] });
  });
}

test("Alloy gets blocks, its own comments, and doubled backslashes", () => {
  assert.equal(
    formatDrops([{ name: "a.b", series: 2 }], "alloy", ["Head"]),
    String.raw`    // Head
    // Saves 2 series: a.b (2).
    write_relabel_config {
      source_labels = ["__name__"]
      regex         = "a\\.b"
      action        = "drop"
    }
`,
  );
});

test("vmagent finds no environment variable in its file", () => {
  assert.doesNotMatch(formatDrops(metrics, "vmagent", ["%{TITLE}"]), /%\{/);
});

test("a step that somebody has written has names only if it drops a list of them", () => {
  const namesIn = (regex: string, action = "drop") =>
    readPastedDrops(
      `write_relabel_config {\n source_labels = ["__name__",]\n regex = ${regex}\n action = "${action}"\n}`,
    )?.entries[0]?.names;
  assert.deepEqual(namesIn("`a\\.(b|c)`"), ["a.b", "a.c"]);
  for (const regex of ['"go_.*"', '"(?i)a"', '"(a"', '"a)b"', '"a\\\\d"', 'sys.env("X")'])
    assert.equal(namesIn(regex), undefined, regex);
  assert.equal(namesIn('"a"', "keep"), undefined);
});

test("files of rules are no drops", () => {
  for (const text of [
    "",
    "rules: [] # write_relabel_config { }",
    "- { match: a, interval: 1m }",
    "rules: [",
  ])
    assert.equal(readPastedDrops(text), undefined, text);
});
