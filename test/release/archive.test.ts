/** The checksums, and the archive on a host without Node. */
import assert from "node:assert/strict";
import { existsSync, mkdirSync, readdirSync, symlinkSync } from "node:fs";
import { dirname, join } from "node:path";
import { test } from "node:test";
import { assertCommands, released, run, scratchFolder } from "../support/installation.ts";
import { assertTraces } from "../support/traces.ts";

test("SHA256SUMS has the checksum of every file", async () => {
  const folder = dirname(released("SHA256SUMS"));
  const checked = await run("shasum", ["--check", "SHA256SUMS"], folder);
  const files = readdirSync(folder).filter((name) => name !== "SHA256SUMS");
  assert.equal(checked, files.map((name) => `${name}: OK\n`).join(""));
});

test("the archive has units and completions, and its programs run and trace without a Node in the path", async (t) => {
  const folder = scratchFolder();
  const prefix = join(folder, "a prefix");
  const commands = join(folder, "commands");
  for (const each of [prefix, commands]) mkdirSync(each);
  const archive = released(`quorate-VERSION-${process.platform}-${process.arch}.tar.gz`);
  await run("tar", ["-xzf", archive, "-C", prefix, "--strip-components=1"], folder);
  for (const path of [
    "lib/systemd/system/quorate-agent.service",
    "share/bash-completion/completions/quorate",
    "share/bash-completion/completions/quoratectl",
  ])
    assert.ok(existsSync(join(prefix, path)), path);

  for (const name of readdirSync(join(prefix, "bin")))
    symlinkSync(join(prefix, "bin", name), join(commands, name));
  symlinkSync("/usr/bin/readlink", join(commands, "readlink"));
  const { PATH } = process.env;
  t.after(() => void (process.env["PATH"] = PATH));
  process.env["PATH"] = commands;
  await assertCommands(commands, folder);
  await assertTraces(commands);
});
