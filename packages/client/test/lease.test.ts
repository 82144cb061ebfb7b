/** Leases on virtual time, with servers whose responses the test defines. */
import assert from "node:assert/strict";
import { test } from "node:test";

import { services, wireErrors } from "@quorate/api";
import {
  CallError,
  type Channel,
  type Client,
  connect,
  type Lease,
  LeaseLostError,
} from "@quorate/client";
import { SimClock, SimScheduler, SimTimers } from "../../../test/support/sim/index.ts";

import { createHttp2Channel } from "../src/http2/http2-channel.ts";
import { LeaseHolder } from "../src/leases/lease-holder.ts";

const { leaseGrant, leaseKeepAlive, leaseRevoke } = services.lease;
const random = { nextInt: () => 0, nextBigUint64: () => 0n };

/** The TTL in the response to a renewal. An error ends the stream; undefined means no response. */
type Renewal = (id: bigint) => number | CallError | undefined;

interface Setting {
  readonly client: Client;
  readonly scheduler: SimScheduler;
  /** Paths of all calls, including streams. */
  readonly called: string[];
}

/**
 * A client of servers that grant leases with ids from 1, with a function for each server's
 * renewals.
 */
function start(ttl: number, ...renewals: readonly Renewal[]): Setting {
  const scheduler = new SimScheduler();
  const called: string[] = [];
  let granted = 0n;
  const answer = (path: string, request: Uint8Array): Uint8Array | CallError => {
    if (path === leaseGrant.path) return leaseGrant.encodeResponse({ id: (granted += 1n), ttl });
    const { id } = leaseRevoke.decodeRequest(request);
    const { code, message } = wireErrors[id === 99n ? "lease-not-found" : "timeout"];
    return id === 1n ? leaseRevoke.encodeResponse({}) : new CallError(code, message);
  };
  const createChannel = (endpoint: string): Channel => ({
    connect: () => Promise.resolve(true),
    unary: (path, request, _settings, onOutcome) => {
      called.push(path);
      queueMicrotask(() => onOutcome(answer(path, request)));
      return { cancel: () => undefined };
    },
    serverStream: () => assert.fail("no such call"),
    bidiStream: (path, _settings, { onMessage, onEnd }) => {
      called.push(path);
      return {
        write: (bytes) => {
          const { id } = leaseKeepAlive.decodeRequest(bytes);
          const renewed = renewals[Number(endpoint.slice(1, 2))]?.(id);
          queueMicrotask(() => {
            if (renewed instanceof CallError) onEnd(renewed);
            else if (renewed !== undefined) {
              onMessage(leaseKeepAlive.encodeResponse({ id, ttl: renewed }));
            }
          });
        },
        cancel: () => queueMicrotask(() => onEnd(new CallError(1, "Cancelled on client"))),
      };
    },
    close: () => undefined,
  });
  const clock = new SimClock(scheduler);
  const runtime = { clock, timers: new SimTimers(scheduler), random, createChannel };
  const client = connect({ endpoints: renewals.map((_, index) => `m${index}:1`), runtime });
  return { client, scheduler, called };
}

function lossOf(lease: Lease): string {
  const { reason } = lease.lost;
  assert.ok(reason instanceof LeaseLostError, String(reason));
  return reason.reason;
}

test("A lease whose grant took longer than its TTL is alive when it is returned", async () => {
  const { client, scheduler } = start(3, () => 3);
  const holding = client.lease.hold(3);
  scheduler.advance(5_000);
  const lease = await holding;
  assert.equal(lease.isAlive(), true);
  client.close();
});

test("Leases are renewed beyond their TTL over one stream, until they are revoked", async () => {
  const { client, scheduler, called } = start(10, () => 10);
  const leases = await Promise.all(Array.from({ length: 50 }, () => client.lease.hold(10)));
  await scheduler.advanceAndDrain(60_000);
  assert.ok(leases.every((lease) => lease.isAlive()));
  assert.equal(called.filter((path) => path === leaseKeepAlive.path).length, 1);
  const lease = leases[0] ?? assert.fail();
  await lease.revoke();
  assert.equal(called.at(-1), leaseRevoke.path);
  assert.equal(lossOf(lease), "revoked");
  client.close();
  assert.equal(lossOf(leases[1] ?? assert.fail()), "client-closed");
});

