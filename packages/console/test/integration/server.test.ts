/**
 * What the console's API does beyond the paths that `test/interop/console.test.ts` takes in a
 * browser.
 */
import assert from "node:assert/strict";
import { mkdtemp, rm } from "node:fs/promises";
import { get } from "node:https";
import { get as getPlain, type IncomingMessage } from "node:http";
import { hostname, tmpdir } from "node:os";
import { join } from "node:path";
import { json } from "node:stream/consumers";
import { test } from "node:test";
import * as fc from "fast-check";
import { connect, op, prefixEnd } from "@quorate/client";
import type { ClusterView, KeyList, Page, Queue, ServiceNames } from "@quorate/console";
import { keyBytes, keyText } from "@quorate/platform";
import type { NodeSummary, ServiceSummary } from "../../src/api.ts";
import { startAgent } from "../../../../test/support/agent-program.ts";
import { issue, save } from "../../../../test/support/certificates.ts";
import { ChildProgram } from "../../../../test/support/child-program.ts";
import { ClusterProcesses } from "../../../../test/support/cluster-processes.ts";
import { until } from "../../../../test/support/deadline.ts";

test("a key's text form round-trips to its bytes, and escapes invisible characters", async () => {
  const part = fc.oneof(
    fc.uint8Array({ maxLength: 4 }),
    fc
      .oneof(fc.string({ unit: "binary" }), fc.constantFrom("\\", "\\x41"))
      .map((text) => Buffer.from(text)),
  );
  const key = fc.array(part).map((parts) => Buffer.concat(parts));
  await fc.assert(
    fc.property(key, (bytes) => keyBytes(keyText(bytes)).equals(bytes)),
    { seed: 1 },
  );
  assert.equal(keyText(Buffer.from("größe a\n\u202e")), "größe a\\x0a\\xe2\\x80\\xae");
});

test("quoratectl console lists and searches exactly the keys that a user may read, and never acts as its own --user", async () => {
  await using cluster = await ClusterProcesses.start(1, {
    flags: ["--enable-console=false", "--bcrypt-cost=4"],
  });
  const [endpoint = ""] = cluster.endpoints;
  assert.equal((await fetch(`http://${endpoint}/console/`)).status, 404);
  await using client = connect({ endpoints: endpoint });
  const parts = ["a", "b", "/", "\xff"];
  const longer = (keys: readonly string[]): string[] =>
    keys.flatMap((key) => parts.map((part) => key + part));
  const all = [
    parts,
    longer(parts),
    longer(longer(parts)),
    longer(longer(longer(parts))),
    longer(longer(longer(longer(["a"])))),
  ].flat();
  const bytesOf = (key: string): Buffer => Buffer.from(key, "latin1");
  await Promise.all(all.map((key) => client.put(bytesOf(key), "")));
  const ranges = [
    ["/a", "/b/"],
    ["/b", "a/b"],
    ["aa", "ab/b"],
    ["b/b", ""],
    ["\xff/", "\0"],
  ] as const;
  const { auth } = client;
  for (const name of ["root", "ann"]) {
    await auth.userAdd({ name, password: "pass" });
    await auth.roleAdd({ name });
    await auth.userGrantRole({ user: name, role: name });
  }
  for (const [key, end] of ranges)
    await auth.roleGrantPermission({
      name: "ann",
      perm: { permType: 0, key: bytesOf(key), rangeEnd: bytesOf(end) },
    });
  await auth.roleGrantPermission({
    name: "ann",
    perm: { permType: 1, key: bytesOf("b"), rangeEnd: prefixEnd(bytesOf("b")) },
  });
  await auth.authEnable({});
  const words = ["console", `--endpoints=${endpoint}`, "--user=root:pass", "--listen=127.0.0.1:0"];
  await using program = new ChildProgram(
    join(import.meta.dirname, "../../../ctl/bin/quoratectl.js"),
    words,
    {
      timeoutMillis: 300_000,
    },
  );
  const [url] = /http\S+\/console\//.exec(await program.errorOutput(/Ctrl-C/)) ?? [];
  assert.equal((await fetch(`${url}api/keys`)).status, 401);
  const list = async (user: string, parameters: Record<string, string>): Promise<string[]> => {
    const headers = { authorization: `Basic ${btoa(`${user}:pass`)}` };
    const { entries, next } = (await (
      await fetch(`${url}api/keys?${new URLSearchParams(parameters)}`, { headers })
    ).json()) as KeyList;
    const rest = next === undefined ? [] : await list(user, { ...parameters, from: next });
    return [...entries.map(({ key, count }) => `${key} ${count ?? ""}`), ...rest];
  };
  const mayRead = (key: string): boolean =>
    ranges.some(([begin, end]) =>
      end === "" ? key === begin : key >= begin && (end === "\0" || key < end),
    );
  for (const [user, keys] of [
    ["root", all],
    ["ann", all.filter(mayRead)],
  ] as const) {
    for (const prefix of ["", "a", "/", "ab/", "\xff", "\xff/"]) {
      const below = keys.filter((key) => key.startsWith(prefix)).sort();
      const expected = below.map((key) => {
        const folder = key.slice(0, key.indexOf("/", prefix.length) + 1);
        const count = folder && below.filter((each) => each.startsWith(folder)).length;
        return `${keyText(bytesOf(folder || key))} ${count}`;
      });
      const parameters = { prefix: keyText(bytesOf(prefix)) };
      assert.deepEqual(await list(user, parameters), [...new Set(expected)], `${user} ${prefix}`);
      const found = below
        .filter((key) => key.includes("b"))
        .map((key) => `${keyText(bytesOf(key))} `);
      assert.deepEqual(
        await list(user, { ...parameters, search: "B" }),
        found,
        `${user} ${prefix}`,
      );
    }
  }
});

