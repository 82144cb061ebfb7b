/** The store by gRPC and as JSON, beside etcd. */
import assert from "node:assert/strict";
import { once } from "node:events";
import { type IncomingMessage, request } from "node:http";
import { type Method, services } from "@quorate/api";
import { type Client, compare, connect, op, prefixEnd } from "@quorate/client";
import { callOnce } from "../load/call-once.ts";
import { GrpcConnection } from "../load/grpc-connection.ts";
import { type Meter, meterOf } from "./meter.ts";
import { type Answer, countIn, send, startMember } from "./programs.ts";
import { calls, inLanes, type Row, type Setting, stage, textOf, times } from "./stage.ts";

/** A member with `size` keys of 256 bytes below {@link folder}. */
export interface Store {
  readonly meter: Meter;
  readonly stack: AsyncDisposableStack;
  readonly pid: number;
  readonly endpoint: string;
  readonly client: Client;
  readonly value: Buffer;
  /** Draws one of the keys. */
  key(): Buffer;
  grpc<Request, Init, Response, ResponseInit>(
    method: Method<"unary", Request, Init, Response, ResponseInit>,
    request: Init,
  ): Promise<Response>;
  json(path: string, request: object, token?: string): Promise<Answer>;
}

const { kv, lease, auth } = services;
const folder = Buffer.from("keys/");
const base64 = (bytes: Uint8Array | string): string => Buffer.from(bytes).toString("base64");

/** Starts a member of Quorate or etcd, and fills it. */
export async function startStore(
  { isOurs, size, random }: Setting,
  stack: AsyncDisposableStack,
): Promise<Store> {
  const { endpoint, pid } = await startMember(isOurs, stack);
  const connection = stack.adopt(await GrpcConnection.connect(endpoint), (own) => own.close());
  const keys = times(size, (at) => Buffer.from(`${folder}${textOf(random, 8)}/${at}`));
  const store: Store = {
    ...{ meter: meterOf([pid]), pid, stack, endpoint },
    client: stack.use(connect({ endpoints: endpoint, defaultDeadlineMillis: 60_000 })),
    value: Buffer.from(textOf(random, 256)),
    key: () => random.pick(keys),
    grpc: (method, message) =>
      callOnce(connection, method.path, method.encodeRequest(message)).then(method.decodeResponse),
    json: (path, message, token) =>
      send("POST", `http://${endpoint}/v3/${path}`, message, token ? { authorization: token } : {}),
  };
  await putAll(store, keys);
  return store;
}

function putAll({ client, value }: Store, keys: readonly Buffer[], id?: bigint): Promise<void> {
  const batches = times(keys.length / 100, (at) => keys.slice(100 * at, 100 * at + 100));
  const options = id === undefined ? {} : { lease: id };
  return inLanes(batches, 4, (batch) =>
    client
      .txn()
      .then(...batch.map((key) => op.put(key, value, options)))
      .commit(),
  );
}

/** The steps of work whose preparation would fill the budget. Both sizes handle as many keys. */
function stepsOf({ size, isQuick }: Setting) {
  return isQuick ? { warm: 1, measured: 1 } : { warm: 40_000 / size, measured: 20_000 / size };
}

/** Work that puts a key, and waits until each of `count` watchers has called `onEvents`. */
function fanOut({ client, value }: Store, key: string, count: number) {
  let missing = 0;
  let arrived = Promise.withResolvers<void>();
  return {
    onEvents: (events: number): void => {
      missing -= events;
      if (missing === 0) arrived.resolve();
    },
    step: async (): Promise<number> => {
      missing = count;
      arrived = Promise.withResolvers();
      await Promise.all([client.put(key, value), arrived.promise]);
      return count;
    },
  };
}

