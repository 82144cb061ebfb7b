/** How a member responds to its clients, on virtual time. */
import assert from "node:assert/strict";
import { test } from "node:test";
import {
  DowngradeRequestDowngradeAction,
  decodeDowngradeResponse,
  decodeLeaseKeepAliveResponse,
  decodeLeaseLeasesResponse,
  decodeRangeRequest,
  decodeRangeResponse,
  decodeRangeStreamResponse,
  decodeStatusResponse,
  encodeCompactionRequest,
  encodeDowngradeRequest,
  encodeLeaseGrantRequest,
  encodeLeaseKeepAliveRequest,
  encodePutRequest,
  encodeRangeRequest,
  encodeRangeResponse,
  encodeWatchRequest,
  services,
  wireErrors,
  type RangeRequestInit,
} from "@quorate/api";
import { StatusCode, type RpcMethod } from "@quorate/grpc";
import { DiskFullError } from "@quorate/mvcc";
import { noopLogger } from "@quorate/platform";
import { SimClock, SimScheduler, SimTimers } from "../../../test/support/sim/index.ts";
import { toRangeResponse } from "@quorate/state-machine";
import { fc } from "../../../test/support/property.ts";
import type { Member } from "../../member/src/member.ts";
import { logSlowCalls } from "../src/node/slow-calls.ts";
import { Publisher } from "../src/publish.ts";
import { propose } from "../src/services/calls.ts";
import { compactThroughLog } from "../src/services/kv/compaction.ts";
import { SliceScheduler } from "../src/services/slice-scheduler.ts";
import { ServiceError, toStatus } from "../src/services/status.ts";
import { RecordedStream } from "./support/recorded-stream.ts";
import { ServiceSetting } from "./support/service-setting.ts";

const { health, kv, lease, maintenance, watch } = services;
const noLeader = { code: 14, message: "etcdserver: no leader" };

function messageOf(stream: RecordedStream): Uint8Array {
  return stream.messages[0] ?? assert.fail("no answer");
}

function createWatch(progressNotify = false): Uint8Array {
  const value = { key: Buffer.from("a"), progressNotify };
  return encodeWatchRequest({ requestUnion: { case: "createRequest", value } });
}

test("a watch that requires a leader is accepted during an election, and ends if there is still none", async () => {
  const setting = await ServiceSetting.start();
  const { cluster, member } = setting;
  const ask = (from = setting): RecordedStream => from.open(watch.watch, { hasleader: "true" });
  const asking = ask();
  const other = setting.open(watch.watch);
  for (const stream of [asking, other]) stream.receive(createWatch());
  assert.equal(member.state.store.stats().watcherTotal, 2);
  cluster.isolate(member);
  while (member.leader !== undefined) await cluster.advance(10);
  const newer = new ServiceSetting(cluster, member);
  assert.equal(ask(newer).status, undefined, "a member that starts has time to find its leader");
  const early = ask();
  assert.equal(early.status, undefined);
  await cluster.advance(2_100);
  assert.deepEqual([ask().status, ask(newer).status], [noLeader, noLeader]);
  await cluster.advance(8_000);
  assert.deepEqual([asking.status, other.status], [noLeader, undefined]);
  assert.equal(member.state.store.stats().watcherTotal, 1, "its watchers are let go");
  cluster.network.healAll();
  await cluster.advance(10_000);
  const kept = ask();
  await cluster.advance(10_000);
  assert.equal(kept.status, undefined, "there is a leader");
});

test("calls wait for a leader as long as for an outcome, unless they require one", async () => {
  const setting = await ServiceSetting.start();
  const { cluster, member } = setting;
  cluster.isolate(member);
  while (member.leader !== undefined) await cluster.advance(10);
  await cluster.advance(20_000);
  const calls = [
    [kv.put, encodePutRequest({ key: Buffer.from("a") })],
    [kv.range, encodeRangeRequest({ key: Buffer.from("a") })],
  ] as const;
  const ask = (headers = {}): readonly RecordedStream[] =>
    calls.map(([method, bytes]) => setting.call(method, bytes, headers));
  for (const { status } of ask({ hasleader: "true" })) assert.deepEqual(status, noLeader);
  const vain = ask();
  await cluster.advance(6_900);
  for (const { status } of vain) assert.equal(status, undefined);
  const patient = ask();
  await cluster.advance(300);
  for (const { status } of vain) assert.deepEqual(status, noLeader);
  cluster.network.healAll();
  await cluster.advance(6_000);
  for (const { status } of patient) assert.equal(status, "ok");
});

