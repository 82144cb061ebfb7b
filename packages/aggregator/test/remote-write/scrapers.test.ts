import assert from "node:assert/strict";
import { test } from "node:test";
import { noopLogger } from "@quorate/platform";
import { SimClock, SimFileSystem, SimScheduler } from "../../../../test/support/sim/index.ts";
import { rereadBatch } from "@quorate/samples";
import { passThroughWindow } from "../../src/model/flush.ts";
import { decodeQueued, plainBody } from "../../src/model/queued-request.ts";
import { PassThroughFeed } from "../../src/remote-write/pass-through/pass-through-feed.ts";
import { PassThroughWriter } from "../../src/remote-write/pass-through/pass-through-writer.ts";
import { SeriesOrder } from "../../src/remote-write/pass-through/series-order.ts";
import { FlushQueue } from "../../src/storage/flush-queue.ts";
import { decodeRequest, encodeRequest } from "./messages.ts";

const latenessMillis = 5_000;
/** The label `url` is also the sender's `prometheusUrl`. */
const scrapers = [
  { __replica__: "a", cluster: "east" },
  { __replica__: "b", cluster: "east" },
  { __replica__: "a", cluster: "west" },
  { cluster: "east" },
  { cluster: "east", url: "one/write" },
  { cluster: "east", url: "other/write" },
] as const;

for (const [order, timestamps] of [
  ["in order", [1, 1]],
  ["out of order", [2, 1]],
] as const)
  test(`requests that arrive ${order} are joined only with those of the same scraper`, async () => {
    const scheduler = new SimScheduler();
    const clock = new SimClock(scheduler, { wallMillis: 1_800_000_000_000 });
    const files = new SimFileSystem();
    const queue = await FlushQueue.open({ directory: "/q" }, { files, clock, logger: noopLogger });
    const writer = new PassThroughWriter(new SeriesOrder(), latenessMillis);
    for (const [at, timestamp] of timestamps.entries()) {
      for (const scraper of scrapers) {
        const all = { __name__: order === "in order" ? `up${at}` : "up", ...scraper };
        const labels = Object.entries(all).map(([name, value]) => ({ name, value }));
        const request = encodeRequest({ timeseries: [{ labels, samples: [{ timestamp }] }] });
        const flush = writer.write(rereadBatch(request), {
          ...{ tenant: "", mayBeCopy: false, backoff: undefined, retryMillis: 0 },
          prometheusUrl: "url" in scraper ? scraper.url : "",
          nowMillis: clock.wallMillis(),
          afterMillis: queue.lastEndMillis(passThroughWindow),
        });
        if (flush !== undefined) queue.hold(flush);
      }
    }
    const nextTurn = () => Promise.resolve();
    const feed = new PassThroughFeed({ latenessMillis }, 0, { queue, clock, nextTurn });
    await feed.next();
    await scheduler.advanceAndDrain(latenessMillis);
    const requests = (await feed.next())?.rounds.flatMap((round) => round.requests) ?? [];
    const scrapersIn = requests.map((request) => {
      const queued = decodeQueued(request);
      const { timeseries = [] } = decodeRequest(plainBody(queued));
      for (const { labels } of timeseries)
        assert.equal(queued.prometheusUrl, labels.find(({ name }) => name === "url")?.value ?? "");
      return new Set(timeseries.map(({ labels }) => JSON.stringify(labels.slice(1)))).size;
    });
    assert.deepEqual(new Set(scrapersIn), new Set([1]));
    if (order === "in order") assert.equal(requests.length, scrapers.length);
  });
