/** The commands for leases, with the output of etcdctl. */
import { setTimeout as delay } from "node:timers/promises";
import { type Header, LeaseLostError } from "@quorate/client";
import { CommandLineError } from "@quorate/program";
import type { Context } from "../program/context.ts";
import { printResult, wireForm } from "../program/etcdctl-output.ts";
import { Failure } from "../program/failure.ts";
import { leaseIdText, parseLeaseId } from "./lease-id.ts";

/** Creates a lease. */
export async function grant(
  { output, client }: Context,
  _flags: object,
  [seconds = ""]: readonly string[],
): Promise<void> {
  if (!/^\d{1,15}$/.test(seconds))
    throw new CommandLineError([`SECONDS is "${seconds}": expected a whole number`]);
  const { header, id, ttlSeconds } = await (await client()).lease.grant(Number(seconds));
  await printResult(output, { ...flat(header), ID: id, TTL: ttlSeconds, Error: "" }, [
    `lease ${leaseIdText(id)} granted with TTL(${ttlSeconds}s)`,
  ]);
}

/** Renews a lease. */
export async function keepAlive(
  { output, client, signal }: Context,
  flags: { readonly once: boolean },
  [word = ""]: readonly string[],
): Promise<void> {
  const id = idOf(word);
  const { lease } = await client();
  try {
    let ttlSeconds = await lease.keepAliveOnce(id);
    for (;;) {
      await printResult(output, { ID: id, TTL: ttlSeconds }, [
        `lease ${leaseIdText(id)} keepalived with TTL(${ttlSeconds})`,
      ]);
      if (flags.once) return;
      // The TTL is capped at a day, because Node's timers overflow on very long delays.
      const ttlMillis = Math.min(ttlSeconds, 86_400) * 1000;
      await delay(ttlMillis / 3, undefined, { signal });
      ttlSeconds = await lease.keepAliveOnce(id, {
        signal,
        deadlineMillis: Math.max(ttlMillis, 10_000),
      });
    }
  } catch (error) {
    if (!(error instanceof LeaseLostError)) throw error;
    if (flags.once) throw notFound(id);
    if (output.format === "table") output.write(`lease ${leaseIdText(id)} expired or revoked.\n`);
  }
}

/** Prints the remaining TTL of a lease. */
export async function timeToLive(
  { output, client }: Context,
  flags: { readonly keys: boolean },
  [word = ""]: readonly string[],
): Promise<void> {
  const id = idOf(word);
  const { header, ttlSeconds, grantedTtlSeconds, keys } = await (
    await client()
  ).lease.timeToLive(id, flags);
  const form = {
    ...flat(header),
    id,
    ttl: ttlSeconds,
    "granted-ttl": grantedTtlSeconds,
    keys: keys.length > 0 ? keys.map((key) => Buffer.from(key).toString("base64")) : null,
  };
  if (output.format !== "table") return printResult(output, form, []);
  if (ttlSeconds === -1 && grantedTtlSeconds === 0)
    return output.write(`lease ${leaseIdText(id)} already expired\n`);
  output.writeData([
    `lease ${leaseIdText(id)} granted with TTL(${grantedTtlSeconds}s), remaining(${ttlSeconds}s)`,
    ...(flags.keys
      ? [", attached keys([", ...keys.flatMap((key) => [" ", key]).slice(1), "])"]
      : []),
    "\n",
  ]);
}

/** Lists all leases. */
export async function list({ output, client }: Context): Promise<void> {
  const ids = await (await client()).lease.list();
  await printResult(output, { leases: ids.map((id) => ({ id })) }, [
    `found ${ids.length} leases`,
    ...ids.map(leaseIdText),
  ]);
}

/** Revokes a lease. */
export async function revoke(
  { output, client }: Context,
  _flags: object,
  [word = ""]: readonly string[],
): Promise<void> {
  const id = idOf(word);
  const { lease } = await client();
  // The client's `revoke` succeeds for an unknown lease, which would hide a mistyped ID.
  if ((await lease.timeToLive(id)).grantedTtlSeconds === 0) throw notFound(id);
  await lease.revoke(id);
  const header = output.format === "table" ? undefined : (await lease.timeToLive(id)).header;
  await printResult(output, wireForm("LeaseRevokeResponse", { header }), [
    `lease ${leaseIdText(id)} revoked`,
  ]);
}

function idOf(word: string): bigint {
  const id = parseLeaseId(word);
  if (id === undefined)
    throw new CommandLineError([`ID is "${word}": expected a lease's ID in hexadecimal`]);
  return id;
}

function notFound(id: bigint): Failure {
  return new Failure(
    "serverError",
    `Lease ${leaseIdText(id)} does not exist: it has expired or was revoked`,
  );
}

/** The response header as JSON fields. For leases, etcdctl prints them at the top level. */
function flat(header: Header): object {
  return wireForm("ResponseHeader", header);
}
