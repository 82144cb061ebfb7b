/** Runs the steps of examples/suggest-workflow.yml in a repository, with a stand-in for `gh`. */
import assert from "node:assert/strict";
import { mkdir, mkdtempDisposable, writeFile } from "node:fs/promises";
import { readFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";
import { parse } from "yaml";
import { ChildProgram } from "../../../../test/support/child-program.ts";
import { quoratectl } from "../host.ts";

interface Job {
  readonly env: Readonly<Record<string, string>>;
  readonly steps: readonly { readonly run?: string }[];
}

const root = join(import.meta.dirname, "../../../..");
const text = readFileSync(join(root, "examples/suggest-workflow.yml"), "utf8");
const { env, steps } = (parse(text) as { jobs: { suggest: Job } }).jobs.suggest;

test("the workflow's flags exist", async () => {
  const { stdout } = await quoratectl(["rules", "suggest", "--help"]);
  for (const flag of env["FLAGS"]?.match(/--\S+/g) ?? assert.fail("no flags"))
    assert.ok(stdout.includes(`${flag} `), flag);
});

test("the workflow leaves a branch to review, and nothing once that is merged", async () => {
  await using folder = await mkdtempDisposable(join(tmpdir(), "quorate-workflow-"));
  const { path } = folder;
  await mkdir(join(path, "bin"));
  await writeFile(join(path, "bin/gh"), '#!/bin/sh\necho "gh $*" >&2\n', { mode: 0o755 });
  const environment = {
    ...env,
    FLAGS: `--series ${root}/examples/rules/series.txt --expressions ${root}/examples/rules/dashboards`,
    PATH: `${path}/bin:${root}/node_modules/.bin:${process.env["PATH"]}`,
    RUNNER_TEMP: path,
    GIT_CONFIG_GLOBAL: "/dev/null",
  };
  const shell = (script: string) =>
    ChildProgram.run("bash", ["-ec", `cd "$RUNNER_TEMP"\n${script}`], { environment });
  const output = async (script: string): Promise<string> => {
    const { code, stdout, stderr } = await shell(script);
    assert.equal(code, 0, stdout + stderr);
    return stdout + stderr;
  };
  const job = ["cd clone", ...steps.flatMap(({ run }) => (run ? `(\n${run})` : []))].join("\n");
  await output(`
    git init --quiet --bare --initial-branch=main origin
    git clone --quiet origin clone
    cd clone
    echo 'rules: []' > rules.yaml
    git add rules.yaml
    git -c user.name=a -c user.email=a@example.invalid commit --message first
    git push origin HEAD:main`);

  assert.match(await output(job), /gh pr create/);
  assert.match(readFileSync(join(path, "body"), "utf8"), /^- .*connections_open/m);
  assert.equal(await output("git -C origin show main:rules.yaml"), "rules: []\n");
  assert.match(await output('git -C origin diff main "$BRANCH"'), /^\+.*match: connections_open/m);

  // The clone is now what a merge would leave.
  assert.doesNotMatch(await output(job), /gh pr create/);
  environment.FLAGS = "--series missing.txt --expressions missing";
  assert.notEqual((await shell(job)).code, 0);
  assert.equal(await output("git -C clone status --short"), "");
});
