import { type CallOptions, type Client, ServerError } from "@quorate/client";
import { NodeTimers, within } from "@quorate/platform";
import { Catalog } from "@quorate/registry";
import { OperationError } from "../io/operation-error.ts";

/** A catalog that has been read, and follows the store until it is closed. */
export interface OpenCatalog {
  readonly catalog: Catalog;
  /** A prefix that the user may not read; the instances below it are missing from the catalog. */
  readonly deniedPrefix: string | undefined;
}

/** Time limit for the first read of the whole catalog. */
const readMillis = 30_000;

/**
 * Reads the catalog.
 *
 * @param prefix - The key prefix under which `catalog/` and `registry/` are stored.
 * @param parts - The parts to read, from `catalogParts`; `acquire` adds more. All are read if none
 *   is named, or the store serves no parts.
 * @throws Errors of the store; {@link OperationError} if the user may not read the catalog, or it
 *   takes too long.
 */
export async function openCatalog(
  client: Client,
  prefix: string,
  options: CallOptions,
  parts: readonly string[] = [],
): Promise<OpenCatalog> {
  const root = `${prefix}catalog/`;
  const registryRoot = `${prefix}registry/`;
  // Permissions are checked first, because a `Catalog` retries for ever, whatever the error.
  const [hasCatalog, hasRegistry] = await Promise.all([
    mayRead(client, root, options),
    mayRead(client, registryRoot, options),
  ]);
  if (!hasCatalog)
    throw new OperationError(
      "bad-response",
      `Cannot read the catalog: the user may not read all of "${root}"`,
    );
  // If the user may not read the registry, an empty prefix inside the catalog stands in for it.
  const catalog = new Catalog(client, {
    root,
    registryRoot: hasRegistry ? registryRoot : `${root}-/`,
    isPartial: parts.length > 0,
  });
  for (const part of parts) catalog.keep(part);
  const read = async (): Promise<true> => {
    await catalog.follow();
    await catalog.acquire(...parts);
    // A member sends parts even if it is behind.
    if (!catalog.isWhole) await catalog.sync(readMillis);
    return true;
  };
  const isRead = await within(new NodeTimers(), readMillis, read()).catch((error: unknown) => {
    catalog.close();
    throw error;
  });
  if (isRead !== true || catalog.ageMillis === Infinity) {
    catalog.close();
    throw new OperationError(
      "unreachable",
      "Cannot read the catalog: the store has not sent it in 30s",
    );
  }
  return { catalog, deniedPrefix: hasRegistry ? undefined : registryRoot };
}

async function mayRead(client: Client, prefix: string, options: CallOptions): Promise<boolean> {
  try {
    await client.range({ prefix }, { ...options, countOnly: true });
    return true;
  } catch (error) {
    if (error instanceof ServerError && error.code === "permission-denied") return false;
    throw error;
  }
}
