import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { once } from "node:events";
import { closeSync, mkdtempSync, openSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { after, describe, test } from "node:test";
import { fileURLToPath } from "node:url";
import { DescriptorSink, JsonLogger, NodeClock } from "../src/index.ts";
import type { Clock, JsonLoggerOptions, LogSink } from "../src/index.ts";

const clock: Clock = {
  monotonicMillis: () => 0,
  wallMillis: () => Date.UTC(2026, 10, 22, 11, 0, 0, 123),
};

/** A reader that takes bytes only when told to. */
class ManualSink implements LogSink {
  text = "";
  isStuck = false;
  #waiting: (() => void) | undefined;

  write(bytes: Uint8Array, done: (error: null, written: number) => void): void {
    this.#waiting = () => {
      this.text += Buffer.from(bytes).toString();
      done(null, bytes.length);
    };
    if (!this.isStuck)
      queueMicrotask(() => {
        this.release();
      });
  }

  writeSync(bytes: Uint8Array): number {
    this.text += Buffer.from(bytes).toString();
    return bytes.length;
  }

  release(): void {
    const waiting = this.#waiting;
    this.#waiting = undefined;
    waiting?.();
  }
}

function create(options: JsonLoggerOptions = {}): { sink: ManualSink; logger: JsonLogger } {
  const sink = new ManualSink();
  return { sink, logger: new JsonLogger(options, { sinks: [sink], clock }) };
}

/**
 * Callers without the number of their line, which any change of this file moves. The file may run
 * as its bundle.
 */
function withoutLines(text: string): string {
  return text.replace(/\.test\.[jt]s:\d+/g, ".test.ts");
}

