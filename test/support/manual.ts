import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { join } from "node:path";

/** The first code block of a page of the manual that contains a text. */
export function blockOf(page: string, text: string): string {
  const markdown = readFileSync(join(import.meta.dirname, "../../deploy/manual", page), "utf8");
  const blocks = [...markdown.matchAll(/^```\w.*\n([^]*?)^```$/gm)].map(([, block = ""]) => block);
  return blocks.find((block) => block.includes(text)) ?? assert.fail(`${page} has no ${text}`);
}
