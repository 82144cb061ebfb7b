import assert from "node:assert/strict";
import { IncomingMessage, ServerResponse } from "node:http";
import { Socket } from "node:net";
import { test } from "node:test";

import { ruleApi, RuleStore, type RuleApiOptions } from "@quorate/rule-store";
import { parseRules, planChanges } from "@quorate/rules";

import { SimulatedStore } from "./simulated-store.ts";

interface Answer {
  readonly status: number;
  /** Whatever parts of it there are. */
  readonly body: {
    readonly code?: number;
    readonly message?: string;
    readonly id?: string;
    readonly version?: number;
    readonly status?: string;
    readonly type?: string;
    readonly lateness?: string;
    readonly lastUpdatedBy?: string;
    readonly storagePolicies?: readonly string[];
    readonly namespaces?: readonly object[];
    readonly mappingRules?: readonly object[];
    readonly rollupRules?: readonly object[];
  };
}

type Ask = (
  line: string,
  body?: unknown,
  headers?: Readonly<Record<string, string>>,
) => Promise<Answer>;

/** An API on an empty store, and a way to ask it without a connection. */
function start(options: RuleApiOptions = {}, world = new SimulatedStore()): Ask {
  const handle = ruleApi(new RuleStore(world.connect()), options);
  return async (line, body, headers = {}) => {
    const request = new IncomingMessage(new Socket());
    const [method = "", url = ""] = line.split(" ");
    Object.assign(request, { method, url, headers });
    if (body !== undefined) request.push(typeof body === "string" ? body : JSON.stringify(body));
    request.push(null);
    const response = new ServerResponse(request);
    const answered = new Promise<Answer>((resolve) => {
      response.end = (text: unknown) => {
        resolve({ status: response.statusCode, body: JSON.parse(String(text)) });
        return response;
      };
    });
    handle(request, response);
    return await world.settle(answered);
  };
}

const cpu = { name: "cpu", filter: "name:cpu_*", storagePolicies: ["1m:40d"] };
const requests = {
  ...{ name: "requests", filter: "name:http_requests" },
  targets: [
    {
      pipeline: [{ rollup: { newName: "by_service", tags: ["service"], aggregation: ["Sum"] } }],
      storagePolicies: ["10s:2d"],
    },
  ],
};

test("rules are created, read, changed and deleted by the paths of M3", async () => {
  const ask = start();
  assert.deepEqual((await ask("GET /r2/v1/namespaces")).body, { version: 0, namespaces: [] });
  assert.equal((await ask("POST /r2/v1/namespaces", { id: "web" })).status, 201);
  const made = await ask("POST /r2/v1/namespaces/web/mapping-rules", cpu);
  assert.equal(made.status, 201);
  const path = `/r2/v1/namespaces/web/mapping-rules/${made.body.id}`;
  assert.deepEqual((await ask(`GET ${path}`)).body, made.body);
  const changed = await ask(`PUT ${path}`, { ...cpu, storagePolicies: ["10s:2d"] });
  assert.deepEqual([changed.status, changed.body.storagePolicies], [200, ["10s:2d"]]);
  assert.equal((await ask(`GET ${path}/history`)).body.mappingRules?.length, 2);
  const rollup = await ask("POST /r2/v1/namespaces/web/rollup-rules", requests);
  assert.equal(rollup.status, 201);
  const all = await ask("GET /r2/v1/namespaces/web");
  assert.deepEqual(
    [all.body.id, all.body.version, all.body.mappingRules?.length, all.body.rollupRules?.length],
    ["web", 4, 1, 1],
  );
  assert.deepEqual((await ask(`DELETE ${path}`)).body, {
    code: 200,
    message: `Deleted mapping rule: ${made.body.id} in namespace web`,
  });
  assert.equal((await ask(`GET ${path}`)).status, 404);
  assert.equal((await ask("DELETE /r2/v1/namespaces/web")).status, 200);
  assert.deepEqual((await ask("GET /r2/v1/namespaces")).body.namespaces, []);
  assert.equal((await ask("GET /health")).body.status, "OK");
});

test("several changes are made to one version, or none", async () => {
  const ask = start();
  await ask("POST /r2/v1/namespaces", { id: "web" });
  const update = (rulesetVersion: number, ...mappingRuleChanges: unknown[]) => {
    const rulesetChanges = { namespace: "web", mappingRuleChanges, rollupRuleChanges: [] };
    return ask("POST /r2/v1/namespaces/web/ruleset/update", { rulesetChanges, rulesetVersion });
  };
  const add = (name: string) => ({ op: "add", ruleData: { ...cpu, name } });
  assert.equal((await update(1, add("a"), add("b"))).body.mappingRules?.length, 2);
  assert.equal((await update(1, add("c"))).status, 409, "made for an old version");
  assert.equal((await update(2, add("c"), add("a"))).status, 409, "a name that is in use");
  assert.equal((await update(2)).status, 400, "no changes");
  assert.equal((await ask("GET /r2/v1/namespaces/web")).body.version, 2);
});

