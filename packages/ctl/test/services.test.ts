import assert from "node:assert/strict";
import { after, before, test } from "node:test";
import { type Client, connect } from "@quorate/client";
import { Catalog, CatalogWriter } from "@quorate/registry";
import {
  type MemberInProcess,
  startMemberInProcess,
} from "../../../test/support/member-in-process.ts";
import { type HostOptions, type Outcome, quoratectl } from "./host.ts";

let cluster: MemberInProcess;
let client: Client;
before(async () => {
  cluster = await startMemberInProcess(["--bcrypt-cost=4"]);
  client = connect({ endpoints: cluster.endpoints });
});
after(async () => {
  client.close();
  await cluster[Symbol.asyncDispose]();
});

function services(line: string, options: HostOptions = {}): Promise<Outcome> {
  const environment = {
    QUORATECTL_ENDPOINTS: cluster.endpoints.join(),
    QUORATECTL_COMMAND_TIMEOUT: "1m",
  };
  return quoratectl(["services", ...line.split(" ")], {
    environment,
    nowMillis: Date.UTC(2027, 0),
    ...options,
  });
}

test("an instance is registered, listed, put into maintenance and deregistered, and watch reports each change", async () => {
  const interruption = new AbortController();
  let onAdded = (): void => undefined;
  const added = new Promise<void>((resolve) => (onAdded = resolve));
  await services("register db --id db-1 --address [::1]:5432 --tag main,eu --meta v=17");
  const watching = services("watch", {
    signal: interruption.signal,
    onOutput: (data) => (data.includes("removed") ? interruption.abort() : onAdded()),
  });
  await added;
  await services("maintenance on db-1 --reason upgrade");
  assert.equal(
    (await services("list")).stdout + (await services("show db")).stdout,
    `SERVICE  PASSING  WARNING  CRITICAL  MAINTENANCE  TAGS
db       0        0        0         1            eu, main
ID    NODE  ADDRESS     TAGS      STATUS       SINCE                 WHY
db-1  ::1   [::1]:5432  main, eu  maintenance  2027-01-01 00:00:00Z  Service Maintenance Mode: upgrade

Last changes:
TIME                  ID    NODE  CHECK                      STATUS       OUTPUT
2027-01-01 00:00:00Z  db-1  ::1   _service_maintenance:db-1  maintenance  upgrade
`,
  );
  assert.equal((await services("show db --available -o json")).stdout, "[]\n");
  await services("maintenance off db-1");
  await services("deregister db-1");
  assert.equal(
    (await watching).stdout.replaceAll("2027-01-01 00:00:00Z  ", ""),
    `added    db  db-1  [::1]:5432  passing
changed  db  db-1  [::1]:5432  maintenance  Service Maintenance Mode: upgrade
changed  db  db-1  [::1]:5432  passing
removed  db  db-1  [::1]:5432
`,
  );
  const gone = await services("show db");
  assert.match(gone.stdout, /db-1 +::1 +removed\n/);
  assert.equal(gone.code, 1);
  const { stdout } = await services("show db --history --id db-1 -o json");
  assert.equal(JSON.parse(stdout).length, 3);
  const { kvs } = await client.range({ prefix: "/quorate/" });
  assert.deepEqual(
    kvs.map((kv) => kv.keyText()),
    ["/quorate/history/services/db/::1/db-1"],
  );
});

