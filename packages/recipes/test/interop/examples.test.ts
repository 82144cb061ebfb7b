/** The programs shown in the documentation of the client, the recipes and `join`. */
import { test } from "node:test";

import { examplesOf, runExample } from "../../../../test/support/examples.ts";
import { shareStore } from "../../../client/test/interop/shared-store.ts";

const { member, options } = await shareStore();
for (const example of (await Promise.all(["client", "recipes", "app"].map(examplesOf))).flat()) {
  test(`The example at ${example.place} runs`, options, async () => {
    await runExample(example, member.endpoint);
  });
}
