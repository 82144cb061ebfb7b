import assert from "node:assert/strict";
import { test } from "node:test";

import { connect } from "@quorate/client";
import { Matcher, RuleStore } from "@quorate/rule-store";

import { startStore, storeMissing } from "../../../../test/support/store.ts";
import { setRule } from "../simulated-store.ts";

for (const kind of ["quorate", "etcd"] as const) {
  test(`rules are changed and followed on ${kind}`, { skip: storeMissing(kind) }, async () => {
    const running = await startStore(kind);
    await using client = connect({ endpoints: running.endpoints });
    await using other = connect({ endpoints: running.endpoints });
    const options = { propagationDelayMillis: 0, maxNotes: 5 };
    const one = new RuleStore(client, options);
    const two = new RuleStore(other, options);
    await one.createNamespace("web", { author: "alice" });
    await using matcher = new Matcher(other);
    await matcher.ready;
    const names = ["a", "b", "c", "d", "e", "f", "g", "h"];
    const changed = await Promise.all(
      names.map((name, at) => {
        const store = at % 2 === 0 ? one : two;
        return store.change("web", setRule(name), { author: "alice", reason: name });
      }),
    );
    const versions = changed.map(({ version }) => version).sort((x, y) => x - y);
    assert.deepEqual(versions, [2, 3, 4, 5, 6, 7, 8, 9]);
    const history = await one.history("web");
    assert.equal(history.filter(({ reason }) => reason !== "").length, 5, "notes are limited");
    const back = await one.rollback("web", { version: 2 }, { author: "bob", scheduled: "replace" });
    while ((matcher.view?.revision ?? 0) < back.revision) {
      await new Promise((resolve) => setTimeout(resolve, 10));
    }
    const first = changed.find(({ version }) => version === 2);
    assert.deepEqual(
      matcher.ruleCounts("web").map(({ name }) => name),
      first?.ruleSet.mappingRules.map(({ snapshots }) => snapshots[0]?.name),
    );
    await running.close();
  });

  test(
    `only rules with options need a permission for them on ${kind}`,
    { skip: storeMissing(kind) },
    async () => {
      await using running = await startStore(kind);
      const { endpoints } = running;
      await using root = connect({ endpoints, auth: { user: "root", password: "secret" } });
      const all = new RuleStore(root, { propagationDelayMillis: 0 });
      const { namespaces, ruleSetPrefix, notesPrefix } = all.keys;
      const grants = {
        root: [],
        writer: [
          [namespaces, ""],
          [`${ruleSetPrefix}web`, ""],
          [notesPrefix, `${notesPrefix}~`],
        ],
        reader: [[namespaces, `${ruleSetPrefix.slice(0, -1)}0`]],
      };
      for (const [name, ranges] of Object.entries(grants)) {
        await root.auth.roleAdd({ name });
        await root.auth.userAdd({ name, password: "secret" });
        await root.auth.userGrantRole({ user: name, role: name });
        for (const [key = "", end = ""] of ranges) {
          const perm = { permType: 2, key: Buffer.from(key), rangeEnd: Buffer.from(end) };
          await root.auth.roleGrantPermission({ name, perm });
        }
      }
      await root.auth.authEnable({});
      await using writer = connect({ endpoints, auth: { user: "writer", password: "secret" } });
      const limited = all.withClient(writer);
      const by = { author: "alice", scheduled: "replace" } as const;
      await limited.createNamespace("web", by);
      await limited.change("web", setRule("cpu"), by);
      const typed = setRule("cpu", undefined, { inputType: "gauge" });
      await assert.rejects(limited.change("web", typed, by), { code: "options-denied" });
      await all.change("web", typed, by);
      await assert.rejects(limited.change("web", setRule("cpu"), by), { code: "options-denied" });

      await using reader = connect({ endpoints, auth: { user: "reader", password: "secret" } });
      await using matcher = new Matcher(reader);
      await matcher.ready;
      const { versions = [] } = matcher.view?.ruleSets.get("web")?.rules ?? {};
      assert.deepEqual(versions.at(-1)?.snapshot.options, { inputType: "gauge" });
    },
  );
}
