import assert from "node:assert/strict";
import { once } from "node:events";
import { type AddressInfo, createServer } from "node:net";
import { test } from "node:test";
import { connect } from "@quorate/client";
import { diagnose } from "../../src/doctor/diagnose.ts";

test("the doctor tells a member that accepts connections and is silent from one that is down", async () => {
  const server = createServer((socket) => socket.on("error", () => undefined).unref());
  await once(server.listen(0, "127.0.0.1"), "listening");
  const endpoints = [`127.0.0.1:${(server.address() as AddressInfo).port}`];
  let lateCount = 0;
  const onLate = () => (lateCount += 1);
  const examine = async () => {
    await using client = connect({ endpoints });
    const { findings } = await diagnose(client, { timeoutMillis: 2_000, onLate });
    for (const { summary } of findings) assert.doesNotMatch(summary, /overloaded/);
    return [findings.map(({ code }) => code).join(), findings[0]?.steps[0]?.commands.join()];
  };
  const slow = await examine().finally(() => server.close());
  assert.deepEqual(slow, [
    "store-unreachable,member-saturated",
    "quoratectl doctor --command-timeout 1m",
  ]);
  assert.deepEqual(await examine(), ["store-unreachable", ""]);
  assert.equal(lateCount, 1);
});