test("A lease is lost before its TTL has passed without responses, and at once if it has expired", async () => {
  const cases: readonly (readonly [Renewal, number, string])[] = [
    [() => undefined, 9_499, "deadline"],
    [() => 0, 3_333, "expired"],
  ];
  for (const [renewal, millis, reason] of cases) {
    const { client, scheduler } = start(10, renewal);
    const lease = await client.lease.hold(10);
    await scheduler.advanceAndDrain(millis);
    assert.equal(lease.lost.aborted, false, reason);
    await scheduler.advanceAndDrain(2);
    assert.equal(lossOf(lease), reason);
    client.close();
  }
});

test("A lease survives a broken stream and a server that does not respond", async () => {
  const { code, message } = wireErrors["no-leader"];
  for (const sick of [() => undefined, () => new CallError(code, message)]) {
    const { client, scheduler } = start(10, sick, () => 10);
    const lease = await client.lease.hold(10);
    await scheduler.advanceAndDrain(60_000);
    assert.equal(lease.isAlive(), true);
    client.close();
  }
});

test("LeaseClient.adopt renews the lease first, and rejects one that has expired", async () => {
  const { client } = start(10, (id) => (id === 5n ? 9 : 0));
  const lease = await client.lease.adopt(5n);
  assert.equal(lease.ttlSeconds, 9);
  await assert.rejects(client.lease.adopt(6n), { code: "lease-lost", reason: "expired" });
  client.close();
});

test("Revoking an expired lease succeeds; disposal never throws", async () => {
  const { client } = start(10, () => 10);
  await client.lease.revoke(99n);
  await assert.rejects(client.lease.revoke(2n), { code: "timeout" });
  await client.lease.hold(10);
  {
    await using lease = await client.lease.hold(10);
    assert.equal(lease.id, 2n);
  }
  client.close();
});

/** A lease holder that the test renews by hand. During `pause` no timer fires. */
function hold(ttlSeconds: number) {
  const scheduler = new SimScheduler();
  let pausedMillis = 0;
  const now = (): number => scheduler.nowMillis + pausedMillis;
  const holder = new LeaseHolder(
    { id: 1n, sentMillis: now(), ttlSeconds, marginMillis: undefined },
    {
      runtime: {
        clock: { monotonicMillis: now, wallMillis: () => 0 },
        random,
        timers: new SimTimers(scheduler),
        createChannel: createHttp2Channel,
        logger: undefined,
        tracer: undefined,
      },
      keeper: { add: () => undefined, remove: () => undefined },
      revoker: { add: () => undefined, remove: () => undefined },
      closedSignal: new AbortController().signal,
      revoke: () => Promise.resolve(),
      keepAliveOnce: () => Promise.resolve({ sentMillis: now(), ttlSeconds }),
    },
  );
  const advance = (millis: number): void => scheduler.advance(millis);
  return { holder, advance, pause: (millis: number) => (pausedMillis += millis) };
}

test("Lease.lost fires before the TTL has passed since the last renewal was sent, and is final", () => {
  const { holder, advance } = hold(10);
  advance(9_000);
  // The response took 4 s. The TTL counts from the renewal sent at 5 s, not from an older one.
  holder.renewed(5_000, 10);
  holder.renewed(1_000, 10);
  advance(5_499);
  assert.equal(holder.lost.aborted, false);
  advance(2);
  assert.equal(lossOf(holder), "deadline", "0.5 s (5 %) before 15 s");
  holder.renewed(14_501, 10);
  assert.equal(holder.isAlive(), false, "whatever answer comes late");
});

test("Lease.isAlive is right after a suspension, before any timer has fired, and for a month", () => {
  const { holder, pause } = hold(10);
  pause(9_500);
  assert.equal(holder.lost.aborted, false);
  assert.equal(holder.isAlive(), false);
  assert.equal(holder.lost.aborted, true);
  const month = hold(30 * 24 * 3600);
  month.advance(60_000);
  assert.equal(month.holder.isAlive(), true);
});
