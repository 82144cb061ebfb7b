import assert from "node:assert/strict";
import { after, test } from "node:test";
import { connect } from "@quorate/client";
import { ConsulApi, notServed } from "@quorate/consul-api";
import { createRouter, guardOf, HttpListener } from "@quorate/http";
import { RecordingLogger } from "../../../test/support/platform/index.ts";
import { Catalog, LocalNode } from "@quorate/registry";
import { until } from "../../../test/support/deadline.ts";
import { startMemberInProcess } from "../../../test/support/member-in-process.ts";

const cluster = await startMemberInProcess();
const client = connect({ endpoints: cluster.endpoints, defaultDeadlineMillis: 60_000 });
const catalog = new Catalog(client);
const node = new LocalNode(catalog, { name: "host", address: "10.0.0.1", ttlSeconds: 600 });
const api = new ConsulApi(node);
const logger = new RecordingLogger();
const router = createRouter([api.table], {
  guard: guardOf({ listenHost: "127.0.0.1" }),
  notFound: notServed,
  logger,
});
const listener = new HttpListener(router);
const { port } = await listener.listen("127.0.0.1", 0);
await catalog.start();
await node.start();
await api.start();
after(async () => {
  api.close();
  await Promise.all([listener.close(), node.close()]);
  catalog.close();
  client.close();
  await cluster[Symbol.asyncDispose]();
});

async function call(method: string, path: string, body?: unknown) {
  const response = await fetch(`http://127.0.0.1:${port}/v1/${path}`, {
    method,
    body: typeof body === "string" ? body : (JSON.stringify(body) ?? null),
  });
  const { status, headers } = response;
  return { status, headers, index: headers.get("x-consul-index"), text: await response.text() };
}
const put = (path: string, body?: unknown) => call("PUT", path, body);
const get = (path: string) => call("GET", path);
const idsOf = ({ text }: { text: string }): string[] =>
  JSON.parse(text).map(({ Service }: { Service: { ID: string } }) => Service.ID);

test("a blocking query wakes only for its own result", async () => {
  const path = "health/service/web?tag=blue";
  const waiting = get(`${path}&index=${(await get(path)).index}`);
  await until(60_000, "a waiting query", async () => api.waitingQueries === 1 || undefined);

  await put("agent/service/register", { Name: "other", Tags: ["blue"] });
  await put("agent/service/register", { Name: "web", ID: "green", Tags: ["green"] });
  await put("agent/service/register", {
    name: "web",
    id: "blue",
    tags: ["blue"],
    enable_tag_override: true,
  });

  assert.deepEqual(idsOf(await waiting), ["blue"]);
});

test("a query for an empty folder wakes for a write beside it, which Spring relies on", async () => {
  const path = "kv/config/application/?recurse";
  const waiting = get(`${path}&index=${(await get(path)).index}`);
  await until(60_000, "a waiting query", async () => api.waitingQueries === 1 || undefined);

  await put("kv/config/orders/greeting", "hello");

  assert.equal((await waiting).status, 404);
});

test("an agent that starts fails with the status that clients retry, also to a lock's holder", async () => {
  const { table } = new ConsulApi(node);
  const guard = guardOf({ listenHost: "127.0.0.1" });
  const starting = new HttpListener(createRouter([table], { guard }));
  const address = await starting.listen("127.0.0.1", 0);
  const statuses = [];

  for (const path of ["kv/lock?consistent&index=1", "health/service/web", "agent/services"])
    statuses.push((await fetch(`http://127.0.0.1:${address.port}/v1/${path}`)).status);

  await starting.close();
  assert.deepEqual(statuses, [500, 500, 503]);
});

test("the health of an agent's service has the checks of its node", async () => {
  await put("agent/service/register", { Name: "db", Check: { TTL: "1h", Status: "passing" } });
  await put("agent/check/register", { Name: "disk", TTL: "1h", Status: "warning" });

  const { status, text } = await get("agent/health/service/id/db");

  await put("agent/check/deregister/disk");
  await put("agent/service/deregister/db");
  const ids = JSON.parse(text).Checks.map(({ CheckID }: { CheckID: string }) => CheckID);
  assert.deepEqual([status, ids], [429, ["service:db", "disk"]]);
});

test("keys can be listed without a final slash", async () => {
  await put("kv/listed", "1");
  assert.ok(JSON.parse((await get("kv?keys")).text).includes("listed"));
});

test("a client's mistake that Consul responds to with 500 is not logged", async () => {
  const responses = await Promise.all([
    get("catalog/nodes?dc=other"),
    put("session/create", { TTL: "1s" }),
    put("session/create", { Node: "unknown" }),
    put("kv/locked?acquire=00000000-0000-0000-0000-000000000000", "1"),
  ]);
  assert.deepEqual(
    responses.map(({ status }) => status),
    [500, 500, 500, 500],
  );
  assert.deepEqual(logger.records, []);
});

