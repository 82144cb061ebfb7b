import assert from "node:assert/strict";
import { Duplex } from "node:stream";
import { test } from "node:test";
import { setImmediate as turn } from "node:timers/promises";
import { SimScheduler, SimTimers } from "../../../test/support/sim/index.ts";
import type { Responder } from "../src/responder.ts";
import { connectionsMax, idleMillis, TcpConnections } from "../src/tcp-connections.ts";

/** A server that echoes each query but "?", and connections whose other end the test holds. */
function setUp(recursor?: Promise<Buffer>) {
  const scheduler = new SimScheduler();
  const echo: Responder = (packet, _transport, defer) => {
    if (recursor !== undefined && packet.toString() === "r") return void defer?.(recursor);
    return packet.toString() === "?" ? undefined : packet;
  };
  const connections = new TcpConnections(echo, new SimTimers(scheduler));
  function connect({ isReading = true } = {}) {
    const received: string[] = [];
    const held: (() => void)[] = [];
    const socket = new Duplex({
      writableHighWaterMark: 10,
      read: () => undefined,
      write(chunk: Buffer, _encoding, done) {
        received.push(chunk.toString());
        if (isReading) done();
        else held.push(done);
      },
    });
    connections.accept(socket);
    const send = (text: string | null) => turn(socket.push(text));
    return { socket, received, held, send };
  }
  return { scheduler, connections, connect };
}

test("queries are answered however they are split, also after the client's end", async () => {
  const { socket, received, send } = setUp().connect();
  for (const part of ["\0", "\x02a", "b\0\x01c\0\x01", "d\0\x05cut", null]) await send(part);
  assert.deepEqual(received, ["\0\x02ab", "\0\x01c", "\0\x01d"]);
  assert.ok(socket.destroyed);
});

test("a query for a recursor holds up no other, and is answered after the client's end", async () => {
  const recursor = Promise.withResolvers<Buffer>();
  const { socket, received, send } = setUp(recursor.promise).connect();
  for (const part of ["\0\x01r\0\x01a", null]) await send(part);
  await turn(recursor.resolve(Buffer.from("R")));
  assert.deepEqual(received, ["\0\x01a", "\0\x01R"]);
  assert.ok(socket.destroyed);
});

test("a long pipeline lets others have a turn", async () => {
  const { scheduler, connect } = setUp();
  const { received, send } = connect();
  await send("\0\x01a".repeat(40));
  assert.equal(received.length, 32);
  scheduler.advance(1);
  assert.equal(received.length, 40);
});

test("a client that does not read is not read either, until it does", async () => {
  const { socket, received, held, send } = setUp().connect({ isReading: false });
  await send("\0\x03abc".repeat(20));
  assert.equal(socket.writableLength, 10);
  while (held.length > 0) await turn(held.pop()?.());
  assert.equal(received.length, 20);
});

test("only a complete query extends the deadline", async () => {
  const { scheduler, connect } = setUp();
  const busy = connect();
  const slow = connect();
  scheduler.advance(idleMillis - 1);
  await Promise.all([busy.send("\0\x01a"), slow.send("\0\x02a")]);
  scheduler.advance(2);
  assert.deepEqual([busy.socket.destroyed, slow.socket.destroyed], [false, true]);
});

test("a message that gets no response ends its connection", async () => {
  for (const message of ["\0\0", "\0\x01?"]) {
    const { socket, send } = setUp().connect();
    await send(message);
    assert.ok(socket.destroyed);
  }
});

test("a connection too many replaces the one that was idle longest; close ends all", async () => {
  const { connections, connect } = setUp();
  const all = Array.from({ length: connectionsMax }, () => connect());
  await all[0]?.send("\0\x01a");
  all.push(connect());
  assert.deepEqual(
    all.flatMap(({ socket }, index) => (socket.destroyed ? [index] : [])),
    [1],
  );
  connections.close();
  assert.ok(all.every(({ socket }) => socket.destroyed));
});
