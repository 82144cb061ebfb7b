/** Judges the manual's examples in other languages, which take a lock and then lead. */
import assert from "node:assert/strict";
import { Election, join, type Owned } from "quorate-client";
import { blockOf } from "./blocks.ts";
import type { ChildProgram } from "./child-program.ts";
import { until } from "./deadline.ts";

/** The manual's example in a language, for the store at an endpoint of 127.0.0.1. */
export function ownersExample(language: string, endpoint: string): string {
  const port = endpoint.split(":")[1] ?? "";
  return blockOf("deploy/manual/locks.md", language).replace("2379", port);
}

/**
 * Asserts that the example waits for Node, and Node for the example, at the lock and the election.
 * The example is suspended while it is their owner, so that Node can be seen to wait.
 */
export async function assertSharesWithNode(
  endpoint: string,
  start: () => ChildProgram,
): Promise<void> {
  await using first = await join({ endpoints: endpoint });
  await using last = await join({ endpoints: endpoint });
  const { client } = first;
  const queued = (name: string, length: number) =>
    until(60_000, `${length} keys of ${name}`, async () => {
      const { kvs } = await client.range({ prefix: `${name}/` });
      return kvs.length === length ? kvs : undefined;
    });
  const unlock = Promise.withResolvers<void>();
  const resign = new AbortController();
  const locked = first.withLock("invoices", () => unlock.promise);
  const led = first.lead("reporter", () => undefined, { signal: resign.signal });
  await Promise.all([queued("invoices", 1), queued("reporter", 1)]);
  await using example = start();

  await queued("invoices", 2);
  const nextHolder = last.withLock("invoices", ({ token }) => token);
  await queued("invoices", 3);
  example.signal("SIGSTOP");
  unlock.resolve();
  await locked;
  await queued("invoices", 2);
  assert.equal(await Promise.race([nextHolder, Promise.resolve("waits")]), "waits");
  assert.equal(example.stdout, "");
  example.signal("SIGCONT");

  await queued("reporter", 2);
  const nextLeader = Promise.withResolvers<Owned>();
  void last.lead("reporter", nextLeader.resolve);
  await queued("reporter", 3);
  example.signal("SIGSTOP");
  resign.abort();
  await led;
  await queued("reporter", 2);
  const leader = await new Election(client, "reporter").leader();
  assert.equal(leader?.value.text(), "host-2");
  assert.equal(await Promise.race([nextLeader.promise, Promise.resolve("waits")]), "waits");
  assert.doesNotMatch(example.stdout, /leading/);
  example.signal("SIGCONT");

  const { code, stdout, stderr } = await example.end();
  assert.equal(code, 0, stderr);
  const [billing, leading] = (stdout.match(/\d+/g) ?? []).map(Number);
  assert.ok(Number(billing) < (await nextHolder), stdout);
  assert.equal(leading, leader?.token);
  assert.ok(Number(leading) < (await nextLeader.promise).token, stdout);
}
