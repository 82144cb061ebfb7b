/** Watches and long ranges, on streams that break and are resumed. */
import assert from "node:assert/strict";
import { test } from "node:test";

import {
  services,
  watchCancelReasons,
  wireErrors,
  type EventInit,
  type RangeRequest,
  type RangeResponseInit,
  type WatchCreateRequest,
  type WatchRequest,
  type WatchResponseInit,
} from "@quorate/api";
import {
  StoreReplacedError,
  WatchCanceledError,
  WatchCompactedError,
  type ClientOptions,
} from "@quorate/client";

import { connectTo, Refusal, ScriptedServer, type ScriptedStream } from "./scripted-server.ts";

const { watch } = services.watch;
const { range, rangeStream } = services.kv;
type Stream = ScriptedStream<WatchRequest, WatchResponseInit>;

function putAt(modRevision: number, key = "a"): EventInit {
  return { kv: { key: Buffer.from(key), modRevision, createRevision: modRevision, version: 1 } };
}

/** Waits for the next create request and ignores other requests. */
async function nextCreate(stream: Stream): Promise<WatchCreateRequest> {
  for (;;) {
    const request = await stream.next();
    if (request === undefined) throw new Error("Cannot read a create request: stream is over");
    if (request.requestUnion?.case === "createRequest") return request.requestUnion.value;
  }
}

async function nextCancel(stream: Stream): Promise<bigint> {
  for (;;) {
    const request = await stream.next();
    if (request === undefined) throw new Error("Cannot read a cancel request: stream is over");
    if (request.requestUnion?.case === "cancelRequest") return request.requestUnion.value.watchId;
  }
}

/** Runs the next script for each new stream. The stream stays open unless the script throws. */
function scripted(
  ...scripts: readonly ((stream: Stream) => Promise<void>)[]
): Promise<ScriptedServer> {
  const left = [...scripts];
  return new ScriptedServer()
    .onStream(watch, async (stream) => {
      await left.shift()?.(stream);
      while ((await stream.next()) !== undefined);
    })
    .start();
}

/** Acknowledges the next watch. */
async function create(stream: Stream, watchId = 0n, revision = 7): Promise<WatchCreateRequest> {
  const request = await nextCreate(stream);
  stream.send({ header: { revision }, watchId, created: true });
  return request;
}

async function take<Item>(source: AsyncIterator<Item>, count: number): Promise<Item[]> {
  const items: Item[] = [];
  while (items.length < count) {
    const result = await source.next();
    if (result.done === true) break;
    items.push(result.value);
  }
  return items;
}

test("A watch resumes after the last event received, without duplicates", async () => {
  const fragment = { watchId: 0n, fragment: true, events: [putAt(8, "a1"), putAt(8, "a2")] };
  const cases: readonly (readonly [string, readonly WatchResponseInit[], number, string])[] = [
    ["nothing", [], 8, ""],
    ["events", [{ watchId: 0n, events: [putAt(8), putAt(9)] }], 10, "events 8 9"],
    ["a progress mark", [{ header: { revision: 30 }, watchId: 0n }], 31, "progress 30"],
    // etcd#15220: it may overtake older events.
    ["a manual progress mark", [{ header: { revision: 30 }, watchId: -1n }], 8, "progress 30"],
    ["a part of a revision", [fragment], 8, ""],
  ];
  for (const [name, answers, startRevision, received] of cases) {
    await using server = await scripted(
      async (stream) => {
        await create(stream);
        if (name.startsWith("a manual")) await stream.next();
        for (const answer of answers) stream.send(answer);
        throw new Refusal(wireErrors["no-leader"]);
      },
      async (stream) => {
        const { startRevision: from, fragment } = await create(stream, 4n, 40);
        // Events that a server repeats are ignored.
        stream.send({ watchId: 4n, events: [putAt(from - 1)] });
        stream.send({ watchId: 4n, fragment, events: [putAt(from)] });
        stream.send({ watchId: 4n, events: [putAt(from, "b")] });
      },
    );
    await using client = connectTo([server]);
    await using watcher = client.watch({ prefix: "a" }, { progress: true });
    assert.equal(await watcher.whenCreated(), 7);
    if (name.startsWith("a manual")) watcher.requestProgress();
    const batches = await take(watcher.batches(), received === "" ? 1 : 2);
    const seen = batches.map((batch) =>
      batch.kind === "progress"
        ? `progress ${batch.revision}`
        : `events ${batch.events.map(({ kv }) => kv.modRevision).join(" ")}`,
    );
    const continued = `events ${startRevision} ${startRevision}`;
    assert.deepEqual(seen, received === "" ? [continued] : [received, continued], name);
  }
});

