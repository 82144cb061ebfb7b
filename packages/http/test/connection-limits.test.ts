import assert from "node:assert/strict";
import { EventEmitter, once } from "node:events";
import type { ServerResponse } from "node:http";
import { connect, type Socket } from "node:net";
import { test } from "node:test";
import { connect as connectTls } from "node:tls";
import { fileURLToPath } from "node:url";
import { HttpListener } from "@quorate/http";

const pem = (name: string) =>
  fileURLToPath(new URL(`../../grpc/test/testdata/${name}.pem`, import.meta.url));

for (const [limit, tls] of [
  ["total", undefined],
  ["perClient", { certFile: pem("server"), keyFile: pem("server-key") }],
] as const)
  test(`beyond the limit ${limit}, an idle connection is closed and a waiting one never`, async (context) => {
    const requests = new EventEmitter();
    const listener = new HttpListener(
      (_, response) => requests.emit("one", response),
      undefined,
      tls,
    );
    const dropped: string[] = [];
    const connections = listener.limitConnections({
      ...{ total: 9, perClient: 9, [limit]: 2 },
      onDropped: (outcome) => dropped.push(outcome),
    });
    const { port } = await listener.listen("127.0.0.1", 0);
    context.after(() => listener.close());
    const open = (): Socket => {
      const address = { host: "127.0.0.1", port };
      const socket = tls ? connectTls({ ...address, rejectUnauthorized: false }) : connect(address);
      return socket.on("error", () => undefined).resume();
    };
    const closed = (socket: Socket) => new Promise((resolve) => socket.on("close", resolve));
    const ask = async (socket: Socket, rest = "\r\n"): Promise<ServerResponse> => {
      socket.write(`GET / HTTP/1.1\r\nHost: a\r\n${rest}`);
      return (await once(requests, "one"))[0];
    };
    const first = open();
    const slow = open();
    const waiting = await ask(first);
    await ask(slow, "Content-Length: 9\r\n\r\n");

    await Promise.all([closed(slow), ask(open())]);
    await closed(open());
    assert.deepEqual(dropped, ["closed", "refused"]);

    waiting.end();
    assert.match(String((await once(first, "data"))[0]), /200 OK/);
    await Promise.all([closed(first), ask(open())]);
    assert.equal(connections.count, 2);
  });
