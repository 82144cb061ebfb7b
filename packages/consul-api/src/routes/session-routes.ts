/** `/v1/session`. Every response rests on a quorum, unless the client says `stale`. */
import { HttpError, respondWithJson, type Route } from "@quorate/http";
import { parseDuration } from "@quorate/platform";
import { agentCheckId } from "@quorate/registry";
import { z } from "zod";
import { requireAccess } from "../acl/caller.ts";
import { fields, readFields, text } from "../consul-json.ts";
import type { StoredSession } from "../kv/sessions.ts";
import type { Query } from "../queries.ts";
import { type Patience, withPatience } from "../reads/patience.ts";
import { clientLeft } from "../reads/waiting.ts";
import type { Shape } from "../shapes.ts";
import { api, type ApiCall, type Context } from "./context.ts";

/** The routes of sessions. */
export function sessionRoutes(context: Context): readonly Route[] {
  const { catalog, local } = context;
  const { sessions, sweeper } = context.keySpace;
  const change = (
    path: string,
    act: (id: string, session: StoredSession | undefined, patience: Patience) => Promise<unknown>,
  ): Route =>
    api(context, "PUT", path, (call) =>
      withPatience(catalog, clientLeft(call), async (patience) => {
        const session = await sessions.read(call.rest, patience.call);
        requireAccess(call.caller, "write", "session", session?.node ?? local.name);
        respondWithJson(call.response, 200, await act(call.rest, session, patience));
      }),
    );
  return [
    api(context, "PUT", "/session/create", async (call) =>
      respondWithJson(call.response, 200, { ID: await createSession(context, call) }),
    ),
    change("/session/renew/*", async (id, session, { call }) => {
      if (session !== undefined && (await sessions.renew(session, call))) return [shapeOf(session)];
      throw new HttpError(404, `Session id '${id}' not found`);
    }),
    change("/session/destroy/*", async (id, session, patience) => {
      if (session !== undefined) await sweeper.end(id, patience);
      return true;
    }),
    api(context, "GET", "/session/info/*", (call) => serveOne(context, call)),
    api(context, "GET", "/session/list", (call) => serveList(context, call, () => sessions.list())),
    api(context, "GET", "/session/node/*", (call) =>
      serveList(context, call, () => sessions.list(call.rest)),
    ),
  ];
}

/** An agent reads the sessions when it is first asked about them. */
async function serveStale(context: Context, call: ApiCall, query: Query): Promise<void> {
  const { catalog, keySpace, queries } = context;
  await withPatience(catalog, clientLeft(call), (patience) => keySpace.sessions.loadAll(patience));
  queries.serve(call, call.caller, query);
}

function serveList(
  context: Context,
  call: ApiCall,
  select: () => readonly StoredSession[],
): Promise<void> {
  const { queries, storeQueries, keySpace } = context;
  const query = queryOf(context, "", select);
  if (call.query.has("stale")) return serveStale(context, call, query);
  return storeQueries.serve(call, call.caller, {
    isStale: false,
    read: async (caller, patience) => {
      await keySpace.sessions.sync(patience);
      return queries.viewOf(call, caller, query);
    },
  });
}

function serveOne(context: Context, call: ApiCall): Promise<void> {
  const { queries, storeQueries } = context;
  const [{ sessions }, id] = [context.keySpace, call.rest];
  const inMemory: Query = {
    ...queryOf(context, id, () => [sessions.known(id) ?? []].flat()),
    index: () => sessions.known(id)?.modRevision ?? sessions.changedRevision,
  };
  if (call.query.has("stale")) return serveStale(context, call, inMemory);
  return storeQueries.serve(call, call.caller, {
    isStale: false,
    read: async (caller, patience) => {
      await sessions.loadAll(patience);
      const session = await sessions.read(id, patience.call);
      // Only the memory knows when it ended.
      if (session === undefined || sessions.known(id)?.modRevision !== session.modRevision)
        await sessions.sync(patience);
      return { ...queries.viewOf(call, caller, inMemory), showsLock: session !== undefined };
    },
  });
}

/** @param id - The session that it is about; empty for all. */
function queryOf(
  { catalog, keySpace: { sessions } }: Context,
  id: string,
  select: () => readonly StoredSession[],
): Query {
  return {
    index: () => sessions.changedRevision,
    subscribe: (listener) => {
      const ended = new AbortController();
      sessions.listen(id, listener, ended.signal);
      return () => ended.abort();
    },
    ageMillis: () => sessions.ageMillis,
    responseMillis: catalog.client.responseMillis,
    evaluate: (caller) =>
      JSON.stringify(
        select()
          .filter(({ node }) => caller.can("read", "session", node))
          .map(shapeOf),
      ),
  };
}

const ids = z.array(z.string()).max(64).optional();
const sessionBody = fields({
  name: text,
  node: text,
  ttl: text,
  behavior: z.enum(["", "release", "delete"]).default(""),
  lockdelay: z.union([z.string(), z.number()]).default("15s"),
  checks: ids,
  nodechecks: ids,
  servicechecks: z
    .array(fields({ id: text }))
    .max(64)
    .default([]),
});

async function createSession(
  { local, catalog, keySpace }: Context,
  call: ApiCall,
): Promise<string> {
  const { request, caller } = call;
  const { name, ttl, lockdelay, ...body } = await readFields(request, sessionBody);
  requireAccess(caller, "write", "session", body.node || local.name);
  const ttlMillis = parseDuration(ttl || "0") ?? -1;
  // Patroni knows this error by its status and first words.
  if (ttlMillis !== 0 && (ttlMillis < 10_000 || ttlMillis > 86_400_000))
    throw new HttpError(500, `Invalid Session TTL '${ttl}', must be between [10s=24h0m0s]`, {
      isFailure: false,
    });
  // As in Consul, a small number means seconds, and a large one nanoseconds.
  const delayMillis =
    typeof lockdelay === "string"
      ? parseDuration(lockdelay || "0")
      : lockdelay < 1_000
        ? lockdelay * 1_000
        : lockdelay / 1e6;
  if (delayMillis === undefined || delayMillis < 0)
    throw new HttpError(400, "Invalid LockDelay: expected a duration such as 15s");
  const ofNode =
    body.checks === undefined && body.nodechecks === undefined
      ? [agentCheckId]
      : [...(body.checks ?? []), ...(body.nodechecks ?? [])];
  const serviceChecks = body.servicechecks.map(({ id }) => id);
  const session = {
    name,
    node: body.node || local.name,
    behavior: body.behavior || "release",
    ttl,
    lockDelayMillis: Math.min(delayMillis, 60_000),
    checks: [...new Set([...ofNode, ...serviceChecks])],
    named: { checks: body.checks ?? [], serviceChecks },
  } as const;
  return await withPatience(catalog, clientLeft(call), (patience) =>
    keySpace.sessions.create(session, ttlMillis, patience),
  );
}

function shapeOf(session: StoredSession): Shape {
  const { checks, named = { checks, serviceChecks: [] } } = session;
  const { serviceChecks } = named;
  return {
    ID: session.id,
    Name: session.name,
    Node: session.node,
    LockDelay: Math.round(session.lockDelayMillis * 1e6),
    Behavior: session.behavior,
    TTL: session.ttl,
    ...(named.checks.length > 0 && { Checks: named.checks }),
    NodeChecks: checks.filter((id) => !serviceChecks.includes(id)),
    ServiceChecks: serviceChecks.length === 0 ? null : serviceChecks.map((ID) => ({ ID })),
    CreateIndex: session.createRevision,
    ModifyIndex: session.modRevision,
  };
}
