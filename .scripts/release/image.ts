// Builds deploy/Dockerfile around the tree of this release, and saves the image as a file.
import { existsSync } from "node:fs";
import { join } from "node:path";
import { hostName, isInstalled, manifest, output, root, run } from "./tools.ts";

/** The builders that need no daemon come first. */
const builders = ["buildah", "podman", "docker"];

/** Says why this machine cannot make the image, if it cannot. */
export function imageLack(): string | undefined {
  if (process.platform !== "linux") return "it holds this machine's Node, so it needs Linux";
  return builders.some(isInstalled) ? undefined : `it needs one of ${builders.join(", ")}`;
}

export function makeImage(tree: string): void {
  const builder = builders.find(isInstalled) ?? "";
  const { version } = manifest;
  // With the name in full, every tool loads it as `quorate`.
  const tag = `docker.io/library/quorate:${version}`;
  const values = {
    BASE: process.env["QUORATE_BASE_IMAGE"],
    VERSION: version,
    REVISION: existsSync(join(root, ".git")) && run("git", ["rev-parse", "HEAD"]).trim(),
  };
  const flags = Object.entries(values).flatMap(([name, value]) =>
    value ? [`--build-arg=${name}=${value}`] : [],
  );
  run(builder, ["build", `--tag=${tag}`, `--build-context=tree=${tree}`, ...flags, "deploy"], {
    // OCI's own format has no health checks.
    env: { ...process.env, BUILDAH_FORMAT: "docker" },
    stdio: ["ignore", process.stderr, "inherit"],
  });
  const file = join(output, `${hostName}.image.tar`);
  if (builder === "buildah") run(builder, ["push", tag, `docker-archive:${file}:${tag}`]);
  else run(builder, ["save", `--output=${file}`, tag]);
}
