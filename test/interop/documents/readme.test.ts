/** Code blocks that need other programs, such as etcdctl. */
import { readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { testBlocks } from "../../support/blocks.ts";
import { root } from "../../support/documents.ts";

const manuals = readdirSync(join(root, "deploy/manual")).filter((name) => name.endsWith(".md"));
for (const path of ["README.md", ...manuals.map((name) => `deploy/manual/${name}`)]) {
  testBlocks(path, readFileSync(join(root, path), "utf8"), true);
}