test("the editor of one namespace rejects the rules of another", async () => {
  await using cluster = await ClusterProcesses.start(1);
  const post = (path: string, text: string): Promise<Response> =>
    fetch(`http://${cluster.member(0).endpoint}/console/api/rules/${path}`, {
      method: "POST",
      body: JSON.stringify({ namespace: "shop", text, version: 0, reason: "" }),
    });
  const rules = "rules: [{ match: up, interval: 1m }]\n";
  for (const text of [`namespace: bank\n${rules}`, `${rules}---\nnamespace: bank\n${rules}`])
    for (const path of ["validate", "apply"])
      assert.match(await (await post(path, text)).text(), /names the namespace ..bank/);
  assert.match(await (await post("apply", rules)).text(), /"version":2,/);
});

test("while a large catalog loads, the services are listed by name", async () => {
  await using cluster = await ClusterProcesses.start(1);
  await using client = connect({ endpoints: cluster.endpoints });
  const keys = Array.from({ length: 2_000 }, (_, at) => `a%2F${at % 2}/node/${at}`);
  const puts = keys.map((key) => op.put(`/quorate/catalog/services/${key}`, ""));
  while (puts.length > 0)
    await client
      .txn()
      .then(...puts.splice(0, 100))
      .commit();
  const read = async (query: string) =>
    (await (
      await fetch(`http://${cluster.member(0).endpoint}/console/api/services?${query}`)
    ).json()) as ServiceNames;
  const { items, unreadInstances } = await read("first=names&search=/1");
  assert.deepEqual([items, unreadInstances], [[{ name: "a/1", instances: 1_000 }], 2_000]);
  assert.equal((await read("first=names")).unreadInstances, undefined);
});

test("the lists of services and nodes show each change of an instance or its node", async () => {
  await using cluster = await ClusterProcesses.start(1);
  await using client = connect({ endpoints: cluster.endpoints });
  await using agent = await startAgent([`--endpoints=${cluster.endpoints.join()}`]);
  const put = async (path: string, body: object): Promise<void> => {
    const options = { method: "PUT", body: JSON.stringify(body) };
    assert.ok((await fetch(`${agent.url}/v1/catalog/${path}`, options)).ok);
  };
  const node = { Node: "n", Address: "127.0.0.2" };
  const register = (ID: string, Status: string): Promise<void> => {
    const Check = { CheckID: ID, Name: ID, ServiceID: ID, Status };
    return put("register", { ...node, Service: { ID, Service: "web" }, Check });
  };
  const summaryIn = async (path: string, name: string): Promise<string> => {
    const response = await fetch(`http://${cluster.endpoints[0]}/console/api/${path}`);
    const { items } = (await response.json()) as Page<NodeSummary | ServiceSummary>;
    const { counts, problem } = items.find((each) => each.name === name) ?? {};
    return `${counts?.passing} of ${counts && counts.passing + counts.critical}, ${problem?.name}`;
  };
  const bothShow = (expected: string): Promise<unknown> =>
    until(20_000, expected, async () => {
      const shown = [await summaryIn("services", "web"), await summaryIn("nodes", "n")];
      return shown.every((each) => each === expected) || undefined;
    });
  await register("a", "passing");
  await bothShow("1 of 1, undefined");
  await register("b", "critical");
  await bothShow("1 of 2, b");
  await register("b", "passing");
  await bothShow("2 of 2, undefined");
  await put("register", { ...node, Check: { CheckID: "disk", Name: "disk", Status: "critical" } });
  await bothShow("0 of 2, disk");
  await put("deregister", { Node: "n", CheckID: "disk" });
  await put("deregister", { Node: "n", ServiceID: "a" });
  await bothShow("1 of 1, undefined");
  // An instance that registers itself stands on the node that has its address.
  await client.put("/quorate/registry/web/c", JSON.stringify({ address: "127.0.0.2:80" }));
  await bothShow("2 of 2, undefined");
});

