import {
  counted,
  oneLine,
  type RemoteSource,
  type Verification,
  verify as verifyRules,
} from "@quorate/operations";
import type { Allowance } from "@quorate/rule-tools";
import { formatMillis } from "@quorate/rules";
import type { Context } from "../program/context.ts";
import { Failure } from "../program/failure.ts";
import { readRuleFile } from "./read-rule-file.ts";
import { type ReaderFlags, readersOf } from "./readers.ts";
import type { SignInValues } from "./sign-in-flags.ts";
import { checkSourceUrl, readToken, serverAt, signedInAt } from "./source-flags.ts";
import { verificationText } from "./verify-text.ts";

/** Flags of `quoratectl rules verify`; times and durations in milliseconds. */
export interface VerifyFlags extends Omit<ReaderFlags, "prometheus">, SignInValues<"aggregated"> {
  readonly raw: string | undefined;
  readonly aggregated: string | undefined;
  readonly stored: boolean;
  readonly file: string | undefined;
  readonly from: number | undefined;
  readonly to: number | undefined;
  readonly delay: number;
  readonly "scrape-interval": number;
  /** A share from 0 to 1. */
  readonly tolerance: number;
  readonly rate: number;
}

/** Prometheus refuses a query with more steps. */
const stepsMax = 11_000;

/** Says of each rule whether it is proved, and fails unless all are. */
export async function verify(context: Context, flags: VerifyFlags): Promise<void> {
  const { output } = context;
  const raw = await serverOf(context, flags, "raw");
  const aggregated = await serverOf(context, flags, "aggregated");
  if ((["url", "tenant", "token"] as const).every((key) => raw[key] === aggregated[key]))
    throw new Failure(
      "badArguments",
      "--raw and --aggregated are the same: expected two servers or tenants",
    );
  const allowance = allowanceOf(context, flags);
  const files = flags.file === undefined ? undefined : await readRuleFile(context, flags.file);
  const { found, ages, setAside } = await readersOf(context, {
    ...flags,
    prometheus: raw.url,
    "ignore-stored": !flags.stored,
  });
  for (const line of ages) output.note(line);
  let progress = "Reading the loaded rules";
  const result = await output.withProgress(
    () => progress,
    () =>
      verifyRules({
        raw,
        aggregated,
        found,
        setAside,
        allowance,
        files,
        findsStart: flags.from === undefined,
        endsNow: flags.to === undefined,
        queriesPerSecond: flags.rate,
        onProgress: (text) => (progress = text),
      }),
  );
  for (const warning of result.warnings) output.note(`Warning: ${oneLine(warning)}`);
  await output.print(result, () => verificationText(result, files !== undefined));
  checkProved(result);
}

/** @throws {@link Failure} unless there are rules, and each is proved. */
function checkProved({ rules, queries }: Verification): void {
  const count = (verdict: string): number =>
    rules.filter((each) => each.verdict === verdict).length;
  if (count("harmful") > 0)
    throw new Failure("error", `The readers are harmed by ${counted(count("harmful"), "rule")}.`);
  if (queries.some(({ verdict }) => verdict === "failed"))
    throw new Failure("serverError", "The comparison is incomplete, because a server has failed.");
  if (count("unproved") > 0)
    throw new Failure("invalidInput", `Cannot prove ${counted(count("unproved"), "rule")}.`);
  if (rules.length > 0) return;
  throw new Failure(
    "invalidInput",
    "There is nothing to prove: expected rules (-f), or a metric whose series differ. Are the rules in force?",
  );
}

async function serverOf(
  context: Context,
  flags: VerifyFlags,
  side: "raw" | "aggregated",
): Promise<RemoteSource> {
  const url = flags[side];
  if (url === undefined)
    throw new Failure(
      "badArguments",
      `--${side} is missing: expected the URL of a Prometheus with the ${side} data`,
    );
  if (side === "aggregated") return await signedInAt(context, flags, side, url);
  checkSourceUrl(side, url, 9090);
  return {
    ...(await serverAt(context, flags, url, true)),
    tenant: flags.tenant,
    token: await readToken(context, flags),
  };
}

function allowanceOf({ now }: Context, flags: VerifyFlags): Allowance {
  const { delay: delayMillis, "scrape-interval": stepMillis, tolerance } = flags;
  const endMillis = Math.floor(Math.min(flags.to ?? Infinity, now()) / stepMillis) * stepMillis;
  const startMillis = flags.from ?? endMillis - 3_600_000;
  const least = 2 * delayMillis;
  const most = stepsMax * stepMillis;
  if (endMillis - startMillis > least && endMillis - startMillis <= most)
    return { startMillis, endMillis, stepMillis, delayMillis, tolerance };
  throw new Failure(
    "badArguments",
    `--from and --to: expected a range in the past, longer than ${formatMillis(least)} (twice --delay) ` +
      `and up to ${formatMillis(most)} (${stepsMax} times --scrape-interval)`,
  );
}
