import { createHash, randomUUID } from "node:crypto";
import { mkdirSync, readFileSync, renameSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { fileURLToPath } from "node:url";

const root = fileURLToPath(new URL("../../../", import.meta.url));
const folder = join(root, ".cache/typescript");
// What was compiled by another version of this file is compiled again.
const ownText = readFileSync(new URL(import.meta.url), "utf8");
mkdirSync(folder, { recursive: true });

/**
 * JavaScript of a source file, with its source map inside. The last result of each file is kept,
 * and ends with a hash of what it was made of. esbuild loads in a tenth of a second of computing
 * time, TypeScript's own compiler in one.
 *
 * @param {string} url
 * @param {string} text
 * @returns {Promise<string>}
 */
export async function compile(url, text) {
  const path = join(folder, `${hashOf(url)}.js`);
  const ending = `\n// ${hashOf(ownText + text)}`;
  const kept = readIfThere(path);
  if (kept?.endsWith(ending)) return kept;
  const { transform } = await import("esbuild");
  const { code } = await transform(text, {
    loader: "ts",
    target: "node26",
    sourcefile: fileURLToPath(url),
    sourcemap: "inline",
    sourcesContent: false,
    tsconfigRaw: { compilerOptions: { verbatimModuleSyntax: true } },
  });
  // Copies elsewhere are soon gone.
  if (!fileURLToPath(url).startsWith(root)) return code;
  // Who starts at the same time compiles the same file: none may see half a result of another.
  // Process ids would not do, since those of other namespaces repeat.
  const written = `${path}.${randomUUID()}`;
  writeFileSync(written, code + ending);
  renameSync(written, path);
  return code;
}

/** @param {string} text */
function hashOf(text) {
  return createHash("sha256").update(text).digest("hex");
}

/**
 * @param {string} path
 * @returns {string | undefined}
 */
function readIfThere(path) {
  try {
    return readFileSync(path, "utf8");
  } catch (error) {
    if (error instanceof Error && "code" in error && error.code === "ENOENT") return undefined;
    throw error;
  }
}
