import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { test } from "node:test";
import { encodeLabels, RemoteWriteFlushBuilder } from "@quorate/aggregator";
import { observe } from "../../packages/samples/test/observe.ts";
import { Prometheus, prometheusBinaries, remoteWrite } from "../support/prometheus.ts";

const script = readFileSync(new URL("../../deploy/manual/spare.sh", import.meta.url), "utf8");

for (const binary of prometheusBinaries)
  test(`with the features of spare.sh, ${binary} takes native histograms`, async () => {
    const flags = script.match(/--enable-feature \S+/g)?.flatMap((each) => each.split(" ")) ?? [];
    await using receiver = await Prometheus.start({}, { binary, flags });
    const atMillis = 1_600_000_000_000;
    const builder = new RemoteWriteFlushBuilder({ windowMillis: 0, endMillis: 0 });
    const histogram = observe([1, 2, 3], { schema: 3, zeroThreshold: 2 ** -10 });
    builder.add(encodeLabels([{ name: "__name__", value: "seconds" }]), atMillis, histogram);
    for (const request of builder.finish().requests) await remoteWrite(receiver.url, request);
    const steps = { firstMillis: atMillis, lastMillis: atMillis, stepMillis: 1_000 };
    const counts = await receiver.evaluate("histogram_count(seconds)", steps);
    assert.equal(counts.get("")?.get(atMillis), 3);
  });
