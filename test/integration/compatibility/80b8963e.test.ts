/** The programs go on from what those of 80b8963e wrote. */
import assert from "node:assert/strict";
import { once } from "node:events";
import { mkdirSync, readFileSync, renameSync, writeFileSync } from "node:fs";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { join } from "node:path";
import { test, type TestContext } from "node:test";
import { connect } from "@quorate/client";
import { createConsole } from "@quorate/console";
import { loadReaders } from "@quorate/operations";
import { NodeClock } from "@quorate/platform";
import { TermHistory } from "../../../packages/member/src/consensus/term-history.ts";
import { freePorts } from "../../support/free-port.ts";
import { unpackFixture } from "./fixture.ts";
import { LaterPrograms, receiverOf, urlOf, waitMillis } from "./later-programs.ts";
import { assertResponses, open, verdictOfAgent, withFieldsOf } from "./store.ts";

const programs = new LaterPrograms(1_798_754_112_000, 1_798_754_145_000);
const recoveredId = 0x3ce0855666ba4ae8n;
const root = { user: "root", password: "secret" };

const read = (...path: readonly string[]): string => readFileSync(join(...path), "utf8");

/** Unpacks the fixture, and starts its member. */
async function openFixture(context: TestContext) {
  const folder = unpackFixture("80b8963e.tgz");
  writeFileSync(join(folder, "password"), root.password);
  return { folder, client: (await open(context, join(folder, "member")))(root) };
}

test("a follower takes over, sends what was left, and continues its windows, totals and admitted series", async (context) => {
  const { folder, client } = await openFixture(context);
  // Otherwise it waits until the leases of the replicas that were killed have expired.
  await client.delete({ prefix: "quorate-aggregator/shard-sets/0/leader/" });
  await using receiver = receiverOf(folder);
  // The log has a receiver's progress under its URL. As a proxy, the receiver keeps that on any
  // port.
  await using aggregator = programs.startAggregator(folder, client.endpoints, [
    ...["--id=b", "--user=root", `--password-file=${folder}/password`],
    "--remote-write-url=http://receiver.invalid/api/v1/write",
    `--remote-write-proxy-url=${new URL(await receiver.listen()).origin}`,
  ]);
  const url = await urlOf(aggregator);
  const problems = [...(await programs.resumeScrapes(url, receiver)), ...receiver.rejected];
  assert.ok(problems.length === 0, `${problems.join("\n")}\n${await aggregator.errorOutput(/^/)}`);
  await programs.assertAdmitted(url);
});

test("the store has the readers and the price of series, and the console finds their conflicts", async (context) => {
  const { folder, client } = await openFixture(context);
  const sources = JSON.parse(read(folder, "sources.json"));
  assert.deepEqual(withFieldsOf(sources, (await loadReaders(client)).sources), sources);

  await client.auth.authDisable({});
  await using anonymous = connect({ endpoints: client.endpoints });
  const tls = () => Promise.resolve(undefined);
  await using pages = await createConsole({
    ...{ client: anonymous, guard: { allowedHosts: ["*"], corsOrigins: [] } },
    ...{ tls, anonymousTls: tls, now: Date.now, logError: assert.fail },
  });
  const server = createServer(pages.router);
  context.after(() => server.close().closeAllConnections());
  await once(server.listen(0, "127.0.0.1"), "listening");
  const { port } = server.address() as AddressInfo;
  const response = await fetch(`http://127.0.0.1:${port}/console/api/rules/readers`);
  // The wording of advice may change.
  const view = JSON.parse(read(folder, "readers.json"), (name, value) =>
    name === "loss" || name === "mend" ? undefined : value,
  );
  assert.deepEqual(withFieldsOf(view, await response.json()), view);
});