test("A watch without a first response moves to another endpoint", async () => {
  const silent = async (stream: Stream): Promise<void> => void (await nextCreate(stream));
  await using server = await scripted(
    silent,
    silent,
    async (stream) => void (await create(stream)),
  );
  await using client = connectTo([server], { readAttemptMillis: 200 });
  assert.equal(await client.watch("a").whenCreated(), 7);
});

test("A compaction ends a watch and reports the oldest revision; a refusal ends only that watch", async () => {
  const cancelled = Promise.withResolvers<bigint>();
  await using server = await scripted(async (stream) => {
    await create(stream);
    await nextCreate(stream);
    const cancelReason = watchCancelReasons["permission-denied"];
    stream.send({ watchId: -1n, created: true, canceled: true, cancelReason });
    await create(stream, 1n);
    stream.send({ watchId: 0n, canceled: true, compactRevision: 50 });
    cancelled.resolve(await nextCancel(stream));
    stream.send({ watchId: 1n, events: [putAt(90, "c")] });
  });
  await using client = connectTo([server]);
  const compacted = client.watch("a", { startRevision: 5 });
  const refused = client.watch("b");
  await using served = client.watch("c");
  const compaction = assert.rejects(take(compacted.batches(), 1), (error: unknown) => {
    assert.ok(error instanceof WatchCompactedError, String(error));
    assert.deepEqual([error.compactRevision, error.startRevision], [50, 5]);
    return true;
  });
  await assert.rejects(refused.whenCreated(), WatchCanceledError);
  await compaction;
  assert.equal(await cancelled.promise, 0n, "the server keeps the id until it is cancelled");
  const [event] = await take(served[Symbol.asyncIterator](), 1);
  assert.equal(event?.kv.keyText(), "c");
});

test("A watch refused because of its token is created again with a new one", async () => {
  let issued = 0;
  let tokens: unknown[] = [];
  // Before 3.4.22 and 3.5.6, etcd reports "permission denied" for an outdated token.
  let reason: keyof typeof watchCancelReasons = "invalid-auth-token";
  let isDenied = false;
  await using server = await new ScriptedServer()
    .on(services.auth.authenticate, () => ({ token: `t${(issued += 1)}` }))
    .onStream(watch, async (stream) => {
      tokens.push(stream.metadata.get("token")[0]);
      if (tokens.length === 1 || isDenied) {
        await nextCreate(stream);
        const cancelReason = watchCancelReasons[reason];
        stream.send({ watchId: -1n, created: true, canceled: true, cancelReason });
      } else await create(stream);
      await stream.next();
    })
    .start();
  for (reason of ["invalid-auth-token", "permission-denied"] as const) {
    await using client = connectTo([server], { auth: { user: "u", password: "p" } });
    assert.equal(await client.watch("a").whenCreated(), 7);
    assert.deepEqual(tokens, [`t${issued - 1}`, `t${issued}`], reason);
    tokens = [];
  }
  isDenied = true;
  await using client = connectTo([server], { auth: { user: "u", password: "p" } });
  await assert.rejects(client.watch("a").whenCreated(), WatchCanceledError);
  assert.equal(tokens.length, 2, "a permission that is missing is asked for once more");
});

test("A watch outlasts a store that waits for its users, and a first one is told why", async () => {
  const closed = new Refusal({
    ...wireErrors["permission-denied"],
    message: "etcdserver: permission denied: this cluster serves only root until it has users",
  });
  let streams = 0;
  await using server = await new ScriptedServer()
    .onStream(watch, async (stream) => {
      streams += 1;
      if (streams === 1 || streams === 3) throw closed;
      await create(stream);
      if (streams === 2) throw new Refusal(wireErrors["no-leader"]);
      stream.send({ watchId: 0n, events: [putAt(8)] });
      await stream.next();
    })
    .start();
  await using client = connectTo([server]);
  await assert.rejects(client.watch("a").whenCreated(), /until it has users/);
  const [event] = await take(client.watch("a")[Symbol.asyncIterator](), 1);
  assert.equal(event?.kv.modRevision, 8);
});

