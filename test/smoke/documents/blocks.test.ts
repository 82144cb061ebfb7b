import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { unexplainedBlocks } from "../../support/blocks.ts";
import { documents, root } from "../../support/documents.ts";

test("every code block of the manual is run by a test, or says why not", () => {
  const pages = documents.filter((path) => /^(README\.md|deploy\/manual\/)/.test(path));
  const unexplained = pages.flatMap((path) =>
    unexplainedBlocks(readFileSync(join(root, path), "utf8")).map((line) => `${path}:${line}`),
  );
  assert.deepEqual(unexplained, []);
});

test("a block without a reason is found", () => {
  const heads = [
    "text",
    "text untested=",
    "go run-by=nowhere.ts",
    "text untested=needs-a-cloud",
    "sh",
  ];
  const markdown = heads.map((head) => `\`\`\`${head}\nx\n\`\`\`\n`).join("");
  assert.deepEqual(unexplainedBlocks(markdown), [1, 4, 7]);
});
