/** `quoratectl member replace`: removes a member, and adds an empty one in its place. */
import { setTimeout as delay } from "node:timers/promises";
import { AlarmRequestAlarmAction, AlarmType, type Member } from "@quorate/api";
import type { Client } from "@quorate/client";
import { codeOf } from "@quorate/platform";
import { confirm } from "../program/confirm.ts";
import type { Context } from "../program/context.ts";
import { Failure } from "../program/failure.ts";
import { countVoters, settingsAdvice, settingsOf } from "./change.ts";
import { askMembers, failureText, findMember, listMembers, memberText } from "./members.ts";

/** Flags of `quoratectl member replace`. */
export interface ReplaceFlags {
  readonly peerUrls: readonly string[];
  readonly wait: number;
  readonly yes: boolean;
}

/**
 * Time limit for retrying a membership change. A leader rejects one until it has been connected to
 * the others for 5 s.
 */
const changeMillis = 30_000;
const retryMillis = 500;

/** Replaces a member, and waits until its successor has caught up. */
export async function replace(
  context: Context,
  flags: ReplaceFlags,
  [word = ""]: readonly string[],
): Promise<void> {
  const listed = await listMembers(context);
  const old = findMember(listed, word);
  const peerUrls = flags.peerUrls.length > 0 ? flags.peerUrls : old.peerUrls;
  await checkReplaceable(context, old, listed, peerUrls);
  await confirm(context, flags, {
    describe: () =>
      `This removes ${memberText(old)} for good, and adds an empty member at ${peerUrls.join()}.\n` +
      "That one gets its data from the others. The old data stay on their disk.",
  });
  const isSuccessor = (each: Member): boolean =>
    each.id !== old.id && each.peerUrls.some((url) => peerUrls.includes(url));
  await changeUntilDone(context, `Cannot remove ${memberText(old)}`, {
    isDone: (members) => members.every(({ id }) => id !== old.id),
    change: ({ cluster }) => cluster.memberRemove({ id: old.id }),
  });
  const byHand = `quoratectl member add ${old.name || "NAME"} --peer-urls ${peerUrls.join()}`;
  const members = await changeUntilDone(
    context,
    `Removed ${memberText(old)}, but cannot run "${byHand}"`,
    {
      isDone: (now) => now.some(isSuccessor),
      change: ({ cluster }) => cluster.memberAdd({ peerUrls, isLearner: old.isLearner }),
    },
  );
  const { maintenance } = await context.client();
  const { DEACTIVATE } = AlarmRequestAlarmAction;
  await maintenance.alarm({ action: DEACTIVATE, memberId: old.id, alarm: AlarmType.CORRUPT });

  const settings = settingsOf(old.name || "NAME", members.find(isSuccessor), members);
  context.output.note(
    [
      `Removed ${memberText(old)}. If its process is not running, start it now, with the same settings.`,
      "A member at a new address, or one whose --initial-cluster names no other member, needs --join or:",
      ...settings.map((line) => `  ${line}`),
      settingsAdvice,
    ].join("\n"),
  );
  const successor =
    flags.wait === 0
      ? members.find(isSuccessor)
      : await awaitStart(context, isSuccessor, flags.wait);
  const [removed, added] = [old.id, successor?.id ?? 0n].map((id) => id.toString(16));
  await context.output.print(
    { name: old.name, removed, added },
    () => `Member ${memberText(old)} is replaced by ${added}.\n`,
  );
}

/** Fails before anything is changed if the new member could not be added after the removal. */
async function checkReplaceable(
  context: Context,
  old: Member,
  members: readonly Member[],
  peerUrls: readonly string[],
): Promise<void> {
  const others = members.filter((each) => each !== old);
  const invalid = peerUrls.find((url) => !/^(https?:\/\/[^/\s]+:\d+|unixs?:\/\/\S+)$/.test(url));
  const holder = others.find((each) => each.peerUrls.some((url) => peerUrls.includes(url)));
  if (invalid !== undefined || holder !== undefined) {
    const problem = holder ? `${memberText(holder)} has it` : "expected http://host:port";
    throw new Failure("badArguments", `Cannot use --peer-urls ${peerUrls.join()}: ${problem}`);
  }
  const { voters, running } = await countVoters(context, others);
  const needed = voters === 1 ? 1 : Math.floor((voters + 1) / 2) + 1;
  if (running >= needed) return;
  throw new Failure(
    "error",
    `Cannot replace ${memberText(old)}: ${running} other voters respond, and ${needed} are needed. ` +
      "Start the members that are down; quoratectl doctor says what to do if they are lost.",
  );
}

/** Retries a membership change, whose outcome may be unknown, until the member list shows it. */
async function changeUntilDone(
  context: Context,
  failure: string,
  goal: {
    readonly isDone: (members: readonly Member[]) => boolean;
    readonly change: (client: Client) => Promise<unknown>;
  },
): Promise<readonly Member[]> {
  const client = await context.client();
  const endMillis = context.now() + changeMillis;
  for (;;) {
    try {
      const { members } = await client.cluster.memberList({ linearizable: true });
      if (goal.isDone(members)) return members;
      await goal.change(client);
    } catch (error) {
      const isDenied = codeOf(error) === "permission-denied" || codeOf(error) === "user-empty";
      if (context.now() > endMillis || isDenied) {
        throw new Failure("error", `${failure}: ${failureText(error)}`, error);
      }
      await delay(retryMillis, undefined, { signal: context.signal });
    }
  }
}

/**
 * Waits until the new member has published its name, and has applied all entries that the others
 * had at that time.
 */
function awaitStart(
  context: Context,
  isSuccessor: (member: Member) => boolean,
  waitMillis: number,
): Promise<Member> {
  const endMillis = context.now() + waitMillis;
  let state = "has not started, or still receives the data";
  let wantedIndex: number | undefined;
  return context.output.withProgress(
    () => `The new member ${state}`,
    async () => {
      while (context.now() < endMillis) {
        const members = await listMembers(context).catch(() => []);
        const at = members.findIndex((each) => isSuccessor(each) && each.name !== "");
        const successor = members[at];
        if (successor !== undefined) {
          const reports = await askMembers(context, members);
          wantedIndex ??= Math.max(...reports.map((each) => each?.status?.raftIndex ?? 0));
          const applied = reports[at]?.status?.raftAppliedIndex;
          if (applied !== undefined && applied >= wantedIndex) return successor;
          state =
            applied === undefined ? "does not respond" : `is at entry ${applied} of ${wantedIndex}`;
        }
        await delay(retryMillis, undefined, { signal: context.signal });
      }
      throw new Failure(
        "error",
        `The new member ${state}. Its place is kept: see its log, and quoratectl status.`,
      );
    },
  );
}
