/**
 * The npm packages: the whole platform with each version of npm, and the client in each kind of
 * program.
 */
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

const versions = ["10.9.11", "11.19.1", "12.2.3"];
for (const npm of versions) {
  for (const source of ["release", "git URL"] as const)
    testInstallation({ manager: "npm", scope: "local", source, npm });
}

test("the client is small, has no native module, and works from ESM, CommonJS, TypeScript, a bundle, Jest and Vitest", async () => {
  const folder = scratchFolder();
  writeFileSync(join(folder, "package.json"), "{}");
  await run("npm", ["install", "--no-audit", released("quorate-client-VERSION.tgz")], folder);
  const kibibytes = parseInt(await run("du", ["-sk", "node_modules"], folder));
  assert.ok(kibibytes * 1024 < 8e6, `it takes ${kibibytes} KiB`);
  assert.deepEqual(readdirSync(join(folder, "node_modules")), [
    ".package-lock.json",
    "quorate-client",
  ]);
  const files = readdirSync(join(folder, "node_modules"), { recursive: true, encoding: "utf8" });
  assert.deepEqual(
    files.filter((name) => /\.node$|\bserver\b/.test(name)),
    [],
  );

  await using store = await ClusterProcesses.start(1);
  const names = "{ connect, join, Mutex, openSession, parseMetric }";
  writeFileSync(join(folder, "profile.yaml"), `endpoints: ${store.endpoints.join()}`);
  const work = `
      const client = connect({ endpoints: "${store.endpoints.join()}", defaultDeadlineMillis: 120_000 });
      const session = await openSession(client);
      await new Mutex("job").lock(session);
      const app = await join({ profile: "profile.yaml", service: "cart", port: 80, health: () => true, calls: ["cart"], deadlineMillis: 120_000 });
      (await app.followRules()).predict(parseMetric("up"));
      await app.withLock("greeting", () => client.put("greeting", "hello"));
      console.log((await client.get("greeting"))?.text());
      await Promise.all([session.close(), app.close()]);
      client.close();`;
  const job = `void (async () => { ${work} })();`;
  const assertRuns = async (file: string): Promise<void> =>
    assert.equal(await run(process.execPath, [file], folder), "hello\n", file);
  const imported = `import ${names} from "quorate-client";${job}`;
  const required = `const ${names} = require("quorate-client");${job}`;
  const both = `import { createRequire } from "node:module"; ${imported}
    if (createRequire(process.argv[1])("quorate-client").Mutex !== Mutex) throw new Error("two copies");`;
  for (const [file, text] of Object.entries({
    "a.mjs": imported,
    "b.cjs": required,
    "both.mjs": both,
  })) {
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
  const runners = ["jest@30", "vitest@3"];
  const peers = ["@grpc/grpc-js@1.14", "@opentelemetry/api@1", "prom-client@15"];
  await run("npm", ["install", "--no-audit", "--ignore-scripts", ...runners, ...peers], folder);
  const withPeers = `
      const [{ Catalog, registerResolver }, prom, { trace }] = [require("quorate-client"), require("prom-client"), require("@opentelemetry/api")];
      const own = await join({ profile: "profile.yaml", metrics: prom.register, tracer: trace.getTracer("t"), deadlineMillis: 120_000 });
      registerResolver(new Catalog(own.client));
      await own.withLock("a", () => 0);
      expect(await prom.register.metrics()).toMatch("quorate_client_locks_total 1");
      await own.close();`;
  const inRunner = `
      const server = require("node:http").createServer((_, response) => response.end()).listen(0, "127.0.0.1");
      const all = await Promise.all([{ port: 2, address: "127.0.0.1", health: () => true }, { server }].map((where) => join({ profile: ".", service: "half", deadlineMillis: 120_000, ...where })));
      for (const _ of all) await all[0].fetch("http://half/", { method: "POST" });
      await Promise.all(all.map((each) => each.close()));
      (globalThis.vi ?? jest).useFakeTimers();`;
  const body = `test("works", async () => { ${inRunner} ${work} ${withPeers} }, 300_000);`;
  writeFileSync(
    join(folder, "jest.test.js"),
    `const ${names} = require("quorate-client"); ${body}`,
  );
  writeFileSync(join(folder, "vitest.test.mjs"), `import ${names} from "quorate-client"; ${body}`);
  await run("node_modules/.bin/jest", ["--cacheDirectory=cache", "jest.test.js"], folder);
  await run("node_modules/.bin/vitest", ["run", "--globals", "vitest.test.mjs"], folder);
  rmSync(join(folder, "node_modules"), { recursive: true });
  for (const [, file] of bundles) await assertRuns(file);
});