test("a member raises the alarm when others exceed its quota, and all apply the same", async () => {
  const setting = await ServiceSetting.start();
  const { cluster } = setting;
  const { follower } = cluster.roles();
  const quotaBytes = follower.state.store.backend.sizeBytes + 1_000;
  const small = new ServiceSetting(cluster, follower, { quotaBytes });
  const write = (size: number): RecordedStream =>
    setting.call(kv.put, encodePutRequest({ key: Buffer.from("a"), value: Buffer.alloc(size) }));
  const fitting = write(100);
  await cluster.advance(1_000);
  const exceeding = write(1_000);
  await cluster.advance(1_000);
  const refused = write(1);
  await cluster.advance(1_000);
  const noSpace = wireErrors["no-space"];
  assert.deepEqual(
    [fitting, exceeding, refused].map(({ status }) => status),
    ["ok", "ok", noSpace],
  );
  assert.deepEqual(setting.member.state.alarms.list(), [{ memberId: follower.memberId, alarm: 1 }]);
  const hashes = cluster.nodes.map(({ member }) => member?.state.stateHash());
  assert.equal(new Set(hashes).size, 1);
  const own = small.call(kv.put, encodePutRequest({ key: Buffer.from("b") }));
  assert.deepEqual(own.status, noSpace, "its own callers hear of it before");
});

test("after the response to a physical compaction the sizes are up to date", async () => {
  const setting = await ServiceSetting.start();
  const { cluster, member } = setting;
  const { store } = member.state;
  for (let write = 0; write < 100; write += 1) {
    setting.call(kv.put, encodePutRequest({ key: Buffer.from("a"), value: Buffer.alloc(10_000) }));
  }
  await cluster.advance(10_000);
  const before = store.backend.sizeInUseBytes;
  assert.ok(before > 1_000_000);
  const request = encodeCompactionRequest({ revision: store.currentRevision, physical: true });
  const compaction = setting.call(kv.compact, request);
  while (compaction.status === undefined) await cluster.advance(1);
  const { dbSizeInUse } = decodeStatusResponse(
    messageOf(setting.call(maintenance.status, new Uint8Array(0))),
  );
  assert.ok(dbSizeInUse < before / 10, `${dbSizeInUse} of ${before} bytes`);
});

test("Hash is the same until something is written", async () => {
  const setting = await ServiceSetting.start();
  const hashNow = async (): Promise<number> => {
    const call = setting.call(maintenance.hash, new Uint8Array(0));
    while (call.status === undefined) await setting.cluster.advance(1);
    return maintenance.hash.decodeResponse(messageOf(call)).hash;
  };
  await setting.cluster.advance(10_000);
  const hash = await hashNow();
  assert.equal(await hashNow(), hash);
  setting.call(kv.put, encodePutRequest({ key: Buffer.from("a") }));
  await setting.cluster.advance(1_000);
  assert.notEqual(await hashNow(), hash);
});

