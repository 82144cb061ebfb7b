/** `/v1/session`. Every response rests on a quorum, unless the client says `stale`. */
import { createHash } from "node:crypto";
import { HttpError, PreparedResponse, respondWithJson, type Route } from "@quorate/http";
import { codeOf, parseDuration, sleep } from "@quorate/platform";
import { agentCheckId } from "@quorate/registry";
import { z } from "zod";
import { type Caller, filteredHeader, noteFiltering, requireAccess } from "../acl/caller.ts";
import type { Span } from "../acl/spans.ts";
import { fields, readFields, text } from "../consul-json.ts";
import type { StoredSession } from "../kv/sessions.ts";
import { type Patience, withPatience } from "../reads/patience.ts";
import type { View } from "../reads/store-queries.ts";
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
  const get = (path: string, select: (rest: string) => Selection): Route =>
    api(context, "GET", path, (call) => {
      const selection = { ...select(call.rest), isStale: call.query.has("stale") };
      return context.storeQueries.serve(call, call.caller, {
        isStale: selection.isStale,
        read: (caller, patience) => viewOf(context, selection, caller, patience),
      });
    });
  return [
    api(context, "PUT", "/session/create", async (call) =>
      respondWithJson(call.response, 200, { ID: await createSession(context, call) }),
    ),
    change("/session/renew/*", async (id, session, { call }) => {
      if (session !== undefined && (await sessions.renew(session, call))) return [shapeOf(session)];
      throw new HttpError(404, `Session id '${id}' not found`);
    }),
    change("/session/destroy/*", async (_id, session, patience) => {
      if (session !== undefined) await sweeper.end(session, patience);
      return true;
    }),
    get("/session/info/*", (id) => ({ spans: [sessions.spanOf(id)], isOne: true })),
    get("/session/list", () => ({ spans: [sessions.spanOf()] })),
    get("/session/node/*", (node) => ({ spans: sessions.spansOfNode(node), node })),
  ];
}

/** The sessions that a request asks for. */
interface Selection {
  readonly spans: readonly Span[];
  readonly node?: string;
  readonly isOne?: boolean;
  readonly isStale?: boolean;
}

/**
 * Reads sessions from the store. The store keeps no revision for a deletion, so only a single
 * session has its own index. For lists, a client's index is kept if the result was the same at that
 * revision.
 */
async function viewOf(
  { catalog, keySpace: { sessions } }: Context,
  { spans, node, isOne = false, isStale = false }: Selection,
  caller: Caller,
  patience: Patience,
): Promise<View> {
  const { client } = catalog;
  const read = async ({ call }: Patience, revision: number) => {
    const found: StoredSession[] = [];
    for (const span of spans) {
      const page = await client.getAll(span, { ...call, revision, serializable: isStale });
      revision ||= page.revision;
      for (const session of page.kvs.map((row) => sessions.parse(row)))
        if (session !== undefined && session.node === (node ?? session.node)) found.push(session);
    }
    const { value, isFiltered } = noteFiltering(caller, (each) =>
      JSON.stringify(found.filter((one) => each.can("read", "session", one.node)).map(shapeOf)),
    );
    return { revision, json: value, isFiltered, only: isOne ? found[0] : undefined };
  };
  const { revision, json, isFiltered, only } = await read(patience, 0);
  const index = only?.modRevision ?? revision;
  const wasSameAt = (known: number): Promise<boolean> =>
    withPatience(catalog, undefined, (again) => read(again, known)).then(
      (then) => then.json === json,
      (error: unknown) => {
        if (codeOf(error) === "compacted" || codeOf(error) === "future-revision") return false;
        throw error;
      },
    );
  const headers = {
    "Content-Type": "application/json",
    ...(isFiltered && { [filteredHeader]: "true" }),
  };
  const prepared = new PreparedResponse(200, headers, Buffer.from(json));
  return {
    digest: createHash("sha256").update(json).digest("base64"),
    showsLock: only !== undefined,
    indexFor: async (known) =>
      only === undefined && known > 0 && known < index && (await wasSameAt(known)) ? known : index,
    indexAfter: () => index,
    follow: (listener, signal) => {
      for (const span of spans)
        void client
          .watch(span, { startRevision: revision + 1, signal })
          .batches()
          .next()
          // The read that follows will hit the same error, and report it.
          .catch(() => sleep(client.runtime.timers, 250, signal))
          .then(listener);
    },
    send: ({ response }, sent, more) =>
      prepared.send(response, ["X-Consul-Index", String(sent), ...more]),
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
  return await withPatience(catalog, clientLeft(call), async (patience) => {
    // An agent with a data directory accepts a check before a slow store has it.
    const isComing = (id: string): boolean =>
      local.own.check(id) !== undefined && catalog.check(local.name, id) === undefined;
    while (session.node === local.name && session.checks.some(isComing)) {
      await sleep(catalog.client.runtime.timers, 100, patience.call.signal);
      patience.call.signal.throwIfAborted();
    }
    return await keySpace.sessions.create(session, ttlMillis, patience);
  });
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
