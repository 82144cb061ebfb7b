/**
 * Queues of owners, as etcd's clients form them for locks and elections.
 *
 * Whoever wants the name "job" puts a key below `job/` that is bound to its lease. The oldest key
 * owns the name, and each of the others waits until the one before it is gone:
 *
 *     job/1a   created at 7    owner
 *     job/2b   created at 9    waits for job/1a
 *     job/3c   created at 12   waits for job/2b
 */
import {
  CompareCompareTarget,
  RangeRequestSortOrder,
  RangeRequestSortTarget,
  decodeEvent,
  services,
  type CompareInit,
  type Event,
  type KeyValue,
  type PutRequestInit,
  type RangeRequestInit,
  type RequestOpInit,
  type ResponseHeader,
  type ResponseOp,
} from "@quorate/api";
import { keyFromBytes, type WatchRequest } from "@quorate/mvcc";
import { cancelledError, EmbeddedCallError, type Caller } from "../embedded/embedded-call.ts";
import type { EmbeddedClient } from "../embedded/embedded-client.ts";
import type { ServiceContext } from "../service-context.ts";

const { kv, lease } = services;

/** TTL of a lease that the server makes because the caller gave none. */
const leaseTtlSeconds = 60;

/** A place in the queue. */
export interface QueuedKey {
  readonly key: Uint8Array;
  readonly lease: bigint;
  /** The revision at which the key was created, which is its place. */
  readonly revision: number;
  /** The key as it was if the lease had a place already. */
  readonly earlier: KeyValue | undefined;
  /** Whether no other key was older. */
  readonly isFirst: boolean;
  readonly header: ResponseHeader | undefined;
}

/** Joins the queue of a name, or finds the place that the same lease has in it. */
export async function join(
  client: EmbeddedClient,
  request: { readonly name: Uint8Array; readonly lease: bigint; readonly value?: Uint8Array },
  caller: Caller,
): Promise<QueuedKey> {
  const id = await openLease(client, request.lease, caller);
  const key = Buffer.concat([request.name, Buffer.from(`/${BigInt.asUintN(64, id).toString(16)}`)]);
  const owner: RequestOpInit = { request: { case: "requestRange", value: ownerOf(request.name) } };
  const put: PutRequestInit = { key, value: request.value, lease: id };
  const { header, succeeded, responses } = await client.unary(
    kv.txn,
    {
      compare: [isCreatedAt(key, 0)],
      success: [{ request: { case: "requestPut", value: put } }, owner],
      failure: [{ request: { case: "requestRange", value: { key } } }, owner],
    },
    caller,
  );
  const earlier = succeeded ? undefined : pairOf(responses[0]);
  const revision = earlier?.createRevision ?? header?.revision ?? 0;
  const isFirst = pairOf(responses[1])?.createRevision === revision;
  return { key, lease: id, revision, earlier, isFirst, header };
}

function pairOf(operation: ResponseOp | undefined): KeyValue | undefined {
  const response = operation?.response;
  return response?.case === "responseRange" ? response.value.kvs[0] : undefined;
}

/** Waits until no key of the queue is older. */
export async function waitForTurn(
  context: ServiceContext,
  client: EmbeddedClient,
  name: Uint8Array,
  { revision }: QueuedKey,
  caller: Caller,
): Promise<void> {
  for (;;) {
    const { header, kvs } = await client.unary(
      kv.range,
      {
        ...keysBelow(name),
        sortOrder: RangeRequestSortOrder.DESCEND,
        sortTarget: RangeRequestSortTarget.CREATE,
        maxCreateRevision: revision - 1,
        limit: 1,
      },
      caller,
    );
    const [before] = kvs;
    if (before === undefined) return;
    const startRevision = (header?.revision ?? 0) + 1;
    await nextEvents(
      context,
      { key: keyFromBytes(before.key), startRevision, withoutPuts: true },
      caller,
    );
  }
}

/** The oldest key of the queue: its owner. */
export function ownerOf(name: Uint8Array): RangeRequestInit {
  return {
    ...keysBelow(name),
    sortOrder: RangeRequestSortOrder.ASCEND,
    sortTarget: RangeRequestSortTarget.CREATE,
    limit: 1,
  };
}

/** A condition: the key is the one that was created then; 0 if there must be none. */
export function isCreatedAt(key: Uint8Array, revision: number): CompareInit {
  const { CREATE } = CompareCompareTarget;
  return { key, target: CREATE, targetUnion: { case: "createRevision", value: revision } };
}

/** An operation that deletes a key. */
export function deletion(key: Uint8Array): RequestOpInit {
  return { request: { case: "requestDeleteRange", value: { key } } };
}

/** The range of a queue. */
export function keysBelow(name: Uint8Array): {
  readonly key: Uint8Array;
  readonly rangeEnd: Uint8Array;
} {
  // "0" is the character after "/".
  return {
    key: Buffer.concat([name, Buffer.from("/")]),
    rangeEnd: Buffer.concat([name, Buffer.from("0")]),
  };
}

/** Grants a lease if none is given; otherwise renews the given one, so that its owner has time. */
async function openLease(client: EmbeddedClient, id: bigint, caller: Caller): Promise<bigint> {
  if (id === 0n) {
    const granted = await client.unary(lease.leaseGrant, { ttl: leaseTtlSeconds }, caller);
    return granted.id;
  }
  await new Promise<void>((resolve, reject) => {
    const { path, encodeRequest } = lease.leaseKeepAlive;
    const stream = client.open(path, caller, {
      receive: () => true,
      end: (status) => {
        if (status === undefined) resolve();
        else reject(new EmbeddedCallError(status));
      },
    });
    stream.send(encodeRequest({ id }));
    stream.halfClose();
  });
  return id;
}

/** Waits for the first events of a new watcher; none if their history was compacted. */
export function nextEvents(
  { member }: ServiceContext,
  request: WatchRequest,
  caller: Caller,
): Promise<readonly Event[]> {
  return new Promise((resolve, reject) => {
    // A sink must not call its stream, so that is closed a little later.
    const finish = (settle: () => void): void => {
      queueMicrotask(() => watch.close());
      settle();
    };
    const watch = member.state.store.openWatchStream({
      send: (_id, { events }) => {
        finish(() => resolve(events.map(decodeEvent)));
        return false;
      },
      flush: () => undefined,
      compacted: () => finish(() => resolve([])),
    });
    caller.onCancel(() => finish(() => reject(cancelledError())));
    watch.watch(request);
  });
}
