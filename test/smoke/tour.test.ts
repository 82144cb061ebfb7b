/**
 * The README's tour. Its block with curl and dig is left to the interop suite, and
 * `programs.test.ts` makes the same calls.
 */
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { testBlocks } from "../support/blocks.ts";
import { root } from "../support/documents.ts";

testBlocks("README.md", readFileSync(join(root, "README.md"), "utf8"), false);
