/** `/v1/agent/service/<id>`, which blocks on a hash of the instance instead of an index. */
import { createHash } from "node:crypto";
import { HttpError, respondWithJson, type Route } from "@quorate/http";
import { parseDuration } from "@quorate/platform";
import { requireAccess } from "../acl/caller.ts";
import { api, type ApiCall, type Context } from "./context.ts";

const defaultWaitMillis = 5 * 60_000;
const maxWaitMillis = 10 * 60_000;
const maxWaiters = 10_000;

/** The route. */
export function ownServiceRoute(context: Context): Route {
  const { local, shapes, tokens } = context;
  const { timers } = context.catalog.client.runtime;
  /** Each is called after any change of the node's registrations. */
  const waiters = new Set<() => void>();
  local.own.onChecks(() => {
    for (const look of waiters) look();
  });
  const hashOf = (id: string): string => {
    const { checks: _, maintenance: __, ...own } = local.own.instance(id)?.definition ?? {};
    return createHash("sha256").update(JSON.stringify(own)).digest("hex").slice(0, 16);
  };
  const waitForChange = ({ query, rest, request, response }: ApiCall): Promise<void> => {
    const waitMillis = parseDuration(query.get("wait") || "0");
    if (waitMillis === undefined) throw new HttpError(400, "Invalid wait time");
    if (waiters.size >= maxWaiters)
      throw new HttpError(429, `More than ${maxWaiters} queries are waiting for a hash`);
    return new Promise((resolve) => {
      const end = (): void => {
        waiters.delete(look);
        timer.cancel();
        request.socket.off("close", end);
        resolve();
      };
      const look = (): void => void (hashOf(rest) !== query.get("hash") && end());
      const millis = Math.min(waitMillis > 0 ? waitMillis : defaultWaitMillis, maxWaitMillis);
      const timer = timers.setTimer(millis, end);
      waiters.add(look);
      request.socket.once("close", end);
      if (response.destroyed || request.socket.destroyed) end();
    });
  };
  const find = ({ caller, rest }: ApiCall): NonNullable<ReturnType<typeof local.own.instance>> => {
    const instance = local.own.instance(rest);
    if (instance === undefined) throw new HttpError(404, `unknown service ID: ${rest}`);
    requireAccess(caller, "read", "service", instance.definition.service);
    return instance;
  };
  return api(context, "GET", "/agent/service/*", async (call) => {
    let instance = find(call);
    if (call.query.get("hash") === hashOf(call.rest)) {
      await waitForChange(call);
      // The caller may have lost its permission meanwhile.
      instance = find({ ...call, caller: await tokens.callerOf(call.caller.token) });
    }
    const ContentHash = hashOf(call.rest);
    call.response.setHeader("X-Consul-ContentHash", ContentHash);
    respondWithJson(call.response, 200, { ...shapes.service(instance), ContentHash });
  });
}
