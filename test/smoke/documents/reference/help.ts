/** Turns parts of the programs' `--help` into Markdown. */
import assert from "node:assert/strict";
import { code, prose, table } from "./markdown.ts";

/** A table of flags, from the lines of `--help` that list them. */
export function flagTable(lines: string): string {
  const rows = lines
    .split("\n")
    .filter((line) => line !== "")
    .map((line) => {
      const [, flag = "", help = "", fallback = ""] =
        /^ +(-.*?) {2,}(.*?)(?: \(default ([^\s()]+)\))?$/.exec(line) ?? assert.fail(line);
      // Some defaults are no values, and the help describes them in words.
      const [, meaning = help, words = ""] = /^(.*) \(default:? ([^()]+)\)$/.exec(help) ?? [];
      return [code(flag), code(fallback) || prose(words), prose(meaning)];
    });
  return table(["flag", "default", "meaning"], rows);
}

/** The details of a command. Its indented lines keep their columns. */
export function detailsOf(details = ""): string {
  return details
    .split(/((?:^ .*\n?)+)/m)
    .filter((part) => part.trim() !== "")
    .map((part) =>
      part.startsWith(" ") ? `\`\`\`text shown\n${part.trimEnd()}\n\`\`\`` : prose(part.trim()),
    )
    .join("\n\n");
}
