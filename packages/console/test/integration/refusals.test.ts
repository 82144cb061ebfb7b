/** Each refusal of the console's API names its cause and the way on. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { connect } from "@quorate/client";
import { startMemberInProcess } from "../../../../test/support/member-in-process.ts";

test("a mistake in a form, or a missing permission, is named with the way on", async () => {
  await using cluster = await startMemberInProcess(["--bcrypt-cost=4"]);
  const { endpoints } = cluster;
  await using client = connect({ endpoints, defaultDeadlineMillis: 60_000 });
  const check = async (path: string, body: object | undefined, expected: RegExp): Promise<void> => {
    const response = await fetch(`http://${endpoints[0]}/console/api/${path}`, {
      headers: { authorization: `Basic ${btoa("ann:pass")}` },
      ...(body && { method: "POST", body: JSON.stringify(body) }),
    });
    const { error = "" } = (await response.json()) as { error?: string };
    assert.match(error, expected, path);
  };
  for (const name of ["root", "ann"]) await client.auth.userAdd({ name, password: "pass" });
  await client.auth.userAdd({ name: "cert", options: { noPassword: true } });
  await client.put("taken", "");

  const newKey = { key: "taken", modRevision: 0, value: "" };
  const newUser = { action: "add-user", user: "ann", password: "pass" };
  const token = { action: "put-token", id: "", modRevision: 0, description: "", ttlMillis: 0 };
  await check("key", newKey, /^The key taken exists.*Choose another name/);
  await check("users", { ...newUser, user: "" }, /^The field "user" is empty\. Fill it in\.$/);
  await check("users", newUser, /^A user of this name exists\. Choose another/);
  await check(
    "users",
    { action: "set-password", user: "cert", password: "new" },
    /added without a password.*add it again with a password/,
  );
  await check(
    "tokens",
    { ...token, policies: [], roles: [], services: ["web", "a/b"] },
    /^"a\/b" cannot be the service of a token\. Write /,
  );

  await client.auth.userGrantRole({ user: "root", role: "root" });
  await client.auth.authEnable({});
  await check("key?key=taken", undefined, /to read the key taken\. .*page Access/);
  await check("key", newKey, /to read and write the key taken\./);
  await check("rules", undefined, /to read _kv\//);
  await check("aggregators", undefined, /to read quorate-aggregator\//);
  await check("users", newUser, /needs the role root/);
  await check("backup", undefined, /needs the role root/);
});
