import type { StoredRuleSet } from "@quorate/rule-store";
import { OperationError } from "../io/operation-error.ts";
import { toMillis } from "./cutover.ts";

/** A version of a namespace, and when its last change takes effect. */
export interface NamespaceVersion {
  readonly namespace: string;
  readonly version: number;
  readonly cutoverMillis: number;
}

export function versionOf({ ruleSet, version }: StoredRuleSet): NamespaceVersion {
  return { namespace: ruleSet.namespace, version, cutoverMillis: toMillis(ruleSet.cutoverNanos) };
}

/**
 * @throws {@link OperationError} `conflict` unless the namespace is at the version that the caller
 *   has seen.
 */
export function checkVersion(namespace: string, version: number, seen: number | undefined): void {
  if (seen === undefined || seen === version) return;
  throw new OperationError(
    "conflict",
    `Somebody has changed "${namespace}": it is at version ${version}, not ${seen}. Nothing was written.`,
  );
}
