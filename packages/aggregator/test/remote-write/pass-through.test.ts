import assert from "node:assert/strict";
import { test } from "node:test";
import { noopLogger } from "@quorate/platform";
import { SimClock, SimFileSystem, SimScheduler } from "../../../../test/support/sim/index.ts";
import { rereadBatch, type SeriesBatch } from "@quorate/samples";
import * as fc from "fast-check";
import { compressSync } from "snappy";
import { filterFlush } from "../../src/storage/filter-flush.ts";
import { type Backoff, backoffs } from "../../src/model/backoff.ts";
import { defaultDestination } from "../../src/model/destination.ts";
import { type Flush, passThroughWindow } from "../../src/model/flush.ts";
import { FlushQueue } from "../../src/storage/flush-queue.ts";
import { PassThroughWriter } from "../../src/remote-write/pass-through/pass-through-writer.ts";
import { SeriesOrder } from "../../src/remote-write/pass-through/series-order.ts";
import { gateOfHold } from "../../src/remote-write/pass-through/overtaking.ts";
import { PassThroughFeed } from "../../src/remote-write/pass-through/pass-through-feed.ts";
import { decodeQueued, encodeQueued, plainBody } from "../../src/model/queued-request.ts";
import { flushOf, key, rowsOf } from "./harness.ts";
import { decodeRequest, encodeRequest, type Series } from "./messages.ts";

const latenessMillis = 5_000;

async function createSetting(isDisorderExpected = false) {
  const files = new SimFileSystem();
  const scheduler = new SimScheduler();
  const clock = new SimClock(scheduler, { wallMillis: 1_800_000_000_000 });
  const queue = await FlushQueue.open({ directory: "/q" }, { files, clock, logger: noopLogger });
  const order = new SeriesOrder();
  const writer = new PassThroughWriter(order, latenessMillis);
  const dependencies = {
    queue,
    clock,
    expectsDisorder: () => isDisorderExpected,
    nextTurn: () => Promise.resolve(),
  };
  let feed = new PassThroughFeed({ latenessMillis }, 0, dependencies);
  const rewind = () => (feed = new PassThroughFeed({ latenessMillis }, 0, dependencies, feed));
  const rounds: Flush[] = [];
  /** Advances time while reading the feed, as a leader does. A wait holds up the only sender. */
  const pass = async (millis: number): Promise<void> => {
    for (let left = millis; left > 0; left -= 250) {
      if (writer.gateMillis(clock.wallMillis()) === Infinity)
        for (let next; (next = await feed.next()) !== undefined;) rounds.push(...next.rounds);
      await scheduler.advanceAndDrain(250);
    }
  };
  const sender = {
    mayBeCopy: false,
    backoff: backoffs.vmagent as Backoff | undefined,
    retryMillis: 0,
  };
  const write = (tenant: string, batch: SeriesBatch): void => {
    const nowMillis = clock.wallMillis();
    const afterMillis = queue.lastEndMillis(passThroughWindow);
    const flush = writer.write(batch, { tenant, nowMillis, afterMillis, ...sender });
    if (flush !== undefined) queue.hold(flush);
  };
  const add = (timeseries: readonly Series[], tenant = ""): void =>
    write(tenant, rereadBatch(encodeRequest({ timeseries })));
  const isWaiting = () => writer.gateMillis(clock.wallMillis()) < Infinity;
  return { scheduler, queue, write, rounds, pass, add, rewind, sender, isWaiting };
}

const sample = (name: string, timestamp: number): Series => ({
  labels: [{ name: "__name__", value: name }],
  samples: [{ timestamp }],
});

/**
 * A series with a float, a histogram and exemplar, or a staleness marker, in turn. Times are around 0.
 */
function seriesOf(name: string, at: number): Series {
  const { labels } = sample(name, 0);
  const timestamp = at - 3;
  const exemplars = [{ labels: [{ name: "trace", value: `t${at}` }], timestamp }];
  return [
    { labels, samples: [{ ...(timestamp !== 0 && { timestamp }) }] },
    { labels, histograms: [{ schema: -53, timestamp, customValues: [0.5] }], exemplars },
    { labels, samples: [{ bits: "9218868437227405314", timestamp }] },
  ][at % 3] as Series;
}

