/** What `restore` and `compact` know of deletions, and say on a full store. */
import {
  type DeletionFacts,
  keepingSteps,
  readDeletionFacts,
  readMemberFacts,
} from "@quorate/operations";
import type { Context } from "../program/context.ts";
import { Failure } from "../program/failure.ts";
import { tlsOf } from "../program/tls.ts";

/** The mass deletions that nobody has settled. */
export async function readDeletions(
  context: Context,
  restored?: Pick<ReadonlySet<string>, "has">,
): Promise<readonly DeletionFacts[]> {
  const { client, cluster, options } = await readCluster(context);
  return await readDeletionFacts(client, cluster, Infinity, options, restored);
}

/** The Unix milliseconds of the mass deletions that members remember, by revision. */
export async function readDeletionTimes(context: Context): Promise<ReadonlyMap<number, number>> {
  const { cluster } = await readCluster(context);
  const deletions = cluster.members.flatMap(({ metrics }) => metrics?.massDeletions ?? []);
  return new Map(deletions.map(({ revision, atMillis }) => [revision, atMillis]));
}

async function readCluster({ client: connect, globals, signal }: Context) {
  const options = { tls: await tlsOf(globals), timeoutMillis: globals["command-timeout"], signal };
  const client = await connect();
  return { client, options, cluster: await readMemberFacts(client, options) };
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
