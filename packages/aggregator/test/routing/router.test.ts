import assert from "node:assert/strict";
import { PassThrough } from "node:stream";
import { test } from "node:test";
import { workerPlacement } from "@quorate/placement/internal";
import { noopLogger as logger } from "@quorate/platform";
import { Matcher } from "@quorate/rule-store";
import { Router } from "../../src/routing/router.ts";
import { Replicas } from "../replicas.ts";

test("Router.isConfirmed holds only while every worker confirms its parts", async () => {
  const world = new Replicas();
  const { client } = world;
  const [a, b] = [new PassThrough({ objectMode: true }), new PassThrough({ objectMode: true })];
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
  // Its shard sets close no window beyond its last message, and results are due a second after the lateness.
  const pauses = times.slice(1).map((millis, at) => millis - (times[at] ?? 0));
  assert.equal(Math.max(...pauses), 500);
});
