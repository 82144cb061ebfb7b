/** What an installation needs. `test/nightly` installs in every way. */
import assert from "node:assert/strict";
import { globSync, readFileSync } from "node:fs";
import { isBuiltin } from "node:module";
import { join } from "node:path";
import { test } from "node:test";
import manifest from "../../package.json" with { type: "json" };

const root = join(import.meta.dirname, "../..");

// The linter checks the sources, but a bundle also imports what the packages in it import.
test("the package depends on exactly what its bundle imports", () => {
  const imported = globSync(join(root, "dist/*.{js,cjs}")).flatMap(importsOf).filter(isPackage);
  const packages = imported.map((each) => /^(@[^/]+\/)?[^/]+/.exec(each)?.[0]);
  // The packages debug and ws try these, and do without them.
  const optional = ["supports-color", "bufferutil", "utf-8-validate"];
  const needed = packages.filter((name = "") => !optional.includes(name));
  assert.deepEqual(new Set(needed), new Set(Object.keys(manifest.dependencies)));
});

test("the examples, the README and the manual import only what a user can install", () => {
  const libraries = ["quorate-client", "quorate/client", "quorate/server/testing"];
  const patterns = ["examples/**/*.ts", "README.md", "deploy/manual/*.md"];
  const files = globSync(patterns, { cwd: root, exclude: ["**/*.test.ts"] });
  const own = files.flatMap((file) =>
    importsOf(join(root, file)).filter((each) => /^(@?quorate|\.\.\/)/.test(each)),
  );
  assert.deepEqual(new Set(own), new Set(libraries));
});

function importsOf(file: string): string[] {
  const specifier =
    /(?<=^(?:import|export|\})[^"\n]* from "|^import "|(?<![.#])\b(?:import|_*require)\(")[^"]+/gm;
  return readFileSync(file, "utf8").match(specifier) ?? [];
}

function isPackage(specifier: string): boolean {
  return !specifier.startsWith(".") && !isBuiltin(specifier);
}
