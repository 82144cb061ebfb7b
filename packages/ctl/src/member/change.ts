/** The commands that change the cluster's membership. */
import type { Member, ResponseHeader } from "@quorate/api";
import { confirm } from "../program/confirm.ts";
import type { Context } from "../program/context.ts";
import { printResult, wireForm } from "../program/etcdctl-output.ts";
import { askMembers, findMember, listMembers, memberText } from "./members.ts";

/** Adds a member, and prints its settings. */
export async function add(
  context: Context,
  flags: { readonly peerUrls: readonly string[]; readonly learner: boolean; readonly yes: boolean },
  [name = ""]: readonly string[],
): Promise<void> {
  const { learner: isLearner, peerUrls } = flags;
  await confirm(context, flags, {
    describe: async () => {
      if (isLearner) return undefined;
      const { voters, running } = await countVoters(context, await listMembers(context));
      if (running > (voters + 1) / 2) return undefined;
      return `Only ${running} of ${voters + 1} voters would run: the cluster stops until the new member has started. --learner avoids that.`;
    },
  });
  const response = await (await context.client()).cluster.memberAdd({ peerUrls, isLearner });
  const id = response.member?.id ?? 0n;
  await printResult(context.output, wireForm("MemberAddResponse", response), [
    sentence(id, isLearner ? "added as learner to" : "added to", response.header),
    "",
    ...settingsOf(name, { id, peerUrls }, response.members),
  ]);
  context.output.note(settingsAdvice);
}

/** Says which members ignore the variables of {@link settingsOf}. */
export const settingsAdvice: string =
  "A member with --join, as quoratectl init makes it, needs none of these variables. One with a settings file\n" +
  "ignores them: set name, initial-cluster, initial-advertise-peer-urls and initial-cluster-state in that file.";

/** The environment variables to start a new member with. */
export function settingsOf(
  name: string,
  added: { readonly id: bigint; readonly peerUrls: readonly string[] } | undefined,
  members: readonly Member[],
): readonly string[] {
  const cluster = members.flatMap((each) =>
    each.peerUrls.map((url) => `${each.id === added?.id ? name : each.name}=${url}`),
  );
  return [
    `ETCD_NAME=${JSON.stringify(name)}`,
    `ETCD_INITIAL_CLUSTER=${JSON.stringify(cluster.join())}`,
    `ETCD_INITIAL_ADVERTISE_PEER_URLS=${JSON.stringify(added?.peerUrls.join())}`,
    'ETCD_INITIAL_CLUSTER_STATE="existing"',
  ];
}

/** Removes a member. */
export async function remove(
  context: Context,
  flags: { readonly yes: boolean },
  [word = ""]: readonly string[],
): Promise<void> {
  const members = await listMembers(context);
  const member = findMember(members, word);
  await confirm(context, flags, {
    describe: async () => {
      const { voters, running } = await countVoters(
        context,
        members.filter((each) => each !== member),
      );
      const majority = running > voters / 2 ? "" : ", which is no majority";
      return `This removes ${memberText(member)} for good; it can return only as a new, empty member.\nOf the voters that remain, ${running} of ${voters} respond${majority}.`;
    },
  });
  const response = await (await context.client()).cluster.memberRemove({ id: member.id });
  await printResult(context.output, wireForm("MemberRemoveResponse", response), [
    sentence(member.id, "removed from", response.header),
  ]);
}

/** Changes the peer URLs of a member. */
export async function update(
  context: Context,
  { peerUrls }: { readonly peerUrls: readonly string[] },
  [word = ""]: readonly string[],
): Promise<void> {
  const { id } = findMember(await listMembers(context), word);
  const response = await (await context.client()).cluster.memberUpdate({ id, peerUrls });
  await printResult(context.output, wireForm("MemberUpdateResponse", response), [
    sentence(id, "updated in", response.header),
  ]);
}

/** Promotes a learner to a voter. */
export async function promote(
  context: Context,
  _flags: object,
  [word = ""]: readonly string[],
): Promise<void> {
  const { id } = findMember(await listMembers(context), word);
  const response = await (await context.client()).cluster.memberPromote({ id });
  await printResult(context.output, wireForm("MemberPromoteResponse", response), [
    sentence(id, "promoted in", response.header),
  ]);
}

/** How many of these members vote, and how many of those respond. */
export async function countVoters(
  context: Context,
  members: readonly Member[],
): Promise<{ readonly voters: number; readonly running: number }> {
  const reports = await askMembers(
    context,
    members.filter(({ isLearner }) => !isLearner),
  );
  return { voters: reports.length, running: reports.filter((each) => each?.status).length };
}

function sentence(id: bigint, what: string, header: ResponseHeader | undefined): string {
  const [member, cluster] = [id, header?.clusterId ?? 0n].map((each) =>
    each.toString(16).padStart(16),
  );
  return `Member ${member} ${what} cluster ${cluster}`;
}
