/** `/v1/agent/service/<id>`, which blocks on a hash of the instance instead of an index. */
import { createHash } from "node:crypto";
import { HttpError, respondWithJson, type Route } from "@quorate/http";
import { within } from "@quorate/platform";
import { requireAccess } from "../acl/caller.ts";
import { clientLeft, wishOf } from "../reads/waiting.ts";
import { api, type ApiCall, type Context } from "./context.ts";

/** The route. */
export function ownServiceRoute(context: Context): Route {
  const { local, room, shapes, tokens } = context;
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
  const waitForChange = async (call: ApiCall): Promise<void> => {
    const { millis, leave } = room.enter(call, wishOf(call));
    const { promise, resolve } = Promise.withResolvers<void>();
    const look = (): void => void (hashOf(call.rest) !== call.query.get("hash") && resolve());
    waiters.add(look);
    await within(timers, millis, promise, clientLeft(call));
    waiters.delete(look);
    leave();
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