const rows: readonly Row<Store>[] = [
  {
    name: "store-grpc-get",
    unit: "call",
    work: ({ grpc, key }) =>
      calls(async () => assert.equal((await grpc(kv.range, { key: key() })).kvs.length, 1)),
  },
  {
    name: "store-json-get",
    unit: "call",
    work: ({ json, key }) =>
      calls(async () => {
        assert.equal(countIn(await json("kv/range", { key: base64(key()) }), '"value"'), 1);
      }),
  },
  {
    name: "store-grpc-range",
    unit: "key",
    work: ({ grpc }, { size }) => ({
      step: async () => {
        const { kvs } = await grpc(kv.range, { key: folder, rangeEnd: prefixEnd(folder) });
        assert.equal(kvs.length, size);
        return size;
      },
    }),
  },
  {
    name: "store-json-range",
    unit: "key",
    work: ({ json }, { size }) => ({
      step: async () => {
        const range = { key: base64(folder), range_end: base64(prefixEnd(folder)) };
        assert.equal(countIn(await json("kv/range", range), '"value"'), size);
        return size;
      },
    }),
  },
  {
    // Before any row that writes, so that both sides hold the same.
    name: "store-snapshot",
    unit: "key",
    work: ({ client, value }, { size }) => ({
      step: async () => {
        let bytes = 0;
        for await (const part of client.snapshot()) bytes += part.length;
        assert.ok(bytes > size * value.length);
        return size;
      },
    }),
  },
  {
    name: "store-grpc-put",
    unit: "call",
    work: ({ grpc, key, value }) => calls(() => grpc(kv.put, { key: key(), value })),
  },
  {
    name: "store-json-put",
    unit: "call",
    work: ({ json, key, value }) =>
      calls(() => json("kv/put", { key: base64(key()), value: base64(value) })),
  },
  {
    name: "store-grpc-txn",
    unit: "call",
    work: ({ client, key, value }) =>
      calls(async () => {
        const own = key();
        const txn = client
          .txn()
          .if(compare.version(own, ">", 0))
          .then(op.put(own, value), op.get(own));
        assert.ok((await txn.commit()).succeeded);
      }),
  },
  {
    name: "store-json-txn",
    unit: "call",
    work: ({ json, key, value }) =>
      calls(async () => {
        const own = { key: base64(key()) };
        const answer = await json("kv/txn", {
          compare: [{ ...own, target: "VERSION", result: "GREATER", version: 0 }],
          success: [{ request_put: { ...own, value: base64(value) } }, { request_range: own }],
        });
        assert.equal(countIn(answer, '"succeeded":true'), 1);
      }),
  },
  {
    name: "store-grpc-watch",
    unit: "event",
    work: async (store, { size }) => {
      const count = size / 10;
      const { step, onEvents } = fanOut(store, "watched", count);
      const { revision } = await store.client.range({ prefix: "watched" });
      // A client has one stream, and its watchers differ in their ranges.
      for (const at of times(count, String)) {
        const range = { begin: "watched", end: `watched${at}` };
        const watcher = store.client.watch(range, { startRevision: revision + 1 });
        void (async () => {
          for await (const _ of watcher) onEvents(1);
        })().catch(() => undefined);
      }
      return { step };
    },
  },
  {
    name: "store-json-watch",
    unit: "event",
    work: async (store, { size }) => {
      const count = size / 100;
      const { step, onEvents } = fanOut(store, "followed", count);
      for (let left = count; left > 0; left -= 1) {
        const call = request(`http://${store.endpoint}/v3/watch`, { method: "POST" });
        store.stack.defer(() => void call.destroy());
        call.on("error", () => undefined);
        call.end(JSON.stringify({ create_request: { key: base64("followed") } }));
        const [response]: IncomingMessage[] = await once(call, "response");
        await once(response ?? assert.fail(), "data");
        response?.on("data", (body: Buffer) => onEvents(countIn({ body }, "\n")));
      }
      return { step };
    },
  },
  {
    name: "store-grpc-lease",
    unit: "grant, renewal and revocation",
    work: ({ client }) =>
      calls(async () => {
        const granted = await client.lease.grant(600);
        assert.equal(await client.lease.keepAliveOnce(granted), 600);
        await client.lease.revoke(granted);
      }),
  },
  {
    name: "store-json-lease",
    unit: "grant, renewal and revocation",
    work: ({ json }) =>
      calls(async () => {
        const { ID } = JSON.parse(String((await json("lease/grant", { TTL: 600 })).body));
        assert.equal(countIn(await json("lease/keepalive", { ID }), '"TTL":"600"'), 1);
        await json("lease/revoke", { ID });
      }),
  },
  {
    name: "store-revoke-large-lease",
    unit: "key",
    work: (store, setting) => {
      const { size } = setting;
      const keys = times(size, (at) => Buffer.from(`leased/${at}`));
      let id = 0n;
      return {
        before: async () => {
          ({ id } = await store.client.lease.grant(600));
          await putAll(store, keys, id);
        },
        step: async () => {
          await store.grpc(lease.leaseRevoke, { id });
          assert.equal(await store.client.get("leased/0"), undefined);
          return size;
        },
        steps: stepsOf(setting),
      };
    },
  },
  {
    name: "store-compaction",
    unit: "old version",
    work: (store, setting) => {
      const { size } = setting;
      const keys = times(size, (at) => Buffer.from(`rewritten/${at}`));
      return {
        before: () => putAll(store, keys),
        step: async () => {
          const { revision } = await store.client.put("rewritten", "");
          await store.client.compact(revision, { physical: true });
          await assert.rejects(store.client.get("rewritten", { revision: revision - 1 }));
          return size;
        },
        steps: stepsOf(setting),
      };
    },
  },
];