test("A watch ends if the store was replaced, and continues if a member lags", async () => {
  const cases = [
    // The revisions reported by the new stream and then by the read. The store was at 30.
    { name: "wiped", watched: { revision: 1 }, read: { revision: 2 }, isReplaced: true },
    { name: "lagging", watched: { revision: 9 }, read: { revision: 30 }, isReplaced: false },
    { name: "another", watched: { clusterId: 2n, revision: 40 }, read: {}, isReplaced: true },
  ];
  for (const { name, watched, read, isReplaced } of cases) {
    const streams = [
      async (stream: Stream): Promise<void> => {
        await nextCreate(stream);
        stream.send({ header: { clusterId: 1n, revision: 7 }, watchId: 0n, created: true });
        stream.send({ header: { clusterId: 1n, revision: 30 }, watchId: 0n, events: [putAt(30)] });
        throw new Refusal(wireErrors["no-leader"]);
      },
      async (stream: Stream): Promise<void> => {
        await nextCreate(stream);
        stream.send({ header: { clusterId: 1n, ...watched }, watchId: 0n, created: true });
        if (!isReplaced) stream.send({ watchId: 0n, events: [putAt(31)] });
      },
    ];
    await using server = await new ScriptedServer()
      .onStream(watch, async (stream) => {
        await streams.shift()?.(stream);
        while ((await stream.next()) !== undefined);
      })
      .on(range, ({ serializable }) => {
        assert.equal(serializable, false);
        return { header: { clusterId: 1n, ...read } };
      })
      .start();
    await using client = connectTo([server]);
    const batches = client.watch("a").batches();
    assert.equal((await take(batches, 1))[0]?.revision, 30);
    const next = take(batches, 1);
    if (isReplaced) {
      await assert.rejects(next, (error: unknown) => {
        assert.ok(error instanceof StoreReplacedError && error instanceof WatchCompactedError);
        assert.deepEqual(
          [error.compactRevision, error.startRevision],
          [name === "wiped" ? 3 : 41, 31],
        );
        return true;
      });
    } else assert.equal((await next)[0]?.revision, 31);
  }
});

test("A watch that starts after a read notices if the store was replaced in between", async () => {
  let revision = 30;
  await using server = await new ScriptedServer()
    .onStream(watch, async (stream) => {
      await create(stream, 0n, 1);
      await create(stream, 1n, 1);
      await stream.next();
    })
    .on(range, () => ({ header: { revision } }))
    .start();
  await using client = connectTo([server]);
  const read = await client.getAll({ prefix: "" });
  revision = 1;
  const replaced = client.watch("a", { startRevision: read.revision + 1 });
  const future = client.watch("a", { startRevision: 1_000 });
  await assert.rejects(take(replaced.batches(), 1), StoreReplacedError);
  assert.equal(await future.whenCreated(), 1, "nobody said that this revision existed");
});

test("An unread watch is parked, then resumed without a gap on the same stream", async () => {
  const revisions = Array.from({ length: 300 }, (_, index) => index + 2);
  let parked = 0;
  await using server = await new ScriptedServer()
    .onStream(watch, async (stream) => {
      for (let watchId = 0n; ;) {
        const request = await stream.next();
        if (request === undefined) return;
        if (request.requestUnion?.case === "cancelRequest") parked += 1;
        if (request.requestUnion?.case !== "createRequest") continue;
        const { startRevision } = request.requestUnion.value;
        stream.send({ header: { revision: 1 }, watchId, created: true });
        for (const revision of revisions) {
          if (revision >= startRevision) stream.send({ watchId, events: [putAt(revision)] });
        }
        watchId += 1n;
      }
    })
    .start();
  await using client = connectTo([server], { watchBuffer: { maxEvents: 20 } });
  const seen: number[] = [];
  for await (const event of client.watch("a")) {
    seen.push(event.kv.modRevision);
    if (seen.length === revisions.length) break;
    // A reader that is busy between two events.
    await new Promise(setImmediate);
  }
  assert.deepEqual(seen, revisions);
  assert.ok(parked >= 1, "was never parked");
  assert.equal(server.count(watch), 1);
});

test("A watch ends when its loop is left, its signal aborts or the client is closed", async () => {
  const cancelled = Promise.withResolvers<bigint>();
  await using server = await scripted(async (stream) => {
    for (const watchId of [0n, 1n, 2n]) await create(stream, watchId);
    stream.send({ watchId: 0n, events: [putAt(8)] });
    cancelled.resolve(await nextCancel(stream));
  });
  await using client = connectTo([server]);
  for (const startRevision of [Number.NaN, 1.5, -1, 2 ** 53]) {
    assert.throws(() => client.watch("a", { startRevision }), { code: "invalid-argument" });
  }
  const controller = new AbortController();
  const left = client.watch("a");
  const aborted = client.watch("b", { signal: controller.signal });
  const open = client.watch("c");
  for await (const event of left) {
    assert.equal(event.kv.modRevision, 8);
    break;
  }
  assert.equal(await cancelled.promise, 0n);
  await Promise.all([aborted.whenCreated(), open.whenCreated()]);
  const ended = assert.rejects(take(aborted.batches(), 1), { code: "cancelled", cause: "enough" });
  controller.abort("enough");
  await ended;
  const closed = assert.rejects(take(open.batches(), 1), { code: "client-closed" });
  client.close();
  await closed;
});

