import assert from "node:assert/strict";
import { test } from "node:test";
import { NodeTimers } from "@quorate/platform";
import { encodeLabels, RemoteWriteFlushBuilder, renderLatest } from "../../src/index.ts";

test("renderLatest writes the newest value of each series, the series of a metric together", async () => {
  const fast = new RemoteWriteFlushBuilder({ windowMillis: 10, endMillis: 60 });
  const slow = new RemoteWriteFlushBuilder({ windowMillis: 30, endMillis: 30 });
  const key = (name: string, job: string): string =>
    encodeLabels([
      { name: "Zone.1", value: "ä" },
      { name: "__name__", value: name },
      { name: "job", value: job },
    ]);
  slow.add(key("up", "a"), 30, 1);
  slow.add(key("up", "old"), 30, -Infinity);
  fast.add(key("up", "a"), 50, 2);
  fast.add(key("up", "a"), 60, 3);
  fast.add(key("2xx.rate", 'b\\"\n'), 60, 0.5);
  fast.add(encodeLabels([{ name: "job", value: "without a name" }]), 60, 0.5);
  fast.add(encodeLabels([{ name: "__name__", value: "plain" }]), 60, 1e21);
  let text = "";
  const flushes = [slow.finish(), fast.finish()];
  for await (const slice of renderLatest(flushes, new NodeTimers())) text += slice;
  assert.deepEqual(text.split("\n"), [
    'up{Zone_1="ä",job="a"} 3 60',
    'up{Zone_1="ä",job="old"} -Inf 30',
    '_xx_rate{Zone_1="ä",job="b\\\\\\"\\n"} 0.5 60',
    "plain 1e+21 60",
    "",
  ]);
});
