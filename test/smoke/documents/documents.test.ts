/** The files, sections and metrics that the documents name exist. */
import assert from "node:assert/strict";
import { existsSync, globSync, readFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { describe, test } from "node:test";
import { overflowLabel } from "@quorate/rules";
import { memberCatalogue } from "@quorate/telemetry";
import { agentCatalogue, instanceCatalogue } from "../../../packages/agent/src/agent-catalogue.ts";
import { aggregatorCatalogue } from "../../../packages/aggregator/src/aggregator-metrics.ts";
import { routerCatalogue } from "../../../packages/aggregator/src/router-metrics.ts";
import { appCatalogue } from "../../../packages/app/src/metrics.ts";
import { exporterCatalogue } from "../../../packages/exporter/src/standalone/exporter-catalogue.ts";
import { documents, files, root } from "../../support/documents.ts";

const catalogues = [
  appCatalogue,
  memberCatalogue,
  exporterCatalogue,
  aggregatorCatalogue,
  routerCatalogue,
  agentCatalogue,
  instanceCatalogue,
];
const metrics = new Set(catalogues.flatMap((catalogue) => Object.keys(catalogue)));

function toAnchor(heading: string): string {
  return heading
    .toLowerCase()
    .replaceAll(/[^\w -]/g, "")
    .replaceAll(" ", "-");
}

test("the manual's table of contents lists every page", () => {
  const contents = readFileSync(join(root, "deploy/manual/README.md"), "utf8");
  const pages = globSync("**/*.*", { cwd: join(root, "deploy/manual") }).filter(
    (name) => name !== "README.md",
  );
  assert.deepEqual(
    pages.filter((name) => !contents.includes(`](${name})`)),
    [],
  );
});

for (const path of documents) {
  const markdown = readFileSync(join(root, path), "utf8");
  const prose = markdown.replace(/^```[^]*?^```/gm, "");

  describe(`names in ${path}`, () => {
    test("links lead to files", () => {
      const targets = [...prose.matchAll(/\]\((?![a-z]+:|#)([^)\s#]+)/g)].map(
        ([, target]) => target,
      );
      const missing = targets.filter(
        (target = "") => !existsSync(join(root, dirname(path), target)),
      );
      assert.deepEqual(missing, []);
    });

    test("links to sections lead to headings", () => {
      const links = [...prose.matchAll(/\]\((?![a-z]+:)([^)\s#]*)#([^)\s]+)\)/g)];
      const broken = links.filter(([, file = "", anchor = ""]) => {
        const text = file === "" ? markdown : readFileSync(join(root, dirname(path), file), "utf8");
        return !(text.match(/(?<=^#+ ).+/gm) ?? []).map(toAnchor).includes(anchor);
      });
      assert.deepEqual(
        broken.map(([link]) => link),
        [],
      );
    });

    test("files exist", () => {
      const named = prose.matchAll(/`([\w./-]+\.(?:ts|mjs|js|md|sh|ya?ml|proto|service))`/g);
      const missing = [...named].filter(
        ([, name]) => !files.some((file) => `/${file}`.endsWith(`/${name}`)),
      );
      assert.deepEqual(
        missing.map(([, name]) => name),
        [],
      );
    });

    test("metrics exist", () => {
      const named = prose.match(/\b(etcd|quorate)_[a-z_]*[a-z]\b/g) ?? [];
      assert.deepEqual(
        named.filter((name) => !metrics.has(name) && name !== overflowLabel),
        [],
      );
    });
  });
}
