/**
 * A service on `join`, which leads, locks and calls its peers all day. With the argument `victim`
 * it only serves, and kills itself after 20 seconds.
 */
import { createServer } from "node:http";
import { setTimeout as pause } from "node:timers/promises";
import { type App, EtcdError, join, op, type Owned } from "quorate-client";
import { now } from "../journal.ts";
import { record } from "./own-client.ts";

const [address = "", role] = process.argv.slice(2);
for (const name of ["ENDPOINTS", "CACERT", "CERT", "KEY", "USER"])
  process.env[`QUORATE_APP_${name}`] = process.env[`ETCDCTL_${name}`] ?? "";

const server = createServer((_request, response) => response.end("ok"));
server.listen(8090, address);
const app = await joinAtLast();
if (role === "victim") await pause(20_000).then(() => process.kill(process.pid, "SIGKILL"));
await Promise.all([lead(), lock(), call()]);

/** Only the start may fail. From then on the library has to keep going. */
function joinAtLast(): Promise<App> {
  const logger = { warn: (line: string) => record("warned", { line }) };
  return join({ service: "shop", server, calls: ["shop"], logger }).catch((error: unknown) => {
    record("failed", { error: String(error) });
    return pause(500).then(joinAtLast);
  });
}

function lead(): Promise<void> {
  return app.lead("day/reporter", async (owned) => {
    for (; ; await pause(500, undefined, { signal: owned.signal })) {
      record("leads", { token: owned.token });
      void write("leader", owned);
    }
  });
}

async function lock(): Promise<never> {
  for (; ; await pause(1_000)) {
    await app
      .withLock("day/invoices", (owned) => write("lock", owned).then(() => pause(200)))
      .catch((error: unknown) => record("failed", { error: String(error) }));
  }
}

/** The store orders the writes that it lets through, and so judges who owned. */
async function write(what: string, { token, txn, signal }: Owned): Promise<void> {
  try {
    const { succeeded, revision } = await txn()
      .then(op.put(`day/app-${what}`, String(token)))
      .commit({ signal });
    if (succeeded) record("wrote", { what, token, revision });
  } catch (error) {
    if (!(error instanceof EtcdError)) throw error;
  }
}

async function call(): Promise<never> {
  for (; ; await pause(300)) {
    const call = now();
    await app
      .fetch("http://shop/", { signal: AbortSignal.timeout(15_000) })
      .then((response) => response.text())
      .then(
        () => record("got", {}),
        (error: unknown) => record("missed", { call, error: String(error) }),
      );
  }
}
