import assert from "node:assert/strict";
import { test } from "node:test";
import { Registry } from "@quorate/recipes";
import { Catalog, LocalNode } from "@quorate/registry";
import { until } from "../../../../test/support/deadline.ts";
import { examplesOf, runExample } from "../../../../test/support/examples.ts";
import { shareStore } from "../../../client/test/interop/shared-store.ts";
import { checkOf, serviceOf } from "../definitions.ts";

const { client, member, options } = await shareStore();

test("an instance is registered, passes, expires and is removed", options, async (context) => {
  using catalog = new Catalog(client);
  const node = new LocalNode(catalog, { name: "host/1", address: "10.0.0.1" });
  context.after(() => node.close());
  await catalog.start();
  await node.start();
  const copies = async (): Promise<number> =>
    (await new Registry(client).resolve("web")).instances.length;
  const check = checkOf("beat", { intervalMillis: 3_600_000, deregisterAfterMillis: 3_600_000 });
  await node.register(serviceOf("a", { checks: [check] }), { by: "test" });
  assert.equal(catalog.service("web").instances[0]?.status, "critical");
  await node.report("beat", { status: "passing", output: "", by: "test" });
  assert.equal(catalog.service("web").available[0]?.address, "10.0.0.1");
  await until(30_000, "a copy", async () => (await copies()) === 1 || undefined);

  const brief = { ...check, intervalMillis: 2_000, deregisterAfterMillis: 1 };
  await node.register(serviceOf("a", { checks: [brief] }), { by: "test" });
  const isGone = async () => catalog.services().length + (await copies()) === 0 || undefined;
  await until(30_000, "the removal", isGone);
  assert.deepEqual([...catalog.invalid], []);
});

for (const example of await examplesOf("registry")) {
  test(`The example at ${example.place} runs`, options, async () => {
    await runExample(example, member.endpoint);
  });
}
