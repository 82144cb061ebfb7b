// Makes what people install, from a clone that is built: `npm run release -- archive npm`.
import { createHash } from "node:crypto";
import { mkdirSync, readdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { stageClient } from "./client.mjs";
import { debianLack, makeDebianPackage } from "./debian.mjs";
import { imageLack, makeImage } from "./image.mjs";
import { hostName, output, root, run, work } from "./tools.mjs";
import { nodeLack, stageTree } from "./tree.mjs";

/**
 * `lack` says why this machine cannot make a part.
 *
 * @type {Record<string, { lack(): string | undefined; make(): unknown }>}
 */
const parts = {
  archive: { lack: nodeLack, make: makeArchive },
  deb: { lack: () => nodeLack() ?? debianLack(), make: () => makeDebianPackage(tree()) },
  image: { lack: () => nodeLack() ?? imageLack(), make: () => makeImage(tree()) },
  npm: { lack: () => undefined, make: makeNpmPackages },
};
const usual = process.platform === "linux" ? Object.keys(parts) : ["archive", "npm"];

/**
 * @param {string[]} given - Names of parts. Without any, all that fit this system are made.
 * @param {() => Promise<void>} build
 * @param {(sentence: string) => never} fail
 */
export async function release(given, build, fail) {
  const chosen = [...new Set(given.length > 0 ? given : usual)].map((name) => {
    const part = parts[name];
    if (!part) return fail(`Cannot release "${name}": expected ${Object.keys(parts).join(", ")}.`);
    const lack = part.lack();
    if (lack === undefined) return { name, part };
    const others = usual.filter((each) => parts[each]?.lack() === undefined).join(" ");
    return fail(`Cannot release "${name}": ${lack}. For the rest: npm run release -- ${others}`);
  });
  // The bundles come with compiled code, which has to be that of this Node.
  const bundles = ["agent", "aggregator", "ctl", "server"].map((name) =>
    join(root, "packages", name, "dist/bundle"),
  );
  for (const folder of [output, work, ...bundles]) rmSync(folder, { recursive: true, force: true });
  await build();
  removeOrphans();
  process.umask(0o022);
  for (const folder of [output, work]) mkdirSync(folder, { recursive: true });
  for (const { name, part } of chosen) {
    console.error(`Making ${name} ...`);
    await part.make();
  }
  rmSync(work, { recursive: true });
  writeChecksums();
}

/** @type {string | undefined} */
let staged;

function tree() {
  return (staged ??= stageTree(join(work, hostName)));
}

function makeArchive() {
  // Unpacked by root, files keep the owner that the archive names.
  const owner =
    process.platform === "darwin"
      ? ["--uid=0", "--gid=0", "--no-xattrs", "--no-mac-metadata"]
      : ["--owner=0", "--group=0"];
  const file = join(output, `${hostName}.tar.gz`);
  run("tar", ["-czf", file, "--numeric-owner", ...owner, hostName], { cwd: join(tree(), "..") });
}

async function makeNpmPackages() {
  for (const cwd of [root, await stageClient(join(work, "client"))])
    run("npm", ["pack", "--loglevel=error", "--pack-destination", output], { cwd });
}

/** The compiler leaves in `dist` what it once made of a source that is gone. */
function removeOrphans() {
  const paths = readdirSync(join(root, "packages"), { recursive: true, encoding: "utf8" });
  const sources = new Set(paths.map((path) => path.replace(/\.tsx?$/, "")));
  for (const path of paths) {
    const [, name, file] =
      /^([^/]+)\/dist\/(?!bundle\/|site\/)(.+)\.(?:js|d\.ts)(?:\.map)?$/.exec(path) ?? [];
    if (file && !sources.has(`${name}/src/${file}`)) rmSync(join(root, "packages", path));
  }
}

function writeChecksums() {
  const lines = readdirSync(output).map((name) => {
    const content = readFileSync(join(output, name));
    console.log(`${(content.length / 1e6).toFixed(1).padStart(6)} MB  .cache/release/${name}`);
    return `${createHash("sha256").update(content).digest("hex")}  ${name}\n`;
  });
  writeFileSync(join(output, "SHA256SUMS"), lines.join(""));
  console.log("Their checksums are in .cache/release/SHA256SUMS.");
}
