import assert from "node:assert/strict";
import { PassThrough } from "node:stream";
import { test } from "node:test";
import { workerPlacement } from "@quorate/placement";
import { noopLogger as logger } from "@quorate/platform";
import { Matcher } from "@quorate/rule-store";
import type { RoutedPart } from "../../src/model/routed-part.ts";
import { Router } from "../../src/routing/router.ts";
import { batchOf } from "../aggregate/harness.ts";
import { Replicas } from "../replicas.ts";

test("Router.isConfirmed holds only while every worker confirms its parts", async () => {
  const world = new Replicas();
  const { client } = world;
  const a = new PassThrough({ objectMode: true });
  const b = new PassThrough({ objectMode: true });
  const fixedPlacement = workerPlacement(["a", "b"].map((id) => ({ id, url: `http://${id}` })));
  const router = new Router(
    { id: "r", prefix: "p/", fixedPlacement },
    {
      ...{ client, logger, matcher: new Matcher(client) },
      connect: async ({ url }) => ({ messages: url === "http://a" ? a : b, write: () => {} }),
    },
  );
  await world.settle(router.start());
  await world.wait(1);
  const receipt = { isLeading: true, isReplicated: true };
  const seen = [router.isConfirmed];
  for (const [worker, response] of [
    [a, receipt],
    [b, receipt],
    [a, { error: "it waits" }],
  ] as const) {
    worker.write(response);
    await world.wait(1);
    seen.push(router.isConfirmed);
  }
  assert.deepEqual(seen, [false, false, true, false]);
});

test("an idle router holds a window back for at most half a second", async () => {
  const world = new Replicas();
  const { client } = world;
  const messages = new PassThrough({ objectMode: true });
  const times: number[] = [];
  const write = (): void => {
    times.push(client.runtime.clock.monotonicMillis());
    messages.write({ isLeading: true, isReplicated: true });
  };
  const router = new Router(
    { id: "r", prefix: "p/", fixedPlacement: workerPlacement([{ id: "a", url: "http://a" }]) },
    { client, logger, matcher: new Matcher(client), connect: async () => ({ messages, write }) },
  );
  await world.settle(router.start());
  await world.wait(3);
  // Its shard sets close no window beyond its last message, and results are due a second after the
  // lateness.
  const pauses = times.slice(1).map((millis, at) => millis - (times[at] ?? 0));
  assert.equal(Math.max(...pauses), 500);
});

test("a router announces its stop, and stops even if nobody responds", async () => {
  const world = new Replicas();
  const { client } = world;
  const messages = new PassThrough({ objectMode: true });
  let announced = 0;
  const write = ({ watermark }: RoutedPart): void => {
    if (watermark?.isStopping) announced += 1;
    else messages.write({ isLeading: true, isReplicated: true });
  };
  const router = new Router(
    { id: "r", prefix: "p/", fixedPlacement: workerPlacement([{ id: "a", url: "http://a" }]) },
    { client, logger, matcher: new Matcher(client), connect: async () => ({ messages, write }) },
  );
  await world.settle(router.start());
  await world.wait(3);
  await world.settle(router.close());
  assert.equal(announced, 1);
});

for (const [awaySeconds, heldMillis] of [
  [5, 1_500],
  [60, 0],
] as const) {
  test(`a refusal after ${awaySeconds} s without rules holds windows back by ${heldMillis} ms`, async (t) => {
    const world = new Replicas();
    const { client } = world;
    const messages = new PassThrough({ objectMode: true });
    const parts: RoutedPart[] = [];
    const write = (part: RoutedPart): void => {
      parts.push(part);
      messages.write({ isLeading: true, isReplicated: true });
    };
    const router = new Router(
      { id: "r", prefix: "p/", fixedPlacement: workerPlacement([{ id: "a", url: "http://a" }]) },
      { client, logger, matcher: new Matcher(client), connect: async () => ({ messages, write }) },
    );
    await world.settle(router.start());
    await world.wait(60);
    const away = t.mock.getter(router.watch, "problem", () => "the store does not respond");
    await world.wait(awaySeconds);
    const receivedMillis = client.runtime.clock.wallMillis();
    const { bytes } = batchOf([["up", receivedMillis, 1]]);
    const refused = router.write({ format: "prometheus-1", source: "s", receivedMillis, bytes });
    await world.settle(assert.rejects(refused, /the store does not respond/));
    away.mock.restore();
    await world.wait(1.5);
    const held = parts.at(-1)?.watermark?.heldMillis ?? NaN;
    assert.equal(Math.ceil(held / 500) * 500, heldMillis);
  });
}