/** The points of each series of each tenant, in the order in which Prometheus appends them. */
function contentOf(requests: readonly (readonly [tenant: string, bytes: Uint8Array])[]) {
  const content = new Map<string, unknown[]>();
  const add = (name: string, items: readonly unknown[]): void => {
    if (items.length > 0) content.set(name, [...(content.get(name) ?? []), ...items]);
  };
  for (const [tenant, bytes] of requests) {
    const { timeseries = [], metadata = [] } = decodeRequest(bytes);
    for (const each of metadata) content.set(`${tenant} help ${each.help}`, []);
    for (const { labels, samples = [], histograms = [], exemplars = [] } of timeseries) {
      add(`${tenant} ${labels[0]?.value}`, [...samples, ...histograms]);
      add(`${tenant} ${labels[0]?.value} exemplars`, exemplars);
    }
  }
  return content;
}

test("pass-through samples arrive complete and in order, however a sender reorders and repeats them", async () => {
  const request = fc.record({
    tenant: fc.constantFrom("", "a"),
    names: fc.array(fc.constantFrom("x", "y", "z", "a name of many bytes"), { maxLength: 4 }),
    hasMetadata: fc.boolean(),
    isCompressed: fc.boolean(),
    delays: fc.array(fc.constantFrom(0, 0, 0, 1, 7, 15), { minLength: 1, maxLength: 2 }),
  });
  const drawn = [
    fc.array(request, { maxLength: 30, size: "max" }),
    fc.boolean(),
    fc.boolean(),
  ] as const;
  await fc.assert(
    fc.property(...drawn, async (requests, isOrderly, isBacklog) => {
      const setting = await createSetting(!isOrderly);
      const { scheduler, write, rounds, pass } = setting;
      let count = 0;
      const parts = requests.map(({ tenant, names, hasMetadata, isCompressed }, at) => {
        const timeseries = names.map((name) => seriesOf(name, count++));
        const bytes = encodeRequest({
          timeseries,
          metadata: hasMetadata ? [{ help: `${at}` }] : [],
        });
        const compressed = isCompressed ? compressSync(Buffer.from(bytes)) : undefined;
        return { tenant, bytes, batch: { ...rereadBatch(bytes), compressed } };
      });
      for (let step = 0; step < 50; step += 1) {
        for (const [at, part] of parts.entries()) {
          const delays = isOrderly ? [0] : (requests[at]?.delays ?? []);
          for (const delay of delays)
            if ((at >> 1) + delay === step) write(part.tenant, part.batch);
        }
        await (isBacklog ? scheduler.advanceAndDrain(250) : pass(250));
      }
      await pass(isOrderly ? 1_000 : latenessMillis + 500);
      const sent = rounds.flatMap((round) => {
        const bodies = round.requests
          .map(decodeQueued)
          .map((each) => [each.destination.tenant, plainBody(each)] as const);
        const names = bodies.flatMap((body) =>
          [...contentOf([body]).keys()].filter((name) => !name.includes("help")),
        );
        assert.equal(new Set(names).size, names.length, "a series is in two requests of a round");
        return bodies;
      });
      // Ignore a sample that directly repeats the one before it, since Prometheus accepts that.
      const distinct = (content: Map<string, unknown[]>) =>
        new Map(
          [...content].map(([name, items]) => [
            name,
            items
              .map((item) => JSON.stringify(item))
              .filter((item, at, all) => isOrderly || item !== all[at - 1]),
          ]),
        );
      const expected = contentOf(parts.map(({ tenant, bytes }) => [tenant, bytes]));
      assert.deepEqual(distinct(contentOf(sent)), distinct(expected));
    }),
  );
});

test("a late sample has only its own series sorted", async () => {
  const { rounds, pass, add } = await createSetting(true);
  add([sample("a", 110), sample("b", 110)]);
  add([sample("a", 100), sample("c", 110)]);
  await pass(latenessMillis + 500);
  const sent = rounds.flatMap(({ requests }) => requests);
  const sorted = sent.filter((each) => decodeQueued(each).round === undefined);
  assert.deepEqual(
    rowsOf(sorted).map(([, time]) => time),
    [100, 110],
  );
  assert.equal(rowsOf(sent).length, 4);
});

test("a late sample halfway through two uneven steps is not taken for a copy", async () => {
  const { rounds, pass, add } = await createSetting(true);
  for (const time of [100, 110, 122, 111]) add([sample("a", time)]);
  await pass(latenessMillis + 500);
  const times = rounds.flatMap(({ requests }) => rowsOf(requests).map(([, time]) => time));
  assert.deepEqual(times, [100, 110, 111, 122]);
});