test("the node's agent runs a registered check, whose output is escaped and whose URL is redacted", async () => {
  using catalog = new Catalog(client);
  await catalog.start();
  const writer = new CatalogWriter(catalog);
  await writer.registerNode("n1", {
    address: "127.0.0.1",
    taggedAddresses: {},
    meta: {},
    isExternal: false,
  });
  await client.put(catalog.keys.alive("n1"), "");
  await services("register web --id w --node n1 --port 80 --http http://ann:secret@localhost/up");
  const state = {
    status: "critical",
    output: "500\n\u001b[2Jforged",
    sinceMillis: 1e300,
    by: "n1",
    ttlSeconds: 0,
  } as const;
  await writer.setState("n1", "service:w", { state, lease: 0n });
  assert.match(
    (await services("show web")).stdout,
    /\nw +n1 +127.0.0.1:80 +critical +Service 'web' check: 500 \\u001b\[2Jforged\n\nLast changes:\n.*\n.* 500 \\u001b\[2Jforged\n$/,
  );
  const { stdout } = await services("show web -o json");
  assert.equal(JSON.parse(stdout)[0].checks[1].output, state.output);
  assert.doesNotMatch(stdout, /secret/);
});

test("errors say what would be right", async () => {
  await services("register api --id twice --address a");
  await services("register api --id twice --address b");
  await client.put("/quorate/registry/api/own", '{"address":"c:1"}');
  for (const [code, line, message] of [
    [1, "show apj", /did you mean "api"/],
    [1, "deregister twice", /give --node, such as "a", "b"/],
    [1, "deregister --node a", /Cannot remove node "a": it has instances/],
    [1, "deregister twice --node c", /Cannot find instance "twice" on node "c"/],
    [1, "maintenance on own --reason x", /its own process keeps it registered/],
    [1, "maintenance off --node z", /Unknown node "z"/],
    [1, "register api --address a:1 --tcp", /node "a" has no agent/],
    [1, "register api --node z", /give --address/],
    [128, "register api", /--address is missing/],
    [128, "register api --address 0.0.0.0:80 --meta x", /clients can reach.*\n.*NAME=VALUE/],
    [128, "register api --address a --tcp --http up", /several checks.*\n.*expected a path/],
    [128, "maintenance on twice", /--reason is missing/],
  ] as const) {
    const outcome = await services(line);
    assert.match(outcome.stderr, message);
    assert.equal(outcome.code, code, line);
  }
});

test("a command reads only the rows that concern it", async (t) => {
  const guest = { address: "WEB01:80" };
  await client.put("/quorate/registry/shop/guest", JSON.stringify(guest));
  await services("register bystander --id other --address 10.1.0.1");
  const closed = t.mock.method(Catalog.prototype, "close");
  for (const line of [
    "register cart --id cart-1 --node host --address WEB01:81",
    "weight cart-1 5",
    "maintenance on cart-1 --node host --reason x",
    "maintenance on --node host --reason y",
    "show cart",
    "deregister cart-1",
  ]) {
    const { code, stderr } = await services(line);
    assert.equal(code, 0, `${line}: ${stderr}`);
    const catalog = closed.mock.calls.at(-1)?.this as Catalog;
    assert.equal(catalog.loaded.node("host")?.name, "host", line);
    assert.equal(catalog.loaded.node("10.1.0.1"), undefined, line);
  }
  // The node's maintenance has reached an instance that has registered itself on its host.
  assert.match((await client.get("/quorate/registry/shop/guest"))?.text() ?? "", /"reason":"y"/);
  await services("maintenance off --node host");
  assert.doesNotMatch((await client.get("/quorate/registry/shop/guest"))?.text() ?? "", /reason/);
});

test("a user sees what the roles allow, and is told what is missing", async () => {
  for (const name of ["root", "ann"]) await client.auth.userAdd({ name, password: "secret" });
  await client.auth.userGrantRole({ user: "root", role: "root" });
  await client.auth.roleAdd({ name: "reader" });
  const key = Buffer.from("/quorate/catalog/");
  const rangeEnd = Buffer.from("/quorate/catalog0");
  await client.auth.roleGrantPermission({ name: "reader", perm: { key, rangeEnd } });
  await client.auth.userGrantRole({ user: "ann", role: "reader" });
  await client.auth.authEnable({});
  const { stdout, stderr } = await services("list --user ann:secret");
  assert.match(stdout, /^api +2 /m);
  assert.match(stderr, /"\/quorate\/registry\/" are left out/);
  assert.match((await services("show api --user ann:secret")).stderr, /history\/services\/api/);
  assert.equal((await services("show api --history --user ann:secret")).code, 4);
  assert.equal((await services("list --user ann:secret --prefix /other")).code, 4);
  assert.equal((await services("deregister twice --node a --user ann:secret")).code, 4);
});