test("Downgrade lowers the version by one, and only once until it is cancelled", async () => {
  const setting = await ServiceSetting.start();
  const { cluster } = setting;
  const { VALIDATE, ENABLE, CANCEL } = DowngradeRequestDowngradeAction;
  const ask = async (action: number, version = ""): Promise<unknown> => {
    const request = encodeDowngradeRequest({ action, version });
    const stream = setting.call(maintenance.downgrade, request);
    await cluster.advance(1_000);
    if (stream.status !== "ok") return stream.status;
    return decodeDowngradeResponse(messageOf(stream)).version;
  };
  const status = (): unknown => {
    const bytes = messageOf(setting.call(maintenance.status, new Uint8Array(0)));
    const { downgradeInfo, storageVersion } = decodeStatusResponse(bytes);
    return [storageVersion, downgradeInfo?.enabled, downgradeInfo?.targetVersion];
  };
  assert.deepEqual(await ask(VALIDATE, "3.6"), wireErrors["cluster-version-unknown"]);
  const { follower } = cluster.roles();
  const publisher = new Publisher(follower, { name: "", clientUrls: [] }, setting.context);
  const lead = async (member: Member): Promise<void> => {
    cluster.roles().leader.transferLeadership(member.memberId);
    await cluster.advance(2_000);
    assert.ok(member.isLeader);
  };
  await lead(follower);
  for (const text of ["", "3", "three.six", "3.6.", "3.6.0.0"]) {
    assert.deepEqual(await ask(VALIDATE, text), wireErrors["downgrade-version-format"]);
  }
  for (const text of ["3.7", "3.5", "2.6.0"]) {
    assert.deepEqual(await ask(ENABLE, text), wireErrors["downgrade-version-invalid"]);
  }
  assert.deepEqual(await ask(9, "3.6"), wireErrors["downgrade-action-unknown"]);
  assert.equal(await ask(VALIDATE, "3.6.11"), "3.7");
  assert.deepEqual(status(), ["3.7.0", false, ""]);
  assert.equal(await ask(ENABLE, "3.6"), "3.7");
  await lead(setting.member);
  await lead(follower);
  assert.deepEqual(status(), ["3.6.0", true, "3.6.0"], "new leaders leave it");
  publisher.close();
  assert.deepEqual(await ask(ENABLE, "3.5"), wireErrors["downgrade-in-progress"]);
  assert.equal(await ask(CANCEL), "3.6");
  assert.equal(await ask(CANCEL), "3.7", "there is none");
  assert.deepEqual(status(), ["3.7.0", false, ""]);
});

test("a learner reports that it is healthy, and refuses clients as etcd of their version does", async () => {
  const setting = await ServiceSetting.start();
  Object.defineProperty(setting.member, "isLearner", { value: true });
  const nothing = new Uint8Array(0);
  for (const method of [health.check, health.list]) {
    assert.equal(setting.call(method, nothing).status, "ok");
  }
  const watching = setting.call(health.watch, nothing);
  assert.deepEqual([watching.status, watching.messages.length], [undefined, 1]);
  const read = encodeRangeRequest({ key: Buffer.from("a") });
  for (const [headers, code] of [
    [{}, StatusCode.UNAVAILABLE],
    [{ "client-api-version": "3.7" }, StatusCode.FAILED_PRECONDITION],
  ] as const) {
    const { message } = wireErrors["not-supported-for-learner"];
    assert.deepEqual(setting.call(kv.range, read, headers).status, { code, message });
    assert.deepEqual(setting.call(kv.put, nothing, headers).status, { code, message });
    assert.deepEqual(setting.open(watch.watch, headers).status, { code, message });
  }
});

test("a response that cannot be encoded fails its call, not the process", async () => {
  const { cluster, context } = await ServiceSetting.start();
  const message = { id: 7n, ttl: 60 };
  const errors: unknown[] = [];
  propose(context, {
    decoded: { kind: "lease-grant", message },
    bytes: encodeLeaseGrantRequest(message),
    onResponse: () => {
      throw new RangeError("too large");
    },
    onError: (error) => errors.push(error),
  });
  await cluster.advance(1_000);
  assert.equal(String(errors), "RangeError: too large");
});

test("automatic compaction does nothing after the leadership was lost", async () => {
  const { cluster, member, context } = await ServiceSetting.start();
  cluster.write(cluster.roles().leaderNode);
  await cluster.advance(1_000);
  cluster.isolate(member);
  const compaction = compactThroughLog(context, 2);
  compaction.catch(() => undefined);
  assert.equal(member.isLeader, true, "it does not know yet");
  await cluster.advance(3_000);
  cluster.network.healAll();
  await assert.rejects(cluster.whileTimePasses(compaction), /leader/);
  await cluster.advance(1_000);
  assert.equal(member.state.store.compactRevision, -1, "nothing was compacted");
});

