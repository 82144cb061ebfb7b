import assert from "node:assert/strict";
import { test } from "node:test";
import { normalForm } from "../../../samples/test/normal-form.ts";
import { decodeQueued, plainBody } from "../../src/model/queued-request.ts";
import { toVersion2 } from "../../src/remote-write/write-request-2.ts";
import { RemoteWriteFlushBuilder } from "../../src/storage/remote-write-flush-builder.ts";
import { Harness, rollup } from "./harness.ts";

test("a total has the time of its 0 as start time, across checkpoints and until it begins anew", () => {
  const harness = new Harness(rollup(), { seriesTtlMillis: 600_000 });
  /**
   * Adds a delta and closes its window.
   * @returns The samples in remote write 2.0, with their start times.
   */
  const step = (seconds: number): readonly string[] => {
    harness.close(seconds - 10);
    harness.add([['requests{route="a"}', seconds, 5, { kind: "delta" }]]);
    harness.close(seconds - 10);
    harness.restart();
    const windowMillis = 60_000;
    const endMillis = (seconds + 50) * 1_000;
    const builder = new RemoteWriteFlushBuilder({ windowMillis, endMillis });
    for (const _ of harness.aggregation.close(windowMillis, endMillis, builder.add.bind(builder)));
    return builder.finish().requests.flatMap((request) => {
      const { body } = toVersion2(plainBody(decodeQueued(request)));
      const { series } = normalForm("prometheus-2", body);
      return series.map(({ samples, startMillis }) => `${samples} since ${startMillis}`);
    });
  };
  assert.deepEqual(step(70), ["0@60001 since 0", "5@120000 since 60001"]);
  assert.deepEqual(step(130), ["10@180000 since 60001"]);
  assert.deepEqual(step(6_010), ["0@6000001 since 0", "5@6060000 since 6000001"]);
});
