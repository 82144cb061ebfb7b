/** The directions of imports in packages/README.md. Lint holds imports to these manifests. */
import assert from "node:assert/strict";
import { existsSync, readdirSync, readFileSync } from "node:fs";
import { dirname, join, relative } from "node:path";
import { test } from "node:test";
import { root } from "../../support/documents.ts";

interface Manifest {
  readonly bin?: unknown;
  readonly dependencies?: Readonly<Record<string, string>>;
}

const manifests = new Map<string, Manifest>();
for (const name of readdirSync(join(root, "packages"))) {
  const path = join(root, "packages", name, "package.json");
  if (existsSync(path)) manifests.set(name, JSON.parse(readFileSync(path, "utf8")));
}

/** The packages that one imports, directly or through others. */
function importsOf(name: string): readonly string[] {
  const { dependencies = {} } = manifests.get(name) ?? assert.fail(`there is no package ${name}`);
  const direct = Object.keys(dependencies).flatMap((each) => /(?<=^@quorate\/).+/.exec(each) ?? []);
  return [...new Set([...direct, ...direct.flatMap(importsOf)])];
}

/** The files of its own package that a source file imports, also for types or with `import()`. */
function filesImportedBy(file: string): readonly string[] {
  const paths = readFileSync(file, "utf8").match(/(?<=from "|import[ (]")\.[^"]+/g) ?? [];
  return paths.map((path) => join(dirname(file), path));
}

// Knip counts an import in a test as a use, and cannot tell what the bundle of a command leaves
// out.
test("a package depends only on libraries that its source imports, or that its command's bundle does", () => {
  const sources = new Map([...manifests.keys()].map((name) => [name, sourceOf(name)]));
  for (const [name, { bin, dependencies = {} }] of manifests) {
    const users = bin === undefined ? [name] : [name, ...importsOf(name)];
    const libraries = Object.keys(dependencies).filter((each) => !each.startsWith("@quorate/"));
    const peers = libraries.flatMap(peersOf);
    for (const library of libraries.filter((each) => !peers.includes(each))) {
      const use = new RegExp(`(from |import[ (]|\\)\\(|require\\()"${library}["/]`);
      const isUsed = users.some((user) => use.test(sources.get(user) ?? ""));
      assert.ok(isUsed, `${name} does not use ${library}`);
    }
  }
});

/** The libraries that one needs its user to install. */
function peersOf(library: string): readonly string[] {
  const text = readFileSync(join(root, "node_modules", library, "package.json"), "utf8");
  return Object.keys((JSON.parse(text) as { peerDependencies?: object }).peerDependencies ?? {});
}

function sourceOf(name: string): string {
  const folder = join(root, "packages", name, "src");
  return readdirSync(folder, { recursive: true, encoding: "utf8" })
    .filter((path) => /\.tsx?$/.test(path))
    .map((path) => readFileSync(join(folder, path), "utf8"))
    .join("\n");
}

// Oxlint's rule against circles does not follow `import()`.
test("no files import each other in a circle", () => {
  const checked = new Set<string>();
  const check = (file: string, importers: readonly string[]): void => {
    if (checked.has(file)) return;
    const chain = [...importers, relative(root, file)];
    assert.ok(!importers.includes(relative(root, file)), chain.join(" imports "));
    for (const each of filesImportedBy(file)) check(each, chain);
    checked.add(file);
  };
  for (const name of manifests.keys()) {
    const source = join(root, "packages", name, "src");
    for (const path of readdirSync(source, { recursive: true, encoding: "utf8" }))
      if (/\.tsx?$/.test(path)) check(join(source, path), []);
  }
});

test("no package imports a program, except the aggregator its own store", () => {
  for (const name of manifests.keys()) {
    const programs = importsOf(name).filter((each) => manifests.get(each)?.bin !== undefined);
    assert.deepEqual(programs, name === "aggregator" ? ["server"] : [], name);
  }
});

test("the store imports nothing of metric rules", () => {
  // All packages of the store are below the server, and all of metrics are above the rules.
  assert.ok(importsOf("server").includes("mvcc") && importsOf("placement").includes("rules"));
  assert.ok(!importsOf("server").includes("rules"));
});

test("a folder of the aggregator imports only from the folders before it", () => {
  const source = join(root, "packages/aggregator/src");
  const layers =
    "model decide series aggregate budgets storage remote-write pipeline input entrance replication routing workers counts savings placement alone";
  /** The files beside the folders are the program, which comes last. */
  const layerOf = (file: string): number => {
    const [folder = "", ...rest] = relative(source, file).split("/");
    const layer = rest.length === 0 ? Infinity : layers.split(" ").indexOf(folder);
    return layer === -1 ? assert.fail(`${folder} is none of the layers: ${layers}`) : layer;
  };
  const upwards = readdirSync(source, { recursive: true, encoding: "utf8" })
    .filter((name) => name.endsWith(".ts"))
    .flatMap((name) => {
      const file = join(source, name);
      return filesImportedBy(file)
        .filter((path) => layerOf(path) > layerOf(file))
        .map((path) => `${name} imports ${relative(source, path)}`);
    });
  assert.deepEqual(upwards, []);
});