test("LeaseLeases lists leases in slices, the next to expire first", async () => {
  const setting = await ServiceSetting.start();
  const { state, leases } = setting.member;
  const ids = Array.from({ length: 25_000 }, (_, index) => BigInt(index + 1));
  const deadlineMillis = (id: bigint): number => (Number(id) * 7_919) % ids.length;
  leases.deadlineMillis = deadlineMillis;
  state.leases.records = () =>
    ids.map((id) => ({ id, ttlSeconds: 9, remainingTtlSeconds: 0, isRevoked: false })).values();
  const answer = setting.call(lease.leaseLeases, new Uint8Array(0));
  assert.equal(answer.messages.length, 0);
  await setting.cluster.advance(100);
  const listed = decodeLeaseLeasesResponse(messageOf(answer)).leases;
  assert.deepEqual(
    listed.map(({ id }) => deadlineMillis(id)),
    Array.from(ids.keys()),
  );
});

test("keep-alive responses are sent in order; without a leader the stream fails", async () => {
  const setting = await ServiceSetting.start();
  const { cluster, member } = setting;
  setting.call(lease.leaseGrant, encodeLeaseGrantRequest({ id: 7n, ttl: 60 }));
  await cluster.advance(1_000);
  const stream = setting.open(lease.leaseKeepAlive);
  const other = setting.open(lease.leaseKeepAlive);
  const ids = [7n, -5n, 0n, 7n, 2n ** 63n - 1n];
  for (const id of ids) stream.receive(encodeLeaseKeepAliveRequest({ id }));
  other.receive(encodeLeaseKeepAliveRequest({ id: 7n }));
  await cluster.advance(1_000);
  const answers = stream.messages.map(decodeLeaseKeepAliveResponse);
  assert.deepEqual(
    answers.map(({ header, id, ttl }) => [header?.memberId, id, ttl]),
    ids.map((id) => [member.memberId, id, id === 7n ? 60 : 0]),
  );
  assert.equal(other.messages.length, 1);
  cluster.isolate(member);
  stream.receive(encodeLeaseKeepAliveRequest({ id: 7n }));
  await cluster.advance(20_000);
  assert.deepEqual(stream.status, noLeader);
  assert.equal(stream.messages.length, ids.length);
});

test("the server stops reading from a client that does not read its responses", async () => {
  const setting = await ServiceSetting.start();
  const requests: readonly (readonly [RecordedStream, Uint8Array])[] = [
    [setting.open(lease.leaseKeepAlive), encodeLeaseKeepAliveRequest({ id: 5n })],
    [setting.open(watch.watch), createWatch()],
  ];
  for (const [stream, request] of requests) {
    stream.hasRoom = false;
    stream.receive(request);
    await setting.cluster.advance(1_000);
    assert.equal(stream.messages.length, 1);
    assert.equal(stream.isPaused, true);
    stream.drain();
    assert.equal(stream.isPaused, false);
  }
});

test("watchers are paused only if the transport is blocked and will call back", async () => {
  const setting = await ServiceSetting.start();
  const { cluster, member, streams } = setting;
  const stream = setting.open(watch.watch);
  stream.receive(createWatch());
  const putTwice = async (): Promise<void> => {
    for (let count = 0; count < 2; count += 1) {
      setting.call(kv.put, encodePutRequest({ key: Buffer.from("a") }));
      await cluster.advance(200);
    }
  };
  const parked = (): readonly number[] => {
    const { slowWatcherTotal, fallbacksTotal } = member.state.store.stats();
    return [slowWatcherTotal, fallbacksTotal];
  };
  // It holds much and takes more: there is no drain to wait for.
  stream.bufferedBytes = 8 * 1024 * 1024;
  assert.equal(streams.watchBufferedBytes, 8 * 1024 * 1024);
  await putTwice();
  assert.equal(stream.messages.length, 3);
  assert.deepEqual(parked(), [0, 0]);
  // It has enough: what comes then waits in the store, until it can take more.
  stream.hasRoom = false;
  await putTwice();
  assert.equal(stream.messages.length, 5);
  await putTwice();
  assert.equal(stream.messages.length, 5);
  assert.deepEqual(parked(), [1, 1]);
  stream.bufferedBytes = 0;
  stream.drain();
  await cluster.advance(200);
  assert.equal(stream.messages.length, 6, "two revisions in one answer");
  streams.close();
  assert.equal(streams.watchBufferedBytes, 0);
});

