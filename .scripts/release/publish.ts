// Pushes a release to the destinations that the environment names: see "Publishing" in
// .github/RELEASING.md. Its arguments are the files of the npm packages, and of the image for
// each architecture.
import { spawnSync } from "node:child_process";
import { createHash } from "node:crypto";
import { cpSync, mkdtempSync, readdirSync, readFileSync, rmSync, utimesSync } from "node:fs";
import { tmpdir } from "node:os";
import { basename, join, resolve } from "node:path";
import { manifest, root, run, write } from "./tools.ts";

const { env } = process;
const { NPM_REGISTRY = "", IMAGE_REPOSITORY = "", CHART_REGISTRY = "" } = env;
const { version } = manifest;
/** Holds the credentials, so that the machine's own are neither used nor changed. */
const scratch = mkdtempSync(join(tmpdir(), "quorate-publish-"));
const destinations = [
  { variable: "NPM_REGISTRY", push: () => pushPackage("quorate-client") },
  { variable: "NPM_REGISTRY", push: () => pushPackage("quorate") },
  { variable: "IMAGE_REPOSITORY", push: pushImage },
  { variable: "CHART_REGISTRY", push: pushChart },
].filter(({ variable }) => env[variable]);

// A destination that fails holds back no other.
for (const { push } of destinations) {
  try {
    push();
  } catch (error) {
    console.error(`Cannot publish: ${error instanceof Error ? error.message : String(error)}`);
    process.exitCode = 1;
  }
}
rmSync(scratch, { recursive: true });

/** Checks the address of a registry of images or charts, and that its secrets are set. */
function checkRegistry(variable: "IMAGE_REPOSITORY" | "CHART_REGISTRY"): void {
  const secrets = ["USER", "PASSWORD"].map((name) => variable.replace(/_.+/, `_${name}`));
  const missing = secrets.find((name) => !env[name]);
  if (missing) throw new Error(`the variable ${variable} is set, but not the secret ${missing}.`);
  checkAddress(variable);
}

function checkAddress(variable: string): void {
  // Without a host, buildah would choose a registry by itself.
  if (!/^[\w-]+[.:][\w.:-]+(\/[a-z\d._-]+)+$/.test(env[variable] ?? ""))
    throw new Error(`${variable} must be HOST/PATH in lower case, without a scheme or a tag.`);
}

/**
 * In a job that the registry trusts, npm gets a token by itself, and adds the provenance if the
 * repository is public. NPM_TOKEN is for a registry that knows no trusted jobs.
 */
function pushPackage(name: string): void {
  if (!/^https?:\/\//.test(NPM_REGISTRY)) throw new Error("NPM_REGISTRY must be a URL.");
  if (!env["ACTIONS_ID_TOKEN_REQUEST_URL"] && !env["NPM_TOKEN"])
    throw new Error(`${name} needs a job with the permission "id-token: write", or NPM_TOKEN.`);
  const registry = NPM_REGISTRY.replace(/\/?$/, "/");
  const settings = join(scratch, "npmrc");
  const token = `${registry.replace(/^https?:/, "")}:_authToken=\${NPM_TOKEN}\n`;
  write(settings, env["NPM_TOKEN"] ? token : "");
  const flags = [`--registry=${registry}`, `--userconfig=${settings}`, "--loglevel=warn"];
  const id = `${name}@${version}`;
  const file = given(`${name}-${version}.tgz`);
  const integrity = `sha512-${createHash("sha512").update(readFileSync(file)).digest("base64")}`;
  // This prints nothing if the version is new. If the registry fails, so does the publishing.
  const view = ["view", id, "dist.integrity", "--prefer-online", ...flags];
  const published = spawnSync("npm", view, { cwd: scratch, encoding: "utf8" }).stdout.trim();
  if (published === "") run("npm", ["publish", file, ...flags], { cwd: scratch });
  else if (published !== integrity) throw new Error(`${id} is published with other content.`);
  console.log(`${id} is at ${registry}`);
}

function pushImage(): void {
  checkRegistry("IMAGE_REPOSITORY");
  const files = ["x64", "arm64"].map((cpu) => given(`quorate-${version}-linux-${cpu}.image.tar`));
  const store = [`--root=${scratch}/root`, `--runroot=${scratch}/run`, "--storage-driver=vfs"];
  const credentials = `--authfile=${scratch}/buildah.json`;
  const image = `${IMAGE_REPOSITORY}:${version}`;
  logIn("buildah", [...store, "login", credentials], "IMAGE", IMAGE_REPOSITORY);
  const inList = (...words: string[]) => run("buildah", [...store, "manifest", ...words]);
  inList("create", "list");
  for (const file of files) inList("add", "list", `docker-archive:${file}`);
  // OCI's own format has no health checks.
  inList("push", "--all", "--format=v2s2", credentials, "list", `docker://${image}`);
  console.log(`The image is at ${image}`);
}

function pushChart(): void {
  checkRegistry("CHART_REGISTRY");
  if (!IMAGE_REPOSITORY)
    throw new Error("the chart names the image, so CHART_REGISTRY needs IMAGE_REPOSITORY.");
  checkAddress("IMAGE_REPOSITORY");
  if (IMAGE_REPOSITORY === `${CHART_REGISTRY}/quorate`)
    throw new Error(`the chart would replace the image at ${IMAGE_REPOSITORY}:${version}.`);
  const folder = join(scratch, "chart");
  cpSync(join(root, "deploy/helm"), folder, { recursive: true });
  const values = readFileSync(join(folder, "values.yaml"), "utf8");
  const repository = /^(image:\n(?: .*\n)*? {2}repository:).*/m;
  if (!repository.test(values)) throw new Error("the chart's values have no image.repository.");
  write(join(folder, "values.yaml"), values.replace(repository, `$1 ${IMAGE_REPOSITORY}`));
  // Helm records the times of files. With fixed ones, the same chart has the same digest.
  for (const path of readdirSync(folder, { recursive: true, encoding: "utf8" }))
    utimesSync(join(folder, path), 1, 1);
  run("helm", ["package", folder, `--destination=${scratch}`]);
  const file = join(scratch, `quorate-${version}.tgz`);
  utimesSync(file, 1, 1);
  const credentials = `--registry-config=${scratch}/helm.json`;
  logIn("helm", ["registry", "login", credentials], "CHART", CHART_REGISTRY);
  run("helm", ["push", credentials, file, `oci://${CHART_REGISTRY}`]);
  console.log(`The chart is at oci://${CHART_REGISTRY}/quorate:${version}`);
}

/** @param prefix - Begins the names of the secrets. */
function logIn(
  command: string,
  words: string[],
  prefix: "IMAGE" | "CHART",
  destination: string,
): void {
  const flags = [`--username=${env[`${prefix}_USER`]}`, "--password-stdin"];
  run(command, [...words, ...flags, destination.replace(/\/.*/, "")], {
    input: env[`${prefix}_PASSWORD`] ?? "",
    stdio: ["pipe", "pipe", "inherit"],
  });
}

/** Finds the argument that is the path of a file with this name. */
function given(name: string): string {
  const path = process.argv.slice(2).find((each) => basename(each) === name);
  if (path === undefined) throw new Error(`no argument is the file ${name}.`);
  return resolve(path);
}
