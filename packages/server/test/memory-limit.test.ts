/** A member that is short of memory, beside two that are not. The real cap is in `test/nightly`. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { type RangeRequestInit, type RequestOpInit, services } from "@quorate/api";
import type { Memory } from "@quorate/platform";
import { ServiceSetting } from "./support/service-setting.ts";

const { kv, watch } = services;
const mebibyte = 2 ** 20;
const refused = /more than the \d+ MiB that this member has memory for/;
const keys = Array.from({ length: 16 }, (_, at) => Buffer.of(1, at));
const all = { key: Buffer.of(1), rangeEnd: Buffer.of(3) };
const puts = (fields: object): RequestOpInit[] =>
  keys.map((key) => ({ request: { case: "requestPut", value: { key, ...fields } } }));

/** A memory that has so much for large reads, and its reserve. */
const withRoom = (bytes: number): Memory => ({
  room: (_, form) => (form === "reserve" ? bytes + 25 * mebibyte : bytes),
});

/** Each member has 16 large values, and then many small ones. */
async function start(roomBytes: number) {
  const setting = await ServiceSetting.start();
  const states = setting.cluster.nodes.flatMap(({ member }) => member?.state ?? []);
  for (const { store } of states) {
    const txn = store.beginWrite();
    for (const key of keys) txn.put(key.toString(), Buffer.alloc(mebibyte), 0n);
    for (let at = 0; at < 100; at++) txn.put(`\x02${at}`, Buffer.of(), 0n);
    txn.end();
    store.backend.endUnit();
  }
  const { store } = setting.member.state;
  store.memory = withRoom(roomBytes);
  const call = async <Request>(
    method: { readonly path: string; readonly encodeRequest: (request: Request) => Uint8Array },
    request: NoInfer<Request>,
  ): Promise<string> => {
    const stream = setting.call(method, method.encodeRequest(request));
    while (stream.status === undefined) await setting.cluster.advance(5);
    return stream.status === "ok" ? "ok" : stream.status.message;
  };
  const watchFrom = (startRevision: number, prevKv: boolean, range = all) => {
    const stream = setting.open(watch.watch);
    const value = { ...range, startRevision, prevKv };
    stream.receive(watch.watch.encodeRequest({ requestUnion: { case: "createRequest", value } }));
    return () => stream.messages.slice(1).map((each) => watch.watch.decodeResponse(each));
  };
  return { setting, states, store, call, watchFrom };
}

test("reads that do not fit are refused, and others are served", async () => {
  const { call, store } = await start(mebibyte);
  const ranges: RangeRequestInit[] = [all, { ...all, sortTarget: 3, sortOrder: 2 }];
  for (const value of ranges) {
    assert.match(await call(kv.range, value), refused);
    assert.match(
      await call(kv.txn, { success: [{ request: { case: "requestRange", value } }] }),
      refused,
    );
  }
  assert.match(await call(kv.txn, { success: puts({ ignoreValue: true }) }), refused);
  assert.equal(store.currentRevision, 2, "that write was not proposed");
  const byValue = { ...all, sortTarget: 4, sortOrder: 1, keysOnly: true } as const;
  assert.match(await call(kv.range, byValue), refused, "a sort leaves as much as it takes");
  store.memory = withRoom(10 * mebibyte);
  assert.equal(await call(kv.range, all), "ok", "its first pairs suggest 116 MiB");
  store.memory = withRoom(-1);
  assert.match(await call(kv.range, { ...all, sortTarget: 4, sortOrder: 1, limit: 1 }), refused);
  assert.equal(await call(kv.range, { ...all, limit: 7 }), "ok");
  assert.equal(await call(kv.rangeStream, all), "ok");
});

test("when unread responses have used up the reserve, only short lists are served", async () => {
  const { call, store } = await start(-1);
  const some = { ...all, limit: 7 };
  assert.equal(await call(kv.range, some), "ok");
  const inTxn = { success: [{ request: { case: "requestRange", value: some } }] } as const;
  assert.match(await call(kv.txn, inTxn), /no memory for another list/, "it needs one buffer");
  store.memory = { room: () => -1 };
  assert.match(await call(kv.range, some), /no memory for another list/);
  assert.match(await call(kv.rangeStream, some), /no memory for another list/);
  const byValue = { ...all, rangeEnd: Buffer.of(1, 7), sortTarget: 4, keysOnly: true } as const;
  assert.match(await call(kv.range, byValue), /no memory for another list/, "a sort holds values");
  assert.equal(await call(kv.range, { ...all, key: Buffer.of(2) }), "ok");
});

for (const kind of ["deletion", "transaction"])
  test(`a ${kind} whose previous values do not fit has the same effect on all members (P8)`, async () => {
    const { call, setting, states, watchFrom } = await start(mebibyte);
    const live = watchFrom(0, true);
    const plain = watchFrom(0, false);
    const response =
      kind === "deletion"
        ? call(kv.deleteRange, { ...all, prevKv: true })
        : call(kv.txn, { success: puts({ prevKv: true }) });
    assert.match(await response, /has memory for.*have taken effect/);
    const late = watchFrom(3, true);
    await setting.cluster.advance(200);
    assert.equal(new Set(states.map((state) => state.stateHash())).size, 1);
    assert.equal(plain()[0]?.events.length, kind === "deletion" ? 116 : 16);
    for (const responses of [live(), late()])
      assert.deepEqual(
        responses.map((each) => [each.canceled, each.compactRevision]),
        [[true, 4]],
      );
  });

test("a revision with too many events ends only the watches that it concerns", async () => {
  const { setting, store, watchFrom } = await start(mebibyte);
  const wide = watchFrom(0, false);
  const narrow = watchFrom(0, false, { ...all, rangeEnd: Buffer.of(2) });
  const txn = store.beginWrite();
  txn.put("\x01", Buffer.of(), 0n);
  for (let at = 0; at < 17_000; at++) txn.put(`\x02${at}`, Buffer.of(), 0n);
  txn.end();
  store.backend.endUnit();
  await setting.cluster.advance(100);
  const seen = [...wide(), ...narrow()].map((each) => [each.events.length, each.compactRevision]);
  assert.deepEqual(seen, [
    [0, 4],
    [1, 0],
  ]);
});

test("previous values of many revisions reach a watcher in pieces", async () => {
  const { call, setting, watchFrom } = await start(-1);
  for (const key of keys) await call(kv.deleteRange, { key });
  const responses = watchFrom(3, true);
  await setting.cluster.advance(100);
  const sizes = responses().flatMap(({ events }) =>
    events.map(({ prevKv }) => prevKv?.value.length),
  );
  assert.deepEqual(
    sizes,
    keys.map(() => mebibyte),
  );
});

test("a refusal in etcd's words logs its figure, once a second", async (context) => {
  const setting = await ServiceSetting.start();
  const warn = context.mock.fn();
  Object.assign(setting.context, { logger: { warn } });
  const put = kv.put.encodeRequest({ key: all.key, value: Buffer.alloc(1_600_000) });
  const status = { code: 3, message: "etcdserver: request is too large" };
  for (let times = 0; times < 2; times++)
    assert.deepEqual(setting.call(kv.put, put).status, status);
  await setting.cluster.advance(1_100);
  setting.call(kv.txn, kv.txn.encodeRequest({ success: keys.flatMap(() => puts({})) }));
  const lines = warn.mock.calls.map((call) => JSON.stringify(call.arguments));
  assert.match(lines.join("\n"), /^.*1600007 bytes.*1572864.*\n.*128 operations.*$/);
});
