/** Locks and elections that the server runs for its clients, on virtual time. */
import assert from "node:assert/strict";
import { test } from "node:test";
import {
  decodeLeaseGrantResponse,
  decodeRangeResponse,
  services,
  wireErrors,
  type LeaderKey,
  type Method,
} from "@quorate/api";
import type { RecordedStream } from "./support/recorded-stream.ts";
import { ServiceSetting } from "./support/service-setting.ts";

const { election, kv, lease, lock } = services;
const name = Buffer.from("job");

class Owners {
  readonly #setting: ServiceSetting;

  constructor(setting: ServiceSetting) {
    this.#setting = setting;
  }

  static async start(): Promise<Owners> {
    return new Owners(await ServiceSetting.start());
  }

  /** Sends a request and lets a second pass. */
  async send<RequestInit>(
    method: Pick<Method<"unary", unknown, RequestInit, unknown, unknown>, "path" | "encodeRequest">,
    request: RequestInit,
  ): Promise<RecordedStream> {
    const stream = this.#setting.call(method, method.encodeRequest(request));
    await this.pass(1_000);
    return stream;
  }

  async grant(ttl: number): Promise<bigint> {
    const { messages } = await this.send(lease.leaseGrant, { ttl });
    return decodeLeaseGrantResponse(messages[0] ?? new Uint8Array()).id;
  }

  async keys(): Promise<readonly string[]> {
    const { messages } = await this.send(kv.range, {
      key: Buffer.from("job/"),
      rangeEnd: Buffer.from("job0"),
    });
    const { kvs } = decodeRangeResponse(messages[0] ?? new Uint8Array());
    return kvs.map(({ key }) => Buffer.from(key).toString());
  }

  async pass(millis: number): Promise<void> {
    await this.#setting.cluster.advance(millis);
  }
}

function keyOf({ messages }: RecordedStream): Uint8Array {
  return lock.lock.decodeResponse(messages[0] ?? assert.fail("no response")).key;
}

function leaderOf({ messages }: RecordedStream): LeaderKey {
  const { leader } = election.campaign.decodeResponse(messages[0] ?? assert.fail("no response"));
  return leader ?? assert.fail("no leader");
}

test("locks are given in order, to who still waits and whose lease still lives", async () => {
  const owners = await Owners.start();
  const first = await owners.grant(600);
  const second = await owners.grant(600);
  const third = await owners.grant(5);
  const fourth = await owners.grant(600);
  const held = await owners.send(lock.lock, { name, lease: first });
  assert.equal(Buffer.from(keyOf(held)).toString(), `job/${first.toString(16)}`);
  const again = await owners.send(lock.lock, { name, lease: first });
  assert.deepEqual(keyOf(again), keyOf(held), "the same lease holds the same lock");
  const leaving = await owners.send(lock.lock, { name, lease: second });
  const expiring = await owners.send(lock.lock, { name, lease: third });
  const waiting = await owners.send(lock.lock, { name, lease: fourth });
  assert.deepEqual(
    [leaving.status, expiring.status, waiting.status],
    [undefined, undefined, undefined],
  );
  leaving.cancel();
  await owners.pass(20_000);
  assert.deepEqual(
    await owners.keys(),
    [first, fourth].map((id) => `job/${id.toString(16)}`).sort(),
  );
  await owners.send(lock.unlock, { key: keyOf(held) });
  assert.equal(waiting.status, "ok");
  assert.deepEqual(expiring.status, wireErrors["lock-session-expired"]);
});

test("a lease that is unknown is refused; without one, the server grants a minute", async () => {
  const owners = await Owners.start();
  const refused = await owners.send(lock.lock, { name, lease: 77n });
  assert.deepEqual(refused.status, { code: 2, message: wireErrors["lease-not-found"].message });
  const held = await owners.send(lock.lock, { name });
  assert.equal(held.status, "ok");
  await owners.pass(65_000);
  assert.deepEqual(await owners.keys(), []);
});

test("observers see every leader and what it announces, until they leave", async () => {
  const owners = await Owners.start();
  const observer = await owners.send(election.observe, { name });
  const none = await owners.send(election.leader, { name });
  assert.deepEqual(none.status, wireErrors["election-no-leader"]);
  const a = await owners.grant(600);
  const b = await owners.grant(600);
  const first = leaderOf(
    await owners.send(election.campaign, { name, lease: a, value: Buffer.from("a1") }),
  );
  const waiting = await owners.send(election.campaign, {
    name,
    lease: b,
    value: Buffer.from("b1"),
  });
  await owners.send(election.proclaim, { leader: first, value: Buffer.from("a2") });
  await owners.send(election.resign, { leader: first });
  const late = await owners.send(election.proclaim, { leader: first, value: Buffer.from("a3") });
  assert.deepEqual(late.status, wireErrors["election-not-leader"]);
  assert.equal(leaderOf(waiting).lease, b);
  const values = observer.messages.map((message) => {
    const { kv: leader } = election.observe.decodeResponse(message);
    return Buffer.from(leader?.value ?? []).toString();
  });
  assert.deepEqual(values, ["a1", "a2", "b1"]);
  observer.cancel();
  await owners.send(election.resign, { leader: leaderOf(waiting) });
  assert.equal(observer.messages.length, 3);
});
