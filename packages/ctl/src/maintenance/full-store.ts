/** What `restore` and `compact` know of deletions, and say on a full store. */
import { type DeletionFacts, keepingSteps, readDeletionFacts } from "@quorate/operations/doctor";
import { readMemberFacts } from "@quorate/operations/members";
import type { Context } from "../program/context.ts";
import { Failure } from "../program/failure.ts";
import { tlsOf } from "../program/tls.ts";

/** The mass deletions that nobody has settled. */
export async function readDeletions(
  { client, globals, signal }: Context,
  restored?: Pick<ReadonlySet<string>, "has">,
): Promise<readonly DeletionFacts[]> {
  const options = { tls: await tlsOf(globals), timeoutMillis: globals["command-timeout"], signal };
  const cluster = await readMemberFacts(await client(), options);
  return await readDeletionFacts(await client(), cluster, Infinity, options, restored);
}

/** A problem, followed by the doctor's way to make room and keep the deleted keys. */
export function fullStoreFailure(
  problem: string,
  ...way: Parameters<typeof keepingSteps>
): Failure {
  const lines = keepingSteps(...way).flatMap(({ text, commands }) => [
    text,
    ...commands.map((each) => `  $ ${each}`),
  ]);
  return new Failure("serverError", [problem, ...lines].join("\n"));
}
