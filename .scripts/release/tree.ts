// Lays out the files of a host, below a prefix such as /usr/local. The archive, the Debian package
// and the image all hold this tree.
import { existsSync, readdirSync, readFileSync, realpathSync } from "node:fs";
import { join, relative } from "node:path";
import { manifest, root, run, write } from "./tools.ts";

/** Where shells look for the completions of a command. */
const completionFiles = {
  bash: "share/bash-completion/completions/NAME",
  zsh: "share/zsh/site-functions/_NAME",
  fish: "share/fish/vendor_completions.d/NAME.fish",
};
/** What no program reads: sources, types, documents, and native modules for another C library. */
const unread = /(?<!(licen[cs]e|notice)[^/]*)\.(map|[cm]?ts|md|c|cpp|h|musl\.node)$/i;

/** Says why the running Node cannot go into a release, if it cannot. */
export function nodeLack(): string | undefined {
  return supportLack(process.version, new Date()) ?? buildLack();
}

/**
 * Says so if a Node gets no more security fixes, by https://github.com/nodejs/Release. Support ends
 * on 30 April: of 2027 for Node 22, of 2028 for 24, of 2029 for 26, and a year later for each
 * further major version. The odd ones before 26 have all ended.
 *
 * @param version - Such as `v24.1.0`.
 */
export function supportLack(version: string, now: Date): string | undefined {
  const isSupported = (major: number) =>
    (major >= 26 || major % 2 === 0) &&
    now.getTime() < Date.UTC(major >= 26 ? 2003 + major : 2016 + major / 2, 4);
  if (isSupported(parseInt(version.slice(1)))) return undefined;
  const advice = "run this with the current LTS release from https://nodejs.org";
  return `it would contain Node ${version}, which gets no more security fixes; ${advice}`;
}

function buildLack(): string | undefined {
  const shared = Object.entries(process.config.variables).filter(
    ([name, value]) => name.startsWith("node_shared") && String(value) === "true",
  );
  const advice = "expected a build from https://nodejs.org";
  if (shared.length > 0) return `${process.execPath} needs libraries of this machine, ${advice}`;
  return nodeLicense() ? undefined : `${process.execPath} has no file LICENSE near it, ${advice}`;
}

/** @param tree - The folder to make, which is also returned. */
export function stageTree(tree: string): string {
  const home = join(tree, "lib/quorate");
  write(join(home, "bin/node"), readFileSync(process.execPath), 0o755);
  stagePackage(home);
  for (const [command, path] of Object.entries(manifest.bin)) {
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

/** Copies the package quorate and what it depends on, with npm's layout. */
function stagePackage(home: string): void {
  copy(join(root, "package.json"), join(home, "package.json"));
  copyFolder(join(root, "dist"), join(home, "dist"), (file) => !unread.test(file));
  // The lock file also counts what the private packages depend on, which is in the bundle.
  const externals = Object.keys(manifest.dependencies).map((name) => `:root > [name="${name}"]`);
  const query = externals.flatMap((each) => [each, `${each} *`]).join(", ");
  const found = run("npm", ["query", query], { maxBuffer: 2 ** 26 });
  for (const { location } of JSON.parse(found) as { location: string }[]) {
    copyFolder(
      join(root, location),
      join(home, location),
      (file) => !unread.test(file) && !/^node_modules\/|(^|\/)\./.test(file),
    );
  }
}

function launcher(command: string, path: string): string {
  return `#!/bin/sh
# Runs ${command} ${manifest.version} on the Node that came with it.
self=$(readlink -f -- "$0") || exit
home=\${self%/*/*}/lib/quorate
exec "$home/bin/node" "$home/${path}" "$@"
`;
}

function nodeLicense(): string | undefined {
  return ["LICENSE", "share/doc/nodejs/LICENSE"]
    .map((path) => join(realpathSync(process.execPath), "../..", path))
    .find((path) => existsSync(path));
}

/** @param isKept - Gets a path relative to `from`. */
function copyFolder(from: string, to: string, isKept: (file: string) => boolean): void {
  for (const entry of readdirSync(from, { recursive: true, withFileTypes: true })) {
    const file = relative(from, join(entry.parentPath, entry.name));
    if (entry.isFile() && isKept(file)) copy(join(from, file), join(to, file));
  }
}

/** Copies a file without its mode, which depends on who cloned or installed it. */
function copy(from: string, to: string): void {
  write(to, readFileSync(from));
}
