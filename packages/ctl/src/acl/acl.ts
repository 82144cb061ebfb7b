/**
 * The commands for Consul's tokens and policies. They use the agents' code, and print Consul's
 * JSON.
 */
import { randomUUID } from "node:crypto";
import {
  type AclChange,
  AclRows,
  AclWriter,
  anonymousId,
  dnsId,
  hiddenSecret,
  parseWith,
  planNewToken,
  planPolicy,
  planTokenUpdate,
  policyBody,
  policyShape,
  tokenBody,
  tokenShape,
} from "@quorate/consul-api";
import { HttpError } from "@quorate/http";
import { confirm } from "../program/confirm.ts";
import type { Context } from "../program/context.ts";
import { Failure } from "../program/failure.ts";
import { formatTable } from "../program/table.ts";
import { readText } from "../program/text-file.ts";

interface Flags {
  readonly prefix: string;
  readonly datacenter?: string | undefined;
  readonly description?: string | undefined;
}

type TokenFlags = Flags &
  Readonly<Record<"service" | "node" | "policy" | "role", readonly string[]>>;

/** The tokens that have a name in place of their id. */
const namedTokens = new Map([
  ["anonymous", anonymousId],
  ["dns", dnsId],
]);

/** Creates a token. Standard output has the secret alone, for scripts. */
export async function createToken(
  context: Context,
  flags: TokenFlags & { readonly ttl: number | undefined },
): Promise<void> {
  const id = randomUUID();
  const secret = randomUUID();
  const shape = await change(
    context,
    flags,
    (rows) => planNewToken(rows, { ...bodyOf(flags), id, secret, ttlMillis: flags.ttl ?? 0 }),
    (rows) => tokenShape(rows, findToken(rows, id), secret),
  );
  context.output.note(`Token ${id} created. Its secret is shown only this once.`);
  await context.output.print(shape, () => `${secret}\n`);
}

/** Replaces the permissions of a token. */
export async function updateToken(
  context: Context,
  flags: TokenFlags,
  [id = ""]: readonly string[],
): Promise<void> {
  const shape = await change(
    context,
    flags,
    (rows) => {
      const token = findToken(rows, id);
      return planTokenUpdate(rows, token.id, bodyOf(flags, token.description));
    },
    (rows) => tokenShape(rows, findToken(rows, id), hiddenSecret),
  );
  await context.output.print(shape, () => `Token ${id} updated\n`);
}

/** Revokes a token. */
export async function deleteToken(
  context: Context,
  flags: Flags & { readonly yes: boolean },
  [id = ""]: readonly string[],
): Promise<void> {
  await confirm(context, flags, {
    describe: () => "Agents refuse the token at once, and for good.",
  });
  const plan = (rows: AclRows): AclChange => ({ kind: "tokens", id: findToken(rows, id).id });
  await change(context, flags, plan, () => undefined);
  await context.output.print({ AccessorID: id }, () => `Token ${id} deleted\n`);
}

/** Lists the tokens that have not expired, the oldest first. */
export async function listTokens(context: Context, flags: Flags): Promise<void> {
  const listed = await read(context, flags, (rows) => {
    const namesOf = (kind: "policies" | "roles", ids: readonly string[]): readonly string[] =>
      ids.flatMap((id) => rows.all(kind).get(id)?.name ?? []);
    return [...rows.all("tokens").values()]
      .filter((token) => !rows.hasExpired(token))
      .sort((one, other) => one.createdMillis - other.createdMillis)
      .map((token) => {
        const permissions = [
          ...namesOf("policies", token.policies).map((name) => `policy ${name}`),
          ...namesOf("roles", token.roles).map((name) => `role ${name}`),
          ...token.services.map(({ name }) => `service ${name}`),
          ...token.nodes.map(({ name }) => `node ${name}`),
        ];
        const expiry = token.expiresMillis ? new Date(token.expiresMillis).toISOString() : "never";
        const cells = [token.id, permissions.join(", "), expiry, token.description];
        return { cells, shape: tokenShape(rows, token, hiddenSecret) };
      });
  });
  const cells = listed.map((each) => each.cells);
  await context.output.print(
    listed.map(({ shape }) => shape),
    () => formatTable(["id", "permissions", "expires", "description"], cells),
  );
}

/** Creates a policy, or replaces its rules. */
export async function putPolicy(
  context: Context,
  flags: Flags,
  [name = "", path = ""]: readonly string[],
): Promise<void> {
  const { text: rules } = await readText(path, context.input);
  const shape = await change(
    context,
    flags,
    (rows) => {
      const present = rows.get("policies", rows.idOf("policies", name) ?? "");
      const description = flags.description ?? present?.description;
      const body = parseWith(policyBody, { ...present, name, rules, description });
      return planPolicy(present?.id ?? randomUUID(), body);
    },
    (rows) => policyShape(findPolicy(rows, name)),
  );
  await context.output.print(shape, () => `Policy ${name} stored\n`);
}

