// Makes the root a package that holds all others, for installs from a git URL or from one file.
// npm leaves workspaces out, so they are copied to a node_modules folder where they find each
// other.
import {
  cpSync,
  existsSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  rmSync,
  writeFileSync,
} from "node:fs";
import { dirname } from "node:path";
import { fileURLToPath } from "node:url";
import { isDeepStrictEqual } from "node:util";

const root = fileURLToPath(new URL("../", import.meta.url));
const copies = "dist/node_modules";

/**
 * Copies the built packages, and writes the entry points `quorate/NAME` and `quorate/NAME/PATH`.
 */
export function copyPackages() {
  rmSync(`${root}dist`, { recursive: true, force: true });
  for (const { folder, manifest } of readPackages()) {
    const { name, files, exports = {} } = manifest;
    for (const part of ["package.json", "README.md", ...files]) {
      const from = `${root}packages/${folder}/${part}`;
      if (existsSync(from)) cpSync(from, `${root}${copies}/${name}/${part}`, { recursive: true });
    }
    for (const path of Object.keys(exports).map((key) => key.slice(1))) {
      const entry = `${root}dist/${folder}${path}`;
      mkdirSync(dirname(entry), { recursive: true });
      for (const ending of ["js", "d.ts"])
        writeFileSync(`${entry}.${ending}`, `export * from "${name}${path}";\n`);
    }
  }
}

/**
 * Finds the package.json files whose derived fields are out of date.
 *
 * @returns {{ path: string; text: string }[]} Each with the text that it should have.
 */
export function outdatedManifests() {
  const packages = readPackages();
  const { version } = readJson("package.json");
  const derived = [
    { path: "package.json", fields: rootFields(packages.map(({ manifest }) => manifest)) },
    ...packages.map(({ path, manifest }) => ({
      path,
      fields: { ...entryFields(manifest), ...versionFields(manifest, version) },
    })),
  ];
  return derived.flatMap(({ path, fields }) => {
    const manifest = readJson(path);
    const text = `${JSON.stringify({ ...manifest, ...fields }, undefined, 2)}\n`;
    return isDeepStrictEqual(manifest, JSON.parse(text)) ? [] : [{ path, text }];
  });
}

/**
 * @typedef {{
 *   name: string;
 *   files: string[];
 *   bin?: Record<string, string>;
 *   dependencies?: Record<string, string>;
 *   devDependencies?: Record<string, string>;
 *   exports?: Record<string, { types: string; default: string }>;
 * }} Manifest
 */

/** @param {Manifest[]} manifests */
function rootFields(manifests) {
  /** @type {Record<"bin" | "dependencies" | "optionalDependencies", Record<string, string>>} */
  const fields = { bin: {}, dependencies: {}, optionalDependencies: {} };
  for (const { name, bin = {}, dependencies = {} } of manifests) {
    // npm links these, so that users can import them by name. pnpm cannot, and skips what is
    // optional.
    fields.optionalDependencies[name] = `file:${copies}/${name}`;
    for (const [command, path] of Object.entries(bin))
      fields.bin[command] = `${copies}/${name}/${path}`;
    for (const [dependency, version] of Object.entries(dependencies)) {
      if (dependency.startsWith("@quorate/")) continue;
      const other = (fields.dependencies[dependency] ??= version);
      if (other !== version)
        throw new Error(`Cannot pack ${name}: it needs ${dependency} ${version}, others ${other}`);
    }
  }
  return fields;
}

/**
 * Before version 6, TypeScript with `module: commonjs` does not read `exports`.
 *
 * @param {Manifest} manifest
 */
function entryFields({ exports: { ".": entry, ...others } = {} }) {
  const paths = Object.entries(others).map(([path, { types }]) => [path.slice(2), [types]]);
  return {
    main: entry?.default,
    types: entry?.types,
    typesVersions: paths.length === 0 ? undefined : { "*": Object.fromEntries(paths) },
  };
}

/**
 * All packages have the root's version, and need each other in that version.
 *
 * @param {Manifest} manifest
 * @param {string} version
 */
function versionFields({ dependencies, devDependencies }, version) {
  /** @param {Record<string, string> | undefined} needed */
  const pin = (needed) =>
    needed &&
    Object.fromEntries(
      Object.entries(needed).map(([name, old]) => [
        name,
        name.startsWith("@quorate/") ? version : old,
      ]),
    );
  return { version, dependencies: pin(dependencies), devDependencies: pin(devDependencies) };
}

/** @returns {{ folder: string; path: string; manifest: Manifest }[]} */
function readPackages() {
  return readdirSync(`${root}packages`).flatMap((folder) => {
    const path = `packages/${folder}/package.json`;
    return existsSync(root + path) ? [{ folder, path, manifest: readJson(path) }] : [];
  });
}

/** @param {string} path */
function readJson(path) {
  return JSON.parse(readFileSync(root + path, "utf8"));
}
