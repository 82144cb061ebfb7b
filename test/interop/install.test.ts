/** What an installation needs. `test/nightly` installs in every way. */
import assert from "node:assert/strict";
import { existsSync, readdirSync, readFileSync } from "node:fs";
import { test } from "node:test";
import { fileURLToPath } from "node:url";

const root = fileURLToPath(new URL("../../", import.meta.url));

// The linter checks the sources, but a bundle also requires what the packages in it import.
test("a package declares everything that its bundle requires", () => {
  const known = dependenciesOf(root);
  const bundled = readdirSync(`${root}packages`)
    .map((name) => `${root}packages/${name}/`)
    .filter((folder) => existsSync(`${folder}dist/bundle`));
  assert.notEqual(bundled.length, 0);
  for (const folder of bundled) {
    const declared = dependenciesOf(folder);
    const text = readdirSync(`${folder}dist/bundle`)
      .filter((name) => /^quorate.*\.cjs$/.test(name))
      .map((name) => readFileSync(`${folder}dist/bundle/${name}`, "utf8"))
      .join();
    const required = text.match(/(?<=\b(?:require|import)\(")(?:@[\w-]+\/)?[\w-]+/g) ?? [];
    const missing = required.filter((name) => known.includes(name) && !declared.includes(name));
    assert.deepEqual([...new Set(missing)], [], folder);
  }
});

// Two copies have two of each class, so that an error of one is unexpected to the other.
test("no bundle has a package both from its sources and compiled", () => {
  for (const path of [
    "ctl/dist/bundle/program.js",
    ...["agent", "aggregator", "server"].map((name) => `${name}/dist/bundle/quorate.cjs`),
  ]) {
    const text = readFileSync(`${root}packages/${path}`, "utf8");
    const packagesFrom = (folder: string) =>
      new Set(text.match(RegExp(`(?<=^ *// packages/)[\\w-]+(?=/${folder}/)`, "gm")));
    const sources = packagesFrom("src");
    const compiled = packagesFrom("dist");
    assert.ok(sources.size > 0 && compiled.size > 0, path);
    assert.deepEqual(
      [...compiled].filter((name) => sources.has(name)),
      [],
      path,
    );
  }
});

function dependenciesOf(folder: string): readonly string[] {
  const manifest = JSON.parse(readFileSync(`${folder}package.json`, "utf8")) as {
    readonly dependencies?: object;
    readonly optionalDependencies?: object;
  };
  return Object.keys({ ...manifest.dependencies, ...manifest.optionalDependencies });
}
