/** The README's examples. The rest of the tour, in getting-started.md, is run by later tiers. */
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { testBlocks } from "../support/blocks.ts";
import { root } from "../support/documents.ts";

testBlocks("README.md", readFileSync(join(root, "README.md"), "utf8"), false);
