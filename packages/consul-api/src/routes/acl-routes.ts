/**
 * `/v1/acl`: tokens, policies and roles. Reads ask a quorum first, unless the client says `stale`.
 * They are served also while nothing is enforced, so that tokens can be prepared.
 */
import { randomUUID } from "node:crypto";
import { anyone, HttpError, respondWithJson, type Route, route } from "@quorate/http";
import { Deadline } from "@quorate/platform";
import {
  hiddenSecret,
  policyBody,
  policyShape,
  roleBody,
  roleShape,
  tokenBody,
  tokenShape,
} from "../acl/acl-bodies.ts";
import {
  checkChosenSecret,
  planNewToken,
  planPolicy,
  planRole,
  planTokenUpdate,
} from "../acl/acl-plans.ts";
import type { Actor, AclWriter, Change } from "../acl/acl-writer.ts";
import { clientLeft, wishOf } from "../reads/waiting.ts";
import { type Caller, requireAccess } from "../acl/caller.ts";
import {
  anonymousId,
  anonymousSecret,
  hashOfSecret,
  type Kind,
  managementId,
  type Records,
  type Stored,
  type Token,
} from "../acl/records.ts";
import { fields, parseWith, readFields, text } from "../consul-json.ts";
import type { Shape } from "../shapes.ts";
import { tokenOf, type Tokens } from "../tokens.ts";
import { api, type ApiCall, type Context, isSet } from "./context.ts";

const singular = { policies: "policy", roles: "role", tokens: "token" } as const;

/** The routes that read. */
export function aclReadRoutes(context: Context): readonly Route[] {
  const { tokens } = context;
  const { rows } = tokens;
  const get = (path: string, read: (call: ApiCall) => unknown, isPublic = false): Route =>
    api(context, "GET", `/acl/${path}`, async (call) => {
      if (!isPublic) requireAccess(call.caller, "read", "acl");
      await awaitRows(context, call);
      // The caller may have lost the permission while it waited.
      const caller = await tokens.callerOf(call.caller.token);
      if (!isPublic) requireAccess(caller, "read", "acl");
      const ageMillis = call.query.has("stale") ? Math.round(context.catalog.ageMillis) : 0;
      call.response
        .setHeader("X-Consul-Index", indexOf(tokens))
        .setHeader("X-Consul-KnownLeader", String(ageMillis < 5_000))
        .setHeader("X-Consul-LastContact", ageMillis < 5_000 ? 0 : Math.min(ageMillis, 2 ** 31));
      respondWithJson(call.response, 200, await rows.read(() => read({ ...call, caller })));
    });
  const named = (kind: Kind, { rest }: ApiCall): string => rows.idOf(kind, rest) ?? "";
  return [
    get(
      "replication",
      () => ({ Enabled: false, Running: false, SourceDatacenter: "", ReplicatedIndex: 0 }),
      true,
    ),
    get("policies", () =>
      [...rows.all("policies").values()].map((each) => ({
        ...policyShape(each),
        Rules: undefined,
      })),
    ),
    get("policy/name/*", (call) => policyShape(find(tokens, "policies", named("policies", call)))),
    get("policy/*", ({ rest }) => policyShape(find(tokens, "policies", rest))),
    get("roles", ({ query }) =>
      [...rows.all("roles").values()]
        .filter(
          ({ policies }) => !query.get("policy") || policies.includes(query.get("policy") ?? ""),
        )
        .map((each) => roleShape(rows, each)),
    ),
    get("role/name/*", (call) => roleShape(rows, find(tokens, "roles", named("roles", call)))),
    get("role/*", ({ rest }) => roleShape(rows, find(tokens, "roles", rest))),
    get("tokens", (call) =>
      [...rows.all("tokens").values()]
        .filter(tokenFilter(call.query))
        .flatMap((each) => (rows.hasExpired(each) ? [] : [showToken(tokens, call, each)])),
    ),
    get(
      "token/self",
      (call) => {
        const token = rows.tokenOf(secretOf(call));
        if (token !== undefined) return showToken(tokens, call, token);
        throw new HttpError(403, "ACL not found: the request carries no secret of a token");
      },
      true,
    ),
    get("token/*", (call) => showToken(tokens, call, find(tokens, "tokens", call.rest))),
  ];
}

