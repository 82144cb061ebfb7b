/** The API for Consul's tokens and policies. It changes them with the code that agents use. */
import { randomUUID } from "node:crypto";
import type { Client } from "@quorate/client";
import {
  type AclChange,
  AclRows,
  AclWriter,
  anonymousId,
  builtinPolicies,
  defaultKvRoot,
  parseWith,
  planNewToken,
  planPolicy,
  planTokenUpdate,
  policyBody,
  tokenBody,
} from "@quorate/consul-api";
import { HttpError, type Route } from "@quorate/http";
import { z } from "zod";
import type { TokenChange, TokensPage } from "../api.ts";
import { type Endpoints, pageOf, type Query, searchOf } from "./endpoint.ts";
import { mayRead, userOf, type Visitor } from "./visitor.ts";

const aclRoot = "/quorate/acl/";

const text = z.string();
const texts = z.array(z.string());
const serviceName = z
  .string()
  .refine((name) => tokenBody.safeParse({ ServiceIdentities: [{ ServiceName: name }] }).success, {
    error: ({ input }) =>
      `"${String(input)}" cannot be the service of a token. Write at most 256 letters, digits, dots, _ and -.`,
  });
const common = { id: text, modRevision: z.int().min(0), ownPassword: text.optional() };
/**
 * The body of a change. Where the store signs its tokens, each step of the change ends the user's
 * session, so the page sends `ownPassword` to sign in again.
 */
const change: z.ZodType<TokenChange & { readonly ownPassword?: string | undefined }> =
  z.discriminatedUnion("action", [
    z.object({
      ...common,
      action: z.literal("put-token"),
      description: text,
      policies: texts,
      roles: texts,
      services: z.array(serviceName),
      ttlMillis: z.int().min(0),
    }),
    z.object({
      ...common,
      action: z.literal("put-policy"),
      name: z.string().min(1),
      description: text,
      rules: text,
    }),
    z.object({ ...common, action: z.enum(["delete-token", "delete-policy"]) }),
  ]);

/** The routes for tokens and policies. The response to a new token has its secret. */
export function tokenRoutes({ get, post }: Endpoints): readonly Route[] {
  return [
    get("/tokens", list),
    post("/tokens", change, async (visitor, { ownPassword: password, ...body }) => {
      const user = await userOf(visitor);
      // Only root may list users. Another user who may write the rows could not give a token its
      // user.
      await visitor.client.auth.userList({});
      await using renewing =
        user && password !== undefined
          ? visitor.client.withUser({ user: user.name, password })
          : undefined;
      const store = renewing ?? visitor.client;
      const isNewToken = body.action === "put-token" && body.id === "";
      const id = body.id || randomUUID();
      const secret = isNewToken ? randomUUID() : undefined;
      await withRows(store, { isPartial: true }, (rows) =>
        new AclWriter(rows, defaultKvRoot).change({ store, user: "" }, () => {
          checkAllowed(rows, body);
          return plan(rows, body, id, secret);
        }),
      );
      return { id, secret };
    }),
  ];
}

async function list(visitor: Visitor, query: Query): Promise<TokensPage> {
  if (!(await mayRead(visitor.client, aclRoot)))
    throw new HttpError(403, `To see tokens, a user needs the permission to read ${aclRoot}`);
  const mayChange = (await userOf(visitor))?.roles.includes("root") ?? true;
  const isWanted = searchOf(query);
  return await withRows(visitor.client, { isPartial: false }, (rows) => {
    const found = [...rows.all("tokens").values()]
      .filter((token) => !rows.hasExpired(token) && isWanted(token.id, token.description))
      .sort((one, other) => other.createdMillis - one.createdMillis);
    const page = pageOf(found, query);
    const items = page.items.map((token) => ({
      id: token.id,
      description: token.description,
      policies: token.policies.filter((id) => rows.all("policies").has(id)),
      roles: token.roles.filter((id) => rows.all("roles").has(id)),
      services: token.services.map(({ name }) => name),
      nodes: token.nodes.map(({ name }) => name),
      expiresMillis: token.expiresMillis,
      isBuiltin: token.id === anonymousId,
      modRevision: token.modRevision,
    }));
    const policies = Array.from(rows.all("policies").values(), (policy) => {
      const { id, name, description, rules, modRevision } = policy;
      const isBuiltin = builtinPolicies.some((each) => each.id === id);
      return { id, name, description, rules, isBuiltin, modRevision };
    }).sort(
      (one, other) =>
        Number(one.isBuiltin) - Number(other.isBuiltin) || one.name.localeCompare(other.name),
    );
    const roles = Array.from(rows.all("roles").values(), ({ id, name }) => ({ id, name }));
    return { ...page, items, policies, roles, mayChange };
  });
}

async function withRows<Result>(
  client: Client,
  options: { readonly isPartial: boolean },
  use: (rows: AclRows) => Result | Promise<Result>,
): Promise<Result> {
  const rows = new AclRows(client, aclRoot, "", options);
  using _following = rows.mirror;
  rows.start();
  await rows.sync();
  return await use(rows);
}

function checkAllowed(rows: AclRows, { action, id, modRevision }: TokenChange): void {
  const kind = action.endsWith("token") ? "tokens" : "policies";
  if ((id !== "" || action.startsWith("delete")) && rows.get(kind, id)?.modRevision !== modRevision)
    throw new HttpError(
      409,
      "Somebody else has changed or deleted this, so nothing was written. Close this dialog, and look at it again.",
    );
  // A token's rights to keys depend on the agents' datacenter, which the store does not know.
  const local = [...rows.all("policies").values()].find(
    ({ datacenters }) => datacenters.length > 0,
  );
  if (local !== undefined && action !== "delete-token")
    throw new HttpError(
      409,
      `The policy "${local.name}" applies only in some datacenters, and the console does not know ` +
        "which one this is. Make the change with `consul acl` at an agent.",
    );
}

function plan(rows: AclRows, body: TokenChange, id: string, secret: string | undefined): AclChange {
  if (body.action === "put-policy") return planPolicy(id, parseWith(policyBody, body));
  if (body.action !== "put-token")
    return { kind: body.action === "delete-token" ? "tokens" : "policies", id };
  const present = rows.get("tokens", id);
  const parsed = parseWith(tokenBody, {
    AccessorID: id,
    SecretID: secret,
    Description: body.description,
    Policies: body.policies.map((ID) => ({ ID })),
    Roles: body.roles.map((ID) => ({ ID })),
    ServiceIdentities: body.services.map((name) => ({
      ServiceName: name,
      Datacenters: present?.services.find((each) => each.name === name)?.datacenters,
    })),
  });
  const token = { ...parsed, nodes: present?.nodes ?? [], ttlMillis: body.ttlMillis };
  return secret === undefined ? planTokenUpdate(rows, id, token) : planNewToken(rows, token);
}
