import assert from "node:assert/strict";
import { test } from "node:test";
import { createNodeMetrics } from "../src/node/node-metrics.ts";

test("the metrics show refused programs at once, failing handshakes if they last, and both for 30 s", async () => {
  let nowMillis = 0;
  const clock = { wallMillis: () => nowMillis, monotonicMillis: () => nowMillis };
  const metrics = createNodeMetrics([], false, clock);
  const { refusedClients, registry } = metrics;
  const shownAt = async (millis: number): Promise<readonly string[]> => {
    nowMillis = millis;
    for await (const { name, samples } of registry.collect(() => Promise.resolve()))
      if (name === "quorate_refused_clients") return samples.map((each) => JSON.stringify(each));
    return [];
  };
  const agent = { program: "agent", name: "h1", reason: "sign-in" };
  refusedClients.addProgram("10.0.0.1:1000", agent);
  refusedClients.addHandshake("10.0.0.2:1000");
  assert.match((await shownAt(15_000)).join("\n"), /^.*10\.0\.0\.1.*"h1".*$/);
  refusedClients.addHandshake("10.0.0.2:1001");
  assert.match((await shownAt(31_000)).join("\n"), /^.*10\.0\.0\.2.*$/);
  assert.deepEqual(await shownAt(46_000), []);

  for (let at = 0; at < 99; at += 1) refusedClients.addProgram(`10.0.1.${at}:1`, agent);
  refusedClients.addProgram("10.0.1.98:2", { ...agent, reason: "none" });
  assert.equal((await shownAt(47_000)).length, 49);

  const refusing = { ...agent, reason: "store" };
  refusedClients.addProgram("10.0.0.3:1", refusing);
  assert.doesNotMatch((await shownAt(62_000)).join(), /store/, "anybody can say that once");
  refusedClients.addProgram("10.0.0.3:1", refusing);
  assert.match((await shownAt(62_000)).join(), /store/);
  metrics.close();
});