describe("JsonLogger lines", () => {
  test("name their caller, whatever way they take", async () => {
    const { sink, logger } = create();
    const { info } = logger;
    info("one");
    logger.child({ component: "raft" }).child({ term: 1 }).warn("two");
    await logger.close(1_000);
    logger.lastWords("three");
    const callers = sink.text.match(/"caller":"test\/json-logger\.test\.[jt]s:\d+"/g);
    assert.equal(new Set(callers).size, 3, sink.text);
  });

  test("are JSON objects with etcd's names and time layout", async () => {
    const { sink, logger } = create();
    logger.info("became leader", {
      term: 3,
      memberId: 0x8e9e05c52164694dn,
      names: ["a", 'b"'],
      isLearner: false,
      absent: undefined,
      ratio: Number.NaN,
    });
    assert.equal(await logger.close(1_000), true);
    assert.equal(
      withoutLines(sink.text),
      '{"level":"info","ts":"2026-11-22T11:00:00.123000Z","caller":"test/json-logger.test.ts",' +
        '"msg":"became leader","term":3,' +
        '"memberId":"10276657743932975437","names":["a","b\\""],"isLearner":false,"ratio":"NaN"}\n',
    );
  });

  test("of the console format are columns, one line a call", async () => {
    const { sink, logger } = create({ format: "console" });
    logger.warn("two\nlines", { a: 1 });
    logger.error("bare");
    await logger.close(1_000);
    const caller = "test/json-logger.test.ts";
    assert.equal(
      withoutLines(sink.text),
      `2026-11-22T11:00:00.123000Z\tWARN\t${caller}\ttwo\\nlines\t{"a":1}\n` +
        `2026-11-22T11:00:00.123000Z\tERROR\t${caller}\tbare\n`,
    );
  });

  test("have no control characters of their messages and fields", async () => {
    for (const format of ["json", "console"] as const) {
      const { sink, logger } = create({ format });
      logger.warn("a\u001b[2J\r", { name: "\u009b2J\u007f" });
      await logger.close(1_000);
      assert.doesNotMatch(sink.text, /(?![\t\n])\p{Cc}/u);
      assert.match(sink.text, /a\\u001b\[2J.*"name":"\\u009b2J\\u007f"/);
    }
  });

  test("of a child carry its fields; the level changes for all at run time", async () => {
    const { sink, logger } = create({ debugComponents: ["wal"] });
    const wal = logger.child({ component: "wal" });
    const raft = logger.child({ component: "raft" }).child({ term: 1 });
    wal.debug("shown");
    raft.debug("hidden");
    logger.setLevel("error");
    raft.warn("hidden");
    raft.error("shown", { term: 2 });
    logger.setLevel("debug");
    raft.debug("shown");
    assert.equal(raft.isEnabled("debug"), true);
    await logger.close(1_000);
    const lines = sink.text
      .trim()
      .split("\n")
      .map((line) => JSON.parse(line) as object);
    const constant = { ts: "", caller: "", msg: "shown" };
    assert.deepEqual(
      lines.map((line) => ({ ...line, ts: "", caller: "" })),
      [
        { ...constant, level: "debug", component: "wal" },
        { ...constant, level: "error", component: "raft", term: 2 },
        { ...constant, level: "debug", component: "raft", term: 1 },
      ],
    );
  });
});

describe("JsonLogger with a stuck reader (B23, C51)", () => {
  test("keeps the bound, drops and counts the rest, and reports the loss", async () => {
    const { sink, logger } = create({ queueBytesMax: 1_000 });
    sink.isStuck = true;
    for (let i = 0; i < 100; i++) logger.info("line", { i });
    const { queuedBytes, droppedLines } = logger.status();
    assert.ok(queuedBytes <= 1_000 && queuedBytes > 900, String(queuedBytes));
    const kept = 100 - droppedLines;
    assert.equal(await logger.close(1), false);
    sink.isStuck = false;
    sink.release();
    assert.equal(await logger.close(1_000), true);
    const lines = sink.text.trim().split("\n");
    assert.equal(lines.length, kept + 1);
    assert.equal((JSON.parse(lines[kept - 1] ?? "") as { readonly i: number }).i, kept - 1);
    const loss = `dropped log lines because the reader was stuck","lines":${droppedLines}}`;
    assert.ok(lines[kept]?.endsWith(loss), lines[kept]);
    assert.equal(logger.status().queuedBytes, 0);
  });

  for (const [errno, isBack] of [
    ["EAGAIN", true],
    ["ENOSPC", true],
    ["EDQUOT", true],
    ["EPIPE", false],
  ] as const) {
    test(`${isBack ? "goes on" : "gives up"} after ${errno}`, async () => {
      let text = "";
      let failure: Error | null = Object.assign(new Error(errno), { code: errno });
      const sink: LogSink = {
        write: (bytes, done) => {
          const error = failure;
          failure = null;
          if (error === null) text += Buffer.from(bytes).toString();
          queueMicrotask(() => done(error, error === null ? bytes.length : 0));
        },
        writeSync: () => 0,
      };
      const logger = new JsonLogger({}, { sinks: [sink], clock });
      logger.info("line");
      assert.equal(await logger.close(10_000), isBack);
      assert.equal(text.includes('"msg":"line"'), isBack);
    });
  }

  test("last words are written before the call returns, after what was queued", () => {
    const { sink, logger } = create();
    sink.isStuck = true;
    logger.info("first");
    logger.info("second");
    logger.lastWords("disk failed", { errno: "EIO" });
    assert.match(sink.text, /second.*\n.*"error".*disk failed","errno":"EIO"}\n$/);
  });

  test("a process whose stdout nobody reads gives up its last lines and exits", async () => {
    const program = join(dirname(fileURLToPath(import.meta.url)), "programs", "log-and-exit.ts");
    // The shell makes a real pipe; spawn alone makes a socket.
    const command = '"$@" | { cat <&3 >/dev/null; cat; }';
    const child = spawn("sh", ["-c", command, "sh", process.execPath, program], {
      stdio: ["ignore", "pipe", "pipe", "pipe"],
    });
    let report = "";
    let stdout = "";
    child.stdout?.on("data", (part: Buffer) => (stdout += part.toString()));
    child.stderr?.on("data", (data: Buffer) => {
      report += data.toString();
      // The report is written at the very end: from now on stdout is read.
      child.stdio[3]?.destroy();
    });
    await once(child, "close");
    const { droppedLines, isFlushed } = JSON.parse(report) as Report;
    assert.ok(droppedLines > 1_000, report);
    assert.equal(isFlushed, false);
    assert.match(stdout, /^{"level":"info".*"i":0,/);
  });

  interface Report {
    readonly droppedLines: number;
    readonly isFlushed: boolean;
  }
});

test("JsonLogger: a sink whose reader is stuck does not hold up another", async () => {
  const stuck = new ManualSink();
  const other = new ManualSink();
  stuck.isStuck = true;
  const logger = new JsonLogger({ queueBytesMax: 1_000 }, { sinks: [stuck, other], clock });
  for (let i = 0; i < 100; i += 1) {
    logger.info("line", { i });
    await Promise.resolve();
  }
  assert.equal(await logger.close(0), false);
  assert.equal(other.text.match(/\n/g)?.length, 100);
  assert.ok(logger.status().droppedLines > 50);
});

describe("DescriptorSink", () => {
  const root = mkdtempSync(join(tmpdir(), "quorate-log-"));
  after(() => {
    rmSync(root, { recursive: true });
  });

  test("writes files in order, lines of one turn in one piece", async () => {
    const path = join(root, "log");
    const descriptor = openSync(path, "a");
    const logger = new JsonLogger(
      {},
      { sinks: [new DescriptorSink(descriptor)], clock: new NodeClock() },
    );
    for (let i = 0; i < 1_000; i++) logger.info("line", { i });
    assert.equal(await logger.close(5_000), true);
    const lines = readFileSync(path, "utf8").trim().split("\n");
    assert.deepEqual(
      lines.map((line) => (JSON.parse(line) as { i: number }).i),
      Array.from({ length: 1_000 }, (_, i) => i),
    );
    closeSync(descriptor);
  });

  test("a reader that is gone costs lines, not the process", async () => {
    const path = join(root, "gone");
    const descriptor = openSync(path, "a");
    closeSync(descriptor);
    const logger = new JsonLogger(
      {},
      { sinks: [new DescriptorSink(descriptor)], clock: new NodeClock() },
    );
    logger.info("one");
    assert.equal(await logger.close(1_000), false);
    logger.info("two");
    assert.equal(logger.status().droppedLines, 2);
    logger.lastWords("three");
  });
});
