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

/**
 * Whether the store is over its quota. It then rejects puts and lease grants, but accepts
 * deletions.
 */
export function isNoSpace(error: unknown): error is EtcdError {
  return error instanceof EtcdError && error.code === "no-space";
}

/** Whether the store has refused a call because the user lacks a permission. */
export function isDenied(error: unknown): error is EtcdError {
  return error instanceof EtcdError && error.code === "permission-denied";
}

/** Whether the store was unavailable or slow, so that a retry may succeed. */
export function isOutage(error: unknown): boolean {
  return error instanceof EtcdError && (error.isTransient || error.isOutcomeUnknown);
}
