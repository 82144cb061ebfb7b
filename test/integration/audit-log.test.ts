/** `--audit-log` on real members: who wrote or deleted which key, by every way into the store. */
import assert from "node:assert/strict";
import { readFile } from "node:fs/promises";
import { join } from "node:path";
import { test } from "node:test";
import { connect, op } from "@quorate/client";
import { ClusterProcesses } from "../support/cluster-processes.ts";
import { until } from "../support/deadline.ts";

type Line = Record<string, string | number | boolean>;

const base64 = (text: string): string => Buffer.from(text).toString("base64");

/** The lines of a file, once one of them has the key. */
function linesUpTo(path: string, key: string): Promise<Line[]> {
  return until(60_000, `the line of ${key}`, async () => {
    const texts = (await readFile(path, "utf8")).split("\n").slice(0, -1);
    const lines = texts.map((text): Line => JSON.parse(text));
    return lines.some((line) => line["key"] === key) ? lines : undefined;
  });
}

test("each member logs what took effect and its user, and the one that was called the address", async () => {
  await using cluster = await ClusterProcesses.create(2, { flags: ["--bcrypt-cost=4"] });
  const paths = ["0", "1"].map((name) => join(cluster.directory, name));
  await Promise.all(
    cluster.members.map((each, at) => each.start({ flags: [`--audit-log=${paths[at]}`] })),
  );
  const { endpoint, name } = cluster.member(0);
  await using admin = connect({ endpoints: endpoint });
  await admin.put("anonymous", "secret");
  for (const user of ["root", "a\nnn"]) {
    await admin.auth.userAdd({ name: user, password: "pass" });
    await admin.auth.userGrantRole({ user, role: "root" });
  }
  await admin.auth.authEnable({});
  const { token } = await admin.auth.authenticate({ name: "a\nnn", password: "pass" });
  await using client = admin.withToken(token);
  const send = async (path: string, body: string, method = "POST"): Promise<Line> => {
    const type = method === "PUT" ? "application/x-www-form-urlencoded" : "application/json";
    const authorization = method === "PUT" ? `Basic ${base64("root:pass")}` : token;
    const headers = { authorization, "content-type": type, "quorate-browser": "forged" };
    const response = await fetch(`http://${endpoint}${path}`, { method, headers, body });
    assert.ok(response.ok, `${path}: ${response.status}`);
    return (await response.json()) as Line;
  };

  await client.txn().then(op.put("config/a", "secret"), op.put("config/b", "secret")).commit();
  const never = [{ key: base64("none"), target: "VERSION", result: "GREATER", version: 0 }];
  const put = (key: string) => ({ requestPut: { key: base64(key), value: base64("secret") } });
  const nested = { requestTxn: { compare: never, success: [put("no")], failure: [put("nested")] } };
  await send(
    "/v3/kv/txn",
    JSON.stringify({ compare: never, success: [put("no")], failure: [nested] }),
  );
  await client.delete({ prefix: "config/" });
  await client.delete("absent");
  await assert.rejects(client.put("refused", "secret", { lease: 7n }));
  await client.put(Buffer.from([0xff, 0x1b, 0x5c]), "secret");
  await send("/v2/keys/folder", "value=secret", "PUT");
  await send(
    "/console/api/key",
    JSON.stringify({ key: "page", modRevision: 0, value: base64("secret") }),
  );
  await send("/v3/lease/grant", JSON.stringify({ ID: 0x10, TTL: 600 }));
  await send("/v3/lock/lock", JSON.stringify({ name: base64("lock"), lease: 0x10 }));
  await client.lease.revoke(0x10n);
  // On a busy machine, the lease may expire before the put.
  await until(60_000, "a put with a short lease", async () => {
    const { id: lease } = await client.lease.grant(2);
    return await client.put("brief", "secret", { lease }).catch(() => undefined);
  });
  await until(60_000, "the expiry", async () => ((await client.get("brief")) ? undefined : true));
  const permission = { action: "grant-permission", allows: "write", key: "a/", isPrefix: true };
  for (const change of [{ action: "add-role" }, permission, { action: "set-password" }])
    await send(
      "/console/api/users",
      JSON.stringify({ ...change, role: "shop", user: "root", password: "secret" }),
    );
  await assert.rejects(client.auth.roleAdd({ name: "shop" }));
  const backup = await fetch(`http://${endpoint}/console/api/backup`, {
    headers: { authorization: token },
  });
  await backup.arrayBuffer();
  await client.put("end", "secret");

  const [all = [], other = []] = await Promise.all(paths.map((path) => linesUpTo(path, "end")));
  const own = all.filter((line) => line["operation"] !== "backup");
  const told = (line: Line): string =>
    [
      "revision",
      "operation",
      "name",
      "role",
      "permission",
      "key",
      "rangeEnd",
      "count",
      "user",
      "via",
    ]
      .flatMap((field) => line[field] ?? [])
      .join(" ");
  const ann = String.raw`a\x0ann`;
  assert.deepEqual(all.map(told), [
    "2 put anonymous 1",
    "2 user-add root",
    "2 user-grant-role root root",
    `2 user-add ${ann}`,
    `2 user-grant-role ${ann} root`,
    "2 auth-enable",
    `3 put config/a 1 ${ann}`,
    `3 put config/b 1 ${ann}`,
    `4 put nested 1 ${ann}`,
    `5 delete config/ config0 2 ${ann}`,
    String.raw`6 put \xff\x1b\\ 1 ${ann}`,
    "7 put /v2/keys/folder 1 root",
    "7 put /v2/action 1 root",
    `8 put page 1 ${ann} console`,
    `9 put lock/10 1 ${ann}`,
    `10 lease-revoke lock/10 1 ${ann}`,
    `11 put brief 1 ${ann}`,
    "12 lease-expire brief 1",
    `12 role-add shop ${ann} console`,
    `12 role-grant-permission shop write a/ a0 ${ann} console`,
    `12 user-change-password root ${ann} console`,
    `12 backup ${ann} console`,
    `13 put end 1 ${ann}`,
  ]);
  assert.deepEqual(
    other.map(told),
    own.map((line) => told({ ...line, via: "" }).trim()),
  );
  assert.match(String(all.at(-2)?.["client"]), /^127\.0\.0\.1:\d+$/);
  for (const [at, line] of own.entries()) {
    if (line["operation"] === "lease-expire") continue;
    assert.match(String(line["client"]), /^127\.0\.0\.1:\d+$/, told(line));
    assert.deepEqual(
      [other[at]?.["member"], other[at]?.["client"], line["catchingUp"]],
      [name, undefined, undefined],
    );
  }
  assert.doesNotMatch(JSON.stringify([own, other]), /secret|c2VjcmV0/);
});

test("a member says which lines it has caught up on, and which revisions a snapshot brought", async () => {
  const flags = ["--snapshot-count=20", "--snapshot-catchup-entries=10"];
  await using cluster = await ClusterProcesses.start(3, { flags });
  await using client = connect({ endpoints: cluster.member(0).endpoint });
  const member = cluster.member(2);
  const path = join(cluster.directory, "audit");
  const missed = async (keys: readonly string[]): Promise<void> => {
    await member.stop();
    for (const key of keys) await client.put(key, "");
    await member.start({ flags: [`--audit-log=${path}`] });
  };
  await missed(["missed"]);
  assert.equal((await linesUpTo(path, "missed"))[0]?.["catchingUp"], true);
  await missed(Array.from({ length: 200 }, (_, at) => `many/${at}`));
  const { revision } = await client.put("end", "");
  const lines = await linesUpTo(path, "end");
  assert.ok(lines.some(({ reason }) => reason === "snapshot"));
  let next = 2;
  for (const line of lines) {
    assert.equal(line["firstRevision"] ?? line["revision"], next);
    next = Number(line["lastRevision"] ?? line["revision"]) + 1;
  }
  assert.equal(next, revision + 1);
});
