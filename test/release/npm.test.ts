/** The npm packages: the whole platform with each version of npm, and the client in each kind of program. */
import assert from "node:assert/strict";
import { readdirSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { build } from "esbuild";
import { ClusterProcesses } from "../support/cluster-processes.ts";
import {
  compile,
  released,
  run,
  scratchFolder,
  testInstallation,
} from "../support/installation.ts";

// npm 12 does not run on Node 20.
const versions = ["10.9.11", "11.19.1", ...(process.version.startsWith("v20.") ? [] : ["12.2.3"])];
for (const npm of versions) {
  for (const source of ["release", "git URL"] as const)
    testInstallation({ manager: "npm", scope: "local", source, npm });
}

test("the client is small, has no native module, and works from ESM, CommonJS, TypeScript and a bundle", async () => {
  const folder = scratchFolder();
  writeFileSync(join(folder, "package.json"), "{}");
  await run("npm", ["install", "--no-audit", released("quorate-client-VERSION.tgz")], folder);
  const kibibytes = parseInt(await run("du", ["-sk", "node_modules"], folder));
  assert.ok(kibibytes * 1024 < 10e6, `it takes ${kibibytes} KiB`);
  const files = readdirSync(join(folder, "node_modules"), { recursive: true, encoding: "utf8" });
  assert.deepEqual(
    files.filter((name) => /\.node$|\bserver\b/.test(name)),
    [],
  );

  await using store = await ClusterProcesses.start(1);
  const names = "{ connect, Mutex, openSession }";
  const job = `
    void (async () => {
      const client = connect({ endpoints: "${store.endpoints.join()}", defaultDeadlineMillis: 120_000 });
      const session = await openSession(client);
      await new Mutex("job").lock(session);
      await client.put("greeting", "hello");
      console.log((await client.get("greeting"))?.text());
      await session.close();
      client.close();
    })();`;
  const assertRuns = async (file: string): Promise<void> =>
    assert.equal(await run(process.execPath, [file], folder), "hello\n", file);
  const imported = `import ${names} from "quorate-client";${job}`;
  const required = `const ${names} = require("quorate-client");${job}`;
  for (const [file, text] of Object.entries({ "a.mjs": imported, "b.cjs": required })) {
    writeFileSync(join(folder, file), text);
    await assertRuns(file);
  }
  // If an import in the declarations led nowhere, its type would be `any`.
  const mistake = '\n// @ts-expect-error\nconst f = () => connect({ endpoints: "" }).put(1, "");';
  for (const [module, file] of Object.entries({ commonjs: "c.ts", nodenext: "d.mts" })) {
    writeFileSync(join(folder, file), imported + mistake);
    await compile(file, module, folder);
    await assertRuns(file.replace(/ts$/, "js"));
  }
  const bundles = [
    ["esm", "e.mjs"],
    ["cjs", "f.cjs"],
  ] as const;
  for (const [format, outfile] of bundles) {
    const options = { absWorkingDir: folder, entryPoints: ["a.mjs"], bundle: true, minify: true };
    await build({ ...options, platform: "node", format, outfile });
  }
  rmSync(join(folder, "node_modules"), { recursive: true });
  for (const [, file] of bundles) await assertRuns(file);
});
