/** The code blocks of the documents run. Those of the README are in `test/smoke`. */
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { testBlocks } from "../../support/blocks.ts";
import { documents, root } from "../../support/documents.ts";

for (const path of documents.filter((each) => each !== "README.md"))
  testBlocks(path, readFileSync(join(root, path), "utf8"), false);
