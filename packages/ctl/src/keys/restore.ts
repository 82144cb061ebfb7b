/**
 * `quoratectl restore`: an import whose keys come from an earlier revision, a backup or old data.
 */
import { agentPrefixOfUser, defaultAgentPrefix } from "@quorate/api";
import { aclRowLabel, type AclVerdict, findRevokedRows, RestoredAcls } from "@quorate/consul-api";
import { settleDeletions } from "@quorate/operations";
import { codeOf } from "@quorate/platform";
import { CommandLineError } from "@quorate/program";
import { agentPrefixOfAliveRow, catalogRowLabel } from "@quorate/registry";
import { isRulesKey } from "@quorate/rule-store";
import { fullStoreFailure, readDeletions } from "../maintenance/full-store.ts";
import type { Context } from "../program/context.ts";
import { Failure } from "../program/failure.ts";
import { type Export, idOf } from "./export-file.ts";
import { quote } from "./go-string.ts";
import type { Difference, Verdict } from "./import-plan.ts";
import { type WriteFlags, writeKeys } from "./import.ts";
import { KeyHistory } from "./key-history.ts";
import { bytesOf } from "./key-range.ts";
import { judgeLiveRow } from "./live-rows.ts";
import { askForChoice } from "./loss-choices.ts";
import { Loss, type LossFlags } from "./loss.ts";
import { readSource, readUndeleted } from "./restore-source.ts";
import { isAmong, revisionsText } from "./revisions.ts";

/** Flags of `quoratectl restore`. */
export interface RestoreKeysFlags extends LossFlags {
  readonly overwrite: boolean;
  readonly yes: boolean;
}

/** Why a row of the ACLs is left alone, in words that follow "3 keys". */
const aclReasons: Readonly<Record<Exclude<AclVerdict, "restore" | "derived">, string>> = {
  "opens-agents": "whose past could open the agents to anybody",
  "created-anew": "of a token that was created anew since",
  "name-taken": "of a policy, role or token whose name or secret another one has now",
};

/** Restores the keys under a prefix. */
export async function restoreKeys(
  context: Context,
  flags: RestoreKeysFlags,
  [text = ""]: readonly string[],
): Promise<void> {
  const hasSource = checkFlags(flags);
  const client = await context.client();
  await client.auth.userList({}).catch((error: unknown) => {
    if (codeOf(error) !== "permission-denied") throw error;
    throw new Failure("error", "Cannot restore keys: expected a user with the role root", error);
  });
  const prefix = Buffer.from(bytesOf(text));
  if (!hasSource) return await listDeletions(context, prefix, flags);
  const { source, history } = flags.deletedIn
    ? await readUndeleted(context, prefix, flags.deletedIn)
    : { source: await readSource(context, prefix, flags), history: undefined };
  if (source.pairs.size === 0) {
    const why = flags.deletedIn
      ? `no key with this prefix was deleted in revision ${revisionsText(flags.deletedIn)}`
      : "that source has no key with this prefix";
    throw new Failure(
      "error",
      `Cannot restore ${quote(prefix)}: ${why}. With only the prefix, restore lists the deletions.`,
    );
  }
  const loss = new Loss(context, source, flags, history);
  await writeSource(context, source, loss, flags).catch(async (error: unknown) => {
    if (codeOf(error) !== "no-space") throw error;
    const { revisions } = loss;
    const own = revisions && { revision: revisions.first, last: revisions.last };
    const others = (await readDeletions(context)).filter(
      ({ revision, isInHistory, range }) =>
        isInHistory && range?.isBack !== true && !(revisions && isAmong(revision, revisions)),
    );
    const { header } = await client.maintenance.status({});
    const saving =
      flags.rev && !own
        ? ` A compaction discards revision ${flags.rev}, so first save it with export --rev, and afterwards give that file to --backup.`
        : "";
    throw fullStoreFailure(
      `Cannot restore keys: the database has reached its quota.${saving}`,
      [...(own ? [{ ...own, range: { prefix: text } }] : []), ...others],
      header?.revision ?? 0,
    );
  });
  if (flags.dryRun) return;
  // Otherwise the doctor would miss the keys that were left out, and those that their application
  // deletes later.
  const undone = (await readDeletions(context, source.pairs)).filter(
    ({ revision, keys, range, isInHistory }) =>
      (flags.overwrite || loss.includes(isInHistory ? revision : undefined)) &&
      (range?.isBack ?? (revision - 1 === source.revision && source.pairs.size >= keys)),
  );
  if (undone.length > 0)
    await settleDeletions(
      client,
      undone.map(({ revision }) => revision),
    );
}

