import assert from "node:assert/strict";
import { test } from "node:test";
import { connect } from "@quorate/client";
import { startMemberInProcess } from "../../../test/support/member-in-process.ts";
import { atStore } from "./at-store.ts";

test("token and policy create, show, change and delete, and say what is wrong", async () => {
  await using cluster = await startMemberInProcess();
  await using store = connect({ endpoints: cluster.endpoints });
  const { run, ok } = atStore(() => cluster.endpoints.join());
  const refuses = async (line: string, reason: RegExp, input = "") => {
    const { code, stderr } = await run(line, { input });
    assert.match(stderr, reason);
    assert.equal(code, 3, line);
  };
  const rules = 'key_prefix "shop/" { policy = "write" }\n';
  await ok("policy put shop - --description first", { input: "" });
  await ok("policy put shop -", { input: rules });
  assert.equal(await ok("policy get shop"), rules);
  assert.match(await ok("policy list"), /^shop +first$/m);
  await refuses("policy put shop -", /Failed to parse/, "key {");
  await refuses("policy delete global-management", /builtin policy/);
  await refuses("policy get bank", /Cannot find policy "bank"/);
  await refuses("token create --policy bank", /No such ACL policy with name "bank"/);
  await refuses("token create --service a/b", /expected letters/);

  const secret = await ok("token create --service db --policy shop --ttl 1h --description till");
  assert.match(secret, /^[\da-f-]{36}\n$/);
  const listed = await ok("token list -o json");
  assert.ok(!listed.includes(secret.trim()));
  const id = JSON.parse(listed)[1].AccessorID;
  assert.match(await ok("token list"), /policy shop, service db +20\S+Z +till$/m);
  await ok(`token update ${id} --node host`);
  assert.match(await ok("token list"), / {2}node host +20\S+Z +till$/m);
  await ok("token update anonymous --policy shop");
  await ok("policy delete shop");

  const local = { id: "local", name: "local", description: "", rules: "", datacenters: ["dc2"] };
  await store.put("/quorate/acl/policies/local", JSON.stringify(local));
  await refuses("token create --policy local", /--datacenter/);
  await ok("token create --policy local --datacenter dc2");
  await refuses(`token delete ${secret.trim()}`, /expected an id/);
  await ok(`token delete ${id}`);
  assert.doesNotMatch(await ok("token list"), /till/);
});
