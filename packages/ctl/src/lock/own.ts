/** `lock` and `elect`. Both hold a lock or leadership while a command runs, or until Ctrl-C. */
import { once } from "node:events";
import type { Header, KeyValue } from "@quorate/client";
import { CommandLineError } from "@quorate/program";
import {
  Election,
  Mutex,
  openSession,
  type Ownership,
  type Session,
  tryLimitMillis,
  WaitCancelledError,
} from "@quorate/recipes";
import { bytesOf } from "../keys/key-range.ts";
import { runChild } from "../program/child.ts";
import type { Context } from "../program/context.ts";
import { printResult, wireForm } from "../program/etcdctl-output.ts";
import { Failure } from "../program/failure.ts";
import { cleanUpAtInterruption } from "../program/interruption.ts";

interface Claim {
  /** The claim's name in messages, such as `the lock "jobs/nightly"`. */
  readonly what: string;
  readonly ttlSeconds: number;
  readonly command: readonly string[];
  readonly acquire: (session: Session) => Promise<Ownership>;
}

interface LockFlags {
  readonly ttl: number;
  readonly "if-free": boolean;
  readonly "at-least": number | undefined;
}

/** Holds a lock. */
export async function lock(
  context: Context,
  { ttl, "if-free": ifFree, "at-least": atLeastMillis }: LockFlags,
  [name = "", ...command]: readonly string[],
): Promise<void> {
  checkName(name);
  const { output, signal } = context;
  const mutex = new Mutex(name);
  const claim = { what: `the lock "${name}"`, ttlSeconds: ttl, command };
  if (!ifFree && atLeastMillis === undefined)
    return own(context, { ...claim, acquire: (session) => mutex.lock(session, { signal }) });

  const atLeastSeconds = atLeastMillis && Math.ceil(atLeastMillis / 1_000);
  const limitMillis = tryLimitMillis(atLeastSeconds, context.globals["command-timeout"]);
  const deadline = AbortSignal.timeout(Math.ceil(limitMillis));
  const acquire = (session: Session): Promise<Ownership> =>
    mutex.tryLockAs("", session, AbortSignal.any([signal, deadline]), atLeastSeconds);
  try {
    await own(context, { ...claim, acquire });
  } catch (error) {
    if (!(error instanceof WaitCancelledError) || signal.aborted) throw error;
    if (error.holder === undefined) {
      const why = `the store has not responded within ${limitMillis / 1_000} s`;
      throw new Failure("badConnection", `Cannot get ${claim.what}: ${why}`, error);
    }
    if (command.length === 0) throw new Failure("error", error.message, error);
    // cron mails whatever a job prints, and all hosts but one skip each run.
    if (output.isTerminal) output.note(`${error.message}; the command is skipped`);
  }
}

/** Campaigns in an election, or with `--listen` prints each leader. */
export async function elect(
  context: Context,
  flags: { readonly ttl: number; readonly listen: boolean },
  operands: readonly string[],
): Promise<void> {
  const [name = "", value, ...command] = operands;
  const { signal, afterDashes } = context;
  checkName(name);
  if (flags.listen && value !== undefined) throw new CommandLineError(["--listen takes no VALUE"]);
  // In "elect NAME -- COMMAND", the command's first word must not be mistaken for VALUE.
  if (!flags.listen && (value === undefined || afterDashes.length > command.length)) {
    throw new CommandLineError([
      "VALUE is missing: expected NAME VALUE [-- COMMAND], or NAME --listen",
    ]);
  }
  const client = await context.client();
  const election = new Election(client, name);
  if (value !== undefined) {
    const acquire = (session: Session): Promise<Ownership> =>
      election.campaign(session, bytesOf(value), { signal });
    return own(context, {
      what: `the leadership of "${name}"`,
      ttlSeconds: flags.ttl,
      command,
      acquire,
    });
  }
  // One read first, to fail at once at a wrong endpoint, where `observe` would retry for ever.
  await election.leader();
  try {
    for await (const leader of election.observe({ signal }))
      await printOwner(context, { revision: leader.revision }, leader.value);
  } catch (error) {
    if (!signal.aborted) throw error;
  }
}

function checkName(name: string): void {
  if (bytesOf(name).length === 0) throw new CommandLineError(["NAME is empty"]);
}

async function own(context: Context, { what, ttlSeconds, command, acquire }: Claim): Promise<void> {
  const { output, signal } = context;
  const client = await context.client();
  // The session counts as lost a quarter of the TTL early, and the command is killed a fifth of the
  // TTL after that. So it is dead before the next owner starts.
  const marginMillis = ttlSeconds * 250;
  const graceMillis = ttlSeconds * 200;
  const session = await openSession(client, { ttlSeconds, marginMillis });
  using _cleanUp = cleanUpAtInterruption(signal);
  try {
    const ownership = await output.withProgress(
      () => `Waiting for ${what}`,
      () => acquire(session),
    );
    const { lost, key, token } = ownership;
    const { header, kvs } = await client.range(key);
    const checkHeld = (consequence: string): void => {
      if (kvs[0] !== undefined && ownership.isHeld()) return;
      const why = session.isAlive()
        ? "its key was deleted"
        : "its lease was revoked or could not be renewed";
      throw new Failure("error", `Lost ${what}: ${why}${consequence}`);
    };
    checkHeld("");
    if (command.length === 0) {
      const over = AbortSignal.any([signal, lost]);
      await printOwner(context, header, ...kvs);
      if (!over.aborted) await once(over, "abort");
      return checkHeld("");
    }
    const variables = {
      FENCING_TOKEN: String(token),
      ETCD_LOCK_KEY: key,
      ETCD_LOCK_REV: String(header.revision),
    };
    const code = await runChild(context, command, variables, { signal: lost, graceMillis });
    checkHeld("; the command was ended");
    if (code !== 0) throw new Failure(code, `The command ended with ${code}`);
  } finally {
    // If closing the session fails, its lease expires by itself.
    await session
      .close({
        deadlineMillis: context.globals["command-timeout"] ?? 2000 + 2 * client.responseMillis,
      })
      .catch(() => undefined);
  }
}

function printOwner(
  { output }: Context,
  header: Partial<Header>,
  ...kvs: readonly KeyValue[]
): Promise<void> {
  const form = wireForm("RangeResponse", { header, kvs, count: kvs.length });
  return printResult(
    output,
    form,
    kvs.flatMap(({ key, value }) => [key, value]),
  );
}
