import assert from "node:assert/strict";
import { createSocket } from "node:dgram";
import { once } from "node:events";
import { connect } from "node:net";
import { describe, test } from "node:test";
import { NodeClock, NodeTimers } from "@quorate/platform";
import { until } from "../../../../test/support/deadline.ts";
import { LineBatches } from "../../src/input/line-batches.ts";
import type { Input } from "../../../samples/src/sample-sink.ts";
import { StatsdListener } from "../../src/input/statsd-listener.ts";

const lines = (inputs: readonly Input[]): readonly string[] =>
  inputs.flatMap(({ bytes }) => Buffer.from(bytes).toString().split("\n")).filter(Boolean);

describe("StatsdListener", () => {
  test("ingests whole lines from UDP and TCP, and drops a line that is too long", async () => {
    const inputs: Input[] = [];
    const ingest = async (input: Input): Promise<void> => void inputs.push(input);
    const dependencies = { clock: new NodeClock(), timers: new NodeTimers(), ingest };
    const listener = new StatsdListener({ host: "127.0.0.1", port: 0 }, dependencies);
    const { udpPort, tcpPort } = await listener.start();
    const udp = createSocket("udp4");
    const tcp = connect(tcpPort, "127.0.0.1");
    try {
      udp.send("a:1|c\nb:1|c\n", udpPort, "127.0.0.1");
      udp.send("c:1|c", udpPort, "127.0.0.1");
      tcp.write("d:1|c\ne:");
      await until(60_000, "four lines", async () =>
        lines(inputs).length === 4 ? true : undefined,
      );
      tcp.end(`1|c\n${"x".repeat(300_000)}:1|c\nf:1|c`);
      await until(60_000, "six lines", async () => (lines(inputs).length === 6 ? true : undefined));
    } finally {
      udp.close();
      tcp.destroy();
      await listener.close();
    }
    const expected = ["a", "b", "c", "d", "e", "f"].map((name) => `${name}:1|c`);
    assert.deepEqual(lines(inputs).toSorted(), expected);
    assert.equal(inputs[0]?.format, "statsd");
    assert.equal(listener.droppedLines, 1);
  });

  test("ignores the lines in an HTTP request, such as a web page could send", async () => {
    const inputs: Input[] = [];
    const ingest = async (input: Input): Promise<void> => void inputs.push(input);
    const dependencies = { clock: new NodeClock(), timers: new NodeTimers(), ingest };
    const listener = new StatsdListener({ host: "127.0.0.1", port: 0 }, dependencies);
    const tcp = connect((await listener.start()).tcpPort, "127.0.0.1");
    await once(tcp.resume().end("POST / HTTP/1.1\r\n\r\na:1|c\n"), "close");
    await listener.close();
    assert.deepEqual(inputs, []);
  });

  test("rejects if the port is in use", async () => {
    const ingest = async (): Promise<void> => {};
    const dependencies = { clock: new NodeClock(), timers: new NodeTimers(), ingest };
    const first = new StatsdListener({ host: "127.0.0.1", port: 0 }, dependencies);
    const { udpPort } = await first.start();
    const second = new StatsdListener({ host: "127.0.0.1", port: udpPort }, dependencies);
    await assert.rejects(second.start(), { code: "EADDRINUSE" });
    await first.close();
    await second.close();
  });
});

describe("LineBatches", () => {
  /** A `LineBatches` whose timer runs out only when the test calls `fire`. */
  function create(
    ingest: (input: Input) => Promise<void>,
    wallMillis = () => 5,
  ): {
    readonly batches: LineBatches;
    readonly fire: () => void;
  } {
    let fire = (): void => {};
    const setTimer = (_millis: number, callback: () => void): { cancel(): void } => {
      fire = callback;
      return { cancel: () => (fire = (): void => {}) };
    };
    const dependencies = { clock: { wallMillis }, timers: { setTimer }, ingest };
    return { batches: new LineBatches(dependencies), fire: () => fire() };
  }

  test("hands a batch on after a delay, or when it is large", async () => {
    const inputs: Input[] = [];
    const { batches, fire } = create(async (input) => void inputs.push(input));
    batches.add(Buffer.from("a:1|c"));
    assert.equal(inputs.length, 0);
    fire();
    assert.deepEqual(lines(inputs), ["a:1|c"]);
    for (let line = 0; line < 10; line++) batches.add(Buffer.alloc(64_000, "x"));
    assert.deepEqual(
      inputs.map(({ bytes }) => bytes.length),
      [6, 256_004, 256_004],
    );
    await batches.close();
    assert.equal(inputs.at(-1)?.bytes.length, 128_002);
  });

  test("gives each batch a later timestamp, unless the clock steps far back", () => {
    const clock = [1_000, 1_000, 400, 1_100, 9e6, 1_200];
    const times: number[] = [];
    const ingest = async (input: Input): Promise<void> => void times.push(input.receivedMillis);
    const { batches, fire } = create(ingest, () => clock.shift() ?? assert.fail());
    while (clock.length > 0) {
      batches.add(Buffer.from("a:1|c"));
      fire();
    }
    assert.deepEqual(times, [1_000, 1_001, 1_002, 1_100, 9e6, 1_200]);
  });

  test("drops and counts lines while ingestion is stalled", async () => {
    const waiting: (() => void)[] = [];
    const { batches } = create(() => new Promise((resolve) => waiting.push(resolve)));
    const many = Buffer.from("a:1|c\n".repeat(10_000));
    // Add more than the 16 MiB that may wait, plus the batch that is being filled.
    for (let round = 0; round < 290; round++) batches.add(many);
    assert.ok(batches.droppedLines > 0 && batches.droppedLines < 200_000);
    const dropped = batches.droppedLines;
    const room = batches.room();
    waiting.shift()?.();
    await room;
    batches.add(many);
    assert.equal(batches.droppedLines, dropped);
    const closed = batches.close();
    for (const resolve of waiting) resolve();
    await closed;
  });

  test("counts lines whose ingestion fails as dropped", async () => {
    const { batches } = create(() => Promise.reject(new Error("full")));
    batches.add(Buffer.from("a:1|c\nb:1|c\n"));
    await batches.close();
    assert.equal(batches.droppedLines, 2);
  });
});
