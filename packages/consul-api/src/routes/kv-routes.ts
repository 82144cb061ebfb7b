/** `/v1/kv`, `/v1/txn` and `/v1/session`. Reads ask a quorum first, unless the client says `stale`. */
import { HttpError, readBody, respondWithJson, respondWithText, type Route } from "@quorate/http";
import { parseDuration } from "@quorate/platform";
import { agentCheckId } from "@quorate/registry";
import { z } from "zod";
import { type Caller, requireAccess, requireTree } from "../acl/caller.ts";
import { fields, readFields, text } from "../consul-json.ts";
import type { StoredEntry } from "../kv/kv-rows.ts";
import { verbs, type KvOperation } from "../kv/kv-transaction.ts";
import type { Query } from "../queries.ts";
import type { Shape } from "../shapes.ts";
import { api, type ApiCall, type Context } from "./context.ts";

const maxValueBytes = 512 * 1024;
const maxOperations = 64;

/** The routes of keys. */
export function kvRoutes(context: Context): readonly Route[] {
  return [
    api(context, "GET", "/kv/*", (call) => readKeys(context, call)),
    // Consul redirects this to `/kv/`.
    api(context, "GET", "/kv", (call) => readKeys(context, call)),
    api(context, "PUT", "/kv/*", async (call) => {
      const { query } = call;
      const given = (["cas", "acquire", "release"] as const).filter((name) => query.has(name));
      if (given.length > 1) throw new HttpError(400, `Conflicting flags: ${given.join(", ")}`);
      const verb = ({ cas: "cas", acquire: "lock", release: "unlock", none: "set" } as const)[
        given[0] ?? "none"
      ];
      await writeKey(context, call, verb, await readBody(call.request, maxValueBytes));
    }),
    api(context, "DELETE", "/kv/*", (call) => {
      if (call.query.has("recurse") && call.query.has("cas"))
        throw new HttpError(400, "Conflicting flags: recurse, cas");
      const verb = call.query.has("recurse")
        ? "delete-tree"
        : call.query.has("cas")
          ? "delete-cas"
          : "delete";
      return writeKey(context, call, verb, new Uint8Array(0));
    }),
    api(context, "PUT", "/txn", (call) => transact(context, call)),
  ];
}

/** The routes of sessions. */
export function sessionRoutes(context: Context): readonly Route[] {
  const { rows, sessions } = context;
  const all = rows.keyOf("sessions", "");
  const put = (path: string, change: (call: ApiCall) => Promise<unknown>): Route =>
    api(context, "PUT", path, async (call) => {
      if (call.rest !== "") await permitSession(context, call);
      respondWithJson(call.response, 200, await change(call));
    });
  const get = (path: string, idsOf: (rest: string) => readonly string[]): Route =>
    api(context, "GET", path, (call) =>
      serve(context, call, all, true, (caller) =>
        JSON.stringify(
          idsOf(call.rest)
            .flatMap((id) => sessionOf(context, id))
            .filter((session) => caller.can("read", "session", String(session["Node"]))),
        ),
      ),
    );
  return [
    put("/session/create", async (call) => ({ ID: await createSession(context, call) })),
    put("/session/renew/*", async ({ rest: id }) => {
      if (await sessions.renew(id)) return sessionOf(context, id);
      throw new HttpError(404, `Session id '${id}' not found`);
    }),
    put("/session/destroy/*", ({ rest: id }) => sessions.destroy(id).then(() => true)),
    get("/session/info/*", (id) => [id]),
    get("/session/list", () => rows.names("sessions", "")),
    get("/session/node/*", (node) =>
      rows.names("sessions", "").filter((id) => sessions.get(id)?.node === node),
    ),
  ];
}

/** Requires the permission for the node of a session, or for this node if the session has ended. */
async function permitSession(
  { rows, sessions, local }: Context,
  { caller, rest: id }: ApiCall,
): Promise<void> {
  if (caller.kind === "open") return;
  if (sessions.get(id) === undefined) await rows.sync();
  requireAccess(caller, "write", "session", sessions.get(id)?.node ?? local.name);
}

async function serve(
  { rows, queries }: Context,
  call: ApiCall,
  key: string,
  isPrefix: boolean,
  evaluate: Query["evaluate"],
): Promise<void> {
  if (!call.query.has("stale")) await rows.sync();
  // Spring waits for its folders one after the other, also for those that do not exist. It gets to
  // one that has changed only because, in Consul, any write ends the wait for an empty one.
  const isFolder = call.query.has("recurse") && !call.query.has("keys");
  const isEmptyFolder = (): boolean => isFolder && rows.names("kv", call.rest).length === 0;
  const top = rows.keyOf("kv", call.rest.slice(0, call.rest.indexOf("/") + 1));
  const isWanted = (each: string): boolean => (isPrefix ? each.startsWith(key) : each === key);
  queries.serve(call, call.caller, {
    index: () =>
      Math.max(rows.indexOf(key, isPrefix), isEmptyFolder() ? rows.mirror.changedRevision : 0),
    subscribe: (listener) => {
      const isWide = isEmptyFolder();
      return rows.subscribe(({ changes }) => {
        if (changes.some((change) => (isWide ? change.key.startsWith(top) : isWanted(change.key))))
          listener();
      });
    },
    isSignal: isFolder,
    ageMillis: () => rows.mirror.ageMillis,
    responseMillis: rows.client.responseMillis,
    evaluate,
  });
}

