/** `etcdserverpb.KV`: the store itself. */
import { services, type TxnRequest } from "@quorate/api";
import type { RpcMethod, UnaryCall } from "@quorate/grpc";
import { type Key, keyFromBytes } from "@quorate/mvcc";
import { countListBytes, ReadBudget, smallReadBytes } from "@quorate/platform";
import {
  checkDeleteRangeRequest,
  checkPut,
  checkTxnRequest,
  decodeBoundedTxn,
  isReadOnlyTxn,
  isSerializableTxn,
  PutCommand,
  putCostBytes,
  txnCostBytes,
} from "@quorate/state-machine";
import {
  checkSize,
  propose,
  rawUnary,
  unary,
  whenLinearizable,
  whenSerializable,
} from "../calls.ts";
import { DeleteRangeCall, PutCall, TxnCall } from "./kv-call.ts";
import { checkQuota } from "../maintenance/quota.ts";
import { rangeMethod } from "./range-service.ts";
import { rangeStreamMethod } from "./range-stream.ts";
import { admitRead, postponeRead } from "./read-turn.ts";
import { headerOf, type ServiceContext } from "../service-context.ts";
import { toStatus } from "../status.ts";
import { composeTxnResponse } from "./write-response.ts";

/** The methods of the service. */
export function kvMethods(context: ServiceContext): readonly RpcMethod[] {
  const kv = services.kv;
  return [
    rangeMethod(context),
    rangeStreamMethod(context),
    rawUnary(context, kv.put.path, (bytes, call) => {
      const put = new PutCommand(bytes);
      checkQuota(context, putCostBytes(put));
      checkPut(put);
      checkSize(context, bytes);
      new PutCall(context, call, put).submit();
    }),
    rawUnary(context, kv.deleteRange.path, (bytes, call) => {
      const request = kv.deleteRange.decodeRequest(bytes);
      checkDeleteRangeRequest(request);
      checkSize(context, bytes);
      new DeleteRangeCall(context, call, request, bytes).submit();
    }),
    rawUnary(context, kv.txn.path, (bytes, call) => {
      const request = decodeBoundedTxn(bytes, context.options.transactionOperationsMax);
      checkQuota(context, txnCostBytes(request));
      checkTxnRequest(request, context.options.transactionOperationsMax);
      if (isReadOnlyTxn(request)) {
        readTxn(context, request, call);
      } else {
        checkSize(context, bytes);
        checkKeptValues(context, request, call);
        new TxnCall(context, call, bytes).submit();
      }
    }),
    compactMethod(context),
  ];
}

/** A put that keeps its value writes it again. Once that is in the log, no member may refuse it. */
function checkKeptValues(context: ServiceContext, request: TxnRequest, call: UnaryCall): void {
  const keys = keptKeys(request, []);
  if (keys.length * context.options.requestBytesMax < smallReadBytes) return;
  // Throws for a caller who has not signed in.
  context.access.identityOf(call);
  const { store } = context.member.state;
  const budget = new ReadBudget(store.memory);
  for (const key of new Set(keys)) {
    const bytes = store.get(key)?.length ?? 0;
    // It is staged, copied into the database's pages, and sent to watchers.
    budget.take(bytes, 3 * bytes);
  }
}

function keptKeys({ success, failure }: TxnRequest, keys: Key[]): Key[] {
  for (const { request } of failure.length === 0 ? success : success.concat(failure)) {
    if (request?.case === "requestTxn") keptKeys(request.value, keys);
    else if (request?.case === "requestPut" && request.value.ignoreValue)
      keys.push(keyFromBytes(request.value.key));
  }
  return keys;
}

function readTxn(context: ServiceContext, request: TxnRequest, call: UnaryCall): void {
  const { member, headers } = context;
  const read = (): void => {
    if (postponeRead(context, call, () => whenSerializable(context, fail, admit))) return;
    context.access.checkTxn(call, request);
    const applied = member.state.readTxn(request);
    if (applied.cutBy) throw applied.cutBy;
    const response = composeTxnResponse(headers, applied, member.term);
    const { length } = response;
    // A longer one has looked at the memory by itself.
    if (length < smallReadBytes) countListBytes(member.state.store.memory, length, length, length);
    call.respond([response]);
  };
  const fail = (error: unknown): void => call.fail(toStatus(error));
  const admit = (): void => admitRead(context, call, read);
  if (isSerializableTxn(request)) whenSerializable(context, fail, admit);
  else whenLinearizable(context, fail, admit);
}

function compactMethod(context: ServiceContext): RpcMethod {
  return unary(context, services.kv.compact, (request, reply, bytes) => {
    const { store } = context.member.state;
    const whenRemoved = (respond: () => void): void => {
      if (!request.physical) {
        respond();
        return;
      }
      // Commits at once: callers that consider a defragmentation ask for the sizes next.
      const committed = store.compactionFinished().then(() => store.backend.flush());
      committed.then(respond, reply.fail);
    };
    propose(context, {
      call: reply.call,
      identity: context.access.identityOf(reply.call),
      decoded: { kind: "compact", message: request },
      bytes,
      // Wait here, too: another caller may have requested the same compaction.
      onError: (error) => whenRemoved(() => reply.fail(error)),
      onResponse: ({ header }) => {
        const response = { header: headerOf(context, header?.revision) };
        whenRemoved(() => reply.ok(response));
      },
    });
  });
}
