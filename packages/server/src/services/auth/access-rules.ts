/** Who may call which method while users must sign in. A method that is not listed is refused. */
import { services } from "@quorate/api";
import type {
  BidiStreamHandler,
  RpcCall,
  RpcMethod,
  RpcStatus,
  ServerStreamHandler,
  UnaryHandler,
} from "@quorate/grpc";
import type { Access } from "./access.ts";
import { ServiceError, toStatus } from "../status.ts";

/**
 * - `anyone`: without signing in.
 * - `user`: whoever is signed in. Permissions for keys are checked when the call is served.
 * - `root`: whoever has the role root.
 * - `own`: the method checks by itself, because it responds in its own way.
 */
type Rule = "anyone" | "user" | "root" | "own";

const { kv, watch, catalog, lease, cluster, maintenance, auth, health, history } = services;

const rules: ReadonlyMap<string, Rule> = new Map([
  ...listed("user", [kv.range, kv.rangeStream, kv.put, kv.deleteRange, kv.txn]),
  ...listed("root", [kv.compact]),
  ...listed("own", [watch.watch]),
  ...listed("user", [catalog.follow, catalog.grant]),
  ...listed("user", [lease.leaseGrant, lease.leaseRevoke, lease.leaseKeepAlive]),
  ...listed("user", [lease.leaseTimeToLive, lease.leaseLeases]),
  ...listed("root", [cluster.memberAdd, cluster.memberRemove, cluster.memberUpdate]),
  ...listed("root", [cluster.memberPromote]),
  ...listed("user", [cluster.memberList]),
  ...listed("user", [maintenance.alarm, maintenance.status]),
  ...listed("root", [maintenance.defragment, maintenance.hash, maintenance.hashKv]),
  ...listed("root", [maintenance.snapshot, maintenance.moveLeader, maintenance.downgrade]),
  ...listed("anyone", [auth.authenticate, history.get]),
  ...listed("own", [auth.authStatus, auth.userGet, auth.roleGet]),
  ...listed("root", [auth.authEnable, auth.authDisable, auth.userAdd, auth.userList]),
  ...listed("root", [auth.userDelete, auth.userChangePassword, auth.userGrantRole]),
  ...listed("root", [auth.userRevokeRole, auth.roleAdd, auth.roleList, auth.roleDelete]),
  ...listed("root", [auth.roleGrantPermission, auth.roleRevokePermission]),
  ...listed("anyone", [health.check, health.list, health.watch]),
]);

function listed(rule: Rule, methods: readonly { readonly path: string }[]): [string, Rule][] {
  return methods.map(({ path }) => [path, rule]);
}

/** The methods, each behind its rule. */
export function guard(access: Access, methods: readonly RpcMethod[]): readonly RpcMethod[] {
  return methods.map((method) => guardMethod(access, method));
}

function guardMethod(access: Access, method: RpcMethod): RpcMethod {
  const rule = rules.get(method.path);
  if (rule === "anyone") return method;
  const refusalOf = (call: RpcCall): RpcStatus | undefined => {
    try {
      if (rule === undefined && access.isEnabled) throw new ServiceError("permission-denied");
      if (rule === "root") access.checkRoot(call);
      else access.identityOf(call);
      return undefined;
    } catch (error) {
      return toStatus(error);
    }
  };
  // Users may have been enabled, or the caller have signed in, at another member a moment ago.
  const isSure = (call: RpcCall): boolean =>
    access.isEnabled
      ? refusalOf(call) === undefined
      : rule !== "root" && !access.hasToken(call) && !access.mustAwaitUsers(call);
  const checkAgain = (call: RpcCall, serve: () => void): void => {
    access.catchUp(() => {
      if (call.isCancelled) return;
      const refusal = rule === "own" && !access.mustAwaitUsers(call) ? undefined : refusalOf(call);
      try {
        if (refusal === undefined) serve();
        else call.fail(refusal);
      } catch (error) {
        call.fail(toStatus(error));
      }
    });
  };
  switch (method.kind) {
    case "unary": {
      const handle: UnaryHandler = (bytes, call) => {
        if (isSure(call)) method.handle(bytes, call);
        else checkAgain(call, method.handle.bind(method, bytes, call));
      };
      return { ...method, handle };
    }
    case "server-stream": {
      const handle: ServerStreamHandler = (bytes, stream) => {
        if (isSure(stream)) method.handle(bytes, stream);
        else checkAgain(stream, method.handle.bind(method, bytes, stream));
      };
      return { ...method, handle };
    }
    case "bidi-stream": {
      const handle: BidiStreamHandler = (stream) => {
        if (isSure(stream)) {
          method.handle(stream);
          return;
        }
        stream.pause();
        checkAgain(stream, () => {
          method.handle(stream);
          stream.resume();
        });
      };
      return { ...method, handle };
    }
  }
}