test("an idle watch gets a progress notification after each period, including the first", async () => {
  const setting = await ServiceSetting.start();
  const stream = setting.open(watch.watch);
  stream.receive(createWatch(true));
  assert.equal(stream.messages.length, 1);
  // A period, and the tenth that streams add to fall apart.
  for (let periods = 1; periods < 4; periods += 1) {
    await setting.cluster.advance(1.1 * setting.context.options.watchProgressMillis);
    assert.equal(stream.messages.length, 1 + periods);
  }
});

test("a Defragment waits until a compaction has removed its versions", async () => {
  const setting = await ServiceSetting.start();
  const { cluster, member } = setting;
  const { store } = member.state;
  const compacted = Promise.withResolvers<void>();
  store.compactionFinished = () => compacted.promise;
  const call = setting.call(maintenance.defragment, new Uint8Array(0));
  await cluster.advance(1_000);
  assert.equal(call.status, undefined);
  compacted.resolve();
  await cluster.advance(1_000);
  assert.equal(call.status, "ok");
});

test("a Defragment without disk space fails as if the database were out of space", async () => {
  const setting = await ServiceSetting.start();
  const error = new DiskFullError("defragment the database", new Error("ENOSPC"));
  setting.member.state.store.backend.defragment = () => Promise.reject(error);
  const stream = setting.call(maintenance.defragment, new Uint8Array(0));
  await setting.cluster.advance(100);
  const message = "etcdserver: mvcc: database space exceeded";
  assert.deepEqual(stream.status, { code: 8, message });
});

test("a Snapshot whose client stops reading is ended, and makes room for the next", async () => {
  const setting = await ServiceSetting.start();
  const stuck = [0, 1].map(() => setting.call(maintenance.snapshot, new Uint8Array(0)));
  for (const stream of stuck) stream.write = () => false;
  await setting.cluster.advance(61_000);
  const message = "Cannot keep a snapshot open: its reader has taken nothing for 60 s";
  for (const { status } of stuck) assert.deepEqual(status, { code: 10, message });
  const next = setting.call(maintenance.snapshot, new Uint8Array(0));
  await setting.cluster.advance(1_000);
  assert.equal(next.status, "ok");
});

const keyCount = 5_000;

/** Writes three revisions of many keys: all created, some changed, some deleted. */
function fill({ state: { store } }: Member): void {
  for (const [step, from] of [0, 1_000, 2_000].entries()) {
    const write = store.beginWrite();
    for (let index = from; index < keyCount; index += step + 1) {
      const key = `key${String(index).padStart(5, "0")}`;
      if (step === 2) write.deleteRange(key, "");
      else write.put(key, Buffer.from(`${(index * 7_919) % 1_000}`), BigInt(index % 3));
    }
    write.end();
  }
}

/** All keys in the state of this member. */
const wholeRange = encodeRangeRequest({
  ...{ key: Buffer.of(0), rangeEnd: Buffer.of(0), serializable: true },
});