test("A watch fails if the server has no Watch service", async () => {
  await using server = await new ScriptedServer().start();
  await using client = connectTo([server]);
  await assert.rejects(client.watch("a").whenCreated(), { code: "unimplemented" });
});

const rows = Array.from({ length: 25 }, (_, index) => ({
  key: Buffer.from(`k${String(index).padStart(2, "0")}`),
  value: Buffer.from(`${index}`),
}));

/** Responds like a store with 25 rows at revision 40. */
function answer(request: RangeRequest): RangeResponseInit {
  const rest = rows.filter((row) => Buffer.compare(row.key, request.key) >= 0);
  const limit = request.limit === 0 ? rest.length : request.limit;
  const isMore = rest.length > limit;
  return { header: { revision: 40 }, kvs: rest.slice(0, limit), more: isMore, count: rest.length };
}

/** Reads everything in pages, ten rows each by default. */
async function readPages(
  server: ScriptedServer,
  maxPages = Infinity,
  options: Partial<ClientOptions> = {},
): Promise<string> {
  await using client = connectTo([server], options);
  const values: string[] = [];
  let pages = 0;
  for await (const { revision, kvs } of client.pages({ prefix: "k" }, { pageSize: 10 })) {
    assert.equal(revision, 40);
    assert.ok(kvs.length <= 10, "no page is larger than asked for");
    values.push(...kvs.map((kv) => kv.text()));
    if (++pages === maxPages) break;
  }
  return values.join();
}

const all = rows.map((_, index) => index).join();

test("Without RangeStream, further pages are Ranges at the first page's revision", async () => {
  const revisions: number[] = [];
  const listen = (request: RangeRequest): RangeResponseInit => {
    revisions.push(request.revision);
    return answer(request);
  };
  await using server = await new ScriptedServer().on(range, listen).start();
  assert.equal(await readPages(server), all);
  assert.deepEqual(revisions, [0, 40, 40]);
});

test("A first page that is too large for the member is read from the stream", async () => {
  await using server = await new ScriptedServer()
    .on(range, (request) => {
      if (request.limit === 1) return answer(request);
      throw new Refusal({ code: 8, message: "trying to send message larger than max" });
    })
    .onServerStream(rangeStream, async function* (request) {
      yield { rangeResponse: await Promise.resolve(answer(request)) };
    })
    .start();
  assert.equal(await readPages(server), all);
});

test("With RangeStream, further pages come from one stream, resumed where it breaks", async () => {
  for (const failure of [undefined, "stopped", "compacted"] as const) {
    await using server = await new ScriptedServer()
      .on(range, answer)
      .onServerStream(rangeStream, async function* (request) {
        assert.equal(request.revision, 40);
        const { kvs = [] } = answer(request);
        yield { rangeResponse: { kvs: kvs.slice(0, 4) } };
        await Promise.resolve();
        if (failure !== undefined) throw new Refusal(wireErrors[failure]);
        yield { rangeResponse: { kvs: kvs.slice(4) } };
        yield { rangeResponse: { header: { revision: 41 }, count: 25 } };
      })
      .start();
    if (failure === "compacted") await assert.rejects(readPages(server), { code: failure });
    else assert.equal(await readPages(server), all);
    if (failure === undefined) {
      assert.deepEqual([server.count(range), server.count(rangeStream)], [1, 1]);
    }
  }
});

test("A reader that leaves early cancels the stream", async () => {
  const over = Promise.withResolvers<unknown>();
  await using server = await new ScriptedServer()
    .on(range, answer)
    .onServerStream(rangeStream, async function* (request, signal) {
      yield { rangeResponse: { kvs: answer(request).kvs } };
      await new Promise((resolve) => signal.addEventListener("abort", resolve));
      over.resolve(undefined);
    })
    .start();
  assert.equal(await readPages(server, 2), all.split(",").slice(0, 20).join());
  await over.promise;
});
