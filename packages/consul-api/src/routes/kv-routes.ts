/** `/v1/kv` and `/v1/txn`. Every response rests on a quorum, unless the client says `stale`. */
import { HttpError, PreparedResponse, readBody, respondWithJson, type Route } from "@quorate/http";
import { z } from "zod";
import { type Caller, requireAccess, requireTree } from "../acl/caller.ts";
import { bodyLimits, compiled, fields, parseJson, parseWith, text } from "../consul-json.ts";
import { isRead, type KvOperation, verbs } from "../kv/draft.ts";
import { encodePair } from "../kv/kv-rows.ts";
import { maxValueBytes } from "../kv/kv-rows.ts";
import type { KvOutcome } from "../kv/kv-transaction.ts";
import { noQuorum, withPatience } from "../reads/patience.ts";
import { sendParts } from "../reads/send-parts.ts";
import { ageHeaders, clientLeft } from "../reads/waiting.ts";
import { api, type ApiCall, type Context } from "./context.ts";

const maxOperations = 128;
/** A transaction with more may read many megabytes, and waits for its turn. */
const fewOperations = 8;

const isPrepared = true;
const [written, refused] = [verdictOf("true"), verdictOf("false")];

/** The routes of keys. */
export function kvRoutes(context: Context): readonly Route[] {
  return [
    api(context, "GET", "/kv/*", (call) => readKeys(context, call), { isPrepared }),
    // Consul redirects this to `/kv/`.
    api(context, "GET", "/kv", (call) => readKeys(context, call)),
    api(context, "PUT", "/kv/*", (call) => putKey(context, call), { isPrepared }),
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

function verdictOf(json: string): PreparedResponse {
  return new PreparedResponse(200, { "Content-Type": "application/json" }, Buffer.from(json));
}

async function putKey(context: Context, call: ApiCall): Promise<void> {
  const given = (["cas", "acquire", "release"] as const).filter((name) => call.query.has(name));
  if (given.length > 1) throw new HttpError(400, `Conflicting flags: ${given.join(", ")}`);
  const verb = ({ cas: "cas", acquire: "lock", release: "unlock", none: "set" } as const)[
    given[0] ?? "none"
  ];
  await writeKey(context, call, verb, await readAtMost(call, maxValueBytes));
}

function readKeys({ storeQueries, keySpace }: Context, call: ApiCall): Promise<void> {
  const { query, rest: key } = call;
  const form = (["keys", "recurse", "raw"] as const).find((name) => query.has(name)) ?? "pair";
  if (key === "" && form !== "keys" && form !== "recurse")
    throw new HttpError(400, "Missing key name");
  const separator = query.get("separator") ?? "";
  const isStale = query.has("stale");
  return storeQueries.serve(
    call,
    call.caller,
    keySpace.reads.queryOf({ key, form, separator, isStale }),
  );
}

/** Terraform and OpenTofu split a large state if its refusal says "too large". */
function readAtMost({ request }: ApiCall, maxBytes: number): Promise<Uint8Array> {
  return readBody(request, maxBytes).catch((error: unknown) => {
    if (!(error instanceof HttpError && error.status === 413)) throw error;
    throw new HttpError(413, `Request body too large, max size: ${maxBytes} bytes`);
  });
}

async function writeKey(
  { catalog, keySpace }: Context,
  call: ApiCall,
  verb: KvOperation["verb"],
  value: Uint8Array,
): Promise<void> {
  const { query, response, caller, rest: key } = call;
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
  const { errors, hasUnknownSession } = await withPatience(catalog, clientLeft(call), (patience) =>
    keySpace.transactions.change(operation, { caller, patience, isStale: false }),
  );
  const [error] = errors;
  if (error !== undefined && hasUnknownSession)
    throw new HttpError(500, error.What, { isFailure: false });
  (error === undefined ? written : refused).send(response);
}

const number = z.union([z.string(), z.number()]).default(0).transform(String);
const txnBody = compiled(
  z.array(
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
  ),
);

async function transact({ catalog, keySpace }: Context, call: ApiCall): Promise<void> {
  const { response, caller } = call;
  const body = parseWith(txnBody, parseJson(await readAtMost(call, bodyLimits.maxBytes)));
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
  const isStale = call.query.has("stale") && operations.every(isRead);
  const age = ageHeaders(isStale ? catalog.ageMillis : 0, catalog.client.responseMillis);
  const left = clientLeft(call);
  const run = (): Promise<void> =>
    withPatience(catalog, left, async (patience) => {
      const outcome = await keySpace.transactions.run(operations, { caller, patience, isStale });
      if (outcome.errors.length > 0)
        return respondWithJson(response, 409, { Results: null, Errors: outcome.errors });
      await sendParts(response, age, toJson(outcome), patience).catch((error: unknown) => {
        // Folders are read after the commit.
        throw operations.every(isRead) ? error : noQuorum(true);
      });
    });
  const isLarge =
    operations.length > fewOperations || operations.some(({ verb }) => verb === "get-tree");
  if (!isLarge) return await run();
  // The wait for a turn has a deadline of its own.
  await withPatience(catalog, left, (queued) =>
    keySpace.reads.streams.run(queued.call.signal, run),
  );
}

async function* toJson({ results }: KvOutcome): AsyncGenerator<Uint8Array, void, undefined> {
  let comma = "";
  yield Buffer.from('{"Results":[');
  for await (const [key, entry] of results) {
    yield Buffer.from(`${comma}{"KV":${encodePair(key, entry)}}`);
    comma = ",";
  }
  yield Buffer.from('],"Errors":null}');
}

function permit(caller: Caller, operation: KvOperation): void {
  const { verb, key } = operation;
  const isTree = verb.endsWith("-tree");
  if (key === "" && !isTree) throw new HttpError(400, "Missing key name");
  if (/\p{Cs}/u.test(key)) throw new HttpError(400, "The key is not valid Unicode");
  const action = isRead(operation) ? "read" : "write";
  // As in Consul, a token gets what it may read of a folder.
  if (verb === "get-tree" && caller.kind === "token") requireAccess(caller, "list", "key", key);
  else if (isTree) requireTree(caller, action, key);
  else requireAccess(caller, action, "key", key);
}

function toUint64(digits: string): string {
  if (/^\d{1,20}$/.test(digits) && BigInt(digits) < 2n ** 64n) return String(BigInt(digits));
  throw new HttpError(
    400,
    `Cannot read "${digits.slice(0, 30)}": expected a whole number of up to 64 bits`,
  );
}
