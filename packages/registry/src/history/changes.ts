/** The entries of the history of an instance or a node, and how they are derived from two views. */
import type { Status } from "../definitions.ts";
import { wholeInstance } from "../states.ts";
import { agentCheckId, type Check } from "../views.ts";

/** One change of a check, or the removal of an instance. */
export interface CheckChange {
  /** The id of the check; empty for the removal of the instance. */
  readonly check: string;
  readonly status: Status | "maintenance" | "removed";
  /** The first 400 characters of the check's output, or the reason of a maintenance. */
  readonly output: string;
  /** The time of the change, in milliseconds since 1970. */
  readonly atMillis: number;
  /** Who reported the change; empty if that is not known. */
  readonly by: string;
  /**
   * The revision of the change, which is the same for all observers. A removal has the revision
   * that created the instance.
   */
  readonly revision: number;
}

const maxOutputLength = 400;
const changesPerCheck = 10;
/** Largest size of one history as JSON. */
const maxBytes = 16 * 1_024;
/**
 * A change with a lower revision is a late report if it is at most this much older; otherwise the
 * store was restored.
 */
const lateMillis = 60_000;
/** Two consecutive removals within this time are two reports of the same removal. */
const sameRemovalMillis = 10_000;

/** The changes that led to the present states of checks, as far as the catalog knows them. */
export function statesOf(checks: readonly Check[]): CheckChange[] {
  // The store does not say since when an agent has been alive.
  const isTimed = ({ id, status }: Check): boolean => id !== agentCheckId || status === "critical";
  return checks.filter((check) => hasChanged(check) && isTimed(check)).map(toChange);
}

/**
 * The changes between two views of the checks of an instance or a node. A first result that is
 * `passing` is no change, so a registration writes no history.
 *
 * @param revision - The revision of the instance's or node's row in the later view.
 */
export function changesBetween(
  before: readonly Check[],
  after: readonly Check[],
  { revision, atMillis }: Pick<CheckChange, "revision" | "atMillis">,
): CheckChange[] {
  const changes: CheckChange[] = [];
  for (const check of after) {
    const previous = before.find(({ id }) => id === check.id);
    const status = previous !== undefined && hasChanged(previous) ? previous.status : "passing";
    if (check.status !== status && hasChanged(check)) changes.push(toChange(check));
  }
  for (const check of before) {
    if (after.some(({ id }) => id === check.id)) continue;
    const end = isMaintenance(check)
      ? ({ status: "passing", output: "Maintenance has ended" } as const)
      : ({ status: "removed", output: "" } as const);
    changes.push({ check: check.id, ...end, atMillis, by: "", revision });
  }
  return changes;
}

/**
 * Adds the changes that a history lacks, and cuts it to its limits. The oldest change comes first.
 */
export function withChanges(
  history: readonly CheckChange[],
  changes: readonly CheckChange[],
): readonly CheckChange[] {
  const all = [...history];
  for (const change of changes) if (!isKnown(all, change)) all.push(change);
  if (all.length === history.length) return history;
  const counts = new Map<string, number>();
  let bytes = 0;
  const kept = all.reverse().filter((change) => {
    const count = (counts.get(change.check) ?? 0) + 1;
    counts.set(change.check, count);
    if (count > changesPerCheck) return false;
    bytes += Buffer.byteLength(JSON.stringify(change)) + 1;
    return bytes < maxBytes;
  });
  return kept.reverse();
}

/**
 * Whether the history has a change already. Several processes may report it, each with the state
 * before it.
 */
function isKnown(history: readonly CheckChange[], change: CheckChange): boolean {
  const own = history.filter(({ check }) => check === change.check);
  if (own.some(({ revision }) => revision === change.revision)) return true;
  if (change.check === wholeInstance) {
    const last = history.at(-1);
    return last?.check === wholeInstance && change.atMillis - last.atMillis < sameRemovalMillis;
  }
  const isLater = ({ revision, atMillis }: CheckChange): boolean =>
    revision > change.revision && atMillis > change.atMillis - lateMillis;
  // After a removal, the same status is that of another instance with this id.
  const last = history.findLast(
    ({ check, atMillis }) =>
      check === change.check || (check === wholeInstance && atMillis <= change.atMillis),
  );
  return own.some(isLater) || (last?.check === change.check && last.status === change.status);
}

/** Whether a check has ever changed its status. A new check is critical, but has not failed. */
function hasChanged({ sinceMillis, status, output, definition, ...stamp }: Check): boolean {
  const isAsRegistered = definition !== undefined && stamp.modRevision === stamp.createRevision;
  return sinceMillis > 0 && !(isAsRegistered && status === "critical" && output === "");
}

function isMaintenance({ id, definition }: Check): boolean {
  return definition === undefined && id !== agentCheckId;
}

function toChange(check: Check): CheckChange {
  const { status, output } = isMaintenance(check)
    ? ({ status: "maintenance", output: check.notes } as const)
    : check;
  return {
    check: check.id,
    status,
    output: output.slice(0, maxOutputLength),
    // A larger value would be no valid `Date`.
    atMillis: Math.min(check.sinceMillis, 8e15),
    by: check.by,
    revision: check.modRevision,
  };
}
