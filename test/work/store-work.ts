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
const keys = { keyPrefix: "key/", keyCount: 100, valueBytes: 256, isSerializable: false };
const watchers = 100;

export async function countStore(
  programs: CountedPrograms,
  size = 3,
): Promise<Record<string, Work>> {
  const leader = await findLeader(programs, await startStore(programs, size));
  const connect = () => programs.finish(GrpcConnection.connect(leader, 5_000));
  let connection = await connect();
  const call = (path: string, request: Uint8Array) =>
    programs.finish(callOnce(connection, path, request));
  /** Writes include the commit to the database, which follows within half a second. */
  const count = async (rounds: number, each: number, act: () => Promise<unknown>, millis = 500) => {
    // A connection compresses the path of only its first method.
    connection = await connect();
    await act();
    await programs.pass(millis);
    return await programs.count(rounds * each, async () => {
      for (let round = 0; round < rounds; round++) await act();
      await programs.pass(millis);
    });
  };
  const countRequests = (kind: "put" | "range" | "txn", rounds: number, length: number) => {
    const source = requestSource({ kind, ...keys });
    const send = async (_: unknown, at: number): Promise<void> => {
      const request = source.request(at).subarray(prefixBytes);
      const response = await callOnce(connection, source.path(at), request);
      assert.ok(source.isRight(response, 0, response.length), `a wrong response to a ${kind}`);
    };
    const act = () => programs.finish(Promise.all(Array.from({ length }, send)));
    return count(rounds, length, act, kind === "range" ? 0 : undefined);
  };

  await programs.pass(1_000);
  const work: Record<string, Work> = {
    "a Put alone": await countRequests("put", 50, 1),
    "a Put among many": await countRequests("put", 5, 100),
    "a read alone": await countRequests("range", 20, 1),
    "a read among many": await countRequests("range", 5, 100),
    "a transaction": await countRequests("txn", 5, 100),
  };

  const key = Buffer.from("name");
  await call(lease.leaseGrant.path, api.encodeLeaseGrantRequest({ id: 1n, ttl: 600 }));
  work["a lock"] = await count(20, 1, async () => {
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
  work["a watch event"] = await count(20, watchers, async () => {
    responses = 0;
    await call(kv.put.path, api.encodePutRequest({ key, value: Buffer.alloc(keys.valueBytes) }));
    assert.equal(responses, watchers);
  });
  return work;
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