function readKeys(context: Context, call: ApiCall): Promise<void> {
  const { rows } = context;
  const { query, rest: key } = call;
  const isPrefix = query.has("recurse") || query.has("keys");
  if (key === "" && !isPrefix) throw new HttpError(400, "Missing key name");
  return serve(context, call, rows.keyOf("kv", key), isPrefix, (caller) => {
    requireAccess(caller, isPrefix ? "list" : "read", "key", key);
    const names = isPrefix
      ? rows.names("kv", key).filter((name) => caller.can("read", "key", name))
      : [key];
    if (query.has("keys")) {
      const separator = query.get("separator") ?? "";
      const cut = names.map((name) => {
        const at = separator === "" ? -1 : name.indexOf(separator, key.length);
        return at < 0 ? name : name.slice(0, at + separator.length);
      });
      return cut.length === 0 && key !== "" ? undefined : JSON.stringify([...new Set(cut)]);
    }
    if (query.has("raw") && !isPrefix) return rows.entry(key)?.value;
    const entries = names.flatMap((name) => {
      const entry = rows.entry(name);
      return entry ? [encodePair({ ...entry, key: name })] : [];
    });
    return entries.length === 0 ? undefined : `[${entries.join(",")}]`;
  });
}

async function writeKey(
  context: Context,
  { query, response, caller, rest: key }: ApiCall,
  verb: KvOperation["verb"],
  value: Uint8Array,
): Promise<void> {
  const session = query.get("acquire") ?? query.get("release") ?? "";
  const operation = {
    verb,
    key,
    value,
    session,
    flags: toUint64(query.get("flags") ?? "0"),
    index: Number(toUint64(query.get("cas") ?? "0")),
  };
  permit(caller, operation);
  const [error] = (await context.transactions.run([operation])).errors;
  if (error?.What.startsWith("invalid session") === true)
    throw new HttpError(500, error.What, { isFailure: false });
  respondWithJson(response, 200, error === undefined);
}

const number = z.union([z.string(), z.number()]).default(0).transform(String);
const txnBody = z.array(
  fields({
    kv: fields({
      verb: z.enum(verbs),
      key: text,
      value: z.base64().default(""),
      flags: number,
      index: number,
      session: text,
    }).optional(),
  }),
);

async function transact(context: Context, { request, response, caller }: ApiCall): Promise<void> {
  const body = await readFields(request, txnBody);
  if (body.length > maxOperations)
    throw new HttpError(
      413,
      `Transaction contains too many operations (${body.length} > ${maxOperations})`,
    );
  const operations = body.map(({ kv }): KvOperation => {
    if (kv === undefined)
      throw new HttpError(400, "Only KV operations are supported in a transaction");
    return {
      ...kv,
      value: Buffer.from(kv.value, "base64"),
      flags: toUint64(kv.flags),
      index: Number(toUint64(kv.index)),
    };
  });
  for (const operation of operations) permit(caller, operation);
  const { results, errors } = await context.transactions.run(operations);
  const json =
    errors.length > 0
      ? JSON.stringify({ Results: null, Errors: errors })
      : `{"Results":[${results.map((each) => `{"KV":${encodePair(each)}}`).join(",")}],"Errors":null}`;
  respondWithText(response, errors.length > 0 ? 409 : 200, json, "application/json");
}

function permit(caller: Caller, { verb, key }: KvOperation): void {
  const isTree = verb.endsWith("-tree");
  if (key === "" && !isTree) throw new HttpError(400, "Missing key name");
  if (/\p{Cs}/u.test(key)) throw new HttpError(400, "The key is not valid Unicode");
  const action = /^(get|check)/.test(verb) ? "read" : "write";
  if (isTree) requireTree(caller, action, key);
  else requireAccess(caller, action, "key", key);
}

/** By hand, as `Flags` has 64 bits. */
function encodePair({
  key,
  value,
  flags,
  lockIndex,
  holder,
  createRevision,
  modRevision,
}: StoredEntry & { readonly key: string }): string {
  const Value = value.length === 0 ? null : Buffer.from(value).toString("base64");
  const rest = {
    Key: key,
    Value,
    LockIndex: lockIndex,
    Session: holder?.id,
    CreateIndex: createRevision,
    ModifyIndex: modRevision,
  };
  return `{"Flags":${BigInt(flags)},${JSON.stringify(rest).slice(1)}`;
}

function toUint64(digits: string): string {
  if (/^\d{1,20}$/.test(digits) && BigInt(digits) < 2n ** 64n) return String(BigInt(digits));
  throw new HttpError(
    400,
    `Cannot read "${digits.slice(0, 30)}": expected a whole number of up to 64 bits`,
  );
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
  { local, sessions }: Context,
  { request, caller }: ApiCall,
): Promise<string> {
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
  const checks = [...new Set([...ofNode, ...body.servicechecks.map(({ id }) => id)])];
  const lockDelayMillis = Math.min(delayMillis, 60_000);
  return await sessions.create(
    {
      name,
      node: body.node || local.name,
      behavior: body.behavior || "release",
      ttl,
      lockDelayMillis,
      checks,
    },
    ttlMillis,
  );
}

/** A list of one; an empty one if the session has ended. */
function sessionOf({ rows, sessions }: Context, id: string): readonly Shape[] {
  const [session, row] = [sessions.get(id), rows.mirror.rows.get(rows.keyOf("sessions", id))];
  if (session === undefined || row === undefined) return [];
  const { name, node, behavior, ttl, lockDelayMillis, checks } = session;
  return [
    {
      ID: id,
      Name: name,
      Node: node,
      LockDelay: Math.round(lockDelayMillis * 1e6),
      Behavior: behavior,
      TTL: ttl,
      Checks: checks,
      NodeChecks: checks,
      ServiceChecks: null,
      CreateIndex: row.createRevision,
      ModifyIndex: row.modRevision,
    },
  ];
}