test("pass-through samples are held for the lateness only for a while after a late request", async () => {
  const { rounds, pass, add } = await createSetting();
  const times = () =>
    rounds.splice(0).flatMap(({ requests }) => rowsOf(requests).map(([, time]) => time));
  add([sample("a", 2)]);
  await pass(1_000);
  assert.deepEqual(times(), [2]);
  // The sample of `a` is out of order. It must be sent apart, or the receiver would reject `b` with
  // it.
  add([sample("a", 1)]);
  add([sample("b", 4)]);
  await pass(4_000);
  add([sample("b", 3)]);
  await pass(2_000);
  assert.deepEqual(
    rounds.map(({ samples }) => samples),
    [2, 1],
  );
  assert.deepEqual(times(), [1, 3, 4]);
  await pass(600_000);
  add([sample("a", 5)]);
  await pass(1_000);
  assert.deepEqual(times(), [5]);
});

test("requests without common series share a round, and a backlog of small rounds is merged", async () => {
  const { scheduler, rounds, pass, add } = await createSetting();
  for (const time of [1, 2]) {
    for (let part = 0; part < 12; part += 1) {
      add(Array.from({ length: 1_000 }, (_, i) => sample(`s${part}_${i}`, time)));
    }
  }
  await pass(1_000);
  assert.deepEqual(
    rounds.splice(0).map(({ requests }) => requests.length),
    [2, 2],
  );
  for (let time = 0; time < 100; time += 1) {
    add([sample("a", time)]);
    await scheduler.advanceAndDrain(1_000);
  }
  await pass(1_000);
  assert.deepEqual(
    rounds.map(({ samples }) => samples),
    [99, 1],
  );
});

test("the metadata of a merged backlog share one request", async () => {
  const { scheduler, write, rounds, pass, add } = await createSetting();
  for (let time = 0; time < 20; time += 1) {
    add([sample("a", time)]);
    write("", rereadBatch(encodeRequest({ metadata: [{ help: `${time}` }] })));
    await scheduler.advanceAndDrain(1_000);
  }
  await pass(1_000);
  assert.equal(rounds[0]?.requests.length, 2);
});

test("a flush of an earlier release, which has no envelope, keeps its place among the others", async () => {
  const { queue, rounds, pass, add } = await createSetting();
  add([sample("a", 1)]);
  const endMillis = queue.lastEndMillis(passThroughWindow) + 1;
  await queue.push({
    ...flushOf(2, new Map([["a", 7]])),
    windowMillis: passThroughWindow,
    endMillis,
  });
  add([sample("a", 3)]);
  await pass(1_000);
  assert.deepEqual(
    rounds.map(({ requests }) => rowsOf(requests)),
    [[[key("a"), 1, 0]], [[key("a"), 2, 7]], [[key("a"), 3, 0]]],
  );
});

test("old samples go in a request of their own, and copies go nowhere", async () => {
  const { rounds, pass, add } = await createSetting();
  add([sample("a", 2), sample("b", 2)]);
  await pass(10_000);
  add([sample("a", 1), sample("b", 2), sample("c", 1)]);
  await pass(1_000);
  assert.deepEqual(
    rounds[1]?.requests.map((each) => [decodeQueued(each).isOld === true, ...rowsOf([each])]),
    [
      [false, [key("c"), 1, 0]],
      [true, [key("a"), 1, 0]],
    ],
  );
});

test("old samples that trickle in before a fresh one take one round", async () => {
  const { rounds, pass, add } = await createSetting(true);
  add([sample("a", 10)]);
  await pass(10_000);
  for (const time of [1, 2, 3, 4, 5, 11]) {
    add([sample("a", time)]);
    await pass(500);
  }
  await pass(latenessMillis);
  assert.deepEqual(
    rounds.map(({ samples }) => samples),
    [1, 5, 1],
  );
});

test("samples that have waited for a former owner are not delayed a second time", async () => {
  const { rounds, pass, add, rewind } = await createSetting(true);
  add([sample("a", 1)]);
  await pass(latenessMillis - 500);
  rewind();
  await pass(1_000);
  assert.equal(rounds.length, 1);
});

test("filterFlush keeps the destinations of the remaining series", async () => {
  const { scheduler, queue, add } = await createSetting();
  add([sample("a", 1), sample("b", 1)], "shop");
  add([sample("a", 1)]);
  await scheduler.advanceAndDrain(100);
  const flush = (await queue.next()) ?? assert.fail("no flush");
  assert.equal(
    filterFlush(flush, () => true),
    flush,
  );
  const { samples, requests } = filterFlush(flush, (series) => series === key("b"));
  assert.deepEqual([samples, rowsOf(requests)], [1, [[key("b"), 1, 0]]]);
  assert.deepEqual(
    requests.map((each) => decodeQueued(each).destination.tenant),
    ["shop"],
  );
});