test("filters select by any field", async () => {
  await put("agent/service/register", {
    Name: "db",
    ID: "a",
    Port: 1,
    Tags: ["v1"],
    Meta: { zone: "x" },
  });
  await put("agent/service/register", { Name: "db", ID: "b", Port: 2, Check: { TTL: "10m" } });
  const cases = {
    "Service.Meta.zone == x": ["a"],
    'Service.Meta["zone"] != "x"': ["b"],
    "v1 in Service.Tags or Service.Port == 2": ["a", "b"],
    "not (Service.Tags is empty) and Node.Node matches `^h`": ["a"],
    "Checks.Status == critical": ["b"],
  };
  for (const [filter, ids] of Object.entries(cases))
    assert.deepEqual(
      idsOf(await get(`health/service/db?filter=${encodeURIComponent(filter)}`)),
      ids,
      filter,
    );
});

test("null in tags, metadata and headers is the empty value", async () => {
  const Check = { HTTP: "http://127.0.0.1:1", Interval: "1m", Header: { Accept: null } };
  const service = { Name: "nulls", Tags: ["a", null], Meta: { version: null }, Check };
  assert.equal((await put("agent/service/register", service)).text, "");
  const { Tags, Meta } = JSON.parse((await get("agent/service/nulls")).text);
  assert.deepEqual([Tags, Meta], [["a", ""], { version: "" }]);
});

test("a transaction changes all of its keys or none", async () => {
  const set = { KV: { Verb: "set", Key: "txn/a", Value: btoa("1") } };
  const failed = await put("txn", [set, { KV: { Verb: "check-index", Key: "txn/b", Index: 1 } }]);
  assert.deepEqual([failed.status, (await get("kv/txn/a")).status], [409, 404]);

  const done = await put("txn", [set, { KV: { Verb: "cas", Key: "txn/b", Index: 0 } }]);
  assert.deepEqual([done.status, (await get("kv/txn?keys")).text], [200, '["txn/a","txn/b"]']);
});

test("flags keep all 64 bits, and a value its bytes", async () => {
  await put("kv/b%C3%A4r%20x?flags=18446744073709551615", "é\n");
  assert.match((await get("kv/b%C3%A4r%20x")).text, /"Flags":18446744073709551615\b/);
  assert.equal((await get("kv/b%C3%A4r%20x?raw")).text, "é\n");
});

test("only a heartbeat that changes no status takes the shortcut", async () => {
  await put("agent/check/register", { Name: "a b", TTL: "10m", Status: "passing" });
  const probed = { Name: "probed", TCP: "127.0.0.1:1", Interval: "10m", Status: "passing" };
  await put("agent/check/register", probed);
  const isTaken = (path: string): boolean =>
    router.shortcut?.({ method: "PUT", url: `/v1/agent/check/${path}`, host: "" }) !== undefined;

  assert.ok(isTaken("pass/a%20b?note=kept"));
  const others = ["fail/a%20b", "pass/a%20b?dc=other", "pass/probed", "pass/unknown", "pass/%"];
  assert.deepEqual(others.filter(isTaken), []);

  const { Status, Output } = JSON.parse((await get("agent/checks")).text)["a b"];
  assert.deepEqual([Status, Output], ["passing", "kept"]);
});

test("a session ends when one of its checks fails", async () => {
  await put("agent/check/register", { Name: "disk", TTL: "10m", Status: "passing" });
  const { ID } = JSON.parse(
    (await put("session/create", { Checks: ["disk"], Behavior: "delete" })).text,
  );
  assert.equal((await put(`kv/leader?acquire=${ID}`, "me")).text.trim(), "true");

  await put("agent/check/fail/disk");

  assert.equal((await get("kv/leader")).status, 404);
});

test("what cannot be served is refused with its cause", async () => {
  const cases = [
    [put("agent/service/register", { Name: "a", Port: "80" }), 400, /port: .*expected number/],
    [
      put("agent/service/register", { Name: "a", Kind: "connect-proxy" }),
      400,
      /mesh is not supported/,
    ],
    [put("agent/check/pass/nothing"), 404, /Unknown check ID "nothing"/],
    [get("health/service/a?filter=Service.Nme==a"), 400, /Nme/],
    [get("event/list"), 404, /not served/],
  ] as const;
  for (const [response, status, message] of cases) {
    assert.equal((await response).status, status);
    assert.match((await response).text, message);
  }
});