/** The routes that change something. */
export function aclWriteRoutes(context: Context, writer: AclWriter): readonly Route[] {
  const { tokens } = context;
  const { rows } = tokens;
  const change = (
    method: "PUT" | "DELETE",
    path: string,
    make: (call: ApiCall, apply: (plan: () => Change) => Promise<void>) => Promise<() => unknown>,
  ): Route =>
    api(context, method, `/acl/${path}`, async (call) => {
      requireAccess(call.caller, "write", "acl");
      const apply = async (plan: () => Change): Promise<void> =>
        writer.change(await manager(tokens, call), plan);
      respondWithJson(call.response, 200, await rows.read(await make(call, apply)));
    });
  /** The id in the path, which must exist, or a new one. */
  const idFor = (kind: Kind, { rest }: ApiCall, given: string): string => {
    if (given !== "" && given !== rest)
      throw new HttpError(
        400,
        `The ID in the body must be that in the path, and a new ${singular[kind]} has none`,
      );
    return rest === "" ? randomUUID() : find(tokens, kind, rest).id;
  };
  const putPolicy: Parameters<typeof change>[2] = async (call, apply) => {
    const body = await readFields(call.request, policyBody);
    let id = "";
    await apply(() => planPolicy((id = idFor("policies", call, body.id)), body));
    return () => policyShape(find(tokens, "policies", id));
  };
  const putRole: Parameters<typeof change>[2] = async (call, apply) => {
    const body = await readFields(call.request, roleBody);
    let id = "";
    await apply(() => planRole(rows, (id = idFor("roles", call, body.id)), body));
    return () => roleShape(rows, find(tokens, "roles", id));
  };
  const putToken: Parameters<typeof change>[2] = async (call, apply) => {
    const body = await readFields(call.request, tokenBody);
    const [, original] = /^(.*)\/clone$/.exec(call.rest) ?? [];
    if (call.rest !== "" && original === undefined) {
      await apply(() => planTokenUpdate(rows, idFor("tokens", call, body.id), body));
      return () => {
        const token = find(tokens, "tokens", call.rest);
        return body.secret === ""
          ? showToken(tokens, call, token)
          : tokenShape(rows, token, body.secret);
      };
    }
    const given = original === undefined ? body : { id: "", secret: "" };
    const id = given.id || randomUUID();
    const secret = given.secret || randomUUID();
    await apply(() => {
      checkChosenSecret(rows, given.secret);
      if (original === undefined) return planNewToken(rows, { ...body, id, secret });
      const source = parseWith(tokenBody, tokenShape(rows, find(tokens, "tokens", original), ""));
      return planNewToken(rows, {
        ...source,
        id,
        secret,
        description: body.description || source.description,
      });
    });
    return () => tokenShape(rows, find(tokens, "tokens", id), secret);
  };
  return [
    bootstrapRoute(context, writer),
    ...(
      [
        ["policies", putPolicy],
        ["roles", putRole],
        ["tokens", putToken],
      ] as const
    ).flatMap(([kind, put]) => [
      change("PUT", singular[kind], put),
      change("PUT", `${singular[kind]}/*`, put),
      change("DELETE", `${singular[kind]}/*`, async (call, apply) => {
        const plan = (): Change => planDeletion(tokens, kind, call);
        if (kind === "tokens")
          await writer.revoke(await manager(tokens, call), (await rows.read(plan)).id);
        else await apply(plan);
        return () => true;
      }),
    ]),
  ];
}

const bootstrapBody = fields({ bootstrapsecret: text });

/** Makes the first token. Anybody may, once, unless the store has users: then only root may. */
function bootstrapRoute({ tokens, isReady, catalog }: Context, writer: AclWriter): Route {
  const { rows } = tokens;
  return route({
    methods: ["PUT"],
    path: "/acl/bootstrap",
    // A client may already send the secret that it is about to set.
    access: anyone,
    handle: async (call) => {
      if (!isReady())
        throw new HttpError(503, "No cluster leader: this agent has not reached the store yet");
      const { bootstrapsecret } = await readFields(call.request, bootstrapBody);
      await tokens.refresh();
      const actor = tokens.hasUsers
        ? await manager(tokens, call)
        : { store: catalog.client, user: "" };
      const id = randomUUID();
      const secret = bootstrapsecret || randomUUID();
      const body = {
        AccessorID: id,
        SecretID: secret,
        Description: "Bootstrap Token (Global Management)",
        Policies: [{ ID: managementId }],
      };
      await writer.change(actor, () => {
        if (rows.isBootstrapped)
          throw new HttpError(
            403,
            `Permission denied: ACL bootstrap no longer allowed (to allow it again, delete the key ${rows.root}bootstrapped in the store)`,
          );
        checkChosenSecret(rows, bootstrapsecret);
        return planNewToken(rows, parseWith(tokenBody, body));
      });
      const shape = await rows.read(() => tokenShape(rows, find(tokens, "tokens", id), secret));
      respondWithJson(call.response, 200, { ID: secret, ...shape });
    },
  });
}

