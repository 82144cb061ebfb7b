import assert from "node:assert/strict";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { ClientRequest } from "node:http";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, afterEach, beforeEach, describe, test } from "node:test";
import { RemoteWriteFlushBuilder } from "../../src/storage/remote-write-flush-builder.ts";
import { decodeQueued, encodeQueued } from "../../src/model/queued-request.ts";
import { RemoteWriter } from "../../src/remote-write/remote-writer.ts";
import { until, within } from "../../../../test/support/deadline.ts";
import { observe } from "../../../samples/test/observe.ts";
import { dependencies, flushOf, key, minute, MockReceiver, type Row } from "./harness.ts";

const never = new AbortController().signal;
const end = 1_800_000_000_000;
const values = (count: number, value: number = 1): ReadonlyMap<string, number> =>
  new Map(Array.from({ length: count }, (_, i) => [`m${i}`, value + i]));

describe("RemoteWriter", () => {
  let receiver: MockReceiver;
  let url: string;
  beforeEach(async () => {
    receiver = new MockReceiver();
    url = await receiver.start();
  });
  afterEach(() => receiver.stop());

  test("repeats a request that was under way without a search, whether it was stored or not", async () => {
    const builder = new RemoteWriteFlushBuilder({ windowMillis: 0, endMillis: end });
    for (const [name, value] of values(300))
      for (const step of [0, 1, 2]) builder.add(key(name), end + step, value);
    const flush = builder.finish();
    const writer = new RemoteWriter({ url }, dependencies());
    // A receiver without remote write 2.0 is asked for it once. The second repeat does without that
    // request.
    for (const [requests, accepted] of [
      [1, 900],
      [4, 300],
      [3, 300],
    ] as const) {
      receiver.requests = 0;
      const result = await writer.send(flush, never, { wasUnderWay: true });
      assert.deepEqual(
        [receiver.requests, result.accepted, result.repeated],
        [requests, accepted, 900 - accepted],
      );
    }
    writer.close();
  });

  test("sends the end of a request without delay", async (t) => {
    const { mock } = t.mock.method(ClientRequest.prototype, "setNoDelay");
    const writer = new RemoteWriter({ url }, dependencies());
    await writer.send(flushOf(end, values(1)), never);
    assert.deepEqual(mock.calls[0]?.arguments, [true]);
    writer.close();
  });

  test("a connection that ends when it is used again is no failure", async () => {
    const used = new Set<unknown>();
    receiver.intercept = ({ socket }) => {
      if (used.has(socket)) socket.destroy();
      used.add(socket);
      return socket.destroyed;
    };
    const writer = new RemoteWriter({ url, parallelRequests: 1 }, dependencies());
    const flush = flushOf(end, values(1));
    await Promise.all([writer.send(flush, never), writer.send(flush, never)]);
    await writer.send(flush, never);
    writer.close();
    assert.deepEqual([used.size, writer.status.retries], [3, 0]);
  });

  test("logs each kind of reason once in an outage", async () => {
    const statuses = [503, 503, 401, 503, 401];
    receiver.judge = () => {
      const status = statuses.shift();
      return status === undefined ? undefined : [status, `${statuses.length} left`];
    };
    const given = dependencies();
    const writer = new RemoteWriter({ url }, given);
    await writer.send(flushOf(end, values(1)), never);
    writer.close();
    assert.deepEqual(JSON.stringify(given.logger).match(/responds with \d+/g), [
      "responds with 503",
      "responds with 401",
    ]);
  });

  test("does not search among old samples", async () => {
    const writer = new RemoteWriter({ url }, dependencies());
    await writer.send(flushOf(end, values(1000)), never);
    const flush = flushOf(end - minute, values(1000));
    const requests = flush.requests.map((each) =>
      encodeQueued({ ...decodeQueued(each), isOld: true }),
    );
    receiver.requests = 0;
    const { refused } = await writer.send({ ...flush, requests }, never);
    assert.deepEqual([refused["out-of-order"], receiver.requests], [1000, 2]);
    writer.close();
  });

  test("delivers the other series when some are rejected, and counts rejections by cause", async () => {
    const writer = new RemoteWriter({ url }, dependencies());
    receiver.series.set(key("m7"), { timeMillis: end, value: 0 });
    receiver.series.set(key("m1999"), { timeMillis: end, value: 0 });
    receiver.series.set(key("m2500"), { timeMillis: end + minute, value: 0 });
    const result = await writer.send(flushOf(end, values(5000)), never);
    const refused = {
      duplicate: 2,
      "out-of-order": 1,
      "out-of-bounds": 0,
      "too-old": 0,
      limit: 0,
      "queue-full": 0,
      other: 0,
    };
    assert.deepEqual(result, { accepted: 4997, repeated: 0, refused });
    assert.equal(receiver.series.size, 5000);
    assert.ok(receiver.requests < 100, `${receiver.requests} requests`);
    assert.match(writer.status.lastError?.reason ?? "", /^it responds with 400: /);
    assert.equal(writer.status.isFailing, false);

    // If all samples are out of bounds, the series are not tried one by one.
    receiver.requests = 0;
    receiver.minValidMillis = end + 1;
    const second = await writer.send(flushOf(end, values(5000)), never);
    assert.equal(second.refused["out-of-bounds"], 5000);
    assert.ok(receiver.requests < 100, `${receiver.requests} requests`);
    writer.close();
  });

  test("a receiver that rejects all samples gets a bounded number of requests, whatever its reason", async () => {
    for (const [text, most] of [
      ["the limit of series is reached", 40],
      ["out of order sample", 70],
      ["request too large", 130],
    ] as const) {
      const writer = new RemoteWriter({ url }, dependencies());
      receiver.requests = 0;
      receiver.intercept = ({ headers }, response) =>
        headers["content-length"] !== "1" && Boolean(response.writeHead(400).end(text));
      for (const time of [end, end + 1]) await writer.send(flushOf(time, values(2000)), never);
      const { accepted, refused } = writer.status;
      assert.deepEqual([accepted, refused.other + refused["out-of-order"]], [0, 4000]);
      assert.ok(receiver.requests <= most, `${receiver.requests} requests`);
      writer.close();
    }
  });

  test("requests that are too large are split, and the size that works is kept for a while", async () => {
    for (const verdict of [
      [413, ""],
      [400, "write request too large"],
      [400, "larger than the allowed limit (err-mimir-distributor-max-write-message-size)"],
      [400, "too big unpacked request; mustn't exceed `-maxInsertRequestSize=4000` bytes"],
      [500, "grpc: received message larger than max (6319 vs. 4000)"],
    ] as const) {
      let nowMillis = 0;
      let tooLarge = 0;
      const clock = { wallMillis: () => end, monotonicMillis: () => nowMillis };
      const writer = new RemoteWriter({ url }, { ...dependencies(), clock });
      receiver.series.clear();
      receiver.judge = (_rows, sizeBytes) =>
        sizeBytes > 4_000 && ++tooLarge ? verdict : undefined;
      const rejections = [];
      for (nowMillis of [0, 1, 2, 3, 4, 5, 600_000]) {
        tooLarge = 0;
        const { accepted } = await writer.send(flushOf(end + nowMillis, values(300)), never);
        assert.equal(accepted, 300, verdict[1]);
        rejections.push(tooLarge);
      }
      assert.deepEqual(rejections, [2, 0, 0, 0, 0, 0, 1]);
      const huge = new Map([["x".repeat(5_000), 1], ...values(300)]);
      const { accepted, refused } = await writer.send(flushOf(2 * end, huge), never);
      assert.deepEqual([accepted, refused.other], [300, 1]);
      writer.close();
    }
  });

  test("a request that keeps failing for its size is split, and an outage leaves the size alone", async () => {
    const cases: readonly [
      string,
      number,
      (rows: readonly Row[], millis: number) => boolean,
      number,
    ][] = [
      ["a burst limit", 429, (rows) => rows.length > 300, 4],
      ["a proxy's timeout", 504, (rows) => rows.length > 300, 4],
      ["an outage", 503, (_, millis) => millis < 9_000, 1],
      ["an outage that ends before a probe", 503, (_, millis) => millis < 10_000, 1],
      [
        "an outage of one shard",
        503,
        (rows, millis) => millis < 50_000 && rows.some(([series]) => series === key("m7")),
        1,
      ],
    ];
    for (const [name, status, fails, requests] of cases) {
      let nowMillis = 0;
      const clock = { wallMillis: () => end, monotonicMillis: () => nowMillis };
      const writer = new RemoteWriter({ url }, { ...dependencies(), clock });
      receiver.series.clear();
      receiver.judge = (rows) => (fails(rows, (nowMillis += 1_000)) ? [status, ""] : undefined);
      const { accepted } = await within(
        60_000,
        name,
        writer.send(flushOf(end, values(1_000)), never),
      );
      receiver.requests = 0;
      assert.deepEqual([accepted, receiver.series.size], [1_000, 1_000], name);
      await writer.send(flushOf(end + 1, values(1_000)), never);
      assert.equal(receiver.requests, requests, name);
      writer.close();
    }
  });

  test("good series are delivered even if every request has bad ones", async () => {
    const writer = new RemoteWriter({ url }, dependencies());
    const cases: readonly ((index: number) => boolean)[] = [
      () => true,
      ...Array.from({ length: 6 }, () => (index: number) => index === 0),
      (index) => index === 3 || index >= 300,
      (index) => index % 10 === 0,
      (index) => index % 2 === 0,
    ];
    for (const [round, isBad] of cases.entries()) {
      const bad = new Set([...values(500).keys()].filter((_, index) => isBad(index)).map(key));
      receiver.judge = (rows) =>
        rows.some(([series]) => bad.has(series)) ? [400, "no"] : undefined;
      const { accepted, refused } = await writer.send(flushOf(end + round, values(500)), never);
      assert.deepEqual([accepted, refused.other], [500 - bad.size, bad.size], String(isBad));
    }
    writer.close();
  });

  test("delivers every new sample of a flush that a previous leader partly sent", async () => {
    for (const windowMillis of [0, minute]) {
      const writer = new RemoteWriter({ url }, dependencies());
      const builder = new RemoteWriteFlushBuilder({ windowMillis, endMillis: end });
      for (let i = 0; i < 200; i += 1) {
        const series = key(`m${windowMillis}_${i}`);
        for (const time of [end - 1, end]) builder.add(series, time, 1);
        if (i !== 150) receiver.series.set(series, { timeMillis: end, value: 1 });
      }
      const { accepted, repeated, refused } = await writer.send(builder.finish(), never, {
        isRepeated: true,
      });
      assert.deepEqual([accepted, repeated, refused["out-of-order"]], [201, 199, 0]);
      assert.equal(writer.status.lastError, undefined);
      writer.close();
    }
  });

  test("pass-through samples that an earlier release has sent cost no search", async () => {
    const writer = new RemoteWriter({ url, protocol: "1.0" }, dependencies());
    await writer.send({ ...flushOf(end + 1, values(1_000)), windowMillis: 0 }, never);
    receiver.requests = 0;
    const old = { ...flushOf(end, values(1_000)), windowMillis: 0 };
    const { repeated } = await writer.send(old, never, { isRepeated: true });
    assert.deepEqual([repeated, receiver.requests], [1_000, 2]);
    writer.close();
  });

  test("no word in a rejection and no single series holds up the other series", async () => {
    const words = [
      "too_far_in_future",
      "in the future",
      "out of bounds",
      "out of order",
      "too old",
    ];
    words.push("request too large", "native histograms are disabled", "none of these");
    const blaming = ["out of bounds", "out of order", "too old", "request too large"];
    blaming.push("native histograms are disabled", 'label name "a" is not unique: invalid sample');
    for (const [status, texts] of [
      [400, words.flatMap((word) => [word, `limit for series {reason="${word}"}`])],
      [500, blaming],
    ] as const) {
      for (const text of texts) {
        let nowMillis = 0;
        const clock = { wallMillis: Date.now, monotonicMillis: () => (nowMillis += 1_000) };
        const writer = new RemoteWriter({ url }, { ...dependencies(), clock });
        receiver.series.clear();
        // With status 400 the receiver also rejects empty requests.
        receiver.judge = (rows) =>
          rows.some(([series]) => series === key("m7")) || (rows.length === 0 && status === 400)
            ? [status, text]
            : undefined;
        const sending = writer.send(flushOf(minute, values(20)), never);
        const { accepted } = await within(60_000, `${status} ${text}`, sending);
        assert.deepEqual([accepted, receiver.series.size], [19, 19], `${status} ${text}`);
        writer.close();
      }
    }
  });

  test("nothing is dropped during an outage, whatever labels the responses quote", async () => {
    for (const status of [401, 429, 500, 503]) {
      let nowMillis = 0;
      const clock = { wallMillis: () => end, monotonicMillis: () => nowMillis };
      const writer = new RemoteWriter({ url }, { ...dependencies(), clock });
      receiver.judge = ({ length }) =>
        (nowMillis += 10_000) < 900_000 && length > 0
          ? [status, 'cannot store {reason="too old, request too large"}']
          : undefined;
      assert.equal((await writer.send(flushOf(end, values(20)), never)).accepted, 20);
      writer.close();
    }
  });

  test("nothing is dropped while the receiver fails for some series only", async () => {
    for (const status of [403, 500, 503]) {
      let nowMillis = 0;
      const clock = { wallMillis: () => end, monotonicMillis: () => nowMillis };
      const writer = new RemoteWriter({ url }, { ...dependencies(), clock });
      receiver.series.clear();
      receiver.judge = (rows) =>
        rows.some(([series]) => series === key("m7")) && (nowMillis += 30_000) < 900_000
          ? [status, "the ingester is down"]
          : undefined;
      const { accepted } = await writer.send(flushOf(end, values(200)), never);
      assert.deepEqual([accepted, receiver.series.size], [200, 200], String(status));
      writer.close();
    }
  });

  test("samples wait for a receiver whose clock is behind, but not if they are ahead of ours", async () => {
    let receiverMillis = end - 15 * minute;
    const clock = { wallMillis: () => end, monotonicMillis: () => 0 };
    const writer = new RemoteWriter({ url }, { ...dependencies(), clock });
    receiver.intercept = (_request, response) => {
      receiverMillis += minute;
      response.setHeader("date", new Date(receiverMillis).toUTCString());
      return false;
    };
    receiver.judge = (rows) =>
      rows.some(([, time]) => time > receiverMillis + 10 * minute)
        ? [400, "out of bounds"]
        : undefined;
    assert.equal((await writer.send(flushOf(end, values(1)), never)).accepted, 1);
    const builder = new RemoteWriteFlushBuilder({ windowMillis: 0, endMillis: end });
    builder.add(key("ahead"), 2 * end, 1);
    builder.add(key("right"), end, 1);
    const { accepted, refused } = await writer.send(builder.finish(), never);
    assert.deepEqual([accepted, refused["out-of-bounds"]], [1, 1]);
    writer.close();
  });

  test("a rejection counts even if its text breaks off", async () => {
    const writer = new RemoteWriter({ url }, dependencies());
    receiver.intercept = ({ socket }, response) => {
      response.writeHead(400).write("too old", () => socket.destroy());
      return true;
    };
    const sending = writer.send(flushOf(end, values(1)), never);
    assert.equal((await within(60_000, "the rejection", sending)).refused["too-old"], 1);
    writer.close();
  });

  test("receivers that differ only in their user have different names, without the password", () => {
    const names = ["http://a:secret@h/w", "http://b:secret@h/w", "http://h/w"].map(
      (each) => new RemoteWriter({ url: each }, dependencies()).name,
    );
    assert.deepEqual(names, ["http://a@h/w", "http://b@h/w", "http://h/w"]);
  });

  test("secrets are not in the status or the log, even if the receiver repeats them", async () => {
    const given = dependencies();
    const secret = `${url.replace("//", "//user:p@ss%word@")}?token=t0p-secret`;
    const writer = new RemoteWriter({ url: secret }, given);
    let authorization = "";
    receiver.intercept = (request, response) => {
      authorization = request.headers.authorization ?? "";
      if (receiver.requests > 1) return false;
      response.writeHead(503).end(`${request.url} ${authorization} p@ss%word`);
      return true;
    };
    await writer.send(flushOf(end, values(1)), never);
    assert.equal(authorization, `Basic ${btoa("user:p@ss%word")}`);
    assert.equal(writer.status.url, `${url}?token=xxxxx`);
    assert.match(writer.status.lastError?.reason ?? "", /503: \S+\?xxxxx Basic xxxxx xxxxx$/);
    assert.doesNotMatch(JSON.stringify(given.logger), /word|secret/);
    writer.close();
  });

  test("resends a rejected request as remote write 2.0 if the receiver supports it", async () => {
    const writer = new RemoteWriter({ url }, dependencies());
    receiver.knowsVersion2 = true;
    await writer.send(flushOf(end, values(3000)), never);
    receiver.series.set(key("m5"), { timeMillis: end + minute, value: 0 });
    receiver.requests = 0;
    const { accepted, refused } = await writer.send(flushOf(end, values(5000, 9)), never);
    assert.deepEqual([accepted, refused.duplicate, refused["out-of-order"]], [2000, 2999, 1]);
    assert.equal(receiver.series.size, 5000);
    assert.equal(receiver.requests, 5);
    writer.close();
  });

  test("leaves out native histograms if the receiver has them disabled", async () => {
    const writer = new RemoteWriter({ url }, dependencies());
    receiver.judge = (rows) =>
      rows.some(([series]) => series === key("a"))
        ? [500, "native histograms are disabled"]
        : undefined;
    const builder = new RemoteWriteFlushBuilder({ windowMillis: minute, endMillis: end });
    builder.add(key("a"), end, observe([1, 2]));
    builder.add(key("b"), end, 5);
    const { accepted, refused } = await writer.send(builder.finish(), never);
    assert.deepEqual([accepted, refused.other], [1, 1]);
    assert.deepEqual([...receiver.series.keys()], [key("b")]);
    writer.close();
  });

  test("retries after errors, obeys Retry-After, and reports the last error", async () => {
    const waits: number[] = [];
    const { timers, ...others } = dependencies();
    const writer = new RemoteWriter(
      { url },
      {
        ...others,
        timers: {
          ...timers,
          setTimer: (millis, callback) => {
            if (millis !== 30_000) waits.push(millis);
            return timers.setTimer(millis, callback);
          },
        },
      },
    );
    const answers = [
      [503, "starting", {}],
      [429, "slow down", { "retry-after": "120" }],
      // Only on a new connection is the hang-up that follows a failure.
      [404, "remote write receiver needs to be enabled", { connection: "close" }],
    ] as const;
    const reasons: (string | undefined)[] = [];
    let asked = 0;
    receiver.intercept = (request, response) => {
      reasons.push(writer.status.lastError?.reason);
      assert.equal(request.headers["retry-attempt"], asked === 0 ? undefined : String(asked));
      const answer = answers[asked++];
      if (asked === 4) request.socket.destroy();
      else if (answer === undefined) return false;
      else response.writeHead(answer[0], answer[2]).end(answer[1]);
      return true;
    };
    const { accepted } = await writer.send(flushOf(end, values(3)), never);
    assert.equal(accepted, 3);
    assert.deepEqual(reasons, [
      undefined,
      "it responds with 503: starting",
      "it responds with 429: slow down",
      "it responds with 404: remote write receiver needs to be enabled",
      "socket hang up",
    ]);
    const [first = 0, second = 0, third = 0] = waits;
    assert.ok(first <= 100 && second === 120_000 && third >= 5_000, waits.join());
    assert.equal(writer.status.retries, 4);
    assert.equal(writer.status.isFailing, false);
    writer.close();
  });

  test("keeps retrying if the receiver rejects even empty requests, until it is aborted", async () => {
    const writer = new RemoteWriter({ url: url.replace("//", "//me:secret@") }, dependencies());
    const stop = new AbortController();
    receiver.intercept = (request, response) => {
      assert.equal(request.headers.authorization, `Basic ${btoa("me:secret")}`);
      response.writeHead(400).end("no idea what this is");
      if (receiver.requests > 20) stop.abort(new Error("no longer the leader"));
      return true;
    };
    const sending = writer.send(flushOf(end, values(10)), stop.signal);
    await assert.rejects(within(60_000, "the end", sending), /^Error: no longer the leader$/);
    const { accepted, refused, isFailing, url: shown } = writer.status;
    assert.deepEqual([accepted, refused.other, isFailing, shown], [0, 0, true, url]);
    writer.close();
  });

  test("sends the token from a file, and names the file if it is missing or invalid", async () => {
    const directory = mkdtempSync(join(tmpdir(), "quorate-token-"));
    after(() => rmSync(directory, { recursive: true }));
    const path = join(directory, "token");
    const seen = new Set<unknown>();
    receiver.intercept = ({ headers }) => {
      seen.add(`${headers.authorization} ${headers["x-scope-orgid"]}`);
      return false;
    };
    const headers = { "X-Scope-OrgID": "a" };
    for (const [content, problem] of [
      [undefined, /^ENOENT.*token'$/],
      ["\n", /token" is empty, expected a token$/],
      ["a\nb", /token" has several lines or characters that HTTP does not allow/],
    ] as const) {
      if (content !== undefined) writeFileSync(path, content);
      const stop = new AbortController();
      const without = new RemoteWriter({ url, bearerTokenFile: path }, dependencies());
      const sending = without.send(flushOf(end, values(1)), stop.signal);
      await until(60_000, "an error", async () => without.status.lastError);
      stop.abort();
      await assert.rejects(sending, { name: "AbortError" });
      assert.match(without.status.lastError?.reason ?? "", problem);
    }
    writeFileSync(path, "\ufeffsecret\r\n", "utf16le");
    const writer = new RemoteWriter({ url, headers, bearerTokenFile: path }, dependencies());
    await writer.send(flushOf(end, values(1)), never);
    assert.deepEqual([...seen], ["Bearer secret a"]);
    writer.close();
  });

  test("rejects invalid settings", () => {
    const cases = [
      [{ url: "prometheus:9090" }, /expected a URL such as http:/],
      [{ url, bearerToken: "a", bearerTokenFile: "b" }, /several credentials/],
      [{ url, bearerToken: "a", headers: { authorization: "b" } }, /several credentials/],
      [{ url, bearerToken: "" }, /token is empty/],
      [{ url, parallelRequests: 0 }, /0 requests at a time, expected 1 or more/],
    ] as const;
    for (const [settings, problem] of cases) {
      assert.throws(() => new RemoteWriter(settings, dependencies()), problem);
    }
  });
});

test("an offer that a full receiver refuses is no loss, and one that it has already has room", async (t) => {
  const mock = new MockReceiver();
  const writer = new RemoteWriter({ url: await mock.start() }, dependencies());
  t.after(() => (writer.close(), mock.stop()));
  const { signal } = new AbortController();
  const zeros = flushOf(minute, new Map([["late", 0]]));
  mock.judge = () => [400, "user=shop: per-user series limit of 20 exceeded"];
  assert.equal(await writer.hasRoom(zeros, signal, { wasUnderWay: true }), false);
  mock.judge = () => undefined;
  assert.equal(await writer.hasRoom(zeros, signal), true);
  await writer.send(flushOf(2 * minute, new Map([["late", 5]])), signal);
  assert.equal(await writer.hasRoom(zeros, signal, { wasUnderWay: true }), true);
  assert.deepEqual(new Set(Object.values(writer.status.refused)), new Set([0]));
});
