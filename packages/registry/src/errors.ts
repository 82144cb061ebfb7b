import { EtcdError } from "@quorate/client";

/** A request to the catalog that is refused. Nothing was changed. */
export class CatalogError extends Error {
  override readonly name = "CatalogError";
  readonly code: "not-found" | "conflict" | "outdated";

  constructor(code: CatalogError["code"], message: string) {
    super(message);
    this.code = code;
  }
}

/** Whether the store is over its quota. It then rejects puts and lease grants, but accepts deletions. */
export function isNoSpace(error: unknown): error is EtcdError {
  return error instanceof EtcdError && error.code === "no-space";
}

/** Whether the store has refused a call because the user lacks a permission. */
export function isDenied(error: unknown): error is EtcdError {
  return error instanceof EtcdError && error.code === "permission-denied";
}

/** A catalog that holds only parts was asked about another one, which it has begun to read. */
export class MissingPartError extends CatalogError {
  /** Resolves when the part is there. @throws CatalogError if the store does not send it in time. */
  readonly load: () => Promise<void>;

  constructor(part: string, load: () => Promise<void>) {
    super(
      "outdated",
      `This agent has not read the part ${JSON.stringify(part)} of the catalog yet`,
    );
    this.load = load;
  }
}

/** A name in DNS leads to several parts, one after the other. */
const maxLoads = 32;

/** Runs a read of a catalog, and again whenever it has met a missing part and that has been read. */
export function withParts<Result>(
  read: () => Result,
  loadsLeft: number = maxLoads,
): Result | Promise<Awaited<Result>> {
  try {
    return read();
  } catch (error) {
    if (!(error instanceof MissingPartError) || loadsLeft === 0) throw error;
    return (async (): Promise<Awaited<Result>> => {
      await error.load();
      return await withParts(read, loadsLeft - 1);
    })();
  }
}
