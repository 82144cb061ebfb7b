import { findInstances as findIn } from "@quorate/operations/aggregators";
import type { Context } from "../program/context.ts";

export type { FoundInstance } from "@quorate/operations/aggregators";

/** Finds the running instances in the store that the global flags name. */
export async function findInstances(
  context: Context,
  prefix: string | undefined,
): ReturnType<typeof findIn> {
  return await findIn(await context.client(), prefix);
}