test("whatever is sent, the answer says what is wrong", async () => {
  const ask = start({ maxBodyBytes: 1_000 });
  await ask("POST /r2/v1/namespaces", { id: "web" });
  const rules = "/r2/v1/namespaces/web/mapping-rules";
  const validate = "POST /r2/v1/namespaces/web/ruleset/validate";
  const cases: readonly (readonly [number, string, unknown?])[] = [
    [400, `POST ${rules}`, "{"],
    [400, `POST ${rules}`, "[]"],
    [400, `POST ${rules}`, { name: "a" }],
    [400, `POST ${rules}`, { ...cpu, filter: "name:{" }],
    [413, `POST ${rules}`, "x".repeat(2_000)],
    [400, `PUT ${rules}/one`, { ...cpu, id: "other" }],
    [404, `PUT ${rules}/one`, cpu],
    [404, `DELETE ${rules}/one`],
    [400, `DELETE ${rules}/%zz`],
    [405, `PATCH ${rules}`, cpu],
    [404, "GET /r2/v1/namespaces/none"],
    [409, "POST /r2/v1/namespaces", { id: "web" }],
    [400, "POST /r2/v1/namespaces", { id: 7 }],
    [400, "POST /r2/v1/namespaces", ""],
    [200, validate, { id: "web", mappingRules: [cpu] }],
    [400, validate, { id: "other", mappingRules: [cpu] }],
    [409, validate, { id: "web", mappingRules: [cpu, cpu] }],
    [404, "GET /r2/v1/nothing"],
    [404, "GET http://["],
  ];
  for (const [status, line, body] of cases) {
    const answer = await ask(line, body);
    assert.equal(answer.status, status, `${line} ${JSON.stringify(body)}: ${answer.body.message}`);
    assert.deepEqual([answer.body.code, typeof answer.body.message], [status, "string"], line);
  }
});

test("headers say who may do what, and under which name", async () => {
  const auth = { userIdHeader: "X-User", originatorIdHeader: "X-For", writers: ["portal"] };
  const ask = start({ auth });
  const create = "POST /r2/v1/namespaces";
  assert.equal((await ask(create, { id: "web" })).status, 401);
  assert.equal((await ask(create, { id: "web" }, { "x-user": "eve" })).status, 403);
  const headers = { "x-user": "portal", "x-for": "alice" };
  assert.equal((await ask(create, { id: "web" }, headers)).body.lastUpdatedBy, "alice");
  assert.equal((await ask("GET /r2/v1/namespaces", undefined, { "x-user": "eve" })).status, 200);
});

test("validate takes long bodies only as JSON, and names at most 100 problems", async () => {
  const ask = start();
  const validate = "POST /r2/v1/namespaces/a/ruleset/validate";
  const yaml = await ask(validate, `mappingRules: []\n${"#\n".repeat(40_000)}`);
  assert.deepEqual(
    [yaml.status, /more than 65536 bytes must be JSON/.test(yaml.body.message ?? "")],
    [400, true],
  );
  assert.equal((await ask(validate, "[".repeat(100_000))).status, 413);
  const mappingRules = Array.from({ length: 3_000 }, (_, index) => ({
    name: `r${index}`,
    filter: "a:b",
  }));
  assert.match(
    (await ask(validate, { mappingRules })).body.message ?? "",
    /"r99"[^"]*; and 2900 more$/,
  );
});

test("a changed rule keeps the options that the body leaves out", async () => {
  const ask = start();
  await ask("POST /r2/v1/namespaces", { id: "web" });
  const rules = "/r2/v1/namespaces/web/mapping-rules";
  const { id } = (await ask(`POST ${rules}`, { ...cpu, type: "gauge", lateness: "6m" })).body;
  const { body } = await ask(`PUT ${rules}/${id}`, { ...cpu, lateness: "2m" });
  assert.deepEqual([body.type, body.lateness], ["gauge", "2m"]);
  const mappingRuleChanges = [{ op: "change", ruleID: id, ruleData: { ...cpu, name: "other" } }];
  const update = { rulesetChanges: { namespace: "web", mappingRuleChanges }, rulesetVersion: 3 };
  assert.equal((await ask("POST /r2/v1/namespaces/web/ruleset/update", update)).status, 200);
  const after = (await ask(`GET ${rules}/${id}`)).body;
  assert.deepEqual([after.type, after.lateness], ["gauge", "2m"]);
});

test("aggregation rules are neither shown nor changed", async () => {
  const world = new SimulatedStore();
  const ask = start({}, world);
  const store = new RuleStore(world.connect());
  await ask("POST /r2/v1/namespaces", { id: "web" });
  const [document = {}] = parseRules("rules: [{ id: own, match: queued, by: [job] }]");
  const { ruleSet } = await world.settle(
    store.change("web", (present) => planChanges(present, document), { author: "alice" }),
  );
  assert.equal((await ask("POST /r2/v1/namespaces/web/mapping-rules", cpu)).status, 201);
  for (const line of [
    "GET mapping",
    "GET rollup",
    "DELETE mapping",
    "DELETE rollup",
    "GET aggregation",
  ]) {
    const { status } = await ask(`${line.replace(" ", " /r2/v1/namespaces/web/")}-rules/own`);
    assert.equal(status, 404, line);
  }
  assert.doesNotMatch(JSON.stringify((await ask("GET /r2/v1/namespaces/web")).body), /queued/);
  const after = await world.settle(store.get("web"));
  assert.deepEqual(after.ruleSet.aggregationRules, ruleSet.aggregationRules);
});
