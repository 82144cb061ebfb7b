// Lays out the npm package quorate-client: packages/app and all that it uses as CommonJS, with its
// types. An ES module passes its names on, so that a process which loads both has one copy of each
// class.
import { readdirSync, readFileSync } from "node:fs";
import { createRequire, isBuiltin } from "node:module";
import { dirname, join, relative } from "node:path";
import { build } from "esbuild";
import { manifest, readJson, root, write } from "./tools.mjs";

/**
 * The optional peers, with the names that the bundle uses of each. They are loaded at the first
 * use.
 */
const peers = {
  "@grpc/grpc-js": { range: "^1.14.0", names: ["experimental", "connectivityState"] },
  "@opentelemetry/api": {
    range: "^1.0.0",
    names: [
      "context",
      "isSpanContextValid",
      "propagation",
      "ROOT_CONTEXT",
      "SpanKind",
      "SpanStatusCode",
      "trace",
    ],
  },
};

/**
 * Large packages that few programs need. Each gets a file of its own, which is loaded at the first
 * use.
 */
const rare = ["re2js", "yaml"];

/**
 * Jest's sandbox may lack the symbols that Node 20 adds for `using`. Its fake timers must not stop
 * a real connection.
 */
const banner = `"use strict";
Symbol.dispose ??= Symbol.for("nodejs.dispose");
Symbol.asyncDispose ??= Symbol.for("nodejs.asyncDispose");
const { setTimeout, clearTimeout, setImmediate, clearImmediate } = process.getBuiltinModule("node:timers");
const { queueMicrotask } = globalThis, { nextTick: realNextTick } = process;`;

/**
 * Leaves no `require` that must succeed: an application that is bundled as an ES module has none,
 * and bundlers accept a missing package only within `try`.
 *
 * @type {import("esbuild").Plugin}
 */
const standIns = {
  name: "stand-ins",
  setup: (build) => {
    build.onResolve({ filter: /./ }, ({ path, namespace, kind }) => {
      if (namespace === "lazy") return { path, external: true };
      if (kind === "entry-point") return undefined;
      if (isBuiltin(path)) return { path, namespace: "builtin", sideEffects: false };
      return path in peers || rare.includes(path)
        ? { path, namespace: "lazy", sideEffects: false }
        : undefined;
    });
    build.onLoad({ filter: /./, namespace: "builtin" }, ({ path }) => ({
      contents: `module.exports = process.getBuiltinModule("${path}");`,
    }));
    build.onLoad({ filter: /./, namespace: "lazy" }, async ({ path }) => {
      const missing = `Cannot load the optional package ${path}: run npm install ${path}`;
      const isPeer = path in peers;
      const names = isPeer
        ? Reflect.get(peers, path).names
        : Object.keys(await import(path)).filter((name) => /^\w+$/.test(name));
      const load = isPeer
        ? `try { return loaded ??= require("${path}"); } catch (cause) { throw new Error("${missing}", { cause }); }`
        : `return loaded ??= require("./${path}.js");`;
      const getters = names.map(
        (/** @type {string} */ name) => `get ${name}() { return load().${name}; }`,
      );
      return {
        contents: `let loaded; function load() { ${load} } module.exports = { ${getters.join()} };`,
      };
    });
    build.onLoad({ filter: /client.(?:src|dist).endpoints.grpc-js-channel\.[jt]s$/ }, () => ({
      contents:
        'export { createHttp2Channel as createGrpcJsChannel } from "../http2/http2-channel.js";',
    }));
  },
};

/** @param {string} folder - The folder to make, which is also returned. */
export async function stageClient(folder) {
  const { metafile } = await build({
    absWorkingDir: root,
    entryPoints: {
      bundle: "packages/app/dist/index.js",
      ...Object.fromEntries(rare.map((name) => [name, name])),
    },
    outdir: folder,
    bundle: true,
    metafile: true,
    platform: "node",
    target: "node26",
    format: "cjs",
    // The names stay, for stack traces.
    minifyWhitespace: true,
    lineLimit: 200,
    banner: { js: banner },
    define: { "process.nextTick": "realNextTick" },
    plugins: [standIns],
    logLevel: "warning",
  });
  // V8 parses a file faster if each of its characters takes one byte.
  const escape = (/** @type {string} */ each) =>
    `\\u${each.charCodeAt(0).toString(16).padStart(4, "0")}`;
  write(
    join(folder, "bundle.js"),
    readFileSync(join(folder, "bundle.js"), "utf8").replaceAll(/[\x80-\uffff]/g, escape),
  );
  const types = "./types/app/dist/index";
  const entry = join(root, "packages/app/dist/index.d.ts");
  writeTypes(entry, readFileSync(entry, "utf8"), folder, new Set());
  write(join(folder, "index.d.mts"), `export * from "${types}.js";\n`);
  const { version, license, engines, repository } = manifest;
  const own = {
    name: "quorate-client",
    version,
    description: "Service discovery, locks, elections and metric rules on Quorate and etcd",
    license,
    repository,
    type: "commonjs",
    main: "./index.js",
    types: `${types}.d.ts`,
    exports: {
      ".": {
        import: { types: "./index.d.mts", default: "./index.mjs" },
        default: { types: `${types}.d.ts`, default: "./index.js" },
      },
      "./package.json": "./package.json",
    },
    peerDependencies: Object.fromEntries(
      Object.entries(peers).map(([name, { range }]) => [name, range]),
    ),
    peerDependenciesMeta: Object.fromEntries(
      Object.keys(peers).map((name) => [name, { optional: true }]),
    ),
    engines,
  };
  write(join(folder, "package.json"), `${JSON.stringify(own, undefined, 2)}\n`);
  const names = Object.keys(createRequire(import.meta.url)(join(folder, "bundle.js")));
  // Node would scan the bundle for its names if it saw that this passes them on, which takes longer
  // than loading it.
  write(join(folder, "index.js"), 'const all = require("./bundle.js");\nmodule.exports = all;\n');
  write(
    join(folder, "index.mjs"),
    `import all from "./index.js";\nexport const { ${names.join(", ")} } = all;\n`,
  );
  const inputs = Object.values(metafile.outputs).flatMap((output) => Object.keys(output.inputs));
  write(join(folder, "LICENSE"), licensesOf(inputs));
  const pages = [
    "deploy/manual/node.md",
    "packages/client/README.md",
    "packages/recipes/README.md",
    "packages/registry/CLIENTS.md",
  ];
  const readme = pages
    .map(read)
    .join("\n")
    .replaceAll(/"@quorate\/[\w/-]+"/g, `"${own.name}"`);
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
  // The types of a package that is not installed become `any`.
  const others = /^(?:import|export) .* from "(?!\.|node:)/gm;
  write(
    join(folder, "types", relative(join(root, "packages"), path)),
    own.replaceAll(others, "// @ts-ignore\n$&"),
  );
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
