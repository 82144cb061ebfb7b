import { messageOf } from "@quorate/platform";

/** Base of all errors about placements. Errors of the store itself are the client's. */
export abstract class PlacementError extends Error {
  /** Literal name of the case, stable across releases. */
  abstract readonly code: string;
}

/** A placement, or a change of it, is not possible. `problems` says everything that is wrong. */
export class InvalidPlacementError extends PlacementError {
  override readonly name = "InvalidPlacementError";
  override readonly code = "invalid-placement";
  readonly problems: readonly string[];

  /** @param doing - The action that failed, such as `add instances`. */
  constructor(doing: string, problems: readonly string[]) {
    const more = problems.length > shownMax ? `; and ${problems.length - shownMax} more` : "";
    const shown = problems
      .slice(0, shownMax)
      .map((each) => (each.length > 900 ? `${each.slice(0, 900)}…` : each));
    super(`Cannot ${doing}: ${shown.join("; ")}${more}`);
    this.problems = problems;
  }
}

/** An instance is not in the placement. Often its process was started under another name. */
export class InstanceNotPlacedError extends PlacementError {
  override readonly name = "InstanceNotPlacedError";
  override readonly code = "instance-not-placed";
  readonly id: string;

  /** @param placed - Ids of the instances that are in the placement. */
  constructor(id: string, placed: readonly string[]) {
    const names = placed.map((each) => `"${each}"`).join(", ");
    super(`Instance "${id}" is not in the placement, which has ${names || "none"}`);
    this.id = id;
  }
}

/** There is no placement yet, or no longer. */
export class PlacementNotFoundError extends PlacementError {
  override readonly name = "PlacementNotFoundError";
  override readonly code = "placement-not-found";

  constructor() {
    super("There is no placement: all instances work on all shards; create one first");
  }
}

/** The placement has no such version, or its history was compacted. */
export class PlacementVersionNotFoundError extends PlacementError {
  override readonly name = "PlacementVersionNotFoundError";
  override readonly code = "version-not-found";

  /** @param oldest - The oldest version that can be read. */
  constructor(version: number, oldest: number, newest: number) {
    super(`Cannot read version ${version} of the placement: expected ${oldest} to ${newest}`);
  }
}

/** A placement exists already. Nothing was written. */
export class PlacementExistsError extends PlacementError {
  override readonly name = "PlacementExistsError";
  override readonly code = "placement-exists";
  readonly version: number;

  constructor(version: number) {
    super(`Cannot create a placement: there is one, at version ${version}; add instances to it`);
    this.version = version;
  }
}

/** Somebody else has changed the placement. Nothing was written. */
export class PlacementConflictError extends PlacementError {
  override readonly name = "PlacementConflictError";
  override readonly code = "conflict";
  /** The placement's current version; 0 if there is no placement. */
  readonly version: number;

  constructor(version: number, problem: string) {
    super(`Cannot change the placement: ${problem}; the present version is ${version}`);
    this.version = version;
  }
}

/**
 * The store did not say whether it made the change, which may still happen. `cause` is its error.
 */
export class PlacementChangeUnknownError extends PlacementError {
  override readonly name = "PlacementChangeUnknownError";
  override readonly code = "outcome-unknown";

  constructor(cause: unknown) {
    super("Cannot tell whether the placement was changed: read it again", { cause });
  }
}

/** The stored value is not a placement. `cause` says what is wrong. */
export class UnreadablePlacementError extends PlacementError {
  override readonly name = "UnreadablePlacementError";
  override readonly code = "unreadable";
  readonly key: string;

  constructor(key: string, cause: unknown) {
    super(`Cannot read the placement in "${key}": ${messageOf(cause)}`, { cause });
    this.key = key;
  }
}

/** The most problems that an error message lists. */
const shownMax = 20;
