/** `quoratectl rules verify` on a mock of a store that keeps a native histogram under other names. */
import assert from "node:assert/strict";
import { once } from "node:events";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { test } from "node:test";
import type { Verification } from "@quorate/operations";
import { quoratectl } from "./host.ts";

/** The raw side has `up` and the native histogram `x`. The store has a rule with the query. */
async function verify(
  query: string,
  stored: readonly string[],
  ...flags: readonly string[]
): Promise<Verification> {
  await using server = createServer(({ url = "" }, response) => {
    const { pathname, searchParams } = new URL(url, "http://127.0.0.1");
    const isRaw = pathname.startsWith("/raw");
    const names = ["up", ...(isRaw ? ["x"] : stored)];
    const asked = searchParams.get("query") ?? "";
    const values = [[searchParams.get("end"), "1"]];
    const result = asked.includes("count by (__name__)")
      ? names.map((__name__) => ({ metric: { __name__ }, values }))
      : asked.includes("histogram_count")
        ? [{ metric: {}, values }]
        : [];
    const groups = isRaw ? [] : [{ name: "g", rules: [{ name: "r", type: "recording", query }] }];
    const data = pathname.endsWith("/values") ? names : { result, groups };
    response.end(JSON.stringify({ status: "success", data }));
  }).listen(0, "127.0.0.1");
  await once(server, "listening");
  const url = `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
  const servers = [`--raw=${url}/raw`, `--aggregated=${url}/store`];
  const { stdout, stderr } = await quoratectl(
    ["rules", "verify", ...servers, "--rate=9999", "--output=json", ...flags],
    { nowMillis: 3_600_000 },
  );
  assert.notEqual(stdout, "", stderr);
  return JSON.parse(stdout) as Verification;
}

test("a native histogram that the store has renamed has not changed", async () => {
  const { rules, saving } = await verify("sum(rate(x_count[5m]))", [
    "x_bucket",
    "x_count",
    "x_sum",
  ]);
  assert.deepEqual([rules, saving.saved], [[], 0]);
});

test("the drop of a native histogram answers to the readers of the store's names", async () => {
  for (const [query, verdict] of [
    ["histogram_quantile(0.9, sum by (vmrange) (rate(x_bucket[5m])))", "harmful"],
    ['sum(rate({__name__=~"x_(sum|count)"}[5m]))', "unproved"],
    ["up", "proved"],
  ] as const) {
    const { rules } = await verify(query, []);
    assert.deepEqual([rules[0]?.name, rules[0]?.verdict], ["x", verdict], query);
  }
});

test("a rule of the store can be set aside, though no other readers are given", async () => {
  const { rules } = await verify("sum by (vmrange) (rate(x_bucket[5m]))", [], "--set-aside=r");
  assert.deepEqual([rules[0]?.name, rules[0]?.verdict], ["x", "proved"]);
});
