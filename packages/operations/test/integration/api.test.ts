/**
 * The HTTP API for aggregation rules. Every response is checked against the served OpenAPI
 * description.
 */
import assert from "node:assert/strict";
import { test } from "node:test";
import { connect, prefixEnd } from "@quorate/client";
import { createApp, HttpListener } from "@quorate/http";
import { automaticAuthor } from "@quorate/placement";
import { RuleStore } from "@quorate/rule-store";
import { z } from "zod";
import { ClusterProcesses } from "../../../../test/support/cluster-processes.ts";
import { aggregationRuleRoutes } from "../../src/index.ts";
import { applyFile } from "../../src/rules/apply.ts";
import { parseNamespaceRules } from "../../src/rules/rule-file.ts";

const root = "/api/v1/rules";
const byJob =
  "# Fewer pods.\nrules:\n  - name: hits\n    match: hits_total\n    by: [job]\n    interval: 1m\n";
const other = JSON.stringify({
  rules: [{ name: "other", match: "other_total", without: ["pod"], interval: "1m" }],
});
const series = ['hits_total{job="web",pod="a"}', 'hits_total{job="web",pod="b"}'];

/** Serves the API on a member of its own, as an aggregator with `--originals send` would. */
async function startApi(flags: readonly string[] = []) {
  const cluster = await ClusterProcesses.start(1, { flags: ["--bcrypt-cost=4", ...flags] });
  const client = connect({ endpoints: cluster.endpoints });
  const settings = { passesOriginals: true, latenessMillis: 20_000 };
  const table = aggregationRuleRoutes(new RuleStore(client), { settings });
  const router = createApp([table], { guard: { allowedHosts: ["*"], corsOrigins: [] } });
  const listener = new HttpListener(router);
  const base = `http://127.0.0.1:${(await listener.listen("127.0.0.1", 0)).port}${root}`;
  const text = await (await fetch(`${base}/openapi.json`)).text();
  // The description admits unknown fields. Here they must fail, or it could leave some out.
  const description = JSON.parse(
    text.replaceAll("#/components/schemas/", "#/$defs/"),
    (_key, value) =>
      value?.properties === undefined ? value : { ...value, additionalProperties: false },
  );
  const send = async (line: string, body?: string | object, user?: string | { token: string }) => {
    const authorization =
      typeof user === "object" ? `Bearer ${user.token}` : `Basic ${btoa(`${user}:pass`)}`;
    const [method = "", path = ""] = line.split(" ");
    const response = await fetch(base + path, {
      method,
      headers: user === undefined ? {} : { authorization },
      ...(body !== undefined && { body: typeof body === "string" ? body : JSON.stringify(body) }),
    });
    const value = JSON.parse(await response.text());
    const template =
      root + path.replace(/\?.*/, "").replace(/(?<=namespaces\/)[^/]+/, "{namespace}");
    const declared = description.paths[template][method.toLowerCase()].responses[response.status];
    assert.ok(declared, `${line}: ${response.status} is not described`);
    const { schema } = declared.content["application/json"];
    z.fromJSONSchema({ ...schema, $defs: description.components.schemas }).parse(value);
    if (!response.ok) assert.ok(declared.description.includes(`\`${value.code}\``), value.code);
    return { status: response.status, ...value };
  };
  const close = async (): Promise<void> => {
    await listener.close();
    client.close();
    await cluster[Symbol.asyncDispose]();
  };
  return { client, router, description, send, [Symbol.asyncDispose]: close };
}

test("the OpenAPI description has exactly the routes that are served", async () => {
  await using api = await startApi();
  const described = Object.entries<object>(api.description.paths).flatMap(([path, methods]) =>
    Object.keys(methods).map(
      (method) => `${method.toUpperCase()} ${path.replace(/\{(\w+)\}/, ":$1")}`,
    ),
  );
  const served = api.router.routes.map(({ methods, path }) => `${String(methods)} ${path}`);
  assert.deepEqual(described.sort(), served.sort());
});

test("rules are previewed, applied, read, compared and rolled back, unless the version is outdated", async () => {
  await using api = await startApi();
  const { send } = api;
  const preview = await send("POST /namespaces/web/apply?preview=true", byJob);
  assert.deepEqual([preview.isWritten, preview.isNew, preview.changes[0].op], [false, true, "add"]);
  assert.equal((await send("GET /namespaces/web")).status, 404);
  assert.equal(
    (await send("POST /namespaces/web/apply?ifVersion=0&reason=first", byJob)).version,
    2,
  );
  const { text, rules } = await send("GET /namespaces/web");
  assert.equal(text, byJob);
  assert.equal((await send("POST /namespaces/web/apply?prune=true", rules)).isWritten, false);

  assert.equal((await send("POST /namespaces/web/apply?ifVersion=1", other)).status, 409);
  const racing = await Promise.all(
    [other, other.replaceAll("other", "third")].map((file) =>
      send("POST /namespaces/web/apply?ifVersion=2", file),
    ),
  );
  assert.deepEqual(
    racing.map(({ status }) => status).sort((a, b) => a - b),
    [200, 409],
  );
  assert.deepEqual(racing.find(({ status }) => status === 200).kept, ["hits"]);
  const pruned = await send("POST /namespaces/web/apply?prune=true", byJob.replace("job", "pod"));
  assert.deepEqual(pruned.changes.map(({ op }: { op: string }) => op).sort(), ["change", "delete"]);
  assert.deepEqual((await send("GET /namespaces/web/diff?from=3")).changes, pruned.changes);

  assert.equal((await send("POST /namespaces/web/rollback?to=2&ifVersion=3")).status, 409);
  assert.equal((await send("POST /namespaces/web/rollback?to=9")).status, 404);
  assert.equal((await send("POST /namespaces/web/rollback?to=2&preview=true")).version, 4);
  assert.equal((await send("POST /namespaces/web/rollback?to=2&ifVersion=4")).version, 5);
  assert.deepEqual((await send("GET /namespaces/web")).rules, rules);
  const { history } = await send("GET /namespaces/web/history?rule=hits");
  assert.deepEqual([history[0].reason, history.at(-1).reason], ["back to version 2", "first"]);
  assert.equal((await send("GET /namespaces")).namespaces[0].aggregationRules, 1);
});

