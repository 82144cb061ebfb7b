/**
 * Writes a change of rules if nobody else has changed them, and finds out what became of it.
 *
 * All keys of a change are written in one transaction, on the condition that the rule set is still
 * the one that the change was made for. Its version alone would not do: it starts again at 1 when
 * the key is deleted and created. So the revision must be the same as well.
 *
 * If the connection breaks, the change may have been made or not. Then the same transaction is sent
 * again, which cannot make the change twice:
 *
 *   rule set at version 7
 *   send: if still 7, write 8 and note 8 "alice, at 12:00:00.000123"     connection lost
 *   send the same again
 *     it is still 7    the first one was lost: now it is written
 *     it is 8 or more  whose note is 8? alice's: it was written the first time; bob's: it never was
 */
import {
  callOptionsOf,
  compare,
  EtcdError,
  op,
  ServerError,
  type CallOptions,
  type Client,
  type KeyValue,
  type Operation,
} from "@quorate/client";
import { sleep } from "@quorate/platform";

import { ChangeUnknownError, OptionsDeniedError, RulesTooLargeError } from "./errors.ts";
import { documentKey, noteKey, notesPrefix, optionsPrefix, type RuleKeys } from "./keys.ts";
import { readNotes } from "./notes.ts";
import { isSameValue, stateOf, type KeyState } from "./stored-rules.ts";

/** The keys of one namespace, all at one revision. */
export interface Present {
  readonly namespaces: KeyValue | undefined;
  readonly ruleSet: KeyValue | undefined;
  readonly document: KeyValue | undefined;
  readonly options: KeyValue | undefined;
  /** False if the user has no permission for the key of the options, and there seem to be none. */
  readonly canReadOptions: boolean;
}

/** The values that one change writes. A key whose value is undefined stays unchanged. */
export interface Proposal {
  readonly namespace: string;
  readonly atNanos: bigint;
  /** The stored keys that the change is based on. */
  readonly base: Present;
  readonly ruleSet: Uint8Array | undefined;
  /** The options of `ruleSet`, written only together with it; undefined if it has none. */
  readonly options: Uint8Array | undefined;
  readonly namespaces: Uint8Array | undefined;
  readonly document: string | undefined;
  /** The history note: author, time and reason. Each change has a unique note. */
  readonly note: string;
}

/** Where and how changes are written. */
export interface CommitSettings {
  readonly client: Client;
  readonly keys: RuleKeys;
  /** Largest request that the store accepts. */
  readonly maxRequestBytes: number;
  /** How many notes of a namespace are kept. */
  readonly maxNotes: number;
}

/**
 * The revision of a written change, or the current keys if somebody else changed the rules first.
 */
export type CommitResult =
  | { readonly isWritten: true; readonly revision: number }
  | { readonly isWritten: false; readonly present: Present };

/** How often a transaction is sent again while its outcome is unknown, and the pause in between. */
const maxResends = 8;
const resendPauseMillis = 250;
/** An allowance for the keys, conditions and length fields of a request. */
const overheadBytes = 4_096;
/** The default of etcd's `--max-request-bytes`. */
export const defaultMaxRequestBytes = 1_572_864;
/** The largest size of a namespace's rules and their document, with the default request limit. */
export const usualMaxRuleBytes: number = defaultMaxRequestBytes - overheadBytes;

/**
 * Reads the keys of one namespace at one revision. Rules without options need no permission for the
 * key of the options.
 *
 * @throws {@link OptionsDeniedError} if that permission is missing, and the notes tell of options.
 */
export async function readPresent(
  { client, keys }: CommitSettings,
  namespace: string,
  options: CallOptions,
): Promise<Present> {
  const read = async (canReadOptions: boolean): Promise<Present> => {
    const reads = readsOf(keys, namespace, canReadOptions);
    const { results } = await client
      .txn()
      .then(...reads)
      .commit(callOptionsOf(options));
    return toPresent(
      results.map(({ kvs }) => kvs[0]),
      canReadOptions,
    );
  };
  try {
    return await read(true);
  } catch (denial) {
    if (!isDenied(denial)) throw denial;
    const present = await read(false);
    await refuseHiddenOptions({ client, keys }, namespace, options);
    return present;
  }
}

/** Reads the options of a namespace alone. @throws As {@link readPresent}. */
export async function readOptions(
  settings: CommitSettings,
  namespace: string,
  options: CallOptions,
): Promise<KeyValue | undefined> {
  try {
    return await settings.client.get(
      optionsPrefix(settings.keys) + namespace,
      callOptionsOf(options),
    );
  } catch (denial) {
    if (!isDenied(denial)) throw denial;
    await refuseHiddenOptions(settings, namespace, options);
    return undefined;
  }
}

async function refuseHiddenOptions(
  { client, keys }: Pick<CommitSettings, "client" | "keys">,
  namespace: string,
  options: CallOptions,
): Promise<void> {
  const notes = await client
    .getAll({ prefix: notesPrefix(keys, namespace) }, callOptionsOf(options))
    .catch((error: unknown) => {
      if (isDenied(error)) return { kvs: [] };
      throw error;
    });
  if ([...readNotes(notes.kvs).values()].some(({ hasOptions }) => hasOptions))
    throw new OptionsDeniedError(optionsPrefix(keys) + namespace);
}

