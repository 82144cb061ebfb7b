import { changeOptionsOf, newNamespaceEffects } from "@quorate/operations";
import type { Context } from "../program/context.ts";
import { changeRequestOf, openRules, type ChangeFlags } from "./rule-access.ts";

/** Creates a namespace without rules. */
export async function create(
  context: Context,
  flags: ChangeFlags,
  [namespace = ""]: readonly string[],
): Promise<void> {
  const store = await openRules(context, flags);
  await store.createNamespace(namespace, changeOptionsOf(store, changeRequestOf(context, flags)));
  context.output.note(`Created namespace "${namespace}".`);
  for (const { message } of await newNamespaceEffects(store, namespace))
    context.output.note(message);
}
