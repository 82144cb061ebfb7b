import { openCatalog } from "@quorate/operations";
import type { Catalog } from "@quorate/registry";
import type { Context } from "../program/context.ts";

/**
 * Reads the catalog for a command, and prints a note if the user may not read all of it.
 *
 * @param parts - The parts that the command begins with. Without any, it gets the whole catalog.
 */
export async function catalogOf(
  { client, output }: Context,
  prefix: string,
  ...parts: readonly string[]
): Promise<Catalog> {
  const { catalog, deniedPrefix } = await openCatalog(await client(), prefix, {}, parts);
  if (deniedPrefix !== undefined)
    output.note(`Instances in "${deniedPrefix}" are left out: the user may not read them.`);
  return catalog;
}
