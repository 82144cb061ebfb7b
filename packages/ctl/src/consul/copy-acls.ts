/**
 * Copies policies, roles and tokens, with their ids and secrets. A role or token that links to a skipped
 * policy or role is skipped too: without those `deny` rules it could do more than it can in Consul.
 */
import { isDeepStrictEqual } from "node:util";
import {
  type AclChange,
  AclRows,
  AclWriter,
  anonymousId,
  builtinPolicies,
  type LinksBody,
  parseRules,
  parseWith,
  policyBody,
  roleBody,
  tokenBody,
  userNameOf,
} from "@quorate/consul-api/internal";
import { HttpError } from "@quorate/http";
import { messageOf } from "@quorate/platform";
import { z } from "zod";
import { Failure } from "../program/failure.ts";
import type { Job } from "./job.ts";

type Kind = AclChange["kind"];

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

/** Makes the ACLs of the store equal to those of Consul. */
export async function copyAcls(job: Job): Promise<void> {
  const { client, source } = job;
  const rows = new AclRows(client, `${job.prefix}acl/`, job.datacenter);
  using _following = rows.mirror;
  const users = new Set((await client.auth.userList({})).users);
  rows.start();
  await rows.sync();
  const writer = new AclWriter(rows, `${job.prefix}consul/`);
  const apply = async (change: AclChange): Promise<void> => {
    if (!job.isDryRun) await writer.change({ store: client, user: "" }, () => change);
  };
  const copied = {
    policies: new Set(builtinPolicies.map(({ id }) => id)),
    roles: new Set<string>(),
    tokens: new Set([anonymousId]),
  };
  /**
   * Roles and policies to prune, roles first. They are deleted after everything is copied, so that a
   * token never loses a `deny` rule before it has the replacement.
   */
  const unwanted: { readonly kind: "policies" | "roles"; readonly id: string }[] = [];
  for (const kind of ["policies", "roles", "tokens"] as const) {
    const listed = parseWith(listing, await source.get(`acl/${kind}`))
      .map(({ ID, AccessorID, Name }) => ({ id: AccessorID ?? ID ?? "", name: Name }))
      .filter(({ id }) => kind !== "policies" || !copied.policies.has(id));
    const counts = job.countsOf(kind, listed.length);
    const ids = new Set(listed.map(({ id }) => id));
    const gone = [...rows.all(kind).keys()].filter((id) => !ids.has(id) && !copied[kind].has(id));
    counts.extra += gone.length;
    for (const id of job.isPruning ? gone : []) {
      if (kind === "tokens") await apply({ kind, id });
      else unwanted.unshift({ kind, id });
    }
    // A policy or role that will be pruned may have the name of a new one, so it is renamed first.
    for (const { name = "" } of listed) {
      const id = kind === "tokens" ? undefined : rows.idOf(kind, name);
      if (job.isPruning && id !== undefined && !ids.has(id)) await apply(renamed(rows, kind, id));
    }
    for (const { id, name } of listed) {
      const what = `${singular[kind]} ${name === undefined ? id : `"${name}"`}`;
      const body = await source.get(`acl/${singular[kind]}/${encodeURIComponent(id)}`);
      if (body === undefined) continue;
      try {
        const change = toChange(kind, body, copied, (part) => job.leaveOut(`of ${what}: ${part}`));
        const problem = writer.problemOf(change);
        if (problem !== undefined) throw new HttpError(400, problem);
        const present = rows.all(kind).get(id);
        const isSame =
          Object.entries(change.record ?? {}).every(([field, value]) =>
            isDeepStrictEqual(Reflect.get(present ?? {}, field), value),
          ) &&
          !rows.pending.has(`${kind}/${id}`) &&
          (kind !== "tokens" || users.has(userNameOf(rows, id)));
        if (!isSame) await apply(change);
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
  }
  for (const { kind, id } of job.isDryRun ? [] : unwanted) {
    const isLinked =
      [...rows.all("tokens").values()].some((token) => token[kind].includes(id)) ||
      [...rows.all("roles").values()].some(({ policies }) => policies.includes(id));
    if (isLinked)
      job.leaveOut(`the removal of ${singular[kind]} ${id}: something here still has it`);
    else await apply({ kind, id });
  }
}

function renamed(rows: AclRows, kind: Kind, id: string): AclChange {
  const name = `pruned-${id}`;
  const [policy, role] = [rows.all("policies").get(id), rows.all("roles").get(id)];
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
  given: unknown,
  copied: Record<Kind, ReadonlySet<string>>,
  leaveOut: (part: string) => void,
): AclChange {
  const idsOf = (linked: Kind, references: LinksBody["policies"]): readonly string[] => {
    const missing = references.find(({ id }) => !copied[linked].has(id));
    if (missing === undefined) return references.map(({ id }) => id);
    throw new HttpError(400, `its ${singular[linked]} "${missing.name}" was left out`);
  };
  const linksOf = ({ policies, services, nodes, templates }: LinksBody) => {
    for (const name of templates) leaveOut(`the templated policy "${name}"`);
    return { policies: idsOf("policies", policies), services, nodes };
  };
  if (kind === "policies") {
    const record = parseWith(policyBody, given);
    parseRules(record.rules, (word) => leaveOut(`"${word}", which means nothing`));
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
