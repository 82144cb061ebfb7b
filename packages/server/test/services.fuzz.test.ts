/** Arbitrary requests of clients never lead to INTERNAL or to an exception. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { fc } from "../../../test/support/property.ts";
import { decodeWatchResponse, services, wireErrors } from "@quorate/api";
import type { RpcStatus } from "@quorate/grpc";
import { damage, fuzzDamage } from "../../../test/support/fuzz.ts";
import type { RecordedStream } from "./support/recorded-stream.ts";
import { ServiceSetting } from "./support/service-setting.ts";

const setting = await ServiceSetting.start();
const { cluster, health, kv, lease, maintenance, watch } = services;

const bytes = fc.oneof(
  fc.constantFrom("", "a", "b", "ab", "\0", "\xff").map((text) => Buffer.from(text, "latin1")),
  fc.uint8Array({ maxLength: 6 }),
);
const number = fc.oneof(fc.constantFrom(0, 1, -1, 2, 5, 2 ** 53 - 1, -(2 ** 53 - 1)), fc.nat(20));
const leaseId = fc.constantFrom(0n, 1n, -1n, 7n, 2n ** 63n - 1n, -(2n ** 63n));
const flag = fc.boolean();
const range = fc.record({
  ...{ key: bytes, rangeEnd: bytes, limit: number, revision: number },
  ...{ sortOrder: fc.nat(4), sortTarget: fc.nat(6), serializable: flag, keysOnly: flag },
  ...{ countOnly: flag, minModRevision: number, maxCreateRevision: number },
});
const put = fc.record({
  ...{ key: bytes, value: bytes, lease: leaseId, prevKv: flag },
  ...{ ignoreValue: flag, ignoreLease: flag },
});
const remove = fc.record({ key: bytes, rangeEnd: bytes, prevKv: flag });
const operation = fc.oneof(
  fc.constant({ request: undefined }),
  range.map((value) => ({ request: { case: "requestRange" as const, value } })),
  put.map((value) => ({ request: { case: "requestPut" as const, value } })),
  remove.map((value) => ({ request: { case: "requestDeleteRange" as const, value } })),
);
const compare = fc.record({
  ...{ result: fc.nat(5), target: fc.nat(6), key: bytes, rangeEnd: bytes },
  targetUnion: fc.oneof(
    fc.constant(undefined),
    bytes.map((value) => ({ case: "value" as const, value })),
    number.map((value) => ({ case: "version" as const, value })),
    leaseId.map((value) => ({ case: "lease" as const, value })),
  ),
});
const txn = fc.record({
  compare: fc.array(compare, { maxLength: 3 }),
  success: fc.array(operation, { maxLength: 4 }),
  failure: fc.array(operation, { maxLength: 4 }),
});
/** An unknown id, so that the members of the cluster are the same for the next input. */
const id = fc.constantFrom(0n, 99n, 2n ** 63n, 2n ** 64n - 1n);
const url = fc.constantFrom("", "x", "http://", "http://a:99999", "https://a:1", "http://[::1");
const peerUrls = fc.array(url, { maxLength: 3 });

/** A method and an encoded request for it. */
interface Call {
  readonly path: string;
  readonly request: Uint8Array;
  readonly decodeRequest: (bytes: Uint8Array) => unknown;
}

function callsOf<Request>(
  method: {
    readonly path: string;
    readonly encodeRequest: (message: Request) => Uint8Array;
    readonly decodeRequest: (bytes: Uint8Array) => unknown;
  },
  requests: fc.Arbitrary<Request>,
): fc.Arbitrary<Call> {
  const { path, encodeRequest, decodeRequest } = method;
  return requests.map((each) => ({ path, decodeRequest, request: encodeRequest(each) }));
}