test("tokens grant what they did, and go on sharing their role in the store", async (context) => {
  // The token "twin" lasts a day, so the member gets the fixture's time, as the agent does.
  const shiftMillis = programs.nowMillis - Date.now();
  context.mock.method(NodeClock.prototype, "wallMillis", () => Date.now() + shiftMillis);
  const { folder, client } = await openFixture(context);
  // Otherwise the agent waits to see whether the one that was killed renews its lease.
  await client.lease.revoke((await client.get("/quorate/catalog/alive/host"))?.lease ?? 0n);
  // This user has no right to keys, so the store decides by the tokens' own users.
  const login = ["--user=agent", `--password-file=${folder}/password`];
  await using agent = programs.startAgent(folder, client.endpoints, ...login);
  const url = await urlOf(agent);
  const secrets = JSON.parse(read(folder, "secrets.json"));
  const ask = async (token: string, request: string, status: number, body?: object) => {
    const [method = "", path = ""] = request.split(" ");
    const headers = { "x-consul-token": secrets[token] };
    const options = { method, headers, ...(body && { body: JSON.stringify(body) }) };
    const response = await fetch(`${url}/v1/${path}`, options);
    const text = await response.text();
    assert.equal(response.status, status, `${token}: ${request}: ${text}`);
    return text;
  };
  await assertResponses(url, folder, { "x-consul-token": secrets.management });
  for (const token of ["shop", "twin"]) {
    await ask(token, "PUT kv/shop/cart", 200);
    await ask(token, "GET kv/shop/secret", 403);
    await ask(token, "GET kv/config/colour", 403);
  }
  await ask("reader", "GET kv/config/colour", 200);
  await ask("reader", "PUT kv/config/colour", 403);
  await ask("deleted", "PUT kv/shop/cart", 403);

  const { roles } = await client.auth.roleList({});
  const { ID } = JSON.parse(await ask("management", "GET acl/policy/name/shop", 200));
  const policy = { Name: "shop", Rules: 'key_prefix "store/" { policy = "write" }' };
  await ask("management", `PUT acl/policy/${ID}`, 200, policy);
  for (const token of ["shop", "twin"]) {
    await ask(token, "PUT kv/store/cart", 200);
    await ask(token, "PUT kv/shop/cart", 403);
  }
  const added = await ask("management", "PUT acl/token", 200, { Policies: [{ ID }] });
  secrets.added = JSON.parse(added).SecretID;
  await ask("added", "PUT kv/store/cart", 200);
  assert.deepEqual((await client.auth.roleList({})).roles, roles);
});

test("an agent knows that its store had users", async (context) => {
  const { folder, client } = await openFixture(context);
  await client.auth.authDisable({});
  assert.match(await verdictOfAgent(folder, client), /has no users, although it had some/);
});

test("an agent knows that its store has replaced an older cluster", async (context) => {
  const folder = unpackFixture("80b8963e.tgz");
  mkdirSync(join(folder, "replaced"));
  renameSync(join(folder, "member/old-1798754078"), join(folder, "replaced/member"));
  const client = (await open(context, join(folder, "replaced")))();
  const refusal = `instead of ${recoveredId.toString(16)}, and no operator has vouched`;
  assert.match(await verdictOfAgent(folder, client), new RegExp(refusal));
});

test("a recovered member goes on, and a cluster that was never recovered gives way to it", async () => {
  const folder = unpackFixture("80b8963e.tgz");
  assert.equal(TermHistory.decode(read(folder, "member/member/term-history"))?.lastOf(2), 4);
  writeFileSync(join(folder, "join-token"), "a secret of the members\n");
  const urls = (await freePorts(4)).map((port) => `http://127.0.0.1:${port}`);
  const start = (name: string, directory: string, at: number) =>
    programs.start("quorate", [
      ...[`--name=${name}`, `--data-dir=${directory}`, `--join=${urls.slice(0, 2).join()}`],
      ...[`--join-token-file=${folder}/join-token`, `--listen-peer-urls=${urls[at]}`],
      ...[`--listen-client-urls=${urls[2 + at]}`, `--advertise-client-urls=${urls[2 + at]}`],
    ]);
  await using outdated = start("old", unpackFixture("format-1.tgz"), 1);
  await outdated.errorOutput(/ready to serve/);
  await using recovered = start("one", join(folder, "member"), 0);
  // Without the recovery's generation, the two clusters would rank alike, and neither would give
  // way.
  assert.match(await outdated.errorOutput(/another cluster.*\n/), /a later recovery/);
  await recovered.errorOutput(/ready to serve/);
  await outdated.errorOutput(/ready to serve[^]*ready to serve/);

  await using client = connect({
    endpoints: urls.slice(3),
    auth: root,
    defaultDeadlineMillis: waitMillis,
  });
  const found = await Promise.all(["kept", "lost", "later"].map((key) => client.get(key)));
  assert.deepEqual(
    found.map((kv) => kv?.text()),
    ["before-the-backup", undefined, "after-the-recovery"],
  );
  const { header } = await client.put("next", "");
  assert.equal(header.clusterId, recoveredId);
  assert.ok(header.revision > JSON.parse(read(folder, "agent/known-store.json")).revision);
});
