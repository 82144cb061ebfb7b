import assert from "node:assert/strict";
import { test } from "node:test";
import { searchRejected } from "../../src/remote-write/rejection-search.ts";
import type { Point } from "../../src/remote-write/request-points.ts";
import type { Rejected } from "../../src/remote-write/response.ts";
import { samplesTag } from "../../src/model/write-request.ts";

test("with no splits allowed, all samples that the previous leader did not send are delivered", async () => {
  const rejected: Rejected = { kind: "rejected", cause: "out-of-order", status: 400, reason: "" };
  // Each series has a sample every 1,000 ms. The previous leader sent those up to about 3,400 ms.
  const points = Array.from({ length: 6_000 }, (_, timeMillis): Point => {
    return { key: `${timeMillis % 1_000}`, tag: samplesTag, timeMillis, bytes: new Uint8Array() };
  });
  const stored = new Set(
    points.filter(({ timeMillis }) => timeMillis < 3_000 + ((timeMillis * 37) % 800)),
  );
  const last = new Map([...stored].map(({ key, timeMillis }) => [key, timeMillis]));
  let requests = 0;
  let counted = 0;
  await searchRejected(points, rejected, {
    isRepeated: true,
    maySplit: () => false,
    count: (samples) => (counted += samples),
    send: (part) => {
      requests += 1;
      if (part.some(({ key, timeMillis }) => timeMillis < (last.get(key) ?? 0)))
        return Promise.resolve(rejected);
      for (const point of part) {
        stored.add(point);
        last.set(point.key, point.timeMillis);
      }
      return Promise.resolve(undefined);
    },
  });
  assert.deepEqual([stored.size, counted], [6_000, 6_000]);
  assert.ok(requests < 1_000, `${requests} requests`);
});