test("a registration in the catalog is one change, and takes rows as Consul returns them", async () => {
  const ID = "0f15e3b1-b82e-68ea-4f64-9ebbf60c8974";
  const row = {
    ...{ ID, Node: "far", Address: "10.0.0.9", NodeMeta: { "consul-network-segment": "" } },
    Service: { Service: "db", Kind: "", Proxy: {}, Connect: {}, Locality: { Zone: "a" } },
  };
  const Definition = { TCP: "db:5432", Interval: "10s" };
  const check = { CheckID: "up", ServiceID: "db", Status: "critical", Definition };
  const seen: unknown[] = [];
  catalog.listen({ onInstance: (_, next) => next?.node.name === "far" && seen.push(next.status) });

  const mistyped = await put("catalog/register", { ...row, Check: { ...check, ServiceID: "bd" } });
  assert.deepEqual([mistyped.status, catalog.node("far")], [404, undefined]);
  const others = [
    { CheckID: "serfHealth", Status: "passing" },
    { CheckID: "_service_maintenance:db", ServiceID: "db", Notes: "why" },
  ];
  assert.equal((await put("catalog/register", { ...row, Checks: [check, ...others] })).status, 200);

  assert.deepEqual(seen, ["critical"]);
  const filter =
    'Service.Kind == "" and Service.Locality.Zone == a and Service.Connect.Native == false';
  const [{ Node, Checks }] = JSON.parse((await get(`health/service/db?filter=${filter}`)).text);
  assert.deepEqual([Node.ID, Checks[1].Definition, Checks[2].Notes], [ID, Definition, "why"]);
  assert.equal((await get("catalog/services?node-meta=rack:1")).text, "{}");
  await put("catalog/register", { Node: "far", Address: "10.0.0.9", NodeMeta: { rack: "1" } });
  assert.equal((await get("catalog/services?node-meta=rack:1")).text, '{"db":[]}');
  assert.equal(JSON.parse((await get("catalog/nodes?near=host")).text)[0].Node, "host");
  assert.equal(JSON.parse((await get("catalog/nodes?near=far")).text)[0].Node, "far");
});

test("a query for the hash of an instance waits until that changes", async () => {
  await put("agent/service/register", { Name: "hashed", Port: 1, Check: { TTL: "1h" } });
  const hash = (await get("agent/service/hashed")).headers.get("x-consul-contenthash");
  const waiting = get(`agent/service/hashed?hash=${hash}`);
  assert.equal(
    (await put(`agent/check/pass/service:hashed?note=${"x".repeat(20_000)}`)).status,
    200,
  );
  await put("agent/service/register", { Name: "hashed", Port: 2 });
  assert.equal(JSON.parse((await waiting).text).Port, 2);
});

test("nested repetitions in a filter count as their product", async () => {
  const status = async (pattern: string) =>
    (await get(`catalog/nodes?filter=${encodeURIComponent(`Node matches \`${pattern}\``)}`)).status;
  assert.equal(await status("(a{10}){10}[{(]{9}"), 200);
  assert.equal(await status("(((abcdefgh[)]){10}){10}){10}"), 400);
});

test("health/state lists the checks of one status, by node", async () => {
  const register = (Node: string, statuses: readonly string[]) =>
    put("catalog/register", {
      ...{ Node, Address: "10.0.1.1", NodeMeta: { test: "states" } },
      Service: { ID: "db", Service: "states" },
      Checks: statuses.map((Status, at) => {
        return { CheckID: `c${at}`, Name: "check", Status, ServiceID: at === 0 ? "db" : "" };
      }),
    });
  const listed = async (state: string, more = ""): Promise<string> => {
    const { text } = await get(`health/state/${state}?node-meta=test:states${more}`);
    const checks = JSON.parse(text) as { Node: string; CheckID: string }[];
    return checks.map(({ Node, CheckID }) => `${Node}.${CheckID}`).join(" ");
  };
  await register("z", ["critical", "passing", "critical"]);
  await register("y", ["warning", "critical"]);
  assert.equal(await listed("critical"), "y.c1 z.c2 z.c0");
  assert.equal(await listed("critical", "&near=z"), "z.c2 z.c0 y.c1");
  assert.equal(await listed("any"), "y.c1 y.c0 z.c1 z.c2 z.c0");
  assert.equal(await listed("unknown"), "");

  await register("z", ["passing", "warning", "passing"]);
  assert.deepEqual([await listed("critical"), await listed("warning")], ["y.c1", "y.c0 z.c1"]);
  await put("catalog/deregister", { Node: "y" });
  assert.equal(await listed("critical"), "");
});

test("without the store, reads go on and say how old they are", async () => {
  await put("agent/service/register", { Name: "last" });
  await cluster[Symbol.asyncDispose]();

  const response = await until(60_000, "a stale response", async () => {
    const each = await get("health/service/last");
    return each.headers.get("x-consul-knownleader") === "false" ? each : undefined;
  });

  assert.deepEqual(idsOf(response), ["last"]);
  assert.ok(Number(response.headers.get("x-consul-lastcontact")) >= 3_000);
});