test("a range in slices has the same result as a range in one step, in every order", async () => {
  const setting = await ServiceSetting.start();
  const { cluster, member } = setting;
  fill(member);
  const newest = member.state.store.currentRevision;
  const bound = fc.constantFrom(0, 0, 0, newest - 2, newest - 1, newest);
  const request = fc.record({
    key: fc.constantFrom("k", "key00900", "key03000", "x").map((key) => Buffer.from(key)),
    rangeEnd: fc.constantFrom("\0", "l", "key04000").map((end) => Buffer.from(end)),
    ...{ limit: fc.constantFrom(0, 0, 1, 100, 2_500, 4_999), revision: bound },
    ...{ sortOrder: fc.nat(2), sortTarget: fc.nat(4), keysOnly: fc.boolean() },
    countOnly: fc.constantFrom(false, false, false, true),
    ...{ minModRevision: bound, maxModRevision: bound },
    ...{ minCreateRevision: bound, maxCreateRevision: bound },
    serializable: fc.constant(true),
  });
  await fc.assert(
    fc.property(request, (wanted: RangeRequestInit) => {
      const bytes = encodeRangeRequest(wanted);
      const stream = setting.call(kv.range, bytes);
      while (stream.status === undefined) assert.ok(cluster.scheduler.step());
      const { header, ...answer } = decodeRangeResponse(messageOf(stream));
      assert.equal(header?.revision, newest);
      const atOnce = toRangeResponse(member.state.range(decodeRangeRequest(bytes)));
      const { header: _header, ...expected } = decodeRangeResponse(encodeRangeResponse(atOnce));
      assert.deepEqual(answer, expected);
    }),
    { seed: 1, numRuns: 40 },
  );
});

test("the chunks of a range stream add up to the response of the range, sorted as a whole", async () => {
  const setting = await ServiceSetting.start();
  const { cluster, member } = setting;
  fill(member);
  for (const sortTarget of [0, 1, 2, 3, 4]) {
    for (const limit of [0, 2_500]) {
      const bytes = encodeRangeRequest({ ...decodeRangeRequest(wholeRange), sortTarget, limit });
      const stream = setting.call(kv.rangeStream, bytes);
      while (stream.status === undefined) assert.ok(cluster.scheduler.step());
      assert.equal(stream.status, "ok");
      const chunks = stream.messages.map((message) => {
        return decodeRangeStreamResponse(message).rangeResponse ?? assert.fail("no range");
      });
      const kvs = chunks.flatMap((chunk) => chunk.kvs);
      const expected = decodeRangeResponse(
        encodeRangeResponse(toRangeResponse(member.state.range(decodeRangeRequest(bytes)))),
      );
      const { more, count } = chunks.at(-1) ?? assert.fail("no chunk");
      assert.deepEqual([kvs, more, count], [expected.kvs, expected.more, expected.count]);
    }
  }
});

test("the same list has the same pairs until something in it is written or compacted", async () => {
  const setting = await ServiceSetting.start();
  fill(setting.member);
  const { store } = setting.member.state;
  const list = (revision: number): readonly [string, number] | "refused" => {
    const range = { key: Buffer.from("key"), rangeEnd: Buffer.from("key00300"), revision };
    const call = setting.call(kv.range, encodeRangeRequest({ ...range, serializable: true }));
    if (call.status !== "ok") return "refused";
    const { header, kvs } = decodeRangeResponse(messageOf(call));
    return [Buffer.from(kvs[0]?.value ?? []).toString(), header?.revision ?? 0];
  };
  const change = (act: (write: ReturnType<typeof store.beginWrite>) => void): void => {
    const write = store.beginWrite();
    act(write);
    write.end();
  };
  const old = store.currentRevision;
  const [before = ""] = list(0);
  const { rangeTotal } = store.counters;
  assert.deepEqual([list(0), list(old), list(old)], Array(3).fill([before, old]));
  assert.equal(store.counters.rangeTotal, rangeTotal + 3);
  change((write) => write.put("other", Buffer.from("new"), 0n));
  assert.deepEqual([list(0), list(old)], Array(2).fill([before, old + 1]));
  change((write) => write.put("key00000", Buffer.from("new"), 0n));
  assert.deepEqual(
    [list(0), list(old)],
    [
      ["new", old + 2],
      [before, old + 2],
    ],
  );
  change((write) => write.deleteRange("key00000", ""));
  const [next = ""] = list(0);
  assert.notEqual(next, "new");
  void store.scheduleCompaction(old + 3);
  assert.deepEqual([list(0), list(old)], [[next, old + 3], "refused"]);
});

