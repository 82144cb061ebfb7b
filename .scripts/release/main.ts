// Makes what people install, from a clone: `npm run release -- archive npm`.
import { createHash } from "node:crypto";
import { mkdirSync, readdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { stageClient } from "./client.ts";
import { debianLack, makeDebianPackage } from "./debian.ts";
import { imageLack, makeImage } from "./image.ts";
import { hostName, output, root, run, work } from "./tools.ts";
import { nodeLack, stageTree } from "./tree.ts";

/** `lack` says why this machine cannot make a part. */
const parts: Record<string, { lack(): string | undefined; make(): unknown }> = {
  archive: { lack: nodeLack, make: makeArchive },
  deb: { lack: () => nodeLack() ?? debianLack(), make: () => makeDebianPackage(tree()) },
  image: { lack: () => nodeLack() ?? imageLack(), make: () => makeImage(tree()) },
  npm: { lack: () => undefined, make: makeNpmPackages },
};
const usual = process.platform === "linux" ? Object.keys(parts) : ["archive", "npm"];

/** @param given - Names of parts. Without any, all that fit this system are made. */
export async function release(
  given: string[],
  build: () => Promise<void>,
  fail: (sentence: string) => never,
): Promise<void> {
  const chosen = [...new Set(given.length > 0 ? given : usual)].map((name) => {
    const part = parts[name];
    if (!part) return fail(`Cannot release "${name}": expected ${Object.keys(parts).join(", ")}.`);
    const lack = part.lack();
    if (lack === undefined) return { name, part };
    const others = usual.filter((each) => parts[each]?.lack() === undefined).join(" ");
    return fail(`Cannot release "${name}": ${lack}. For the rest: npm run release -- ${others}`);
  });
  for (const folder of [output, work]) rmSync(folder, { recursive: true, force: true });
  await build();
  process.umask(0o022);
  for (const folder of [output, work]) mkdirSync(folder, { recursive: true });
  for (const { name, part } of chosen) {
    console.error(`Making ${name} ...`);
    await part.make();
  }
  rmSync(work, { recursive: true });
  writeChecksums();
}

let staged: string | undefined;

function tree(): string {
  return (staged ??= stageTree(join(work, hostName)));
}

function makeArchive(): void {
  // Unpacked by root, files keep the owner that the archive names.
  const owner =
    process.platform === "darwin"
      ? ["--uid=0", "--gid=0", "--no-xattrs", "--no-mac-metadata"]
      : ["--owner=0", "--group=0"];
  const file = join(output, `${hostName}.tar.gz`);
  run("tar", ["-czf", file, "--numeric-owner", ...owner, hostName], { cwd: join(tree(), "..") });
}

async function makeNpmPackages(): Promise<void> {
  run(process.execPath, [".scripts/build.ts", "--types"]);
  for (const cwd of [root, await stageClient(join(work, "client"))])
    run("npm", ["pack", "--loglevel=error", "--pack-destination", output], { cwd });
}

function writeChecksums(): void {
  const lines = readdirSync(output).map((name) => {
    const content = readFileSync(join(output, name));
    console.log(`${(content.length / 1e6).toFixed(1).padStart(6)} MB  .cache/release/${name}`);
    return `${createHash("sha256").update(content).digest("hex")}  ${name}\n`;
  });
  writeFileSync(join(output, "SHA256SUMS"), lines.join(""));
  console.log("Their checksums are in .cache/release/SHA256SUMS.");
}
