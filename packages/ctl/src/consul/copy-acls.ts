/**
 * Copies policies, roles and tokens, with their ids and secrets. A role or token that links to a
 * skipped policy or role is skipped too: without those `deny` rules it could do more than it can in
 * Consul.
 */
import { isDeepStrictEqual } from "node:util";
import {
  type AclChange,
  AclRows,
  AclWriter,
  anonymousId,
  builtinPolicies,
  hashOfSecret,
  initIdPrefix,
  type LinksBody,
  parseHcl,
  parseRules,
  parseWith,
  policyBody,
  roleBody,
  tokenBody,
  userNameOf,
} from "@quorate/consul-api";
import { HttpError } from "@quorate/http";
import { messageOf } from "@quorate/platform";
import { z } from "zod";
import { Failure } from "../program/failure.ts";
import type { Job } from "./job.ts";
import { Templates } from "./templates.ts";

type Kind = AclChange["kind"];

/** What a role or a token links to. */
type Holder = Partial<Record<"policies" | "roles", readonly string[]>>;

/** A policy, role or token of Consul. */
interface Item {
  readonly id: string;
  readonly name: string | undefined;
  readonly body: unknown;
  /** The links that replace its templated policies. */
  readonly templated: LinksBody;
}

const singular = { policies: "policy", roles: "role", tokens: "token" } as const;
const listing = z
  .array(
    z.object({
      ID: z.string().optional(),
      AccessorID: z.string().optional(),
      Name: z.string().optional(),
    }),
  )
  .default([]);

/** Plans to make the ACLs of the store equal to those of Consul. */
export async function copyAcls(job: Job): Promise<void> {
  const { client } = job;
  const items = await readItems(job);
  const rows = new AclRows(client, `${job.prefix}acl/`, job.datacenter);
  job.keep(rows.mirror);
  const users = new Set((await client.auth.userList({})).users);
  rows.start();
  await rows.sync();
  const writer = new AclWriter(rows, `${job.prefix}consul/`);
  const write = (change: () => AclChange): void =>
    job.plan(() => writer.change({ store: client, user: "" }, change));
  /** The roles and tokens as they will be after the planned writes. */
  const holders = {
    roles: new Map<string, Holder | undefined>(rows.all("roles")),
    tokens: new Map<string, Holder | undefined>(rows.all("tokens")),
  };
  const plan = (change: AclChange): void => {
    if (change.kind !== "policies") holders[change.kind].set(change.id, change.record);
    write(() => change);
  };
  const copied = {
    policies: new Set(builtinPolicies.map(({ id }) => id)),
    roles: new Set<string>(),
    tokens: new Set([anonymousId]),
  };
  /**
   * Roles and policies to prune, roles first. They are deleted after everything is copied, so that
   * a token never loses a `deny` rule before it has the replacement.
   */
  const unwanted: { readonly kind: "policies" | "roles"; readonly id: string }[] = [];
  for (const kind of ["policies", "roles", "tokens"] as const) {
    const counts = job.countsOf(kind, items[kind].length);
    const ids = new Set(items[kind].map(({ id }) => id));
    const gone = [...rows.all(kind).keys()].filter(
      (id) => !ids.has(id) && !copied[kind].has(id) && !id.startsWith(initIdPrefix),
    );
    counts.extra += gone.length;
    const pruned = new Set(job.isPruning ? gone : []);
    for (const id of pruned) {
      if (kind === "tokens") plan({ kind, id });
      else unwanted.unshift({ kind, id });
    }
    const changes: AclChange[] = [];
    for (const item of items[kind]) {
      const { id, name } = item;
      const what = `${singular[kind]} ${name === undefined ? id : `"${name}"`}`;
      try {
        const change = toChange(kind, item, copied, (part) => job.leaveOut(`of ${what}: ${part}`));
        // Another record here may have the same name or secret. That is no conflict if it will be
        // pruned or renamed.
        const unique = change.kind === "tokens" ? hashOfSecret(change.secret ?? "") : name;
        const other = rows.idOf(kind, unique ?? "") ?? id;
        const givesWay =
          other !== id && (pruned.has(other) || (kind !== "tokens" && ids.has(other)));
        const problem = givesWay ? undefined : writer.problemOf(change);
        if (problem !== undefined) throw new HttpError(400, problem);
        if (givesWay && kind !== "tokens") write(() => renamed(rows, kind, other));
        const present = rows.all(kind).get(id);
        const isSame =
          Object.entries(change.record ?? {}).every(([field, value]) =>
            isDeepStrictEqual(Reflect.get(present ?? {}, field), value),
          ) &&
          ![kind, "grants"].some((folder) => rows.pending.has(`${folder}/${id}`)) &&
          (kind !== "tokens" || users.has(userNameOf(rows, id)));
        if (!isSame) changes.push(change);
        counts[isSame ? "same" : present === undefined ? "added" : "changed"] += 1;
        copied[kind].add(id);
      } catch (error) {
        if (!(error instanceof SyntaxError || (error instanceof HttpError && error.status === 400)))
          throw error;
        job.leaveOut(
          `${what}: ${messageOf(error)}${rows.all(kind).has(id) ? "; the version here stays" : ""}`,
        );
      }
    }
    for (const change of changes) plan(change);
  }
  for (const { kind, id } of unwanted) {
    const all = [...holders.tokens.values(), ...holders.roles.values()];
    if (all.some((holder) => holder?.[kind]?.includes(id)))
      job.leaveOut(`the removal of ${singular[kind]} ${id}: something here still has it`);
    else plan({ kind, id });
  }
}

