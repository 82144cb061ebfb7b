/**
 * Judges what users were allowed to do (S3): no request took effect or was answered that its user
 * was not allowed to make at that place of the log, and none was refused that always was allowed.
 *
 * Permissions are those that the log has granted, understood once more without the store's code.
 */
import { PermissionType, type Permission } from "@quorate/api";
import type { AuthChange } from "@quorate/state-machine";
import type { Coverage } from "../coverage.ts";
import {
  accessOf,
  describeRecord,
  hasWritten,
  putsOf,
  type KvKeys,
  type KvOperation,
  type KvRecord,
} from "../history/kv-records.ts";
import type { Truth } from "../history/truth.ts";
import { latin1 } from "../workloads/pacing.ts";
import { check } from "./check-failure.ts";

/** Who may do what from one entry of the log until another. */
interface AccessState {
  readonly index: number;
  readonly untilIndex: number;
  readonly atMillis: number;
  readonly isEnabled: boolean;
  /** The permissions of each role. */
  readonly permissions: ReadonlyMap<string, readonly Permission[]>;
  /** Roles by user. */
  readonly roles: ReadonlyMap<string, ReadonlySet<string>>;
}

/** @param records - Of clients that are called as their users. @throws CheckFailure */
export function checkAccess(records: readonly KvRecord[], truth: Truth, coverage: Coverage): void {
  const states = statesOf(truth);
  const findPlace = placesIn(truth);
  for (const record of records) {
    const { client, operation, outcome } = record;
    const isRefused = outcome.kind === "error" && outcome.code === "permission-denied";
    const place = findPlace(record);
    // Nobody knows what became of others, or it was no matter of permissions.
    if (!isRefused && place === undefined) continue;
    const [first, last] = place ?? [0, Infinity];
    const possible = statesDuring(states, record).filter(({ index, untilIndex }) => {
      return index <= last && untilIndex >= first;
    });
    // A refusal is right where the request was not allowed, an effect or answer where it was.
    const isRight = possible.some((state) => mayDo(state, client, operation) !== isRefused);
    check(isRight, "S3", () => {
      return `${isRefused ? "refused, but allowed" : "not allowed"}:\n  ${describeRecord(record)}`;
    });
    coverage.checked("S3");
    coverage.sometimes("users: a request was refused", isRefused);
    coverage.sometimes("users: permissions changed under a request", possible.length > 1);
  }
}

/**
 * Finds the first and last entry of the log behind which a record's request may have been served.
 */
function placesIn({ revisions }: Truth) {
  const indexes = new Map(revisions.map(({ revision, index }) => [revision, index]));
  const writes = new Map<string, number>();
  for (const { events, index } of revisions)
    for (const { kind, value } of events) if (kind === "put") writes.set(value, index);
  return ({ operation, outcome }: KvRecord): readonly [number, number] | undefined => {
    const written = putsOf(operation).find(({ value }) => writes.has(value));
    const index = written && writes.get(written.value);
    if (index !== undefined) return [index, index];
    if (outcome.kind !== "ok") return undefined;
    const { revision } = outcome.answer;
    const first = indexes.get(revision) ?? 0;
    return [first, hasWritten(outcome.answer) ? first : (indexes.get(revision + 1) ?? Infinity)];
  };
}

/** Returns the states that may have counted for a request, as far as time tells. */
function statesDuring(
  states: readonly AccessState[],
  { operation, outcome, callMillis, returnMillis }: KvRecord,
): readonly AccessState[] {
  // It may take effect after its client has given up.
  if (outcome.kind === "unknown") return states;
  // A serializable read may be served from an older state.
  const isOld = accessOf(operation) === "serializable";
  const begin = isOld ? 0 : states.findLastIndex(({ atMillis }) => atMillis < callMillis);
  return states.slice(begin).filter(({ atMillis }) => atMillis <= returnMillis);
}

function statesOf({ accessChanges }: Truth): readonly AccessState[] {
  const none = { isEnabled: false, permissions: new Map(), roles: new Map() };
  let state: AccessState = { index: 0, untilIndex: Infinity, atMillis: -1, ...none };
  const states: AccessState[] = [];
  for (const { change, index, atMillis } of accessChanges) {
    states.push({ ...state, untilIndex: index });
    state = { ...state, ...changed(state, change), index, atMillis };
  }
  return [...states, state];
}

/** What the workload changes. */
function changed(
  { permissions, roles }: AccessState,
  { method, request }: AuthChange,
): Partial<AccessState> {
  const rolesOf = (user: string): ReadonlySet<string> => roles.get(user) ?? new Set();
  const others = (role: string, range: Pick<Permission, "key" | "rangeEnd">): Permission[] =>
    (permissions.get(role) ?? []).filter(
      ({ key, rangeEnd }) =>
        latin1(key) !== latin1(range.key) || latin1(rangeEnd) !== latin1(range.rangeEnd),
    );
  switch (method) {
    case "authEnable":
      return { isEnabled: true };
    case "userGrantRole":
      return {
        roles: new Map(roles).set(request.user, new Set(rolesOf(request.user)).add(request.role)),
      };
    case "userRevokeRole": {
      const left = [...rolesOf(request.name)].filter((role) => role !== request.role);
      return { roles: new Map(roles).set(request.name, new Set(left)) };
    }
    case "roleGrantPermission": {
      const { name, perm } = request;
      if (perm === undefined) return {};
      return { permissions: new Map(permissions).set(name, [...others(name, perm), perm]) };
    }
    case "roleRevokePermission":
      return { permissions: new Map(permissions).set(request.role, others(request.role, request)) };
    default:
      return {};
  }
}

/** Whether each range is in one that is permitted: they are never next to each other. */
function mayDo(state: AccessState, user: string, operation: KvOperation): boolean {
  if (!state.isEnabled) return true;
  const granted = [...(state.roles.get(user) ?? [])].flatMap(
    (role) => state.permissions.get(role) ?? [],
  );
  return needsOf(operation).every(([type, keys]) =>
    granted.some(({ permType, key, rangeEnd }) => {
      const end = keys.rangeEnd === "" ? `${keys.key}\0` : keys.rangeEnd;
      const isMeant = permType === type || permType === PermissionType.READWRITE;
      return isMeant && latin1(key) <= keys.key && end <= latin1(rangeEnd);
    }),
  );
}

type Need = readonly [type: number, keys: KvKeys];

/** Both branches of a transaction count, and all that is in them. */
function needsOf(operation: KvOperation): readonly Need[] {
  const { READ, WRITE } = PermissionType;
  if (operation.kind === "txn") {
    const { compares, success, failure } = operation;
    return [
      ...compares.map((compare): Need => [READ, compare]),
      ...[...success, ...failure].flatMap(needsOf),
    ];
  }
  if (operation.kind === "range") return [[READ, operation]];
  const keys = { key: operation.key, rangeEnd: operation.kind === "put" ? "" : operation.rangeEnd };
  return [[WRITE, keys], ...(operation.previous ? [[READ, keys] as const] : [])];
}