test("locks among many keys are found by their leases, without reading the other keys", async () => {
  await using cluster = await ClusterProcesses.start(1);
  await using client = connect({ endpoints: cluster.endpoints });
  for (let batch = 0; batch < 10; batch++) {
    const keys = Array.from({ length: 100 }, (_, at) => `data/${batch}/${at}/${"x".repeat(500)}`);
    await client
      .txn()
      .then(...keys.map((key) => op.put(key, "")))
      .commit();
  }
  for (const [id, value] of [
    [0xbn, "first"],
    [0xan, "second"],
  ] as const) {
    await client.lease.grant(600, { id });
    await client.put(`leader/${id.toString(16)}`, value, { lease: id });
  }
  await client.put("members/second", "", { lease: 0xan });
  await client.put("build/a", "");
  const origin = `http://${cluster.endpoints[0]}`;
  const { items, total } = (await (
    await fetch(`${origin}/console/api/queues`)
  ).json()) as Page<Queue>;
  const shown = items.map(({ name, entries }) => [name, ...entries.map(({ holder }) => holder)]);
  assert.deepEqual([total, shown], [1, [["leader", "first", "second"]]]);
  const metrics = await (await fetch(`${origin}/metrics`)).text();
  const sentBytes = Number(/^etcd_network_client_grpc_sent_bytes_total (\S+)/m.exec(metrics)?.[1]);
  assert.ok(sentBytes < 100_000, `the member has sent ${sentBytes} bytes`);
});

test("Consul's keys are read once, and each later request has the locks of its moment", async () => {
  await using cluster = await ClusterProcesses.start(1);
  await using agent = await startAgent([`--endpoints=${cluster.endpoints.join()}`]);
  const put = async (path: string, body = "{}"): Promise<{ ID: string }> =>
    (await (await fetch(`${agent.url}/v1/${path}`, { method: "PUT", body })).json()) as {
      ID: string;
    };
  const origin = `http://${cluster.endpoints[0]}`;
  const names = async (): Promise<string[]> => {
    const { items } = (await (await fetch(`${origin}/console/api/queues`)).json()) as Page<Queue>;
    return items.map(({ name }) => name);
  };
  const sentBytes = async (): Promise<number> => {
    const metrics = await (await fetch(`${origin}/metrics`)).text();
    return Number(/^etcd_network_client_grpc_sent_bytes_total (\S+)/m.exec(metrics)?.[1]);
  };
  await put("kv/large", "x".repeat(400_000));
  const { ID } = await put("session/create");
  await put(`kv/c?acquire=${ID}`);
  assert.deepEqual(await names(), ["c"]);
  const before = await sentBytes();
  for (const key of ["b", "a"]) await put(`kv/${key}?acquire=${ID}`);
  assert.deepEqual(await names(), ["a", "b", "c"]);
  await put(`kv/b?release=${ID}`);
  assert.deepEqual(await names(), ["a", "c"]);
  await fetch(`${agent.url}/v1/kv/a`, { method: "DELETE" });
  assert.deepEqual(await names(), ["c"]);
  await put("session/create");
  await put(`session/destroy/${ID}`);
  assert.deepEqual(await names(), []);
  const sent = (await sentBytes()) - before;
  assert.ok(sent < 200_000, `the member has sent ${sent} bytes`);
});

