import { messageOf } from "@quorate/platform";
import { formatProblem, type RuleProblem } from "@quorate/rules";

/** Base of all errors of this package. Errors of the store itself are the client's. */
export abstract class RuleStoreError extends Error {
  /** Literal name of the case, stable across releases. */
  abstract readonly code: string;
}

/** The namespace does not exist. */
export class NamespaceNotFoundError extends RuleStoreError {
  override readonly name = "NamespaceNotFoundError";
  override readonly code = "namespace-not-found";
  readonly namespace: string;

  constructor(namespace: string) {
    super(`Cannot find namespace "${namespace}": create it first`);
    this.namespace = namespace;
  }
}

/**
 * The rules were changed in the meantime, so that this change does not apply any more, or may not
 * be what was meant. Nothing was written.
 */
export class RuleConflictError extends RuleStoreError {
  override readonly name = "RuleConflictError";
  override readonly code = "conflict";
  readonly namespace: string;
  /** The present version of the rule set; 0 if there is none. */
  readonly version: number;

  constructor(namespace: string, version: number, problem: string) {
    super(
      `Cannot change the rules of "${namespace}": ${problem}; the present version is ${version}`,
    );
    this.namespace = namespace;
    this.version = version;
  }
}

/** The rules would not fit into one request to the store. Nothing was sent. */
export class RulesTooLargeError extends RuleStoreError {
  override readonly name = "RulesTooLargeError";
  override readonly code = "too-large";
  readonly sizeBytes: number;
  readonly maxBytes: number;

  constructor(namespace: string, sizeBytes: number, maxBytes: number, remedy: string) {
    super(
      `Cannot store the rules of "${namespace}": they take ${sizeBytes} bytes, ` +
        `and the store accepts ${maxBytes}; ${remedy}`,
    );
    this.sizeBytes = sizeBytes;
    this.maxBytes = maxBytes;
  }
}

/**
 * The store did not say whether it made the change, which may still happen. `cause` is its error.
 *
 * Look for {@link ChangeUnknownError.atNanos} in the history before you make the change again.
 */
export class ChangeUnknownError extends RuleStoreError {
  override readonly name = "ChangeUnknownError";
  override readonly code = "outcome-unknown";
  readonly namespace: string;
  /** When the change was made, if it was: every snapshot of it has this time. */
  readonly atNanos: bigint;

  constructor(namespace: string, atNanos: bigint, cause: unknown) {
    super(`Cannot tell whether the rules of "${namespace}" were changed: look at their history`, {
      cause,
    });
    this.namespace = namespace;
    this.atNanos = atNanos;
  }
}

/** A stored value is not what M3 or this package writes. `cause` says what is wrong. */
export class UnreadableRulesError extends RuleStoreError {
  override readonly name = "UnreadableRulesError";
  override readonly code = "unreadable";
  readonly key: string;

  constructor(key: string, cause: unknown) {
    super(`Cannot read the rules in "${key}": ${messageOf(cause)}`, { cause });
    this.key = key;
  }
}

/**
 * A namespace has options or aggregation rules, or is to get some, and the user may not read their
 * key.
 */
export class OptionsDeniedError extends RuleStoreError {
  override readonly name = "OptionsDeniedError";
  override readonly code = "options-denied";
  readonly key: string;

  constructor(key: string) {
    super(
      `Cannot use aggregation rules or rules with options: the user has no permission for "${key}"; grant it`,
    );
    this.key = key;
  }
}

/** Rules are not what the store accepts. Nothing was sent. */
export class InvalidRulesError extends RuleStoreError {
  override readonly name = "InvalidRulesError";
  override readonly code = "invalid-rules";
  readonly problems: readonly RuleProblem[];

  constructor(namespace: string, problems: readonly RuleProblem[]) {
    const lines = problems.slice(0, 100).map((problem) => formatProblem(problem, `"${namespace}"`));
    if (problems.length > lines.length) lines.push(`and ${problems.length - lines.length} more`);
    super(`Cannot store rules: ${lines.join("; ")}`);
    this.problems = problems;
  }
}

/** The history of a rule set has no such version, or does not reach back so far. */
export class VersionNotFoundError extends RuleStoreError {
  override readonly name = "VersionNotFoundError";
  override readonly code = "version-not-found";
  /** Versions that are known, newest first. */
  readonly versions: readonly number[];

  constructor(namespace: string, versions: readonly number[]) {
    const known = versions.length === 0 ? "none is" : `${versions.at(-1)} to ${versions[0]} are`;
    super(`Cannot find that version of the rules of "${namespace}": ${known} known`);
    this.versions = versions;
  }
}
