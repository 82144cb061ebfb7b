/**
 * The Debian package and the image. Needs root, lintian, debootstrap, systemd-nspawn, buildah and a
 * mirror of Debian.
 */
import assert from "node:assert/strict";
import { chmodSync, cpSync, existsSync, mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { freePorts } from "../support/free-port.ts";
import { released, run, scratchFolder } from "../support/installation.ts";

const options = { skip: process.platform !== "linux" && "they are made on Linux only" };
const mainJob = readFileSync(new URL("main-job.sh", import.meta.url), "utf8");
const debianPackage = (): string =>
  released(`quorate_VERSION_${process.arch.replace("x64", "amd64")}.deb`);

/** @returns A command that runs all programs, and prints how often it has run on its data. */
async function mainJobCommand(): Promise<readonly string[]> {
  const ports = (await freePorts(5)).map(String);
  return ["bash", "-c", mainJob, "main-job", "/var/lib/quorate", ...ports];
}

/** Installs the smallest Debian, with the package's dependencies, as `apt install` would add them. */
async function installDebian(root: string, ...others: string[]): Promise<void> {
  const field = await run("dpkg-deb", ["--field", debianPackage(), "Depends"], "/");
  const names = field.split(",").map((each) => each.replace(/\(.*\)/, "").trim());
  const include = `--include=${[...names, ...others].join(",")}`;
  await run("debootstrap", ["--variant=minbase", include, "bookworm", root], "/");
}

test("lintian finds no errors in the Debian package", options, async () => {
  const found = await run("lintian", ["--fail-on=error", debianPackage()], "/");
  assert.doesNotMatch(found, /^E:/m);
});

test(
  "the Debian package installs, upgrades and is purged without touching data",
  options,
  async () => {
    const folder = scratchFolder();
    const root = join(folder, "root");
    await installDebian(root);
    // The mounts end with the command.
    const enter = 'mount -t proc proc "$0/proc" && exec chroot "$0" "$@"';
    const inside = (...command: string[]) =>
      run("unshare", ["--mount", "sh", "-c", enter, root, ...command], folder);
    const asUser = ["setpriv", "--reuid=quorate", "--regid=quorate", "--clear-groups"];
    const job = [...asUser, ...(await mainJobCommand())];
    const dataFolders = "/etc/quorate /var/lib/quorate";
    const listData = () =>
      inside("sh", "-c", `find ${dataFolders} -printf '%p %u %m %C@\\n' -type f -exec md5sum {} +`);

    // The same files under a lower version stand for the release before.
    await run("dpkg-deb", ["--raw-extract", debianPackage(), "old"], folder);
    await run("sed", ["-i", "/^Version:/s/$/~old/", "old/DEBIAN/control"], folder);
    await run("dpkg-deb", ["--build", "-Znone", "old", "root/old.deb"], folder);
    await run("cp", [debianPackage(), "root/new.deb"], folder);
    await inside("dpkg", "--install", "/old.deb");
    // systemd would make this folder.
    await inside("install", "-d", "-m", "0700", "-o", "quorate", "/var/lib/quorate");
    mkdirSync(join(root, "etc/quorate"));
    writeFileSync(join(root, "etc/quorate/quorate.yaml"), "name: one\n");
    assert.equal(await inside(...job), "1\n");

    let data = await listData();
    assert.match(await inside("dpkg", "--install", "/new.deb"), /Restart them now/);
    assert.equal(await listData(), data);
    assert.equal(await inside(...job), "2\n");

    data = await listData();
    await inside("dpkg", "--purge", "quorate");
    assert.equal(await listData(), data);
    for (const path of ["usr/bin/quorate", "usr/lib/quorate"])
      assert.ok(!existsSync(join(root, path)), path);
  },
);

test("init's script starts, rolls back and retires programs under systemd", options, async () => {
  const root = scratchFolder();
  chmodSync(root, 0o755);
  await installDebian(root, "systemd-sysv");
  cpSync(debianPackage(), join(root, "new.deb"));
  cpSync(new URL("systemd-job.sh", import.meta.url), join(root, "job.sh"));
  const flags = ["--private-network", "--register=no", "--console=read-only", "--link-journal=no"];
  if (!existsSync("/run/systemd/system")) flags.push("--keep-unit");
  const boot = ["--boot", "systemd.run=/job.sh", "systemd.run_failure_action=poweroff"];
  await run("systemd-nspawn", [`--directory=${root}`, ...flags, ...boot], "/");
  const log = readFileSync(join(root, "job.log"), "utf8");
  assert.ok(log.endsWith("\npassed\n"), log);
});

test("the image runs all programs as its own user", options, async (t) => {
  const file = released(`quorate-VERSION-linux-${process.arch}.image.tar`);
  const store = scratchFolder();
  const own = [`--root=${store}/root`, `--runroot=${store}/run`, "--storage-driver=vfs"];
  const buildah = (...words: string[]) => run("buildah", [...own, ...words], "/");
  const container = (await buildah("from", "--quiet", `docker-archive:${file}`)).trim();
  t.after(() => buildah("rm", container));
  const inside = (...command: string[]) =>
    buildah("run", "--isolation=chroot", container, "--", ...command);
  assert.equal(await inside("id", "-u"), "1000\n");
  assert.equal(await inside(...(await mainJobCommand())), "1\n");
  const entry = ["node", "/opt/quorate/deploy/entrypoint.mjs", "/usr/local/bin/quorate"];
  assert.match(await inside(...entry, "validate"), /valid/);
  await inside("node", "--check", "/opt/quorate/deploy/healthcheck.mjs");
});