test("a list of several slices is shared, unless its range was written while it was read", async () => {
  const setting = await ServiceSetting.start();
  const { store } = setting.member.state;
  fill(setting.member);
  const finish = (call: RecordedStream) => {
    while (call.status === undefined) assert.ok(setting.cluster.scheduler.step());
    return decodeRangeResponse(messageOf(call));
  };
  const overtaken = setting.call(kv.range, wholeRange);
  const write = store.beginWrite();
  write.put("key00000", Buffer.from("new"), 0n);
  write.end();
  assert.equal(finish(overtaken).header?.revision, store.currentRevision - 1);
  const read = finish(setting.call(kv.range, wholeRange));
  assert.equal(Buffer.from(read.kvs[0]?.value ?? []).toString(), "new");
  const shared = setting.call(kv.range, wholeRange);
  assert.equal(shared.status, "ok", "it needs no slices");
  assert.deepEqual(finish(shared), read);
});

test("shared lists stay within their memory, and a new one displaces only the oldest", async () => {
  const setting = await ServiceSetting.start();
  const write = setting.member.state.store.beginWrite();
  for (let at = 0; at < 1_500; at++) write.put(`key${at}`, Buffer.alloc(1_000), 0n);
  write.end();
  // Each request has 1.5 MB of pairs, so two fit.
  const isShared = (end: string): boolean => {
    const range = { key: Buffer.from("key"), rangeEnd: Buffer.from(end), serializable: true };
    const call = setting.call(kv.range, encodeRangeRequest(range));
    const isDone = call.status === "ok";
    while (call.status === undefined) assert.ok(setting.cluster.scheduler.step());
    return isDone;
  };
  assert.deepEqual(["x", "y", "x", "z"].map(isShared), [false, false, true, false]);
  assert.deepEqual(["y", "z", "x"].map(isShared), [true, true, false]);
});

test("a range in slices is complete even if a compaction overtakes it", async () => {
  const setting = await ServiceSetting.start();
  const { store } = setting.member.state;
  fill(setting.member);
  const { count } = store.range({ key: "k", rangeEnd: "l" });
  const answer = setting.call(kv.range, wholeRange);
  assert.equal(answer.status, undefined, "it is read in slices");
  const write = store.beginWrite();
  write.put("key00000", Buffer.from("new"), 0n);
  write.end();
  void store.scheduleCompaction(store.currentRevision);
  while (answer.status === undefined) assert.ok(setting.cluster.scheduler.step());
  const { kvs, header, ...rest } = decodeRangeResponse(messageOf(answer));
  assert.deepEqual(
    [kvs.length, rest.count, header?.revision],
    [count, count, store.currentRevision],
  );
  assert.equal(Buffer.from(kvs[0]?.value ?? []).toString(), "new");
});

test("reads that may be large wait for their turn on the connection, also between slices", async () => {
  const setting = await ServiceSetting.start();
  const { cluster, member, methods } = setting;
  fill(member);
  const write = member.state.store.beginWrite();
  write.put("large", Buffer.alloc(100_000), 0n);
  write.end();
  const turns: (() => void)[] = [];
  const whileFull = ({ path }: { readonly path: string }, request: Uint8Array): RecordedStream => {
    const stream = Object.assign(new RecordedStream(), { turns });
    const method = methods.find((each) => each.path === path);
    if (method?.kind === "unary") method.handle(request, stream);
    return stream;
  };
  const large = { key: Buffer.from("large") };
  const success = [{ request: { case: "requestRange", value: large } }] as const;
  const waiting: readonly RecordedStream[] = [
    Object.assign(setting.call(kv.range, wholeRange), { turns }),
    whileFull(kv.range, wholeRange),
    whileFull(kv.range, encodeRangeRequest(large)),
    whileFull(kv.txn, kv.txn.encodeRequest({ success })),
  ];
  const small = whileFull(kv.range, encodeRangeRequest({ key: Buffer.from("missing") }));
  await cluster.advance(1_000);
  assert.deepEqual([small.status, turns.length], ["ok", waiting.length]);
  assert.ok(waiting.every(({ status }) => status === undefined));
  for (const stream of waiting) stream.turns = undefined;
  for (const resume of turns) resume();
  await cluster.advance(1_000);
  assert.ok(waiting.every(({ status }) => status === "ok"));
});

