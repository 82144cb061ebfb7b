import { services, type KeyValue, type WatchResponse } from "@quorate/api";
import type { HttpCaller } from "../json/http-caller.ts";
import type { RpcClient } from "../json/json-call.ts";
import { DirectoryError } from "./directory-error.ts";
import {
  actionKey,
  creationKey,
  depthOf,
  directoryKey,
  fileRange,
  isHidden,
  pathOfKey,
  rangeBelow,
  toFound,
  toNode,
  type Node,
} from "./node.ts";
import { StoreCalls } from "./store-calls.ts";

const { watch } = services;
const maxWaitingResponses = 16;

/** A change that somebody waited for. */
export interface WatchedChange {
  readonly action: string;
  readonly node: Node;
  readonly prevNode?: Node;
}

/** What to wait for. */
export interface WatchWish {
  readonly path: string;
  readonly isRecursive: boolean;
  /** The first revision that counts; undefined: from now on. */
  readonly fromIndex: number | undefined;
}

/**
 * Waits for changes of a file or directory.
 *
 * @param onStart - Called with the revision of the store once nothing more can be missed.
 * @throws {@link DirectoryError}
 */
export async function* watchDirectory(
  client: RpcClient,
  caller: HttpCaller,
  { path, isRecursive, fromIndex = 0 }: WatchWish,
  onStart: (index: number) => void,
): AsyncGenerator<WatchedChange> {
  const waiting: (WatchResponse | Error)[] = [];
  let wake = (): void => undefined;
  const add = (each: WatchResponse | Error): void => {
    waiting.push(each);
    wake();
  };
  const requests = client.open(watch.watch.path, caller, {
    receive: (message) => {
      add(watch.watch.decodeResponse(message));
      // Further events wait in the store until the client has read these.
      return waiting.length < maxWaitingResponses;
    },
    end: (error) => add(DirectoryError.of(error ?? { code: 14, message: "the watch has ended" })),
  });
  caller.onCancel(() => wake());
  const ranges = [
    ...(path === "" ? [] : [fileRange(path)]),
    isRecursive ? rangeBelow(path) : { key: Buffer.from(directoryKey(path)) },
  ];
  for (const range of ranges) {
    const value = { ...range, startRevision: fromIndex, prevKv: true };
    requests.send(watch.watch.encodeRequest({ requestUnion: { case: "createRequest", value } }));
  }
  const calls = new StoreCalls(client, caller);
  for (let created = 0; ;) {
    const next = waiting.shift();
    if (next === undefined) {
      if (caller.isCancelled) return;
      await new Promise<void>((resolve) => {
        wake = resolve;
        requests.drain();
      });
      continue;
    }
    if (next instanceof Error) throw next;
    if (next.canceled) {
      const { compactRevision, cancelReason, header } = next;
      if (compactRevision === 0) throw new DirectoryError(110, cancelReason);
      const cause = `the requested history has been cleared [${compactRevision}/${fromIndex}]`;
      throw new DirectoryError(401, cause, header?.revision);
    }
    if (next.created && (created += 1) === ranges.length) onStart(next.header?.revision ?? 0);
    for (const { type, kv: own, prevKv } of next.events) {
      if (own === undefined || own.key.at(-1) === 0) continue;
      const changed = pathOfKey(Buffer.from(own.key).toString());
      const isDelete = type === 1;
      const { action, depth, previous } = await historyOf(calls, own, { isDelete, prevKv });
      const isMeant = depth === undefined || depth === depthOf(changed) || isDelete;
      if (isMeant && action !== "refresh" && !isHidden(changed, path))
        yield toChange(action, own, previous);
    }
  }
}

interface History {
  readonly action: string;
  /** The depth of the path that was changed; undefined if a v3 client made the change. */
  readonly depth: number | undefined;
  readonly previous: KeyValue | undefined;
}

/** What was done to a key, and what it was before. */
async function historyOf(
  calls: StoreCalls,
  { key, modRevision }: KeyValue,
  { isDelete, prevKv }: { readonly isDelete: boolean; readonly prevKv: KeyValue | undefined },
): Promise<History> {
  const [[note] = [], creation = []] = await calls.read([
    { key: Buffer.from(actionKey), revision: modRevision },
    ...(prevKv === undefined ? [] : [{ key: creationKey(key), revision: modRevision - 1 }]),
  ]);
  const [previous] = prevKv === undefined ? [] : toFound([prevKv, ...creation]).values();
  if (note?.modRevision !== modRevision)
    return { action: isDelete ? "expire" : "set", depth: undefined, previous };
  const [action = "", depth] = Buffer.from(note.value).toString().split(" ");
  return { action, depth: Number(depth), previous };
}

function toChange(action: string, own: KeyValue, previous: KeyValue | undefined): WatchedChange {
  const isNew = previous === undefined || action === "set";
  const node = toNode({
    ...own,
    createRevision: isNew ? own.modRevision : previous.createRevision,
  });
  const { value: _, ...deleted } = node;
  return {
    action,
    node: /delete|expire/i.test(action) ? deleted : node,
    ...(previous !== undefined && { prevNode: toNode(previous) }),
  };
}