const nothing = fc.constant({});
const calls: readonly fc.Arbitrary<Call>[] = [
  callsOf(kv.range, range),
  callsOf(kv.put, put),
  callsOf(kv.deleteRange, remove),
  callsOf(kv.txn, txn),
  callsOf(kv.compact, fc.record({ revision: number, physical: flag })),
  callsOf(lease.leaseGrant, fc.record({ id: leaseId, ttl: number })),
  callsOf(lease.leaseRevoke, fc.record({ id: leaseId })),
  callsOf(lease.leaseTimeToLive, fc.record({ id: leaseId, keys: flag })),
  callsOf(lease.leaseLeases, nothing),
  callsOf(cluster.memberAdd, fc.record({ peerUrls, isLearner: flag })),
  callsOf(cluster.memberRemove, fc.record({ id })),
  callsOf(cluster.memberUpdate, fc.record({ id, peerUrls })),
  callsOf(cluster.memberPromote, fc.record({ id })),
  callsOf(cluster.memberList, fc.record({ linearizable: flag })),
  // No alarm is raised: the next inputs would be refused for it.
  callsOf(
    maintenance.alarm,
    fc.record({ action: fc.constantFrom(0, 2, 7), alarm: fc.nat(3), memberId: id }),
  ),
  callsOf(maintenance.status, nothing),
  callsOf(maintenance.defragment, nothing),
  callsOf(maintenance.hashKv, fc.record({ revision: number })),
  callsOf(maintenance.moveLeader, fc.record({ targetId: id })),
  callsOf(health.check, fc.record({ service: fc.constantFrom("", "etcdserverpb.KV", "x") })),
  callsOf(health.list, nothing),
];

/** INTERNAL, UNKNOWN and DATA_LOSS: the server is at fault. */
const brokenCodes = new Set([2, 13, 15]);

/**
 * Whether the server is at fault. etcd uses such codes for some refusals, which have known texts.
 */
function isBroken({ status }: RecordedStream): boolean {
  if (status === undefined || status === "ok") return false;
  const { code, message }: RpcStatus = status;
  const isKnown = Object.values(wireErrors).some(
    (each) => each.code === code && each.message === message,
  );
  return brokenCodes.has(code) && !isKnown;
}

async function answerTo({ path, request }: Call): Promise<RecordedStream> {
  const stream = setting.call({ path }, request);
  for (let turn = 0; turn < 100 && stream.status === undefined; turn += 1) {
    await setting.cluster.advance(100);
  }
  assert.ok(stream.status !== undefined, `${path} has no answer`);
  return stream;
}

test("every request, damaged or not, gets a response or an error that blames the request", async () => {
  const inputs = fc.tuple(fc.tuple(...calls), fc.array(fuzzDamage, { maxLength: 3 }));
  await fc.assert(
    fc.property(inputs, async ([all, damages]) => {
      for (const call of all) {
        const stream = await answerTo(call);
        assert.ok(!isBroken(stream), `${call.path}: ${JSON.stringify(stream.status)}`);
        const request = damages.reduce<Uint8Array>(damage, call.request);
        // Only what cannot be decoded is INTERNAL, as etcd has it.
        if (!isBroken(await answerTo({ ...call, request }))) continue;
        assert.throws(() => call.decodeRequest(request), { code: "malformed-message" });
      }
    }),
    { seed: 1, numRuns: 20 },
  );
});

test("streams of watches and renewals accept any requests, and the member continues", async () => {
  const create = fc.record({
    ...{ key: bytes, rangeEnd: bytes, startRevision: number, progressNotify: flag },
    ...{ filters: fc.array(fc.nat(3), { maxLength: 2 }), prevKv: flag, watchId: leaseId },
    fragment: flag,
  });
  const requests = fc.oneof(
    create.map((value) => ({ case: "createRequest" as const, value })),
    leaseId.map((watchId) => ({ case: "cancelRequest" as const, value: { watchId } })),
    fc.constant({ case: "progressRequest" as const, value: {} }),
    fc.constant(undefined),
  );
  const steps = fc.array(fc.tuple(requests, put, leaseId), { maxLength: 12 });
  await fc.assert(
    fc.property(steps, async (all) => {
      const watcher = setting.open(watch.watch);
      const renewals = setting.open(lease.leaseKeepAlive);
      for (const [requestUnion, write, renewed] of all) {
        watcher.receive(watch.watch.encodeRequest({ requestUnion }));
        setting.call(kv.put, kv.put.encodeRequest(write));
        renewals.receive(lease.leaseKeepAlive.encodeRequest({ id: renewed }));
      }
      await setting.cluster.advance(500);
      assert.ok(!isBroken(watcher), JSON.stringify(watcher.status));
      for (const message of watcher.messages) decodeWatchResponse(message);
      assert.equal(renewals.messages.length, all.length);
      assert.ok(!isBroken(renewals));
    }),
    { seed: 1, numRuns: 60 },
  );
});
