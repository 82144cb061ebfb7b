// Runs a member from the bundle given and does with it what clients do, so that V8 compiles what a
// member needs; then keeps that.
import { mkdirSync, mkdtempSync, rmSync } from "node:fs";
import { createServer } from "node:net";
import { join } from "node:path";
import { setTimeout } from "node:timers/promises";
import { fileURLToPath } from "node:url";
import { connect } from "../packages/client/dist/index.js";
import { runBundle } from "../packages/server/bin/run-bundle.js";

const [bundle = ""] = process.argv.slice(2);
// Variables such as ETCD_CONFIG_FILE or ETCD_WAL_DIR would lead this member to the user's own data.
for (const name of Object.keys(process.env)) delete process.env[name];
const scratch = fileURLToPath(new URL("../.cache", import.meta.url));
mkdirSync(scratch, { recursive: true });
const folder = mkdtempSync(join(scratch, "exercise-"));
process.on("exit", () => rmSync(folder, { recursive: true, force: true }));
const clients = await freeAddress();
const peers = await freeAddress();
process.argv.splice(
  2,
  Infinity,
  `--data-dir=${folder}/data`,
  `--listen-client-urls=http://${clients}`,
  `--advertise-client-urls=http://${clients}`,
  `--listen-peer-urls=http://${peers}`,
  `--initial-advertise-peer-urls=http://${peers}`,
  `--initial-cluster=default=http://${peers}`,
);
const { keepCompiled } = runBundle(bundle);
while (!(await isReady())) await setTimeout(10);
const store = connect({ endpoints: [clients] });
const lease = await store.lease.hold(10);
const events = store.watch({ prefix: "a" })[Symbol.asyncIterator]();
for (let turn = 0; turn < 20; turn++) {
  await store.put("a", "1", { lease: lease.id });
  await store.getAll({ prefix: "a" });
  await store.delete("a");
}
await events.next();
await fetch(`http://${clients}/metrics`);
keepCompiled();
process.exit(0);

async function isReady() {
  const answer = await fetch(`http://${clients}/readyz`).catch(() => undefined);
  return answer?.ok ?? false;
}

/** @returns {Promise<string>} */
function freeAddress() {
  return new Promise((resolve) => {
    const server = createServer().listen(0, "127.0.0.1", () => {
      const address = server.address();
      const port = typeof address === "object" ? address?.port : undefined;
      server.close(() => resolve(`127.0.0.1:${port}`));
    });
  });
}
