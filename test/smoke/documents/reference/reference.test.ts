/** The pages of deploy/manual/reference say what the programs' tables do. REWRITE=1 writes them. */
import assert from "node:assert/strict";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { root } from "../../../support/documents.ts";
import { alertsPage } from "./alerts.ts";
import { commandsPage } from "./commands.ts";
import { doctorPage } from "./doctor.ts";
import { httpPage } from "./http.ts";
import { libraryPage } from "./library.ts";
import { read } from "./markdown.ts";
import { metricsPage } from "./metrics.ts";
import { programsPage } from "./programs.ts";
import { ruleKeysPage } from "./rule-keys.ts";

const pages = {
  "alerts.md": alertsPage,
  "commands.md": commandsPage,
  "doctor.md": doctorPage,
  "http.md": httpPage,
  "library.md": libraryPage,
  "metrics.md": metricsPage,
  "programs.md": programsPage,
  "rule-keys.md": ruleKeysPage,
};

for (const [name, generate] of Object.entries(pages)) {
  const path = `deploy/manual/reference/${name}`;
  test(`${path} is up to date`, async () => {
    const generated = await generate();
    if (process.env["REWRITE"] === "1") writeFileSync(join(root, path), generated);
    assert.ok(
      read(path) === generated,
      `${path} is stale. Run: REWRITE=1 node test/smoke/documents/reference/reference.test.ts`,
    );
  });
}
