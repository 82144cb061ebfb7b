/** Tokens, policies and roles as Consul's JSON has them, in both directions. */
import { createHash } from "node:crypto";
import { z } from "zod";
import { duration, fields, flag, text } from "../consul-json.ts";
import type { Shape } from "../shapes.ts";
import type { AclRows } from "./acl-rows.ts";
import type { Links, Policy, Role, Stored, Token } from "./records.ts";

/** Names a policy or a role, by one of the two. */
export interface Reference {
  readonly id: string;
  readonly name: string;
}

/** {@link Links} before the policies have been looked up. */
export interface LinksBody extends Omit<Links, "policies"> {
  readonly policies: readonly Reference[];
  /** The names of its templated policies, which are not served. */
  readonly templates: readonly string[];
}

/** A role in a request or a response. */
export interface RoleBody extends LinksBody, Pick<Role, "id" | "name" | "description"> {}

/** A token in a request or a response. */
export interface TokenBody
  extends LinksBody, Pick<Token, "id" | "description" | "isLocal" | "expiresMillis"> {
  /** The token's secret; empty if it is absent or hidden. */
  readonly secret: string;
  readonly roles: readonly Reference[];
  readonly ttlMillis: number;
  readonly createdMillis: number | undefined;
  /** The inline rules of a token from before Consul 1.4. */
  readonly legacyRules: string;
  readonly authMethod: string;
}

/** Stands for a secret that is not known, as it does in Consul for one that may not be seen. */
export const hiddenSecret = "<hidden>";

const list = <Item>(item: z.ZodType<Item>) => z.array(item).max(1_000).default([]);
const description = z.string().max(4_096).default("");
const datacenters = list(z.string());
const references = list(fields({ id: text, name: text }));
const identityName = z.string().regex(/^[\w.-]{1,256}$/, "expected letters, digits, dots, _ and -");
/** Go writes the year 1 for no time. */
const time = z.iso
  .datetime({ offset: true })
  .transform((given) => (Date.parse(given) > 0 ? Date.parse(given) : undefined))
  .optional();
const linkFields = {
  policies: references,
  serviceidentities: list(fields({ servicename: identityName, datacenters })),
  nodeidentities: list(fields({ nodename: identityName, datacenter: z.string().min(1) })),
  templatedpolicies: list(fields({ templatename: text })),
};

function toLinks(body: z.output<z.ZodObject<typeof linkFields>>): LinksBody {
  return {
    policies: body.policies,
    services: body.serviceidentities.map((each) => ({
      name: each.servicename,
      datacenters: each.datacenters,
    })),
    nodes: body.nodeidentities.map((each) => ({
      name: each.nodename,
      datacenter: each.datacenter,
    })),
    templates: body.templatedpolicies.map((each) => each.templatename),
  };
}

/** Reads a policy. */
export const policyBody: z.ZodType<Policy> = fields({
  id: text,
  name: text,
  description,
  rules: text,
  datacenters,
});

/** Reads a role. */
export const roleBody: z.ZodType<RoleBody> = fields({
  id: text,
  name: text,
  description,
  ...linkFields,
}).transform((body) => ({
  id: body.id,
  name: body.name,
  description: body.description,
  ...toLinks(body),
}));

/** Reads a token. */
export const tokenBody: z.ZodType<TokenBody> = fields({
  accessorid: text,
  secretid: text,
  description,
  roles: references,
  local: flag,
  expirationttl: duration,
  expirationtime: time,
  createtime: time,
  rules: text,
  authmethod: text,
  ...linkFields,
}).transform((body) => ({
  id: body.accessorid,
  secret: body.secretid === hiddenSecret ? "" : body.secretid,
  description: body.description,
  roles: body.roles,
  isLocal: body.local,
  ttlMillis: body.expirationttl,
  expiresMillis: body.expirationtime,
  createdMillis: body.createtime,
  legacyRules: body.rules,
  authMethod: body.authmethod,
  ...toLinks(body),
}));

/** A policy in a response. */
export function policyShape(policy: Stored<Policy>): Shape {
  const { id: ID, name: Name, description: Description, rules: Rules } = policy;
  return stamped(policy, {
    ID,
    Name,
    Description,
    Rules,
    Datacenters: orAbsent(policy.datacenters),
  });
}

/** A role in a response. */
export function roleShape(rows: AclRows, role: Stored<Role>): Shape {
  return stamped(role, {
    ID: role.id,
    Name: role.name,
    Description: role.description,
    ...linksShape(rows, role),
  });
}

/** A token in a response. @param secret - If the request has brought or made it. */
export function tokenShape(rows: AclRows, token: Stored<Token>, secret: string): Shape {
  const shape = stamped(token, {
    AccessorID: token.id,
    Description: token.description,
    ...linksShape(rows, token),
    Roles: referencesOf(rows, "roles", token.roles),
    Local: token.isLocal,
    ExpirationTime: token.expiresMillis && new Date(token.expiresMillis).toISOString(),
    CreateTime: new Date(token.createdMillis).toISOString(),
  });
  return { AccessorID: token.id, SecretID: secret, ...shape };
}

function linksShape(rows: AclRows, { policies, services, nodes }: Links): Shape {
  return {
    Policies: referencesOf(rows, "policies", policies),
    ServiceIdentities: orAbsent(
      services.map((each) => ({ ServiceName: each.name, Datacenters: orAbsent(each.datacenters) })),
    ),
    NodeIdentities: orAbsent(
      nodes.map((each) => ({ NodeName: each.name, Datacenter: each.datacenter })),
    ),
  };
}

function referencesOf(rows: AclRows, kind: "policies" | "roles", ids: readonly string[]): unknown {
  return orAbsent(
    ids.flatMap((id) => rows.get(kind, id) ?? []).map(({ id, name }) => ({ ID: id, Name: name })),
  );
}

function stamped({ createRevision, modRevision }: Stored<object>, shape: Shape): Shape {
  const Hash = createHash("sha256").update(JSON.stringify(shape)).digest("base64");
  return { ...shape, Hash, CreateIndex: createRevision, ModifyIndex: modRevision };
}

function orAbsent<Item>(items: readonly Item[]): readonly Item[] | undefined {
  return items.length === 0 ? undefined : items;
}