/**
 * Writes a change unless the rules have changed since `proposal.base`. If the connection breaks,
 * the transaction is sent again until its outcome is known.
 *
 * @throws {@link RulesTooLargeError}; {@link OptionsDeniedError}; {@link ChangeUnknownError};
 *   errors of the store.
 */
export async function commit(
  settings: CommitSettings,
  proposal: Proposal,
  options: CallOptions,
): Promise<CommitResult> {
  checkSize(proposal, settings.maxRequestBytes);
  const { client, keys } = settings;
  const { namespace, base } = proposal;
  if (proposal.options !== undefined && !base.canReadOptions) {
    throw new OptionsDeniedError(optionsPrefix(keys) + namespace);
  }
  const next = stateOf(base.ruleSet).version + 1;
  const transaction = client
    .txn()
    .if(
      ...isStill(`${keys.ruleSetPrefix}${namespace}`, stateOf(base.ruleSet)),
      ...(proposal.namespaces === undefined
        ? []
        : isStill(keys.namespaces, stateOf(base.namespaces))),
    )
    .then(...writesOf(settings, proposal, next))
    .else(op.get(noteKey(keys, namespace, next)), ...readsOf(keys, namespace, base.canReadOptions));
  let doubt: unknown;
  for (let resends = 0; ; resends += 1) {
    try {
      const outcome = await transaction.commit(callOptionsOf(options));
      if (outcome.succeeded) return { isWritten: true, revision: outcome.revision };
      const [note, ...found] = outcome.results.map(({ kvs }) => kvs[0]);
      const present = toPresent(found, base.canReadOptions);
      if (doubt !== undefined) {
        if (note?.text() === proposal.note) return { isWritten: true, revision: note.modRevision };
        // The note of that version has been deleted since, so the outcome cannot be determined.
        if (stateOf(present.ruleSet).version >= next + settings.maxNotes) break;
      }
      return { isWritten: false, present };
    } catch (error) {
      if (!(error instanceof EtcdError)) throw error;
      if (doubt === undefined && !error.isOutcomeUnknown) throw error;
      doubt = error;
      if (resends === maxResends || options.signal?.aborted === true) break;
      await sleep(client.runtime.timers, resendPauseMillis, options.signal);
    }
  }
  throw new ChangeUnknownError(namespace, proposal.atNanos, doubt);
}

function isStill(key: string, { version, revision }: KeyState) {
  return [compare.version(key, "==", version), compare.modRevision(key, "==", revision)];
}

function readsOf(keys: RuleKeys, namespace: string, canReadOptions: boolean) {
  return [
    op.get(keys.namespaces),
    op.get(`${keys.ruleSetPrefix}${namespace}`),
    op.get(documentKey(keys, namespace)),
    ...(canReadOptions ? [op.get(optionsPrefix(keys) + namespace)] : []),
  ];
}

/** @param kvs - What {@link readsOf} has found. */
function toPresent(kvs: readonly (KeyValue | undefined)[], canReadOptions: boolean): Present {
  const [namespaces, ruleSet, document, options] = kvs;
  return { namespaces, ruleSet, document, options, canReadOptions };
}

function isDenied(error: unknown): boolean {
  return error instanceof ServerError && error.code === "permission-denied";
}

function writesOf(
  { keys, maxNotes }: CommitSettings,
  { namespace, base, ruleSet, options, namespaces, document, note }: Proposal,
  version: number,
): readonly Operation<unknown>[] {
  const writes: Operation<unknown>[] = [];
  if (namespaces !== undefined) writes.push(op.put(keys.namespaces, namespaces));
  if (document !== undefined) writes.push(op.put(documentKey(keys, namespace), document));
  if (ruleSet === undefined) return writes;
  writes.push(op.put(`${keys.ruleSetPrefix}${namespace}`, ruleSet));
  if (!isSameValue(options, base.options?.value)) {
    const key = optionsPrefix(keys) + namespace;
    writes.push(options === undefined ? op.delete(key) : op.put(key, options));
  }
  writes.push(op.put(noteKey(keys, namespace, version), note));
  if (version > maxNotes) {
    const begin = noteKey(keys, namespace, 0);
    writes.push(op.delete({ begin, end: noteKey(keys, namespace, version - maxNotes + 1) }));
  }
  return writes;
}

/** @throws {@link RulesTooLargeError} */
export function checkSize(
  proposal: Omit<Proposal, "atNanos" | "base">,
  maxRequestBytes: number,
): void {
  const { namespace, ruleSet, options, namespaces, document = "", note } = proposal;
  const documentBytes = Buffer.byteLength(document);
  const rulesBytes =
    (ruleSet?.length ?? 0) +
    (options?.length ?? 0) +
    (namespaces?.length ?? 0) +
    Buffer.byteLength(note);
  const sizeBytes = rulesBytes + documentBytes;
  const maxBytes = maxRequestBytes - overheadBytes;
  if (sizeBytes <= maxBytes) return;
  const remedy =
    documentBytes > rulesBytes && rulesBytes <= maxBytes
      ? `the document alone takes ${documentBytes}: shorten it`
      : "divide them among several namespaces";
  throw new RulesTooLargeError(namespace, sizeBytes, maxBytes, remedy);
}
