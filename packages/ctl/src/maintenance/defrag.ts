import { sizeText } from "@quorate/operations";
import { askStatus, endpointsOf, failureText, longCallOptions } from "../member/members.ts";
import type { Context } from "../program/context.ts";
import { Failure } from "../program/failure.ts";

/** Defragments members, one at a time. */
export async function defrag(
  context: Context,
  flags: { readonly cluster: boolean },
): Promise<void> {
  const { output } = context;
  const endpoints = await endpointsOf(context, flags);
  let failures = 0;
  for (const endpoint of endpoints) {
    const beginMillis = performance.now();
    const took = (digits: number): string =>
      `${((performance.now() - beginMillis) / 1000).toFixed(digits)}s`;
    try {
      const before = await askStatus(context, endpoint);
      if (before.status === undefined) throw before.error;
      const { maintenance } = await context.memberClient(endpoint);
      await output.withProgress(
        () => `Defragmenting ${endpoint}, for ${took(0)}`,
        () => maintenance.defragment({}, longCallOptions(context)),
      );
      output.write(`Finished defragmenting etcd member[${endpoint}]. took ${took(3)}\n`);
      const { status } = await askStatus(context, endpoint);
      if (status)
        output.note(
          `Its database had ${sizeText(before.status.dbSize)}, and has ${sizeText(status.dbSize)}.`,
        );
    } catch (error) {
      failures += 1;
      output.note(
        `Failed to defragment etcd member[${endpoint}]. took ${took(3)}. (${failureText(error)})`,
      );
    }
  }
  if (failures > 0)
    throw new Failure(
      "error",
      `${failures} of ${endpoints.length} endpoints were not defragmented`,
    );
}
