/** Tokens, policies and roles as they are stored. */
import { createHash } from "node:crypto";
import { z } from "zod";
import { rulesForAll } from "./rules.ts";

/** A named text of rules. */
export interface Policy {
  readonly id: string;
  readonly name: string;
  readonly description: string;
  readonly rules: string;
  /** Where it counts; everywhere if there are none. */
  readonly datacenters: readonly string[];
}

/** What gives permissions to a role or a token. Ids of what has been deleted are ignored. */
export interface Links {
  readonly policies: readonly string[];
  readonly services: readonly { readonly name: string; readonly datacenters: readonly string[] }[];
  readonly nodes: readonly { readonly name: string; readonly datacenter: string }[];
}

/** A named set of policies and identities. */
export interface Role extends Links {
  readonly id: string;
  readonly name: string;
  readonly description: string;
}

/** A token, by its accessor id. */
export interface Token extends Links {
  readonly id: string;
  readonly description: string;
  readonly roles: readonly string[];
  readonly isLocal: boolean;
  readonly createdMillis: number;
  readonly expiresMillis?: number | undefined;
  /** The hash of the token's secret, from {@link hashOfSecret}. */
  readonly secretHash: string;
  /** With the secret, it makes the password of the token's user in the store. No route shows it. */
  readonly salt: string;
}

/** The policies and roles from which a token has its rights to keys. */
export type Grant = Pick<Token, "policies" | "roles">;

/** The records, by the folder of their rows. */
export interface Records {
  readonly policies: Policy;
  readonly roles: Role;
  readonly tokens: Token;
}

/** A folder of rows. */
export type Kind = keyof Records;

/** A record with the revisions of its row. */
export type Stored<Value> = Value & {
  readonly createRevision: number;
  readonly modRevision: number;
};

const texts = z.array(z.string());
const common = { id: z.string(), description: z.string() };
const links = {
  policies: texts,
  services: z.array(z.object({ name: z.string(), datacenters: texts })),
  nodes: z.array(z.object({ name: z.string(), datacenter: z.string() })),
};
const millis = z.number().min(0).max(8e15);

/** What a row must be. */
export const schemas: { readonly [Each in Kind]: z.ZodType<Records[Each]> } = {
  policies: z.object({ ...common, name: z.string(), rules: z.string(), datacenters: texts }),
  roles: z.object({ ...common, ...links, name: z.string() }),
  tokens: z.object({
    ...common,
    ...links,
    roles: texts,
    isLocal: z.boolean(),
    createdMillis: millis,
    expiresMillis: millis.optional(),
    secretHash: z.string(),
    salt: z.string(),
  }),
};

/** What a row below `grants/` must be. */
export const grantSchema: z.ZodType<Grant> = z.object({ policies: texts, roles: texts });

/** A secret is random, so a fast hash without a salt is safe, and a token can be found by it. */
export function hashOfSecret(secret: string): string {
  return createHash("sha256").update(secret).digest("hex");
}

/** The id of the policy `global-management`. */
export const managementId = "00000000-0000-0000-0000-000000000001";
/** The accessor id of the token of requests that have none. */
export const anonymousId = "00000000-0000-0000-0000-000000000002";
/** The secret of that token. */
export const anonymousSecret = "anonymous";
/** The start of the ids of the tokens and policies that `quoratectl init` makes. */
export const initIdPrefix = "8d1f6c0e-53a7-4b52-9c1e-";
/** The accessor id of the token of DNS queries, if it is stored. Nobody knows its secret. */
export const dnsId: string = `${initIdPrefix}000000008600`;

const stamp = { createRevision: 1, modRevision: 1 };

/** The policies that are always there, and cannot be changed. */
export const builtinPolicies: readonly Stored<Policy>[] = [
  {
    ...stamp,
    id: managementId,
    name: "global-management",
    description: "Builtin Policy that grants unlimited access",
    rules: rulesForAll("write"),
    datacenters: [],
  },
  {
    ...stamp,
    id: "00000000-0000-0000-0000-000000000002",
    name: "builtin/global-read-only",
    description: "Builtin Policy that grants read-only access to all Consul features",
    rules: rulesForAll("read"),
    datacenters: [],
  },
];

/** The anonymous token until somebody changes it. */
export const builtinAnonymous: Stored<Token> = {
  ...stamp,
  id: anonymousId,
  description: "Anonymous Token",
  policies: [],
  roles: [],
  services: [],
  nodes: [],
  isLocal: false,
  createdMillis: 0,
  secretHash: hashOfSecret(anonymousSecret),
  salt: "",
};