/**
 * Reads all but the builtin policies. Tokens come first, so that whatever they link to is read too.
 */
async function readItems(job: Job): Promise<Record<Kind, Item[]>> {
  const items: Record<Kind, Item[]> = { policies: [], roles: [], tokens: [] };
  const templates = new Templates(job);
  const add = async (kind: Kind, id: string, name: string | undefined, body: unknown) =>
    items[kind].push({ id, name, body, templated: await templates.linksOf(body) });
  for (const kind of ["tokens", "roles", "policies"] as const) {
    const listed = parseWith(listing, await job.source.get(`acl/${kind}`));
    for (const { ID, AccessorID, Name } of listed) {
      const id = AccessorID ?? ID ?? "";
      if (kind === "policies" && builtinPolicies.some((each) => each.id === id)) continue;
      if (id === "") {
        job.leaveOut("a token of the legacy API: Consul has yet to give it an accessor id");
        continue;
      }
      const body = await job.source.get(`acl/${singular[kind]}/${encodeURIComponent(id)}`);
      if (body !== undefined) await add(kind, id, Name, body);
    }
  }
  for (const [id, { Name, body }] of templates.policies) await add("policies", id, Name, body);
  return items;
}

/**
 * Finds a rule of Consul Enterprise that applies to what is copied. Without it, the policy could
 * permit more than it does in Consul.
 */
function enterpriseRuleOf(rules: string): string | undefined {
  for (const [word, block] of parseHcl(rules))
    for (const [name, fields] of typeof block === "string" ? [] : block) {
      const isDefault = /_prefix$/i.test(word) ? "default".startsWith(name) : name === "default";
      if (/^(namespace|partition)(_prefix)?$/i.test(word) && isDefault) return `${word} "${name}"`;
      if (typeof fields !== "string" && fields.some(([field]) => /^sentinel$/i.test(field)))
        return "sentinel";
    }
  return undefined;
}

function renamed(rows: AclRows, kind: Kind, id: string): AclChange {
  const name = `pruned-${id}`;
  const policy = rows.all("policies").get(id);
  const role = rows.all("roles").get(id);
  if (kind === "policies" && policy) return { kind, id, record: { ...policy, name } };
  if (kind === "roles" && role) return { kind, id, record: { ...role, name } };
  throw new Failure(
    "error",
    `Cannot find ${singular[kind]} ${id}: somebody has removed it meanwhile`,
  );
}

/**
 * Converts Consul's JSON of a policy, role or token into a change of the store's ACLs.
 *
 * @throws HttpError 400 or SyntaxError if the record cannot be copied.
 */
function toChange(
  kind: Kind,
  { body: given, templated }: Item,
  copied: Record<Kind, ReadonlySet<string>>,
  leaveOut: (part: string) => void,
): AclChange {
  const idsOf = (linked: Kind, references: LinksBody["policies"]): readonly string[] => {
    const missing = references.find(({ id }) => !copied[linked].has(id));
    if (missing === undefined) return references.map(({ id }) => id);
    throw new HttpError(400, `its ${singular[linked]} "${missing.name}" was left out`);
  };
  const linksOf = ({ policies, services, nodes }: LinksBody) => {
    const [unknown] = templated.templates;
    if (unknown !== undefined)
      throw new HttpError(400, `its templated policy "${unknown}" cannot be converted`);
    return {
      policies: idsOf("policies", [...policies, ...templated.policies]),
      services: [...services, ...templated.services],
      nodes: [...nodes, ...templated.nodes],
    };
  };
  if (kind === "policies") {
    const record = parseWith(policyBody, given);
    const rule = enterpriseRuleOf(record.rules);
    if (rule !== undefined)
      throw new HttpError(400, `it has ${rule} of Consul Enterprise; write its rules without that`);
    parseRules(record.rules, (word) => leaveOut(`"${word}", which has no effect here`));
    return { kind, id: record.id, record };
  }
  if (kind === "roles") {
    const body = parseWith(roleBody, given);
    const { id, name, description } = body;
    return { kind, id, record: { id, name, description, ...linksOf(body) } };
  }
  const body = parseWith(tokenBody, given);
  const { id, secret, description, isLocal, expiresMillis, createdMillis = 0 } = body;
  if (secret === "")
    throw new Failure(
      "serverError",
      "Cannot read the secrets of tokens: expected a management token for Consul",
    );
  if (body.legacyRules !== "")
    throw new HttpError(400, "it has the rules of Consul 1.3; give it policies there first");
  if (body.authMethod !== "" && expiresMillis === undefined)
    throw new HttpError(400, "it comes from a login, and here nothing would ever end it");
  const record = {
    id,
    description,
    isLocal,
    createdMillis,
    expiresMillis,
    roles: idsOf("roles", body.roles),
    ...linksOf(body),
  };
  return { kind, id, secret, record };
}
