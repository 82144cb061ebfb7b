// Lays out the files of a host, below a prefix such as /usr/local. The archive, the Debian package
// and the image all hold this tree.
import {
  existsSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  realpathSync,
  symlinkSync,
} from "node:fs";
import { dirname, join, relative } from "node:path";
import { manifest, readJson, root, run, write } from "./tools.mjs";

/** Where shells look for the completions of a command. */
const completionFiles = {
  bash: "share/bash-completion/completions/NAME",
  zsh: "share/zsh/site-functions/_NAME",
  fish: "share/fish/vendor_completions.d/NAME.fish",
};
/** What no program reads: sources, types, documents, and native modules for another C library. */
const unread = /(?<!(licen[cs]e|notice)[^/]*)\.(map|[cm]?ts|md|tsbuildinfo|c|cpp|h|musl\.node)$/i;

/** Says why the running Node cannot go into a release, if it cannot. */
export function nodeLack() {
  return supportLack(process.version, new Date()) ?? buildLack();
}

/**
 * Says so if a Node gets no more security fixes, by https://github.com/nodejs/Release. Support ends
 * on 30 April: of 2027 for Node 22, of 2028 for 24, of 2029 for 26, and a year later for each
 * further major version. The odd ones before 26 have all ended.
 *
 * @param {string} version - Such as `v24.1.0`.
 * @param {Date} now
 */
export function supportLack(version, now) {
  /** @param {number} major */
  const isSupported = (major) =>
    (major >= 26 || major % 2 === 0) &&
    now.getTime() < Date.UTC(major >= 26 ? 2003 + major : 2016 + major / 2, 4);
  if (isSupported(parseInt(version.slice(1)))) return undefined;
  const advice = "run this with the current LTS release from https://nodejs.org";
  return `it would contain Node ${version}, which gets no more security fixes; ${advice}`;
}

function buildLack() {
  const shared = Object.entries(process.config.variables).filter(
    ([name, value]) => name.startsWith("node_shared") && String(value) === "true",
  );
  const advice = "expected a build from https://nodejs.org";
  if (shared.length > 0) return `${process.execPath} needs libraries of this machine, ${advice}`;
  return nodeLicense() ? undefined : `${process.execPath} has no file LICENSE near it, ${advice}`;
}

/** @param {string} tree - The folder to make, which is also returned. */
export function stageTree(tree) {
  const home = join(tree, "lib/quorate");
  write(join(home, "bin/node"), readFileSync(process.execPath), 0o755);
  for (const [command, path] of stagePackages(home)) {
    const file = join(tree, "bin", command);
    write(file, launcher(command, path), 0o755);
    // Fails if the tree lacks something that the program loads.
    run(file, ["--version"]);
    for (const [shell, place] of Object.entries(completionFiles))
      write(join(tree, place.replace("NAME", command)), run(file, ["completion", shell]));
  }
  for (const name of readdirSync(join(root, "deploy"))) {
    const isExample = /(?<!\.test|^compose)\.(yaml|env|json|mjs)$/.test(name);
    const folder = name.endsWith(".service") ? "lib/systemd/system" : isExample && "share/quorate";
    if (folder) copy(join(root, "deploy", name), join(tree, folder, name));
  }
  write(join(tree, "lib/sysusers.d/quorate.conf"), 'u quorate - "Quorate" /var/lib/quorate\n');
  const documents = join(tree, "share/doc/quorate");
  copy(join(root, ".github/LICENSE"), join(documents, "LICENSE"));
  copy(nodeLicense() ?? "", join(documents, "LICENSE-node"));
  copyFolder(join(root, "deploy/manual"), join(documents, "manual"), () => true);
  return tree;
}

/**
 * Copies what the lock file names for production, in the layout of a clone.
 *
 * @param {string} home
 * @returns {[string, string][]} The commands, each with the path of its script below `home`.
 */
function stagePackages(home) {
  /** @type {[string, string][]} */
  const commands = [];
  const { packages } = readJson(join(root, "package-lock.json"));
  for (const [path, { dev, link, resolved }] of Object.entries(packages)) {
    const from = join(root, path);
    const to = join(home, path);
    // Native modules for other systems are not installed.
    if (path === "" || dev || !existsSync(from)) continue;
    if (link) {
      mkdirSync(dirname(to), { recursive: true });
      symlinkSync(relative(dirname(from), join(root, resolved)), to);
    } else if (path.includes("node_modules/")) {
      copyFolder(from, to, (file) => !unread.test(file) && !/^node_modules\/|(^|\/)\./.test(file));
    } else {
      const { files, bin = {} } = readJson(join(from, "package.json"));
      const kept = ["package.json", ...files];
      copyFolder(from, to, (file) => !unread.test(file) && isBelow(file, kept));
      for (const [command, script] of Object.entries(bin))
        commands.push([command, `${path}/${script}`]);
    }
  }
  return commands;
}

/**
 * @param {string} file
 * @param {string[]} folders
 */
function isBelow(file, folders) {
  return folders.some((folder) => folder !== "src" && `${file}/`.startsWith(`${folder}/`));
}

/**
 * @param {string} command
 * @param {string} path
 */
function launcher(command, path) {
  return `#!/bin/sh
# Runs ${command} ${manifest.version} on the Node that came with it.
self=$(readlink -f -- "$0") || exit
home=\${self%/*/*}/lib/quorate
exec "$home/bin/node" "$home/${path}" "$@"
`;
}

function nodeLicense() {
  return ["LICENSE", "share/doc/nodejs/LICENSE"]
    .map((path) => join(realpathSync(process.execPath), "../..", path))
    .find((path) => existsSync(path));
}

/**
 * @param {string} from
 * @param {string} to
 * @param {(file: string) => boolean} isKept - Gets a path relative to `from`.
 */
function copyFolder(from, to, isKept) {
  for (const entry of readdirSync(from, { recursive: true, withFileTypes: true })) {
    const file = relative(from, join(entry.parentPath, entry.name));
    if (entry.isFile() && isKept(file)) copy(join(from, file), join(to, file));
  }
}

/**
 * Copies a file without its mode, which depends on who cloned or installed it.
 *
 * @param {string} from
 * @param {string} to
 */
function copy(from, to) {
  write(to, readFileSync(from));
}
