/** `quoratectl restore`: an import whose keys come from an earlier revision, a backup or old data. */
import type { Client } from "@quorate/client";
import { userNameOf } from "@quorate/consul-api/internal";
import { settleDeletions } from "@quorate/operations/doctor";
import { codeOf } from "@quorate/platform";
import { CommandLineError } from "@quorate/program";
import { fullStoreFailure, readDeletions } from "../maintenance/full-store.ts";
import type { Context } from "../program/context.ts";
import { Failure } from "../program/failure.ts";
import { type Export, idOf, type Pair } from "./export-file.ts";
import { quote } from "./go-string.ts";
import type { Difference } from "./import-plan.ts";
import { type WriteFlags, writeKeys } from "./import.ts";
import { bytesOf } from "./key-range.ts";
import { judgeLiveRow } from "./live-rows.ts";
import { Loss } from "./loss.ts";
import { readSource, type SourceFlags } from "./restore-source.ts";
import { RestoredAcls } from "./restored-acls.ts";

/** Flags of `quoratectl restore`. */
export interface RestoreKeysFlags extends SourceFlags {
  readonly datacenter: string | undefined;
  readonly overwrite: boolean;
  readonly prune: boolean;
  readonly leases: "skip" | "attach" | "drop";
  readonly dryRun: boolean;
  readonly yes: boolean;
}