test("a cancelled call stops the slices of its range", async () => {
  const setting = await ServiceSetting.start();
  fill(setting.member);
  const stream = setting.call(kv.range, wholeRange);
  stream.isCancelled = true;
  await setting.cluster.advance(1_000);
  assert.deepEqual([stream.status, stream.messages], [undefined, []]);
});

test("slices end when a snapshot is being installed, as do new calls", async () => {
  const { cluster } = await ServiceSetting.start();
  const { leaderNode, follower, followerNode } = cluster.roles();
  fill(follower);
  const held = new SimScheduler();
  const slices = new SliceScheduler(new SimClock(cluster.scheduler), new SimTimers(held));
  const setting = new ServiceSetting(cluster, follower, { slices });
  const calls = [kv.range, kv.rangeStream].map((method) => setting.call(method, wholeRange));
  for (const { status } of calls) assert.equal(status, undefined, "it is read in slices");
  cluster.isolate(follower);
  for (let write = 0; write < 100; write += 1) {
    cluster.write(leaderNode);
    await cluster.advance(20);
  }
  cluster.network.healAll();
  followerNode.files.setFaultPolicy(({ kind }) =>
    kind === "datasync" ? { kind: "delay", millis: 500 } : undefined,
  );
  while (!follower.isRestoring) await cluster.advance(10);
  while (held.pending > 0) held.step();
  for (const { status } of calls) {
    assert.deepEqual(status, toStatus(new ServiceError("timeout-applied-index")));
  }
});

test("a page of small values is complete at once, any other takes several turns", async () => {
  const setting = await ServiceSetting.start();
  const write = setting.member.state.store.beginWrite();
  for (let index = 0; index < 2_000; index += 1) {
    const key = String(index).padStart(5, "0");
    write.put(`small${key}`, Buffer.from("value"), 0n);
    if (index < 40) write.put(`large${key}`, Buffer.alloc(400_000), 0n);
  }
  write.end();
  const ask = (key: string, rangeEnd: string): RecordedStream => {
    const range = { key: Buffer.from(key), rangeEnd: Buffer.from(rangeEnd), limit: 2_000 };
    return setting.call(kv.range, encodeRangeRequest({ ...range, serializable: true }));
  };
  assert.equal(ask("small", "t").status, "ok");
  const large = ask("large", "m");
  assert.equal(large.status, undefined);
  await setting.cluster.advance(10);
  assert.equal(decodeRangeResponse(messageOf(large)).kvs.length, 40);
});

test("slow requests are logged by --warning-unary-request-duration, one a second", () => {
  const scheduler = new SimScheduler();
  const lines: unknown[] = [];
  const ended: number[] = [];
  const nothing = (): void => undefined;
  const observer = logSlowCalls(
    {
      ...{ callStarted: nothing, messageReceived: nothing, messageSent: nothing },
      callEnded: (_method, _code, millis) => ended.push(millis),
    },
    300,
    {
      clock: new SimClock(scheduler),
      logger: { ...noopLogger, warn: (message, fields) => lines.push({ message, ...fields }) },
    },
  );
  const put: RpcMethod = { kind: "unary", path: kv.put.path, handle: nothing };
  const stream: RpcMethod = { kind: "bidi-stream", path: watch.watch.path, handle: nothing };
  observer.callEnded(put, StatusCode.OK, 300);
  observer.callEnded(stream, StatusCode.OK, 5_000);
  assert.deepEqual(lines, []);
  for (const millis of [301.5, 400, 500]) observer.callEnded(put, StatusCode.OK, millis);
  scheduler.advance(1_000);
  observer.callEnded(put, StatusCode.DEADLINE_EXCEEDED, 5_000);
  const common = {
    ...{ message: "request took too long", method: kv.put.path, "expected-duration": "300ms" },
  };
  assert.deepEqual(lines, [
    { ...common, took: "301.500ms", code: "OK", others: 0 },
    { ...common, took: "5000.000ms", code: "DEADLINE_EXCEEDED", others: 2 },
  ]);
  assert.equal(ended.length, 6, "metrics hear of all of them");
});