test("pruning keeps the rule that an aggregator wrote, and says so", async () => {
  await using api = await startApi();
  const options = { author: automaticAuthor, nowMillis: Date.now(), prune: false };
  await applyFile(new RuleStore(api.client), parseNamespaceRules("default", other), options);
  const { sideEffects } = await api.send("POST /namespaces/default/apply?prune=true", byJob);
  assert.equal(sideEffects[0].kind, "keeps-automatic-rule");
  assert.match((await api.send("GET /namespaces/default")).text, /other_total/);
});

test("a wrong request says what is wrong, and writes nothing", async () => {
  await using api = await startApi();
  const misspelt = byJob.replace("by:", "bye:");
  const { isValid, problems } = await api.send("POST /namespaces/web/validate", misspelt);
  assert.deepEqual([isValid, problems[0].line], [false, 5]);
  assert.deepEqual((await api.send("POST /namespaces/web/apply", misspelt)).problems, problems);
  const budget = await api.send(
    "POST /namespaces/web/validate",
    "budgets: [{ name: b, share: 1 }]",
  );
  assert.match(budget.problems[0].message, /move it to "default"/);
  for (const [query, body, status, expected] of [
    ["", `namespace: bank\n${byJob}`, 400, /names the namespace "bank"/],
    ["prune=true", "", 400, /empty/],
    ["dryRun=true", byJob, 400, /Unrecognized key: "dryRun"/],
    ["ifVersion=", byJob, 400, /ifVersion: expected a version/],
    ["preview=true&preview=false", byJob, 400, /twice/],
    ["at=2020-01-01", byJob, 400, /cannot take effect at 2020/],
    ["at=2020-01-01&preview=true", byJob, 400, /cannot take effect at 2020/],
    ["", byJob + "#".repeat(70_000), 400, /must be JSON/],
    ["", " ".repeat(2 ** 21 + 1), 413, /larger than/],
  ] as const) {
    const response = await api.send(`POST /namespaces/web/apply?${query}`, body);
    assert.equal(response.status, status, String(expected));
    assert.match(response.message, expected);
  }
  assert.deepEqual((await api.send("GET /namespaces")).namespaces, []);
});

test("a dry run uses only the series and dashboards in its body, and one runs at a time", async () => {
  await using api = await startApi();
  const dryRun = (body: string | object) => api.send("POST /namespaces/default/dry-run", body);
  const text =
    "groups: [{name: a, rules: [{alert: A, for: 1m, expr: 'sum by (pod) (hits_total) > 1'}]}]";
  const body = {
    rules: `${byJob}    dropInputs: true\n`,
    series,
    expressions: [{ name: "alerts.yaml", text }],
  };
  const both = await Promise.all([dryRun(body), dryRun(body)]);
  const [result, second] = both.sort((a, b) => a.status - b.status);
  assert.deepEqual(result.series, { sampled: 2, before: 2, after: 1, overflowing: 0 });
  assert.deepEqual([result.vanishing.ids, result.aggregator.latenessSeconds], [series, 20]);
  assert.equal(result.expressions.broken[0].file, "alerts.yaml");
  assert.equal(second.status, 429);

  const inYaml = await dryRun("rules: { rules: [] }\noriginals: drop\nseries: |\n  up 1\n");
  assert.deepEqual([inYaml.series.sampled, inYaml.series.after], [1, 0]);
  assert.match(
    (await dryRun({ ...body, prometheus: "" })).message,
    /Unrecognized key: "prometheus"/,
  );
  assert.match((await dryRun({ ...body, series: "up\nup{" })).message, /^series:2: /);
  assert.equal((await dryRun({ ...body, rules: "rules: [{}]" })).code, "invalid-rules");
});

for (const kind of ["simple", "jwt"])
  test(`a request has the caller's rights, and the history names the caller, with ${kind} tokens`, async () => {
    await using api = await startApi(
      kind === "jwt" ? [`--auth-token=jwt,sign-method=HS256,priv-key=${import.meta.filename}`] : [],
    );
    const { auth } = api.client;
    const key = Buffer.from("_kv/");
    for (const [name, permType] of [
      ["root", 2],
      ["writer", 2],
      ["reader", 0],
    ] as const) {
      await auth.userAdd({ name, password: "pass" });
      await auth.roleAdd({ name });
      await auth.userGrantRole({ user: name, role: name });
      await auth.roleGrantPermission({ name, perm: { permType, key, rangeEnd: prefixEnd(key) } });
    }
    await auth.authEnable({});
    const statuses = [];
    for (const user of [undefined, "reader", "writer"])
      statuses.push((await api.send("POST /namespaces/web/apply", byJob, user)).status);
    assert.deepEqual(statuses, [401, 403, 200]);
    assert.equal(
      (await api.send("POST /namespaces/web/rollback", undefined, "reader")).status,
      403,
    );
    const token = await auth.authenticate({ name: "root", password: "pass" });
    await api.send("POST /namespaces/web/rollback", undefined, token);
    const { history } = await api.send("GET /namespaces/web/history", undefined, "reader");
    assert.deepEqual([history[0].author, history[1].author], ["root", "writer"]);
  });