test("a request that release 0.5.0 has queued with a wait is sent like any other", async () => {
  const { queue, rounds, pass } = await createSetting();
  const body = encodeRequest({ timeseries: [sample("a", 1)] });
  const request = { destination: defaultDestination, waitMillis: 70_000, body };
  const requests = [encodeQueued(request)];
  queue.hold({ windowMillis: passThroughWindow, endMillis: 1, requests, samples: 1 });
  await pass(1_000);
  assert.deepEqual(rowsOf(rounds.flatMap((each) => each.requests)), [[key("a"), 1, 0]]);
});

test("a hold is stored under the name that 0.6.0 reads and writes", () => {
  const body = encodeRequest({ timeseries: [sample("a", 1)] });
  const request = { destination: defaultDestination, body };
  const bytes = encodeQueued({ ...request, heldUntilMillis: 5 });
  assert.match(Buffer.from(bytes).toString(), /,"movedMillis":5\}/);
  assert.equal(decodeQueued(bytes).heldUntilMillis, 5);
});

/** A series that has had a sample every 10 s, until second 30. */
async function afterSteadySamples(mayOvertake = true) {
  const { rounds, pass, add, sender } = await createSetting();
  sender.backoff = mayOvertake ? backoffs.vmagent : undefined;
  const send = (...all: number[]) =>
    all.forEach((seconds) => add([sample("a", 1.8e12 + 1_000 * seconds)]));
  const end = (seconds: number, bits: string) =>
    add([{ ...sample("a", 0), samples: [{ timestamp: 1.8e12 + 1_000 * seconds, bits }] }]);
  const sent = () =>
    rounds
      .splice(0)
      .flatMap(({ requests }) =>
        rowsOf(requests).map(([, time]) => (Number(time) - 1.8e12) / 1_000),
      );
  for (const seconds of [0, 10, 20, 30]) {
    send(seconds);
    await pass(10_000);
  }
  sent();
  sender.backoff = backoffs.vmagent;
  return { send, end, sent, pass };
}

test("a backlog that has overtaken its oldest requests waits for them", async () => {
  const { send, sent, pass } = await afterSteadySamples();
  await pass(40_000);
  send(60, 70, 80);
  await pass(2_000);
  send(50);
  await pass(43_000);
  send(40);
  await pass(26_000);
  assert.deepEqual(sent(), [40, 50, 60, 70, 80]);
});

test("during a wait, a series that has overtaken its own samples waits among healthy ones too", async () => {
  const { rounds, pass, add } = await createSetting();
  const at = (name: string, seconds: number) => sample(name, 1.8e12 + 1_000 * seconds);
  for (const seconds of [0, 10, 20, 30]) {
    add(["a", "b", "c", "d"].map((name) => at(name, seconds)));
    await pass(10_000);
  }
  rounds.length = 0;
  await pass(40_000);
  add([at("a", 60)]);
  add([at("b", 50), at("c", 40), at("d", 40)]);
  await pass(30_000);
  add([at("b", 40)]);
  await pass(41_000);
  const rows = rounds.flatMap(({ requests }) => rowsOf(requests));
  const times = rows.filter(([series]) => series === key("b")).map(([, time]) => time);
  assert.deepEqual(times, [1.8e12 + 40_000, 1.8e12 + 50_000]);
});

const sampleAt = (name: string, seconds: number) => sample(name, 1.8e12 + 1_000 * seconds);

/**
 * Four series that have had a sample every 10 s, until second 30; `a` has had nine. It is second 40
 * now.
 */
async function afterSteadyTargets(isDisorderExpected = true) {
  const setting = await createSetting(isDisorderExpected);
  for (const seconds of [-50, -40, -30, -20, -10]) setting.add([sampleAt("a", seconds)]);
  for (const seconds of [0, 10, 20, 30]) {
    setting.add(["a", "b", "c", "d"].map((name) => sampleAt(name, seconds)));
    await setting.pass(10_000);
  }
  /** Sends a request. @returns How it was queued. */
  const send = async (samples: Readonly<Record<string, number>>) => {
    const afterMillis = setting.queue.lastEndMillis(passThroughWindow);
    setting.add(Object.entries(samples).map(([name, seconds]) => sampleAt(name, seconds)));
    const flush = await setting.queue.next(passThroughWindow, afterMillis);
    return flush?.requests.map(decodeQueued)[0] ?? assert.fail("nothing is queued");
  };
  return { ...setting, send };
}

