/** Lists what a store holds, apart from histories, whose bounds it checks. */
import assert from "node:assert/strict";
import { setTimeout as sleep } from "node:timers/promises";
import type { Client } from "@quorate/client";
import { until } from "../../support/deadline.ts";
import { waitMillis } from "./platform.ts";

/**
 * The kinds of rows below `/quorate/`. Whoever adds one gives it a life in `churn.ts` or
 * `owners.ts`.
 */
const kinds = [
  /^(accepted-store|settled-deletions)$/,
  /^acl\/(version|bootstrapped|default-policy)$/,
  /^acl\/(policies|roles|tokens|secrets|expiries|lifetimes|grants|pending)\//,
  /^catalog\/(nodes|services|states|alive|writes|requests|reaped)\//,
  /^check-keys\//,
  /^consul\/(kv|sessions|delays|held)\//,
  /^(registry|history)\//,
];

const daySeconds = 24 * 3_600;
/**
 * What may outlive its subject: up to so many rows, or under a lease of so many seconds that nobody
 * renews.
 */
const histories: readonly { pattern: RegExp; rows?: number; seconds?: number }[] = [
  { pattern: /^\/quorate\/history\//, rows: 20_000 },
  // An agent that was cut off learns from it that an instance was removed.
  { pattern: /^\/quorate\/catalog\/reaped\//, seconds: daySeconds },
  { pattern: /^_kv\/default_env\/quorate-rules\/default\/changes\//, rows: 1_000 },
  // The doctor reports a killed instance by it.
  { pattern: /^quorate-aggregator\/(instances|routers)\/.*sigkill/, seconds: daySeconds },
  // The next leader goes on from these: one row, and one for pass-through samples and for each
  // length of windows.
  { pattern: /^quorate-aggregator\/shard-sets\/0\/(in-sync$|sent\/)/, rows: 3 },
];

export function isUnknown(key: string): boolean {
  return key.startsWith("/quorate/") && !kinds.some((kind) => kind.test(key.slice(9)));
}

export async function takeCensus(client: Client) {
  const leases = new Set(await client.lease.list());
  let { kvs } = await client.getAll({ prefix: "" });
  for (const { pattern, rows = Infinity, seconds } of histories) {
    const own = kvs.filter((kv) => pattern.test(kv.keyText()));
    kvs = kvs.filter((kv) => !pattern.test(kv.keyText()));
    assert.ok(own.length <= rows, `${own.length} rows match ${pattern}`);
    if (seconds === undefined) continue;
    for (const id of new Set(own.map(({ lease }) => lease))) {
      assert.ok(
        id !== 0n && (await client.lease.timeToLive(id)).grantedTtlSeconds <= seconds,
        `${pattern} lasts too long`,
      );
      leases.delete(id);
    }
  }
  return {
    keys: kvs.map((kv) => kv.keyText()),
    leases: [...leases],
    users: (await client.auth.userList({})).users,
    roles: (await client.auth.roleList({})).roles,
  };
}

/** Waits until the store holds what it held before, and fails with the difference. */
export async function assertAsBefore(
  client: Client,
  before: Awaited<ReturnType<typeof takeCensus>>,
): Promise<void> {
  // Owners that stay may replace their leases, which the keys of elections are named after.
  const linesOf = ({ keys, leases, users, roles }: typeof before): string[] => [
    ...keys.map((key) => key.replace(/(?<=\/leader\/).*/, "")),
    ...users.map((name) => `user ${name}`),
    ...roles.map((name) => `role ${name}`),
    `${keys.length} keys, ${leases.length} leases`,
  ];
  let differences: string[] = [];
  await until(waitMillis, "all rows to go", async () => {
    const old = linesOf(before);
    const now = linesOf(await takeCensus(client));
    differences = [
      ...old.filter((line) => !now.includes(line)).map((line) => `- ${line}`),
      ...now.filter((line) => !old.includes(line)).map((line) => `+ ${line}`),
    ];
    return differences.length === 0 || void (await sleep(2_000));
  }).catch((cause: unknown) => {
    throw new Error(`The store differs:\n${differences.join("\n")}`, { cause });
  });
}
