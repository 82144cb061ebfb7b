import assert from "node:assert/strict";
import { mkdtemp, rm, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";
import { connect } from "@quorate/client";
import {
  applyFile,
  parseNamespaceRules,
  ruleText,
  saveReaders,
  setReaderAside,
} from "@quorate/operations";
import { automaticAuthor } from "@quorate/placement";
import { JsonLogger, type LogField, NodeClock } from "@quorate/platform";
import { RuleStore } from "@quorate/rule-store";
import { allRules, definitionsOf, parseRules } from "@quorate/rules";
import { startOwnStore } from "../../src/alone/own-store.ts";
import { RulesFile } from "../../src/alone/rules-file.ts";

const rulesFor = (name: string): string =>
  `rules: [{ match: ${name}, without: [pod], interval: 1m }]\n`;

test("the stored rules follow a file", async (t) => {
  const directory = await mkdtemp(join(tmpdir(), "alone-"));
  const path = join(directory, "rules.yaml");
  const endpoints = [`unix:${directory}/store.sock`];
  const logger = new JsonLogger({ level: "error" }, { sinks: [], clock: new NodeClock() });
  const notes: unknown[] = [];
  t.mock.method(logger, "warn", (_message: string, fields?: Record<string, LogField>) => {
    notes.push(fields?.["note"]);
  });
  const server = await startOwnStore(directory, endpoints, logger);
  const client = connect({ endpoints });
  t.after(async () => {
    client.close();
    await server.close();
    await rm(directory, { recursive: true });
  });
  const store = new RuleStore(client);
  const file = new RulesFile(path, client, logger);
  const names = async (namespace = "default"): Promise<readonly string[]> => {
    const { ruleSet } = await store.get(namespace);
    return allRules(definitionsOf(ruleSet))
      .map(({ rule }) => rule.name)
      .sort();
  };
  const settle = async (text: string): Promise<void> => {
    await writeFile(path, text);
    await file.check();
    await file.check();
  };

  await t.test("a new store needs a valid file, and its rules are in force at once", async () => {
    await assert.rejects(file.load(), /Cannot use --rules-file .*ENOENT/);
    await writeFile(path, "rules: [{ mach: a }]");
    await assert.rejects(file.load(), /rules\.yaml:1.*mach/s);
    await writeFile(path, rulesFor("a"));
    await file.load();
    const { ruleSet } = await store.get("default");
    assert.ok(ruleSet.cutoverNanos < ruleSet.lastUpdatedAtNanos);
  });

  await t.test("an empty, half-written or missing file changes nothing", async () => {
    for (const text of ["", "# []\n", "# []\nrules:\n", "rules: [{ match: b"]) {
      await settle(text);
      assert.notEqual(file.problem, undefined, text);
      assert.deepEqual(await names(), ["a"]);
      await settle(rulesFor("a"));
      assert.equal(file.problem, undefined);
    }
    await rm(path);
    await file.check();
    assert.match(String(file.problem), /ENOENT/);
    await settle(rulesFor("a"));
    assert.equal(file.problem, undefined);
  });

  await t.test("content that only one check has seen is not applied", async () => {
    await writeFile(path, rulesFor("b"));
    await file.check();
    assert.deepEqual(await names(), ["a"]);
  });

  await t.test("a namespace that leaves the file loses its rules", async () => {
    await settle(`namespace: web\n${rulesFor("w")}`);
    assert.deepEqual(await names(), []);
    await settle(rulesFor("a"));
    assert.deepEqual(await names("web"), []);
  });

  await t.test(
    "an answer to an explosion stays, and a change by hand is undone aloud",
    async () => {
      for (const [name, author] of Object.entries({ exploded: automaticAuthor, manual: "alice" })) {
        const options = { author, nowMillis: Date.now(), prune: false };
        await applyFile(store, parseNamespaceRules("default", rulesFor(name)), options);
      }
      await settle(rulesFor("b"));
      assert.deepEqual(await names(), ["b", "exploded"]);
      assert.match(notes.join("\n"), /undoes the change by alice to the rule "manual"/);
    },
  );

  await t.test("a file from before intervals were required leaves its stored rules", async () => {
    const text = "rules:\n  - match: sessions\n    without: [pod]\n";
    const [rules = {}] = parseRules(text);
    const options = { author: "earlier", nowMillis: Date.now(), prune: true };
    await applyFile(store, { namespace: "default", rules, text }, options);
    await writeFile(path, text);
    const restarted = new RulesFile(path, client, logger);
    await restarted.load();
    await restarted.check();
    assert.match(String(restarted.problem), /rules\.yaml:2.*"interval: 1m".*"type: gauge"/s);
    assert.deepEqual(await names(), ["sessions"]);
    assert.equal(ruleText(await store.get("default")), `${text}    interval: 1m\n`);
  });

  await t.test("a file that breaks a stored reader waits until that is set aside", async () => {
    await settle(rulesFor("sessions"));
    const expressions = [{ file: "web.json", line: 1, place: "", text: "sum by (pod) (carts)" }];
    await saveReaders(store, {
      kind: "files",
      name: "a",
      readMillis: 1,
      expressions,
      problems: [],
    });
    await settle(rulesFor("carts"));
    assert.match(String(file.problem), /last rules stay.*set-aside web\.json/s);
    assert.deepEqual(await names(), ["sessions"]);
    const noted = notes.length;
    await file.check();
    assert.equal(notes.length, noted);
    await setReaderAside(store, { name: "web.json", reason: "old", author: "ann", atMillis: 1 });
    await file.check();
    assert.deepEqual([file.problem, await names()], [undefined, ["carts"]]);
  });
});