/** The caller as of this moment. Two seconds ago, the store may have had no users. */
async function manager(tokens: Tokens, { request }: Pick<ApiCall, "request">): Promise<Actor> {
  await tokens.refresh();
  const caller: Caller = await tokens.callerOf(tokenOf(request));
  requireAccess(caller, "write", "acl");
  return caller;
}

function planDeletion(tokens: Tokens, kind: Kind, { rest: id, caller }: ApiCall): Change {
  if (tokens.rows.stored(kind, id) === undefined)
    throw new HttpError(404, `Cannot find ${singular[kind]} to delete`);
  if (kind === "tokens" && caller.kind === "token" && caller.user === id)
    throw new HttpError(400, "Deletion of the request's authorization token is not permitted");
  return { kind, id };
}

/** Waits for a change if the client has given the present index, and then for a quorum. */
async function awaitRows({ tokens, room }: Context, call: ApiCall): Promise<void> {
  const { rows } = tokens;
  const wish = wishOf(call);
  if (indexOf(tokens) <= wish.known) {
    const { millis, leave } = room.enter(call, wish);
    using deadline = new Deadline(rows.client.runtime.timers, millis);
    const over = AbortSignal.any([deadline.signal, clientLeft(call)]);
    await rows.mirror.waitForChange(over).finally(leave);
  }
  if (!call.query.has("stale") || rows.generation === 0) await rows.sync();
}

function indexOf({ rows }: Tokens): number {
  return Math.max(rows.version, 1);
}

/** Clients know a missing token by the status 403 and these words. */
function find<Each extends Kind>({ rows }: Tokens, kind: Each, id: string): Stored<Records[Each]> {
  const record = rows.get(kind, id);
  if (record !== undefined) return record;
  throw new HttpError(
    kind === "tokens" ? 403 : 404,
    `Requested ${singular[kind]} does not exist: ACL not found`,
  );
}

function tokenFilter(query: URLSearchParams): (token: Token) => boolean {
  const [policy, role, service, method] = ["policy", "role", "servicename", "authmethod"].map(
    (name) => query.get(name),
  );
  if ([policy, role, service, method].filter(Boolean).length > 1)
    throw new HttpError(
      400,
      "can only filter by one of policy, role, serviceName, or methodName at a time",
    );
  if (policy) return ({ policies }) => policies.includes(policy);
  if (role) return ({ roles }) => roles.includes(role);
  if (service) return ({ services }) => services.some(({ name }) => name === service);
  return () => !method;
}

function secretOf({ request, caller }: ApiCall): string {
  return tokenOf(request) || caller.token || anonymousSecret;
}

/** Only the hash of a secret is stored, so a secret is shown only to a request that carries it. */
function showToken(tokens: Tokens, call: ApiCall, token: Stored<Token>): Shape {
  const { rows } = tokens;
  // The default token's secret is the agent's, not the caller's.
  const own = token.id === anonymousId ? anonymousSecret : tokenOf(call.request);
  const shape = tokenShape(
    rows,
    token,
    hashOfSecret(own) === token.secretHash ? own : hiddenSecret,
  );
  if (!isSet(call.query, "expanded")) return shape;
  const { roles, policies } = rows.sourcesOf(token);
  return {
    ...shape,
    ExpandedPolicies: policies.map(policyShape),
    ExpandedRoles: roles.map((role) => roleShape(rows, role)),
    AgentACLDefaultPolicy: tokens.defaultPolicy ?? (tokens.hasUsers ? "deny" : "allow"),
    AgentACLDownPolicy: "extend-cache",
  };
}
