/** The console's API for the rule editor and for uploaded readers. */
import assert from "node:assert/strict";
import { once } from "node:events";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { test, type TestContext } from "node:test";
import { connect } from "@quorate/client";
import { createConsole } from "@quorate/console";
import { loadReaders } from "@quorate/operations";
import { RuleStore } from "@quorate/rule-store";
import { allRules, definitionsOf } from "@quorate/rules";
import { startMemberInProcess } from "../../../../test/support/member-in-process.ts";

async function start(context: TestContext) {
  const cleanups = new AsyncDisposableStack();
  context.after(() => cleanups.disposeAsync());
  const { endpoints } = cleanups.use(await startMemberInProcess());
  const client = cleanups.use(connect({ endpoints }));
  const tls = () => Promise.resolve(undefined);
  const pages = cleanups.use(
    await createConsole({
      ...{ client, guard: { allowedHosts: ["*"], corsOrigins: [] } },
      ...{ tls, anonymousTls: tls, now: Date.now, logError: assert.fail },
    }),
  );
  const server = createServer(pages.router);
  cleanups.defer(() => server.close().closeAllConnections());
  await once(server.listen(0, "127.0.0.1"), "listening");
  const { port } = server.address() as AddressInfo;
  const post = async (path: string, body: object): Promise<string> => {
    const response = await fetch(`http://127.0.0.1:${port}/console/api/rules/${path}`, {
      method: "POST",
      headers: { "content-type": "application/json" },
      body: JSON.stringify(body),
    });
    return `${response.status} ${await response.text()}`;
  };
  const apply = (text: string, version: number, more = {}): Promise<string> =>
    post("apply", { namespace: "default", text, version, reason: "", ...more });
  const get = async (path: string): Promise<string> =>
    (await fetch(`http://127.0.0.1:${port}/console/api/rules/${path}`)).text();
  return { client, get, post, apply };
}

function dashboard(expr: string): { name: string; text: string } {
  const panels = [{ title: "Panel", targets: [{ expr }] }];
  return { name: "dashboard.json", text: JSON.stringify({ title: "Team", panels }) };
}

test("a section that is removed in the editor is deleted", async (context) => {
  const { client, apply } = await start(context);
  const sections = [
    "rules: [{ name: a, match: a, outputs: [] }]",
    'mappingRules: [{ name: m, filter: "__name__:m", dropPolicy: drop_must }]',
  ];
  const names = async (): Promise<readonly string[]> => {
    const { ruleSet } = await new RuleStore(client).get("default");
    return allRules(definitionsOf(ruleSet)).map(({ rule }) => rule.name);
  };
  assert.match(await apply(sections.join("\n"), 0), /^200/);
  assert.match(await apply(sections[0] ?? "", 2), /^200/);
  assert.deepEqual(await names(), ["a"]);
  assert.match(await apply(sections[1] ?? "", 3), /^200/);
  assert.deepEqual(await names(), ["m"]);
});

test("uploads of one name are all kept, and each prevents a change that breaks it", async (context) => {
  const { client, post, apply } = await start(context);
  await post("readers", { dashboards: [dashboard("a")] });
  const second = await post("readers", { dashboards: [dashboard("b")] });
  assert.match(second, /^200 .*Another dashboard\.json is stored/);
  await post("readers", { dashboards: [dashboard("a"), dashboard("b"), dashboard("c")] });
  const [uploads] = (await loadReaders(client)).sources;
  assert.deepEqual(uploads?.expressions.map(({ file, text }) => `${file}: ${text}`).sort(), [
    "dashboard.json (2): b",
    "dashboard.json (3): c",
    "dashboard.json: a",
  ]);
  for (const name of ["a", "b", "c"])
    assert.match(await apply(`rules: [{ match: ${name}, outputs: [] }]`, 0), /^409 .*set-aside/);
});

test("the scrape interval with which a change was applied counts for later changes", async (context) => {
  const { post, apply } = await start(context);
  await post("readers", { dashboards: [dashboard("sum(rate(a_total[$__rate_interval]))")] });
  const text = (label: string): string =>
    `rules: [{ match: a_total, without: [${label}], interval: 1m }]`;
  assert.match(await apply(text("pod"), 0), /^409/);
  assert.match(await apply(text("pod"), 0, { scrapeIntervalSeconds: 60 }), /^200/);
  assert.match(await apply(text("node"), 2), /^200/);
});

test("the usual settings replace stored ones, but are not stored in place of none", async (context) => {
  const { client, apply } = await start(context);
  let version = 0;
  const storedAfter = async (scrapeIntervalSeconds: number, queryOffsetSeconds: number) => {
    const stated = { scrapeIntervalSeconds, queryOffsetSeconds };
    const reply = await apply(
      "rules: [{ match: a_total, without: [pod], interval: 1m }]",
      version,
      stated,
    );
    assert.match(reply, /^200/);
    ({ version } = await new RuleStore(client).get("default"));
    return (await loadReaders(client)).timing;
  };
  assert.deepEqual(await storedAfter(15, 0), {});
  assert.deepEqual(await storedAfter(60, 35), {
    scrapeIntervalMillis: 60_000,
    queryOffsetMillis: 35_000,
  });
  assert.deepEqual(await storedAfter(15, 0), {
    scrapeIntervalMillis: 15_000,
    queryOffsetMillis: 0,
  });
});

test("a reader that the thinning rule breaks is a conflict, and can be mended", async (context) => {
  const { get, post, apply } = await start(context);
  assert.match(await apply("thinning: [{ interval: 1m }]", 0), /^200/);
  await post("readers", { dashboards: [dashboard("rate(fast_total[1m])")] });
  const { conflicts } = JSON.parse(await get("readers"));
  const [{ namespace, version, rule, mend }] = conflicts;
  assert.equal(mend, 'Let the rule "thinning" leave out fast_total.');
  assert.match(await post("mend", { namespace, version, rule }), /^200 .*"isWritten":true/);
  assert.deepEqual(JSON.parse(await get("readers")).conflicts, []);
});
