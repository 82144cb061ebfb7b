import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { request } from "@quorate/operations";
import { ChildProgram } from "../../../../test/support/child-program.ts";
import { startStore } from "../../../../test/support/store.ts";

const main = join(import.meta.dirname, "../../bin/quoratectl.js");
const timeoutMillis = 120_000;

test("rules serve speaks HTTPS with a certificate", async () => {
  const pem = (name: string) =>
    join(import.meta.dirname, `../../../grpc/test/testdata/${name}.pem`);
  await using store = await startStore("quorate");
  const words = [
    "--listen=127.0.0.1:0",
    `--endpoints=${store.endpoints.join()}`,
    `--tls-cert-file=${pem("server")}`,
    `--tls-key-file=${pem("server-key")}`,
  ];
  await using server = new ChildProgram(process.execPath, [main, "rules", "serve", ...words], {
    timeoutMillis,
  });
  const [origin] = /https:\/\/[\d.:]+/.exec(await server.errorOutput(/Serving .*\n/)) ?? [];
  const { status } = await request({
    url: new URL("/r2/v1/namespaces", origin),
    tls: { ca: readFileSync(pem("ca")) },
    signal: AbortSignal.timeout(timeoutMillis),
  });
  assert.equal(status, 200);
});
