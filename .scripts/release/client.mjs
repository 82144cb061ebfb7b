// Lays out the npm package quorate-client: the client and the recipes as one ES module, with their types.
// It holds what it uses of grpc-js, which alone would install as more than 10 MB.
import { readdirSync, readFileSync } from "node:fs";
import { isBuiltin } from "node:module";
import { dirname, join, relative } from "node:path";
import { build } from "esbuild";
import { manifest, readJson, root, write } from "./tools.mjs";

const entry = 'export * from "@quorate/client";\nexport * from "@quorate/recipes";\n';
/** An application shares this one with its own tracing. */
const shared = "@opentelemetry/api";

/**
 * Turns `require("http2")` into an import. An ES module has no `require`, and one that is made with
 * `createRequire` breaks when an application bundles the module again.
 *
 * @type {import("esbuild").Plugin}
 */
const importBuiltins = {
  name: "import-builtins",
  setup: (build) => {
    build.onResolve({ filter: /^[^.]/ }, ({ path, kind }) =>
      kind === "require-call" && isBuiltin(path)
        ? { path: path.replace("node:", ""), namespace: "builtin" }
        : undefined,
    );
    build.onLoad({ filter: /./, namespace: "builtin" }, ({ path }) => ({
      contents: `import builtin from "node:${path}"; module.exports = builtin;`,
    }));
  },
};

/** @param {string} folder - The folder to make, which is also returned. */
export async function stageClient(folder) {
  const { metafile } = await build({
    absWorkingDir: root,
    stdin: { contents: entry, resolveDir: root },
    outfile: join(folder, "index.js"),
    bundle: true,
    metafile: true,
    platform: "node",
    target: "node20",
    format: "esm",
    // Only channelz and ORCA load .proto files, and the client has both switched off.
    external: [shared, "@grpc/proto-loader"],
    plugins: [importBuiltins],
    logOverride: { "commonjs-variable-in-esm": "silent" },
    logLevel: "warning",
  });
  writeTypes(join(root, "packages/index.d.ts"), entry, folder, new Set());
  const { version, license, engines, dependencies } = manifest;
  const own = {
    name: "quorate-client",
    version,
    description: "Client for Quorate and etcd, with locks, elections and service registration",
    license,
    type: "module",
    sideEffects: false,
    main: "./index.js",
    types: "./types/index.d.ts",
    exports: { ".": { types: "./types/index.d.ts", default: "./index.js" } },
    dependencies: { [shared]: `^${dependencies[shared]}` },
    engines,
  };
  write(join(folder, "package.json"), `${JSON.stringify(own, undefined, 2)}\n`);
  write(join(folder, "LICENSE"), licensesOf(Object.keys(metafile.inputs)));
  const readmes = ["client", "recipes"].map((name) => read(`packages/${name}/README.md`));
  const readme = readmes.join("\n").replaceAll(/"@quorate\/(client|recipes)"/g, `"${own.name}"`);
  // Links into the repository would lead nowhere.
  write(join(folder, "README.md"), readme.replaceAll(/\[([^\]]+)\]\((?!https?:|#)[^)]+\)/g, "$1"));
  return folder;
}

/**
 * Copies a file of declarations and all that it imports, with paths in place of packages' names.
 *
 * @param {string} path - Below the folder `packages`.
 * @param {string} text
 * @param {string} folder
 * @param {Set<string>} seen
 */
function writeTypes(path, text, folder, seen) {
  seen.add(path);
  // A line that begins with a star is an example in a comment.
  const imports = /(?<=^(?!\s*\*).*\b(?:from "|import\("))(?:\.|@quorate\/)[^"]+/gm;
  const own = text.replace(/^\/\/# sourceMappingURL.*/m, "").replaceAll(imports, (specifier) => {
    const target = declarationsOf(specifier, path);
    if (!seen.has(target)) writeTypes(target, readFileSync(target, "utf8"), folder, seen);
    return `./${relative(dirname(path), target).replace(/d\.ts$/, "js")}`;
  });
  write(join(folder, "types", relative(join(root, "packages"), path)), own);
}

/**
 * @param {string} specifier
 * @param {string} importer
 */
function declarationsOf(specifier, importer) {
  if (specifier.startsWith("."))
    return join(dirname(importer), specifier.replace(/[jt]s$/, "d.ts"));
  const [, name = "", ...rest] = specifier.split("/");
  const { exports } = readJson(join(root, "packages", name, "package.json"));
  return join(root, "packages", name, exports[[".", ...rest].join("/")].types);
}

/**
 * Quorate's license, followed by those of the packages in the bundle.
 *
 * @param {string[]} inputs
 */
function licensesOf(inputs) {
  const folders = inputs.flatMap((path) => /.*node_modules\/(?:@[^/]+\/)?[^/]+/.exec(path) ?? []);
  const others = [...new Set(folders)].map((folder) => {
    const { name, version } = readJson(join(root, folder, "package.json"));
    const file = readdirSync(join(root, folder)).find((each) => /^licen[cs]e/i.test(each));
    if (file === undefined) throw new Error(`Cannot bundle ${name}: it has no file LICENSE`);
    return `This package includes ${name} ${version}:\n\n${read(join(folder, file))}`;
  });
  return [read(".github/LICENSE"), ...others].join("\n\n");
}

/** @param {string} path */
function read(path) {
  return readFileSync(join(root, path), "utf8");
}
