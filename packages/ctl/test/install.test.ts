/**
 * `quoratectl install` with stand-ins for the programs that it calls. The manual's tests run it
 * with real members.
 */
import assert from "node:assert/strict";
import { execSync } from "node:child_process";
import { mkdirSync, mkdtempSync, readFileSync, rmSync, symlinkSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test, type TestContext } from "node:test";
import { quoratectl } from "./host.ts";

const standIns = {
  id: "echo 0",
  install: String.raw`PATH=/usr/bin:/bin; exec install $(echo "$*" | sed 's/ -[og] [^ ]*//g')`,
  quorate: ":",
  "quorate-agent": ":",
  systemctl: `PATH=/usr/bin:/bin; case $1 in
    is-active) test -f "$ROOT/active" ;;
    restart) ! grep -q fatal "$ROOT/quorate/agent/settings.yaml" && touch "$ROOT/active" ;;
  esac`,
};

/** Makes a directory that stands for a host's /etc, with the stand-ins in `bin`. */
function createRoot(context: TestContext): string {
  const root = mkdtempSync(join(tmpdir(), "quorate-install-"));
  context.after(() => rmSync(root, { recursive: true }));
  mkdirSync(join(root, "bin"));
  symlinkSync("/bin/cp", join(root, "bin/cp"));
  for (const [name, script] of Object.entries(standIns))
    writeFileSync(join(root, "bin", name), `#!/bin/sh\n${script}\n`, { mode: 0o755 });
  return root;
}

test("a member goes on knowing that its cluster exists, until its host leaves that cluster", async (context) => {
  const root = createRoot(context);
  const hosts = { one: { address: "one.example", roles: ["member"] } };
  writeFileSync(join(root, "cluster.json"), JSON.stringify({ hosts }));
  assert.equal((await quoratectl(["init", join(root, "cluster.json")])).code, 0);
  const environment = { PATH: join(root, "bin"), ROOT: root };
  const install = async (): Promise<string> => {
    const words = ["install", join(root, "cluster/hosts/one"), `--etc=${root}`];
    const { code, stdout, stderr } = await quoratectl(words, { environment });
    assert.equal(code, 0, stderr);
    return stdout;
  };
  const read = (name: string): string => readFileSync(join(root, "quorate/member", name), "utf8");
  const marks = () => read("settings.yaml").match(/^initial-cluster-state: existing$/gm)?.length;
  await install();
  assert.equal(marks(), undefined);

  const step = /^ExecStartPost=-\+(.+)/m.exec(read("unit.conf"))?.[1] ?? assert.fail("no step");
  for (const _start of [1, 2]) execSync(step.replaceAll("/etc/", `${root}/`));
  assert.equal(marks(), 1);
  // The drop-in of 0.6.0 lacks the step, which is no reason to restart.
  writeFileSync(
    join(root, "quorate/member/unit.conf"),
    read("unit.conf").replace(/^ExecStartPost.*\n/m, ""),
  );
  assert.equal(await install(), "quorate keeps running\n");
  assert.equal(marks(), 1, "a folder from before the founding takes nothing back");

  for (const name of ["active", "quorate/host"]) rmSync(join(root, name));
  await install();
  assert.equal(marks(), undefined);
});

test("settings with which a program does not start are rolled back, also without a journal", async (context) => {
  const root = createRoot(context);
  const install = async (level: string) => {
    const hosts = {
      one: { address: "one.example", roles: ["member"] },
      web: {
        address: "web.example",
        roles: ["agent"],
        settings: { agent: { "log-level": level } },
      },
    };
    writeFileSync(join(root, "cluster.json"), JSON.stringify({ hosts }));
    assert.equal((await quoratectl(["init", join(root, "cluster.json")])).code, 0);
    const environment = { PATH: join(root, "bin"), ROOT: root };
    return quoratectl(["install", join(root, "cluster/hosts/web"), `--etc=${root}`], {
      environment,
    });
  };
  assert.match((await install("info")).stdout, /^quorate-agent is (ready|starting)/);
  writeFileSync(join(root, "active"), "");
  const { code, stderr } = await install("fatal");
  assert.equal(code, 1);
  assert.match(stderr, /did not become ready, and runs with its former settings again/);
  assert.match(readFileSync(join(root, "quorate/agent/settings.yaml"), "utf8"), /log-level: info/);
  assert.equal((await install("info")).stdout, "quorate-agent keeps running\n");
  assert.match((await install("warn")).stdout, /^quorate-agent restarts with new settings/);
});