/** What Quorate's own keys stand for, below any `--prefix`. */
const labels = [
  ["service", /\/(catalog\/services|registry)\//],
  ["node", /\/catalog\/nodes\//],
  ["token", /\/acl\/tokens\//],
  ["policy", /\/acl\/policies\//],
  ["role", /\/acl\/roles\//],
  ["rules", /^_kv\/.*\/(ruleset|namespaces-options)\//],
] as const;

/** Restores the keys under a prefix. */
export async function restoreKeys(
  context: Context,
  flags: RestoreKeysFlags,
  [text = ""]: readonly string[],
): Promise<void> {
  if ([flags.rev, flags.backup, flags.oldData].filter(Boolean).length !== 1)
    throw new CommandLineError([
      "expected exactly one of --backup, --old-data and --rev with a revision above 0",
    ]);
  const client = await context.client();
  await client.auth.userList({}).catch((error: unknown) => {
    if (codeOf(error) !== "permission-denied") throw error;
    throw new Failure("error", "Cannot restore keys: expected a user with the role root", error);
  });
  const prefix = Buffer.from(bytesOf(text));
  const source = await readSource(context, prefix, flags);
  if (source.pairs.size === 0)
    throw new Failure(
      "error",
      `Cannot restore ${quote(prefix)}: that source has no key with this prefix`,
    );
  const own = flags.rev ? [{ revision: flags.rev + 1, range: { prefix: text } }] : [];
  const loss = new Loss(context, source);
  await writeSource(context, source, loss, flags).catch(async (error: unknown) => {
    if (codeOf(error) !== "no-space") throw error;
    const others = (await readDeletions(context)).filter(
      ({ revision, range }) => range?.isBack !== true && revision - 1 !== flags.rev,
    );
    const { header } = await client.maintenance.status({});
    throw fullStoreFailure(
      "Cannot restore keys: the database has reached its quota.",
      [...own, ...others],
      header?.revision ?? 0,
    );
  });
  if (flags.dryRun || !flags.rev) return;
  // Otherwise the doctor would miss the keys that were left out, and those that their application deletes later.
  const undone = (await readDeletions(context, source.pairs)).filter(
    ({ revision, keys, range }) =>
      !loss.upheld.has(revision) &&
      (range?.isBack ?? (revision - 1 === flags.rev && source.pairs.size >= keys)),
  );
  if (undone.length > 0)
    await settleDeletions(
      client,
      undone.map(({ revision }) => revision),
    );
}

async function writeSource(
  context: Context,
  source: Export,
  loss: Loss,
  flags: RestoreKeysFlags,
): Promise<void> {
  const client = await context.client();
  // Tokens may have been deleted while the source was read.
  const { users } = await client.auth.userList({});
  const revoked = await findRevokedTokens(client, source.pairs, new Set(users));
  const prefixes = findAgentPrefixes(source, users);
  const prefixIds = prefixes.map((each) => idOf(Buffer.from(each)));
  const start = idOf(source.prefix);
  const acls = prefixes
    .map((each) => new RestoredAcls(client, each, flags.datacenter))
    .filter(({ root }) => root.startsWith(start) || start.startsWith(root));
  using _following = { [Symbol.dispose]: () => acls.forEach((each) => each[Symbol.dispose]()) };
  for (const each of acls) await each.load(source);
  const isPruned = (id: string): boolean =>
    flags.prune && id.startsWith(start) && !source.pairs.has(id);
  const judge = (difference: Difference) => {
    if (difference.wanted && revoked.has(tokenIdOf(difference.wanted)))
      return 'of a token whose user is gone, as after "token delete". To have it back, create it again with its secret';
    const acl = acls.find(({ root }) => difference.id.startsWith(root));
    return acl ? acl.judge(difference, isPruned) : judgeLiveRow(client, prefixIds, difference);
  };
  const plan: WriteFlags = {
    ...flags,
    judge,
    review: async (changes) => {
      if (!flags.overwrite) return await loss.review(changes);
      if (changes.some(({ kind }) => kind === "create"))
        context.output.note("With --overwrite, keys that were deleted on purpose come back too.");
      return [];
    },
    findOvertaken: async (changes) => (flags.overwrite ? [] : await loss.findOvertaken(changes)),
    marksOf: (batch) => acls.flatMap((each) => each.marksOf(batch)),
    finish: async () => {
      for (const each of acls) await each.finish();
    },
    skipsChanged: true,
    keepExisting: !flags.overwrite,
    withoutLeases: flags.leases === "drop",
    sparesLeases: flags.leases === "skip",
    labelOf: (key: Uint8Array) => kindOf(key).padEnd(8),
  };
  const leftOut =
    flags.leases === "skip"
      ? "with a lease, which their owners write again; see --leases"
      : "whose lease does not exist. --leases drop writes them as permanent keys";
  await writeKeys(context, source, plan, leftOut);
}

/** The default `--prefix` of agents, and those that show in the users of tokens or in the rows of living nodes. */
function findAgentPrefixes({ pairs }: Export, users: readonly string[]): readonly string[] {
  const ofTokens = users.flatMap((name) => /^token:(.*)acl\/[^/]+$/.exec(name)?.[1] ?? []);
  const ofNodes = [...pairs.values()]
    .filter(({ lease }) => lease !== 0n)
    .flatMap(
      ({ key }) => /^(.*)catalog\/alive\/[^/]+$/.exec(Buffer.from(key).toString())?.[1] ?? [],
    );
  return [...new Set(["/quorate/", ...ofTokens, ...ofNodes])];
}

/**
 * Finds the deleted tokens whose user is gone too. The user cannot be recreated without the token's secret,
 * so a restored token would only partly work.
 */
async function findRevokedTokens(
  client: Client,
  pairs: Export["pairs"],
  users: ReadonlySet<string>,
): Promise<ReadonlySet<string>> {
  const revoked = new Set<string>();
  for (const [name, { key }] of pairs) {
    const [, root, id = ""] = /^(.*\/acl\/)tokens\/([\da-f-]{36})$/i.exec(name) ?? [];
    if (root === undefined || users.has(userNameOf({ root }, id))) continue;
    if ((await client.get(key)) === undefined) revoked.add(id);
  }
  return revoked;
}

/** The accessor id of the token that a row holds or indexes; empty for any other key. */
function tokenIdOf({ key, value }: Pair): string {
  if (/\/acl\/secrets\//.test(idOf(key))) return idOf(value);
  return /\/acl\/(?:tokens|expiries\/\d+)\/([^/]+)$/.exec(idOf(key))?.[1] ?? "";
}

function kindOf(key: Uint8Array): string {
  return labels.find(([, pattern]) => pattern.test(idOf(key)))?.[0] ?? "key";
}
