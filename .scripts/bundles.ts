// Reads what the bundler has made, for the packages quorate and quorate-client.
import { readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import type { OutputChunk, RolldownOutput } from "rolldown";

const root = join(import.meta.dirname, "..");

/** The files with code that a build has made. */
export function chunksOf(bundles: readonly RolldownOutput[]): OutputChunk[] {
  return bundles.flatMap(({ output }) => output).filter((file) => file.type === "chunk");
}

/** Quorate's license, followed by those of the packages in the chunks. */
export function licensesOf(chunks: readonly OutputChunk[]): string {
  const folders = chunks
    .flatMap(({ moduleIds }) => moduleIds)
    .flatMap((path) => /^\/.*node_modules\/(?:@[^/]+\/)?[^/]+/.exec(path) ?? []);
  const others = [...new Set(folders)].sort().map((folder) => {
    const { name, version } = JSON.parse(readFileSync(join(folder, "package.json"), "utf8"));
    const file = readdirSync(folder).find((each) => /^licen[cs]e/i.test(each));
    if (file === undefined) throw new Error(`Cannot bundle ${name}: it has no file LICENSE`);
    return `This package includes ${name} ${version}:\n\n${readFileSync(join(folder, file), "utf8")}`;
  });
  return [readFileSync(join(root, ".github/LICENSE"), "utf8"), ...others].join("\n\n");
}
