import assert from "node:assert/strict";
import { PassThrough } from "node:stream";
import { test } from "node:test";
import { setImmediate as turn } from "node:timers/promises";
import { noopLogger } from "@quorate/platform";
import { Link, tickMillis } from "../../src/routing/link.ts";

/** A link to an instance that confirms parts only when the test says so. */
function setUp() {
  let nowMillis = 0;
  const connections: { written: string[]; receipts: PassThrough }[] = [];
  const link = new Link(
    { id: "a", url: "http://a", shardSet: 1 },
    {
      clock: { monotonicMillis: () => nowMillis, wallMillis: () => nowMillis },
      logger: noopLogger,
      router: "r",
      connect: async (_, signal) => {
        const [written, receipts] = [[] as string[], new PassThrough({ objectMode: true, signal })];
        connections.push({ written, receipts });
        return {
          receipts,
          write: ({ compressed }) => written.push(Buffer.from(compressed).toString()),
        };
      },
    },
  );
  const send = (text: string, canRepeat = true) => {
    const samples = { use: "results", tenant: "", source: "", canRepeat, isPlain: true } as const;
    return link.send({ shardSet: 1, samples, compressed: Buffer.from(text) }, 1);
  };
  const wait = async (millis: number) => {
    await turn();
    for (const end = nowMillis + millis; nowMillis < end; await turn()) {
      nowMillis += tickMillis;
      link.tick();
    }
  };
  const confirm = () => connections.at(-1)?.receipts.write({ isLeading: true });
  return { link, connections, send, wait, confirm };
}

test("a lost connection's parts are sent again in order, apart from StatsD lines", async () => {
  const { link, connections, send, wait, confirm } = setUp();
  const sent = [send("one"), send("two"), send("lines", false)];
  await wait(0);
  confirm();
  connections[0]?.receipts.end();
  assert.deepEqual(await Promise.all(sent), [{ isLeading: true }, undefined, undefined]);
  assert.equal(await send("three"), undefined);
  await wait(2_000);
  assert.deepEqual(connections[1]?.written, ["two", "three"]);
  confirm();
  await wait(0);
  assert.equal(link.problem, "it has closed the connection");
  confirm();
  await wait(0);
  assert.deepEqual(
    [link.problem, link.status.sentSamples, link.status.droppedSamples],
    [undefined, 3, 1],
  );
});

test("a silent instance is waited for five seconds, and its backlog is kept for ten minutes", async () => {
  const { link, send, wait } = setUp();
  const sent = send("one");
  await wait(4_500);
  assert.equal(link.problem, undefined);
  await wait(500);
  assert.equal(await sent, undefined);
  await wait(590_000);
  assert.equal(link.status.droppedSamples, 0);
  await wait(40_000);
  assert.equal(link.status.droppedSamples, 1);
});

test("an old connection is replaced between two parts, and nobody notices", async () => {
  const { link, connections, send, wait, confirm } = setUp();
  void send("one");
  await wait(0);
  confirm();
  await wait(241_000);
  const sent = send("two");
  await wait(tickMillis);
  confirm();
  assert.deepEqual(await sent, { isLeading: true });
  assert.deepEqual(
    [link.problem, ...connections.map(({ written }) => written)],
    [undefined, ["one"], ["two"]],
  );
});