/** @returns Whether the flags name a source. @throws {@link CommandLineError} */
function checkFlags(flags: RestoreKeysFlags): boolean {
  const { deletedIn, rev, backup, oldData, deletedEarlier, overwrite, prune } = flags;
  const sources = [deletedIn, rev, backup, oldData].filter(Boolean).length;
  if (sources > 1)
    throw new CommandLineError([
      "expected only one of --deleted-in, --rev, --backup and --old-data",
    ]);
  if ((deletedEarlier || overwrite || prune) && !(rev || backup || oldData))
    throw new CommandLineError([
      "--deleted-earlier, --overwrite and --prune need one of --rev, --backup and --old-data",
    ]);
  if (deletedEarlier && overwrite)
    throw new CommandLineError(["expected only one of --deleted-earlier and --overwrite"]);
  return sources === 1;
}

/** Fails with all deletions that the history has. */
async function listDeletions(
  context: Context,
  prefix: Buffer,
  flags: RestoreKeysFlags,
): Promise<never> {
  const history = new KeyHistory(context, { prefix, revision: 0, pairs: new Map() });
  await context.output.withProgress(
    () => "Reading the history",
    () => history.catchUp(),
  );
  const doubt = "no deletion was named";
  return await askForChoice(context, doubt, { prefix, history, earlier: [] }, flags);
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
  const revoked = await findRevokedRows(client, source.pairs, new Set(users));
  const prefixes = findAgentPrefixes(source, users);
  const prefixIds = prefixes.map((each) => idOf(Buffer.from(each)));
  const start = idOf(source.prefix);
  const acls = prefixes
    .map((each) => new RestoredAcls(client, each, flags.datacenter))
    .filter(({ root }) => root.startsWith(start) || start.startsWith(root));
  using _following = { [Symbol.dispose]: () => acls.forEach((each) => each[Symbol.dispose]()) };
  for (const each of acls) {
    await each.load();
    const local = flags.datacenter ? undefined : each.findLocalPolicy(source.pairs);
    if (local !== undefined)
      throw new Failure(
        "invalidInput",
        `The policy "${local}" applies only in some datacenters: name that of the agents with --datacenter`,
      );
  }
  const isPruned = (id: string): boolean =>
    flags.prune && id.startsWith(start) && !source.pairs.has(id);
  const judge = async (difference: Difference): Promise<Verdict> => {
    const { id, wanted, present } = difference;
    if (revoked.has(id))
      return 'of a token whose user is gone, as after "token delete". To have it back, create it again with its secret';
    const acl = acls.find(({ root }) => id.startsWith(root));
    if (acl === undefined) return await judgeLiveRow(client, prefixIds, difference);
    const verdict = acl.judge(id, wanted, present, isPruned);
    if (verdict === "restore") return wanted;
    return verdict === "derived" ? present : aclReasons[verdict];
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
    marksOf: (batch) => {
      const changes = batch.map(({ key, kind }) => ({
        key: idOf(key),
        isDeletion: kind === "delete",
      }));
      return acls.flatMap((each) => each.marksOf(changes));
    },
    finish: async () => {
      for (const each of acls) await each.finish();
    },
    skipsChanged: true,
    keepExisting: !flags.overwrite,
    withoutLeases: flags.leases === "drop",
    sparesLeases: flags.leases === "skip",
    labelOf: (key: Uint8Array) => labelOf(idOf(key)).padEnd(8),
  };
  const leftOut =
    flags.leases === "skip"
      ? "with a lease, which their owners write again; see --leases"
      : "whose lease does not exist. --leases drop writes them as permanent keys";
  await writeKeys(context, source, plan, leftOut);
}

/**
 * The default `--prefix` of agents, and those that show in the users of tokens or in the rows of
 * living nodes.
 */
function findAgentPrefixes({ pairs }: Export, users: readonly string[]): readonly string[] {
  const ofTokens = users.flatMap((name) => agentPrefixOfUser(name) ?? []);
  const ofNodes = [...pairs.values()]
    .filter(({ lease }) => lease !== 0n)
    .flatMap(({ key }) => agentPrefixOfAliveRow(Buffer.from(key).toString()) ?? []);
  return [...new Set([defaultAgentPrefix, ...ofTokens, ...ofNodes])];
}

/** What a key stands for, in the preview. */
function labelOf(id: string): string {
  return catalogRowLabel(id) ?? aclRowLabel(id) ?? (isRulesKey(id) ? "rules" : "key");
}
