import { stat } from "node:fs/promises";
import { setTimeout as delay } from "node:timers/promises";
import { counted } from "@quorate/operations";
import { CommandLineError } from "@quorate/program";
import type { Plan } from "@quorate/snapshot";
import { confirm } from "../program/confirm.ts";
import type { Context } from "../program/context.ts";
import { Failure } from "../program/failure.ts";
import { inspectFile } from "../snapshot/status.ts";
import { accept } from "./accept.ts";
import { requestPlan, type Way, waysOf } from "./recovery-api.ts";
import { survey } from "./survey.ts";

/** Flags of `quoratectl recover`. */
export interface RecoverFlags {
  readonly from: string | undefined;
  readonly backup: string | undefined;
  readonly empty: boolean;
  readonly accept: boolean;
  readonly "data-dir": string | undefined;
  readonly "dry-run": boolean;
  readonly yes: boolean;
}

/** How long the command waits for each step, apart from the restore itself. */
const patienceMillis = 60_000;

/** Shows the plan of a recovery, and carries it out once it is confirmed. */
export async function recover(context: Context, flags: RecoverFlags): Promise<void> {
  const { output, signal } = context;
  const choice = wishOf(flags);
  if (flags.accept) return await accept(context, flags);
  const file = flags.backup === undefined ? undefined : await describeFile(context, flags.backup);
  const wish = { ...choice, ...(file && { revision: String(file.revision) }) };
  const ways = await waysOf(context, flags["data-dir"]);
  const { way, plan } = await survey(context, ways, wish);
  const { kind, members, summary, action, losses } = plan;
  const lines = [
    summary,
    ...members.map((line) => `  - ${line}`),
    ...(file ? [file.line] : []),
    ...(kind === "stuck" ? [] : [action]),
    ...(losses.length === 0 ? [] : ["What is lost:", ...losses.map((line) => `  - ${line}`)]),
    ...plan.advice,
  ];
  await output.print({ kind, summary, members, action, losses }, () => `${lines.join("\n")}\n`);
  if (kind === "stuck") throw new Failure("error", action);
  if (kind === "well" || flags["dry-run"]) return;
  await confirm(context, flags, {
    needsYes: true,
    describe: () => "The other members move their data aside, and join by themselves.",
  });
  // While the prompt was open, members may have started that the planning member cannot reach.
  if (!flags.yes && (await survey(context, ways, wish)).plan.id !== plan.id)
    throw new Failure("error", "The members' state has changed, so nothing was done; try again");
  output.note("Recovering. The members go on with it even if this command is interrupted.");
  const ordered = await output.withProgress(
    () => "Sending the order",
    () => requestPlan(way, { ...wish, plan: plan.id }, signal, { upload: flags.backup }),
  );
  await awaitCluster(context, way, ordered);
}

function wishOf({
  from,
  backup,
  empty,
  accept: isAccepted,
}: RecoverFlags): Readonly<Record<string, string>> {
  if ([from !== undefined, backup !== undefined, empty, isAccepted].filter(Boolean).length > 1)
    throw new CommandLineError(["expected only one of --from, --backup, --empty and --accept"]);
  if (from !== undefined) return { source: "member", name: from };
  return { source: backup === undefined ? (empty ? "empty" : "best") : "upload" };
}

async function describeFile(
  context: Context,
  path: string,
): Promise<{ readonly line: string; readonly revision: number }> {
  const { revision, keys, hasChecksum } = await inspectFile(context, path);
  const time = (await stat(path)).mtime.toISOString().slice(0, 19).replace("T", " ");
  const line = `"${path}" was written or copied at ${time} UTC, and has ${counted(keys, "key")} at revision ${revision}. It does not say of which cluster.`;
  if (hasChecksum) return { line, revision };
  throw new Failure(
    "invalidInput",
    `Cannot use "${path}": it has no checksum; expected a file of quoratectl snapshot save, or a scheduled backup`,
  );
}

/** Waits until the ordered cluster serves, and then until all members that respond are in it. */
async function awaitCluster(
  { output, signal, now }: Context,
  way: Way,
  ordered: Plan,
): Promise<void> {
  const generation = ordered.order?.generation ?? 0;
  let state = "Recovering";
  await output.withProgress(
    () => state,
    async () => {
      for (let endMillis = now() + patienceMillis, last = ordered; ;) {
        await delay(500, undefined, { signal });
        // The member closes its ports for a moment at each change.
        last = await requestPlan(way, {}, signal).catch(() => last);
        const { progress, members } = last;
        const failure = progress.failures.find(({ name }) => ordered.targets.includes(name));
        if (failure !== undefined && last !== ordered && !progress.isBusy) {
          const advice = "Its data are as they were. Run this again to see what else there is.";
          throw new Failure(
            "error",
            `"${failure.name}" could not recover: ${failure.cause}\n${advice}`,
          );
        }
        const isServing = progress.servingGeneration >= generation;
        if (
          isServing &&
          progress.voters >= Math.max(progress.responding, ordered.progress.responding)
        ) {
          return output.note(
            `The cluster serves, with ${counted(progress.voters, "voting member")}.`,
          );
        }
        if (progress.isBusy) endMillis = now() + patienceMillis;
        if (isServing)
          state = `The cluster serves, so far with ${counted(progress.voters, "voting member")}`;
        if (now() <= endMillis) continue;
        const lines = members.map((line) => `  - ${line}`).join("\n");
        if (isServing) return output.note(`${state}. The others go on joining:\n${lines}`);
        throw new Failure(
          "error",
          `The cluster does not serve yet; see quoratectl doctor:\n${lines}`,
        );
      }
    },
  );
  if (ordered.kind === "restore" || ordered.kind === "empty")
    output.note(
      "Users that are newer than these data are gone. To create those of init or the chart again, run init with --users, or helm upgrade.",
    );
}
