import assert from "node:assert/strict";
import { once } from "node:events";
import { readFileSync } from "node:fs";
import { createServer } from "node:https";
import type { AddressInfo } from "node:net";
import { join } from "node:path";
import { test } from "node:test";
import { NodeClock, NodeTimers } from "@quorate/platform";
import { ReceiverConnection } from "../../src/remote-write/receiver-connection.ts";

const pem = (name: string): string =>
  join(import.meta.dirname, "../../../grpc/test/testdata", `${name}.pem`);

test("the certificate must have the server name, which may be an address", async (t) => {
  const identity = { cert: readFileSync(pem("server")), key: readFileSync(pem("server-key")) };
  await using server = createServer(identity, (_request, response) => response.end());
  await once(server.listen(0, "127.0.0.1"), "listening");
  const url = `https://127.0.0.1:${(server.address() as AddressInfo).port}`;
  const statusWith = async (serverName: string): Promise<number> => {
    const receiver = { url, tls: { caFile: pem("ca"), serverName } };
    const connection = new ReceiverConnection(receiver, new NodeClock(), new NodeTimers());
    return (await connection.get(t.signal).finally(() => connection.close())).status;
  };
  for (const name of ["127.0.0.1", "localhost"]) assert.equal(await statusWith(name), 200);
  for (const name of ["127.0.0.9", "::1", "other"])
    await assert.rejects(statusWith(name), /The server's certificate/);
});