test("a restricted user sees its locks and Consul's semaphores, but no key that only looks like a lock", async () => {
  await using cluster = await ClusterProcesses.start(1, { flags: ["--bcrypt-cost=4"] });
  await using client = connect({ endpoints: cluster.endpoints });
  await using agent = await startAgent([`--endpoints=${cluster.endpoints.join()}`]);
  const put = async (path: string, body: object): Promise<{ ID: string }> => {
    const options = { method: "PUT", body: JSON.stringify(body) };
    return (await (await fetch(`${agent.url}/v1/${path}`, options)).json()) as { ID: string };
  };
  const one = await put("session/create", { Name: "one" });
  const two = await put("session/create", { Name: "two" });
  for (const { ID } of [one, two]) await put(`kv/jobs/sem/${ID}?acquire=${ID}`, {});
  await put("kv/jobs/sem/.lock", { Limit: 1, Holders: { [two.ID]: true } });
  await put(`kv/other?acquire=${one.ID}`, {});
  const { id: lease } = await client.lease.grant(600, { id: 0x694d_7a1b_2c3d_4e5fn });
  await client.put(`jobs/nightly/${lease.toString(16)}`, "", { lease });
  const value = JSON.stringify({ holder: "cart/1", askedAt: new Date(7_000) });
  await client.put(`jobs/order/a-1@${lease.toString(16)}`, value, { lease });
  await client.put("jobs/build/1fcd208495d565ef", "");
  const kept = await client.lease.grant(600, { id: lease + 1n });
  const places = [lease, kept.id].map((id) =>
    op.put(`jobs/report/${id.toString(16)}`, "", { lease: id }),
  );
  await client
    .txn()
    .then(...places)
    .commit();
  const { auth } = client;
  for (const name of ["root", "ann"]) {
    await auth.userAdd({ name, password: "pass" });
    await auth.roleAdd({ name });
    await auth.userGrantRole({ user: name, role: name });
  }
  for (const prefix of ["jobs/", "/quorate/consul/kv/jobs/", "/quorate/consul/sessions/"]) {
    const key = Buffer.from(prefix);
    await auth.roleGrantPermission({
      name: "ann",
      perm: { permType: 0, key, rangeEnd: prefixEnd(key) },
    });
  }
  await auth.authEnable({});
  const headers = { Authorization: `Basic ${btoa("ann:pass")}` };
  const response = await fetch(`http://${cluster.endpoints[0]}/console/api/queues`, { headers });
  const { items, total } = (await response.json()) as Page<Queue>;
  const shown = items.map(({ name, kind, entries }) => [
    `${name} ${kind}`,
    ...entries.map(({ role, session = "" }) => `${role} ${session.slice(0, 3)}`),
  ]);
  assert.deepEqual(shown, [
    ["jobs/nightly lock", "holds "],
    ["jobs/order lock", "holds "],
    ["jobs/report lock", "holds "],
    ["jobs/sem/ Consul semaphore of 1", "holds two", "waits one"],
  ]);
  const { holder, askedMillis } = items[1]?.entries[0] ?? {};
  assert.deepEqual([total, holder, askedMillis], [4, "cart/1", 7_000]);
});

test("over TLS the console trusts the CA in the member's file, and without it reports no member as down", async (t) => {
  const folder = await mkdtemp(join(tmpdir(), "quorate-console-"));
  t.after(() => rm(folder, { recursive: true }));
  const ca = issue("ca", { isCa: true });
  const own = issue("member", { issuer: ca, hosts: ["127.0.0.1"] });
  for (const [cert, expected] of [
    [own.cert + ca.cert, /^(leader|follower|no leader)$/],
    [own.cert, /^not reached$/],
  ] as const) {
    const { certFile, keyFile } = save(folder, { ...own, cert });
    await using cluster = await ClusterProcesses.start(2, {
      clientScheme: "https",
      flags: [`--cert-file=${certFile}`, `--key-file=${keyFile}`],
    });
    const url = `https://${cluster.member(0).endpoint}/console/api/cluster`;
    const response = await new Promise<IncomingMessage>((resolve, reject) => {
      get(url, { ca: ca.cert }, resolve).on("error", reject);
    });
    const { members } = (await json(response)) as ClusterView;
    assert.equal(members.length, 2);
    for (const { state } of members) assert.match(state, expected);
  }
});

test("a member serves its console only for its own host names, and etcd's APIs for any", async () => {
  const statusOf = (endpoint: string, path: string, host: string): Promise<number | undefined> =>
    new Promise((resolve, reject) => {
      getPlain(`http://${endpoint}${path}`, { headers: { host } }, (response) =>
        resolve(response.resume().statusCode),
      ).on("error", reject);
    });
  for (const [list, accepted, refused] of [
    [undefined, ["localhost:1", "10.1.2.3", "[::1]:1", hostname(), "own.test"], ["other.test"]],
    ["*,listed.test", ["listed.test", "own.test"], ["other.test"]],
    ["*", ["other.test"], []],
  ] as const) {
    const listed = list === undefined ? [] : [`--host-whitelist=${list}`];
    const flags = ["--advertise-client-urls=http://own.test:1", ...listed];
    await using cluster = await ClusterProcesses.start(1, { flags });
    const { endpoint } = cluster.member(0);
    for (const host of accepted)
      assert.equal(await statusOf(endpoint, "/console/", host), 200, host);
    for (const host of refused) {
      const paths = ["/console/", "/console/api/keys", "/version"];
      const statuses = await Promise.all(paths.map((path) => statusOf(endpoint, path, host)));
      assert.deepEqual(statuses, [421, 421, list === undefined ? 421 : 200]);
    }
  }
});
