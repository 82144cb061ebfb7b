/** The work of all members for requests to their leader. */
import assert from "node:assert/strict";
import * as api from "@quorate/api";
import { callOnce } from "../bench/load/call-once.ts";
import { GrpcConnection, prefixed } from "../bench/load/grpc-connection.ts";
import { prefixBytes } from "../bench/load/message-assembler.ts";
import { requestSource } from "../bench/load/operation.ts";
import type { CountedPrograms, Work } from "./counted-programs.ts";
import { startStore } from "./set-up.ts";

const { kv, lease, lock, maintenance, watch } = api.services;
/** Values are short, since the many cheap tokens of checksums would hide a change in the rest. */
const keys = { keyPrefix: "key/", keyCount: 100, valueBytes: 16, isSerializable: false };
const watchers = 100;
/** More than one slice of a range. */
const listedKeys = 1_500;
/** Writes are counted with their commit to the database, which follows within this time. */
const commitMillis = 500;

export async function countMember(programs: CountedPrograms): Promise<Record<string, Work>> {
  const { connect, count, countRequests } = await start(programs, 1);
  const work: Record<string, Work> = {
    "a Put alone": await countRequests("put", 50, 1),
    "a Put among many": await countRequests("put", 5, 100),
    "a read alone": await countRequests("range", 20, 1),
    "a read among many": await countRequests("range", 5, 100),
    "a transaction": await countRequests("txn", 5, 100),
  };

  const connection = await connect();
  const call = (path: string, request: Uint8Array) =>
    programs.finish(callOnce(connection, path, request));
  const key = Buffer.from("name");
  await call(lease.leaseGrant.path, api.encodeLeaseGrantRequest({ id: 1n, ttl: 600 }));
  work["a lock"] = await count(20, 1, commitMillis, async () => {
    const held = await call(lock.lock.path, api.encodeLockRequest({ name: key, lease: 1n }));
    await call(lock.unlock.path, api.encodeUnlockRequest(api.decodeLockResponse(held)));
  });

  let responses = 0;
  const create = api.encodeWatchRequest({
    requestUnion: { case: "createRequest", value: { key } },
  });
  for (let at = 0; at < watchers; at++)
    connection
      .open(watch.watch.path, { onMessage: () => void responses++, onEnd: () => undefined })
      .send(prefixed(create));
  let expected = watchers;
  work["a watch event"] = await count(20, watchers, commitMillis, async () => {
    await call(kv.put.path, api.encodePutRequest({ key, value: Buffer.alloc(keys.valueBytes) }));
    expected += watchers;
  });
  assert.equal(responses, expected, "responses to the watchers");

  for (let begin = 0; begin < listedKeys; begin += 100) {
    const success = Array.from({ length: 100 }, (_, at) => {
      const value = { key: Buffer.from(`list/${begin + at}`) };
      return { request: { case: "requestPut", value } } as const;
    });
    await call(kv.txn.path, kv.txn.encodeRequest({ success }));
  }
  await programs.pass(commitMillis);
  const list = api.encodeRangeRequest({
    key: Buffer.from("list/"),
    rangeEnd: Buffer.from("list0"),
  });
  work["a list of 1,500 keys that is read again"] = await count(4, 1, 0, async () => {
    assert.equal(api.decodeRangeResponse(await call(kv.range.path, list)).kvs.length, listedKeys);
  });
  return work;
}

export async function countCluster(programs: CountedPrograms): Promise<Record<string, Work>> {
  const { countRequests } = await start(programs, 3);
  return {
    "a Put alone, on three members": await countRequests("put", 30, 1),
    "a Put among many, on three members": await countRequests("put", 5, 100),
  };
}

async function start(programs: CountedPrograms, size: number) {
  const leader = await findLeader(programs, await startStore(programs, size));
  await programs.pass(1_000);
  const connect = () => programs.finish(GrpcConnection.connect(leader, 5_000));
  /**
   * Counts `rounds` of `each` operations and the `millis` after them. A round before them warms up.
   */
  const count = async (
    rounds: number,
    each: number,
    millis: number,
    act: () => Promise<unknown>,
  ) => {
    await act();
    await programs.pass(millis);
    return await programs.count(rounds * each, async () => {
      for (let round = 0; round < rounds; round++) await act();
      await programs.pass(millis);
    });
  };
  const countRequests = async (kind: "put" | "range" | "txn", rounds: number, length: number) => {
    // A connection compresses the path of only its first method.
    const connection = await connect();
    const source = requestSource({ kind, ...keys });
    const send = async (_: unknown, at: number): Promise<void> => {
      const request = source.request(at).subarray(prefixBytes);
      const response = await callOnce(connection, source.path(at), request);
      assert.ok(source.isRight(response, 0, response.length), `a wrong response to a ${kind}`);
    };
    return await count(rounds, length, kind === "range" ? 0 : commitMillis, () =>
      programs.finish(Promise.all(Array.from({ length }, send))),
    );
  };
  return { connect, count, countRequests };
}

async function findLeader(programs: CountedPrograms, endpoints: string[]): Promise<string> {
  for (const endpoint of endpoints) {
    const connection = await programs.finish(GrpcConnection.connect(endpoint));
    const status = callOnce(connection, maintenance.status.path, Buffer.alloc(0));
    const { header, leader } = api.decodeStatusResponse(await programs.finish(status));
    connection.close();
    if (header?.memberId === leader) return endpoint;
  }
  return assert.fail("no member leads");
}
