/** `v3electionpb.Election`: elections for clients that have no library for them. */
import {
  EventEventType,
  services,
  type KeyValue,
  type LeaderKey,
  type ResponseHeader,
} from "@quorate/api";
import type { RpcMethod, RpcStream } from "@quorate/grpc";
import { keyFromBytes } from "@quorate/mvcc";
import { cancelledError, type Caller } from "../embedded/embedded-call.ts";
import { callerUntil, type EmbeddedClient } from "../embedded/embedded-client.ts";
import type { OpenStreams } from "../open-streams.ts";
import {
  deletion,
  isCreatedAt,
  join,
  keysBelow,
  nextEvents,
  ownerOf,
  waitForTurn,
} from "./owner-queue.ts";
import { recipe, toRecipeStatus } from "./recipe.ts";
import { headerOf, type ServiceContext } from "../service-context.ts";
import { ServiceError, toStatus } from "../status.ts";

const { kv } = services;

/** The methods of the service. */
export function electionMethods(
  context: ServiceContext,
  client: EmbeddedClient,
  streams: OpenStreams,
): readonly RpcMethod[] {
  const { campaign, proclaim, leader, observe, resign } = services.election;
  return [
    recipe(context, campaign, async ({ name, lease, value }, caller) => {
      const place = await join(client, { name, lease, value }, caller);
      const own = { name, key: place.key, rev: place.revision, lease: place.lease };
      try {
        if (place.earlier !== undefined && !Buffer.from(value).equals(place.earlier.value)) {
          await announce(client, own, value, caller);
        }
        await waitForTurn(context, client, name, place, caller);
        return { header: place.header, leader: own };
      } catch (error) {
        await withdraw(client, own, callerUntil(caller));
        throw error;
      }
    }),
    recipe(context, proclaim, async ({ leader: own, value }, caller) => {
      if (own === undefined) throw new ServiceError("election-leader-missing");
      return { header: await announce(client, own, value, caller) };
    }),
    recipe(context, leader, async ({ name }, caller) => {
      const { header, kvs } = await client.unary(kv.range, ownerOf(name), caller);
      if (kvs[0] === undefined) throw new ServiceError("election-no-leader");
      return { header, kv: kvs[0] };
    }),
    {
      kind: "server-stream",
      path: observe.path,
      handle: (bytes, stream) => {
        try {
          streams.admit(stream);
          const { name } = observe.decodeRequest(context.member.detachFromBuffer(bytes));
          const ended = new AbortController();
          streams.add(stream, () => ended.abort());
          const caller = callerUntil(stream, ended.signal);
          follow(context, client, { name, stream, caller }).catch((error: unknown) => {
            streams.delete(stream);
            stream.fail(toRecipeStatus(error));
          });
        } catch (error) {
          stream.fail(toStatus(error));
        }
      },
    },
    recipe(context, resign, async ({ leader: own }, caller) => {
      if (own === undefined) throw new ServiceError("election-leader-missing");
      return { header: await withdraw(client, own, caller) };
    }),
  ];
}

/** Replaces the value of a leader. @throws ServiceError unless it still leads. */
async function announce(
  client: EmbeddedClient,
  { key, rev, lease }: LeaderKey,
  value: Uint8Array,
  caller: Caller,
): Promise<ResponseHeader | undefined> {
  const { header, succeeded } = await client.unary(
    kv.txn,
    {
      compare: [isCreatedAt(key, rev)],
      success: [{ request: { case: "requestPut", value: { key, value, lease } } }],
    },
    caller,
  );
  if (!succeeded) throw new ServiceError("election-not-leader");
  return header;
}

/** Leaves the queue. That the key is gone already is no error. */
async function withdraw(
  client: EmbeddedClient,
  { key, rev }: LeaderKey,
  caller: Caller,
): Promise<ResponseHeader | undefined> {
  const request = { compare: [isCreatedAt(key, rev)], success: [deletion(key)] };
  const { header } = await client.unary(kv.txn, request, caller);
  return header;
}

/** An open `Observe`. */
interface Observer {
  readonly name: Uint8Array;
  readonly stream: RpcStream;
  readonly caller: Caller;
}

/** Sends each leader and each value that it announces. */
async function follow(
  context: ServiceContext,
  client: EmbeddedClient,
  { name, stream, caller }: Observer,
): Promise<never> {
  const { encodeResponse } = services.election.observe;
  let drained: (() => void) | undefined;
  stream.onDrain(() => drained?.());
  const send = async (leader: KeyValue, revision: number): Promise<void> => {
    const response = { header: headerOf(context, revision), kv: leader };
    if (stream.write([encodeResponse(response)])) return;
    await new Promise<void>((resolve, reject) => {
      drained = resolve;
      caller.onCancel(() => reject(cancelledError()));
    });
  };
  for (;;) {
    const { header, kvs } = await client.unary(kv.range, ownerOf(name), caller);
    let seen = header?.revision ?? 0;
    const [leader] = kvs;
    if (leader === undefined) {
      const { key, rangeEnd } = keysBelow(name);
      const range = { key: keyFromBytes(key), rangeEnd: keyFromBytes(rangeEnd) };
      await nextEvents(
        context,
        { ...range, startRevision: seen + 1, withoutDeletes: true },
        caller,
      );
      continue;
    }
    await send(leader, seen);
    for (let leads = true; leads;) {
      const request = { key: keyFromBytes(leader.key), startRevision: seen + 1 };
      const events = await nextEvents(context, request, caller);
      leads = events.length > 0;
      for (const { type, kv: changed } of events) {
        if (changed === undefined || type === EventEventType.DELETE) {
          leads = false;
          break;
        }
        seen = changed.modRevision;
        await send(changed, seen);
      }
    }
  }
}