const reader = { name: "reader", password: "a password" };

/** Starts a store with users. The reader's role has a permission for each hundred keys. */
async function startWithUsers(setting: Setting, stack: AsyncDisposableStack): Promise<Store> {
  const store = await startStore(setting, stack);
  const { grpc } = store;
  await grpc(auth.roleAdd, { name: "reader" });
  for (const prefix of [
    folder,
    ...times(setting.size / 100, (at) => Buffer.from(`other/${at}/`)),
  ]) {
    const perm = { key: prefix, rangeEnd: prefixEnd(prefix) };
    await grpc(auth.roleGrantPermission, { name: "reader", perm });
  }
  for (const name of ["root", "reader"]) {
    await grpc(auth.userAdd, { ...reader, name });
    await grpc(auth.userGrantRole, { user: name, role: name });
  }
  await grpc(auth.authEnable, {});
  await assert.rejects(grpc(kv.range, { key: store.key() }));
  return store;
}

const userRows: readonly Row<Store>[] = [
  {
    name: "store-grpc-password",
    unit: "sign-in",
    work: ({ grpc }) => ({
      ...calls(async () => assert.ok((await grpc(auth.authenticate, reader)).token)),
      lanes: 1,
    }),
  },
  {
    name: "store-json-password",
    unit: "sign-in",
    work: ({ json }) => ({
      ...calls(async () => assert.ok(countIn(await json("auth/authenticate", reader), '"token"'))),
      lanes: 1,
    }),
  },
  {
    name: "store-grpc-token",
    unit: "get",
    work: async ({ grpc, client, key }) => {
      const signedIn = client.withToken((await grpc(auth.authenticate, reader)).token);
      return calls(async () => assert.ok(await signedIn.get(key())));
    },
  },
  {
    name: "store-json-token",
    unit: "get",
    work: async ({ grpc, json, key }) => {
      const { token } = await grpc(auth.authenticate, reader);
      return calls(async () => {
        assert.equal(countIn(await json("kv/range", { key: base64(key()) }, token), '"value"'), 1);
      });
    },
  },
];

/** The stages of the store. */
export const storeStages = [
  stage({ beside: "etcd", size: 1_000, start: startStore, rows }),
  stage({ beside: "etcd", size: 1_000, start: startWithUsers, rows: userRows }),
];