/** Prints the rules of a policy. */
export async function getPolicy(
  context: Context,
  flags: Flags,
  [name = ""]: readonly string[],
): Promise<void> {
  const policy = await read(context, flags, (rows) => findPolicy(rows, name));
  await context.output.print(policyShape(policy), () => policy.rules.replace(/\n?$/, "\n"));
}

/** Lists the policies by name. */
export async function listPolicies(context: Context, flags: Flags): Promise<void> {
  const policies = await read(context, flags, (rows) => [...rows.all("policies").values()]);
  policies.sort((one, other) => one.name.localeCompare(other.name));
  const cells = policies.map(({ name, description }) => [name, description]);
  await context.output.print(policies.map(policyShape), () =>
    formatTable(["name", "description"], cells),
  );
}

/** Deletes a policy. */
export async function deletePolicy(
  context: Context,
  flags: Flags & { readonly yes: boolean },
  [name = ""]: readonly string[],
): Promise<void> {
  await confirm(context, flags, {
    describe: () =>
      `All tokens with the policy "${name}" lose its rules at once, also those that deny.`,
  });
  const plan = (rows: AclRows): AclChange => ({ kind: "policies", id: findPolicy(rows, name).id });
  await change(context, flags, plan, () => undefined);
  await context.output.print({ Name: name }, () => `Policy ${name} deleted\n`);
}

function bodyOf(flags: TokenFlags, description = "") {
  return parseWith(tokenBody, {
    Description: flags.description ?? description,
    Policies: flags.policy.map((Name) => ({ Name })),
    Roles: flags.role.map((Name) => ({ Name })),
    ServiceIdentities: flags.service.map((ServiceName) => ({ ServiceName })),
    NodeIdentities: flags.node.map((NodeName) => ({
      NodeName,
      Datacenter: flags.datacenter ?? "dc1",
    })),
  });
}

function findToken(rows: AclRows, id: string) {
  const token = rows.get("tokens", namedTokens.get(id) ?? id);
  if (token !== undefined) return token;
  // The operand may be a secret that was mistaken for an id, so the message does not repeat it.
  throw new HttpError(404, 'Cannot find the token: expected an id that "token list" shows');
}

function findPolicy(rows: AclRows, name: string) {
  const policy = rows.get("policies", rows.idOf("policies", name) ?? "");
  if (policy !== undefined) return policy;
  throw new HttpError(
    404,
    `Cannot find policy "${name}": expected a name that "policy list" shows`,
  );
}

/** Makes a change, and then reads its result. */
async function change<Result>(
  context: Context,
  flags: Flags,
  plan: (rows: AclRows) => AclChange,
  result: (rows: AclRows) => Result,
): Promise<Result> {
  const store = await context.client();
  // Only root may list roles. Any other user who may write the rows could not create a token's
  // user.
  await store.auth.roleList({});
  return await withRows(context, flags, async (rows) => {
    await new AclWriter(rows, `${flags.prefix}consul/`).change({ store, user: "" }, () => {
      const planned = plan(rows);
      const isRevocation = planned.kind === "tokens" && planned.record === undefined;
      if (isRevocation || rows.datacenter !== "") return planned;
      const local = [...rows.all("policies").values()].find((each) => each.datacenters.length > 0);
      if (local === undefined) return planned;
      throw new HttpError(
        400,
        `The policy "${local.name}" applies only in some datacenters: name that of the agents with --datacenter`,
      );
    });
    return await rows.read(() => result(rows));
  });
}

function read<Result>(
  context: Context,
  flags: Flags,
  evaluate: (rows: AclRows) => Result,
): Promise<Result> {
  return withRows(context, flags, (rows) => rows.read(() => evaluate(rows)));
}

async function withRows<Result>(
  context: Context,
  { prefix, datacenter = "" }: Flags,
  use: (rows: AclRows) => Promise<Result>,
): Promise<Result> {
  const rows = new AclRows(await context.client(), `${prefix}acl/`, datacenter, {
    isPartial: true,
  });
  using _following = rows.mirror;
  rows.start();
  try {
    await rows.sync();
    return await use(rows);
  } catch (error) {
    if (!(error instanceof HttpError)) throw error;
    throw new Failure(error.status < 500 ? "invalidInput" : "serverError", error.message, error);
  }
}
