/**
 * `quoratectl install` with stand-ins for the programs that it calls. The manual's tests run it
 * with real members.
 */
import assert from "node:assert/strict";
import { mkdirSync, mkdtempSync, readFileSync, rmSync, symlinkSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";
import { quoratectl } from "./host.ts";

const standIns = {
  id: "echo 0",
  install: String.raw`PATH=/usr/bin:/bin; exec install $(echo "$*" | sed 's/ -[og] [^ ]*//g')`,
  "quorate-agent": ":",
  systemctl: `PATH=/usr/bin:/bin; case $1 in
    is-active) test -f "$ROOT/active" ;;
    restart) ! grep -q fatal "$ROOT/quorate/agent/settings.yaml" && touch "$ROOT/active" ;;
  esac`,
};

test("settings with which a program does not start are rolled back, also without a journal", async (context) => {
  const root = mkdtempSync(join(tmpdir(), "quorate-install-"));
  context.after(() => rmSync(root, { recursive: true }));
  mkdirSync(join(root, "bin"));
  symlinkSync("/bin/cp", join(root, "bin/cp"));
  for (const [name, script] of Object.entries(standIns))
    writeFileSync(join(root, "bin", name), `#!/bin/sh\n${script}\n`, { mode: 0o755 });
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