test("after an outage, one hole makes a request wait, even one that is on time", async () => {
  const { send, pass } = await afterSteadyTargets();
  await pass(20_000);
  const { heldUntilMillis } = await send({ a: 50, b: 40, c: 40 });
  assert.notEqual(heldUntilMillis, undefined);
  assert.equal((await send({ d: 60 })).heldUntilMillis, heldUntilMillis);
});

test("one hole among old and fresh timestamps shows no outage", async () => {
  const { send, pass } = await afterSteadyTargets();
  await pass(10_000);
  assert.equal((await send({ a: 40, b: 40, c: 50 })).heldUntilMillis, undefined);
});

test("after an entrance has fallen silent, a hole waits, for 70 s at most", async () => {
  for (const [holed, sinceMillis, endMillis] of [
    [["a"], 0, 70_000],
    [["d"], 0, 70_000],
    [["a"], 30_000, 70_000],
    [["a"], 70_000, undefined],
  ] as const) {
    const { send, pass, sender } = await afterSteadyTargets();
    await pass(10_000 + sinceMillis);
    sender.retryMillis = 70_000 - sinceMillis;
    const seconds = 50 + sinceMillis / 1_000;
    let heldUntilMillis;
    for (const name of holed)
      ({ heldUntilMillis } = await send({ [name]: seconds, [`${name}2`]: seconds }));
    assert.equal(heldUntilMillis, endMillis && gateOfHold(1.8e12 + 50_000 + endMillis));
  }
});

test("a series that has waited in vain for a hanging request waits again after an outage", async () => {
  const { send, pass, sender, isWaiting } = await afterSteadyTargets();
  await pass(10_000);
  sender.retryMillis = 70_000;
  await send({ a: 50, b: 40 });
  await pass(70_000);
  assert.ok(!isWaiting());
  sender.retryMillis = 0;
  await send({ b: 60 });
  assert.ok(isWaiting());
});

test("the waits of one outage end together, unless a retry may take longer", async () => {
  for (const [outageMillis, isShared] of [
    [20_000, true],
    [80_000, false],
  ] as const) {
    const { send, pass } = await afterSteadyTargets();
    await pass(outageMillis);
    const first = await send({ a: 50 });
    await pass(isShared ? 1_500 : 4_000);
    assert.equal((await send({ b: 50 })).heldUntilMillis === first.heldUntilMillis, isShared);
  }
});

test("a series that has just moved here gets its late samples in order during a wait", async () => {
  const { send, pass, sender } = await afterSteadyTargets();
  await pass(40_000);
  await send({ a: 50 });
  Object.assign(sender, { movedMillis: () => 1.8e12 + 40_000 });
  await send({ moved: 80 });
  const { isLate, isOld } = await send({ moved: 40 });
  assert.deepEqual({ isLate, isOld }, { isLate: true, isOld: undefined });
});

test("neither a backlog in order nor a sender's restart delays pass-through samples", async () => {
  for (const times of [[40, 50, 60, 70, 80], [80]]) {
    const { send, sent, pass } = await afterSteadySamples();
    await pass(40_000);
    send(...times);
    await pass(1_000);
    assert.deepEqual(sent(), times);
  }
});

test("nothing is delayed when vmagent takes over the series of a Prometheus after a pause", async () => {
  const { send, sent, pass } = await afterSteadySamples(false);
  await pass(40_000);
  send(80);
  await pass(1_000);
  assert.deepEqual(sent(), [80]);
});

test("a sender whose clock is behind delays nothing when it skips a scrape", async () => {
  const { send, sent, pass } = await afterSteadySamples();
  await pass(480_000);
  send(40);
  await pass(20_000);
  send(60);
  await pass(1_000);
  assert.deepEqual(sent(), [40, 60]);
});

test("a backlog is not delayed by a series that ends after a pause, or returns after its end", async () => {
  // The processor may set a marker's "quiet" bit.
  for (const bits of [0x7ff0_0000_0000_0002n, 0x7ff8_0000_0000_0002n].map(String)) {
    for (const [endSeconds, ...later] of [[70], [40, 70]] as const) {
      const { send, end, sent, pass } = await afterSteadySamples();
      await pass(40_000);
      end(endSeconds, bits);
      send(...later);
      await pass(1_000);
      assert.deepEqual(sent(), [endSeconds, ...later]);
    }
  }
});

test("a hole in the middle of a backlog is waited for", async () => {
  const { send, sent, pass } = await afterSteadySamples();
  await pass(60_000);
  send(40, 60, 70);
  await pass(30_000);
  send(50);
  await pass(60_000);
  assert.deepEqual(sent(), [40, 50, 60, 70]);
});
