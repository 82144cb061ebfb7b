// Makes the Debian package: the tree below /usr, with the files in deploy/debian.
import {
  cpSync,
  existsSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  renameSync,
  rmSync,
} from "node:fs";
import { join, relative } from "node:path";
import { gzipSync } from "node:zlib";
import { isInstalled, manifest, output, root, run, work, write } from "./tools.ts";

/** Says why this machine cannot make the package, if it cannot. */
export function debianLack(): string | undefined {
  if (!["dpkg-deb", "dpkg-shlibdeps", "strip"].every(isInstalled))
    return "it needs Debian's package dpkg-dev";
  if (!process.env["DEBEMAIL"] && !existsSync(join(root, ".git")))
    return 'outside a clone it needs a maintainer, as in DEBEMAIL="Name <address>"';
  return undefined;
}

export function makeDebianPackage(tree: string): void {
  const top = join(work, "debian/quorate");
  const usr = join(top, "usr");
  mkdirSync(top, { recursive: true });
  cpSync(tree, usr, { recursive: true });
  renameSync(join(usr, "share/zsh/site-functions"), join(usr, "share/zsh/vendor-completions"));
  const binaries = filesOf(top)
    .filter((path) => /[./]node$/.test(path))
    .map((path) => join(top, path));
  run("strip", ["--strip-unneeded", "--remove-section=.comment", ...binaries]);

  const { version } = manifest;
  const maintainer = maintainerOf(process.env);
  const documents = join(usr, "share/doc/quorate");
  // Debian has the text of this license in one place.
  rmSync(join(documents, "LICENSE"));
  write(join(documents, "copyright"), source("copyright"));
  const date = new Date().toUTCString().replace("GMT", "+0000");
  const change = `quorate (${version}) stable; urgency=medium\n\n  * Release ${version}; see NEWS.md.gz.`;
  write(join(documents, "changelog.gz"), pack(`${change}\n\n -- ${maintainer}  ${date}\n`));
  write(join(documents, "NEWS.md.gz"), pack(readFileSync(join(root, ".github/CHANGELOG.md"))));
  write(join(usr, "share/lintian/overrides/quorate"), source("lintian-overrides"));

  const sums = run("md5sum", filesOf(top), { cwd: top, maxBuffer: 2 ** 26 });
  write(join(top, "DEBIAN/md5sums"), sums);
  for (const script of ["postinst", "prerm", "postrm"])
    write(join(top, "DEBIAN", script), source(script), 0o755);
  const fields = {
    Package: "quorate",
    Version: version,
    Architecture: run("dpkg", ["--print-architecture"]).trim(),
    Maintainer: maintainer,
    "Installed-Size": parseInt(run("du", ["-sk", "--apparent-size", usr])),
    Depends: `${librariesOf(binaries)}, passwd`,
  };
  const lines = Object.entries(fields).map(([name, value]) => `${name}: ${value}\n`);
  write(join(top, "DEBIAN/control"), lines.join("") + source("control"));
  run("dpkg-deb", ["--build", "--root-owner-group", "-Zgzip", "-z6", top, output]);
}

/**
 * The packages with the shared libraries that these programs load, in the versions that they need.
 */
function librariesOf(binaries: string[]): string {
  // dpkg-shlibdeps runs only in the folder of a source package.
  write(join(work, "debian/control"), "");
  // Debian's libraries come first, since those of a newer GCC on this machine belong to no package.
  const own = `-l/usr/lib/${run("dpkg-architecture", ["-qDEB_HOST_MULTIARCH"]).trim()}`;
  const found = run("dpkg-shlibdeps", ["-O", "--warnings=0", own, ...binaries], { cwd: work });
  return found.replace("shlibs:Depends=", "").trim();
}

/** Debian's variables name the maintainer; without them, it is the author of the last commit. */
function maintainerOf({
  DEBEMAIL,
  DEBFULLNAME = "The Quorate authors",
}: NodeJS.ProcessEnv): string {
  if (!DEBEMAIL) return run("git", ["log", "-1", "--format=%an <%ae>"]).trim();
  return DEBEMAIL.includes("<") ? DEBEMAIL : `${DEBFULLNAME} <${DEBEMAIL}>`;
}

/** The files below a folder, as paths from there. */
function filesOf(folder: string): string[] {
  return readdirSync(folder, { recursive: true, withFileTypes: true })
    .filter((entry) => entry.isFile())
    .map((entry) => relative(folder, join(entry.parentPath, entry.name)));
}

function source(name: string): string {
  return readFileSync(join(root, "deploy/debian", name), "utf8");
}

function pack(content: string | Uint8Array): Buffer {
  return gzipSync(content, { level: 9 });
}
