import assert from "node:assert/strict";
import { PassThrough } from "node:stream";
import { test } from "node:test";
import { setImmediate as turn } from "node:timers/promises";
import { tickMillis } from "../src/model/times.ts";
import { Link } from "../src/replication/link.ts";

/** A link to an instance that confirms parts only when the test says so. */
function setUp() {
  let nowMillis = 0;
  const connections: { written: string[]; messages: PassThrough }[] = [];
  const link = new Link(
    { id: "a", url: "http://a", shardSet: 1 },
    {
      clock: { monotonicMillis: () => nowMillis, wallMillis: () => nowMillis },
      connect: async (_, signal) => {
        const written = [] as string[];
        const messages = new PassThrough({ objectMode: true, signal });
        connections.push({ written, messages });
        return {
          messages,
          write: ({ compressed }) => written.push(Buffer.from(compressed).toString()),
        };
      },
    },
  );
  /** @returns The receipt, or the problem. */
  const send = (text: string) =>
    link
      .send({ shardSet: 1, compressed: Buffer.from(text) })
      .catch((error: { problem: string }) => error.problem);
  const wait = async (millis: number) => {
    await turn();
    for (const end = nowMillis + millis; nowMillis < end; await turn()) {
      nowMillis += tickMillis;
      link.tick();
    }
  };
  const confirm = (at = -1) => connections.at(at)?.messages.write(receipt);
  return { link, connections, send, wait, confirm };
}

const receipt = { isLeading: true };

test("a lost connection fails its open parts, which are not sent again, and the next tick allows another", async () => {
  const { link, connections, send, wait, confirm } = setUp();
  const sent = [send("one"), send("two")];
  await wait(0);
  confirm();
  connections[0]?.messages.end();
  const problem = "a: it has closed the connection";
  assert.deepEqual(await Promise.all(sent), [receipt, problem]);
  assert.equal(await send("three"), problem);
  await wait(tickMillis);
  const last = send("four");
  await wait(0);
  assert.deepEqual(
    connections.map(({ written }) => written),
    [["one", "two"], ["four"]],
  );
  link.close();
  await wait(tickMillis);
  assert.deepEqual([await last, await send("five")], ["a: it has left", "a: it has left"]);
});

test("a silent instance is waited for five seconds after its last response", async () => {
  const { link, send, wait, confirm } = setUp();
  const sent = [send("one"), send("two")];
  await wait(4_000);
  confirm();
  await wait(5_000);
  assert.equal(link.isIdle, false);
  await wait(tickMillis);
  assert.deepEqual(await Promise.all(sent), [receipt, "a: it does not respond"]);
});

test("an old connection is replaced between two parts, and nobody notices", async () => {
  const { connections, send, wait, confirm } = setUp();
  void send("one");
  await wait(0);
  confirm();
  await wait(239_000);
  const sent = [send("two")];
  await wait(2_000);
  sent.push(send("three"));
  await wait(tickMillis);
  for (const at of [0, 1]) confirm(at);
  assert.deepEqual(await Promise.all(sent), [receipt, receipt]);
  await wait(tickMillis);
  assert.deepEqual(
    connections.map(({ written, messages }) => [written, messages.destroyed]),
    [
      [["one", "two"], true],
      [["three"], false],
    ],
  );
});
