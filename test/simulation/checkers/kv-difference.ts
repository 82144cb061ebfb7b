/** What differs between what was seen and what is right, in words. */
import { isDeepStrictEqual } from "node:util";
import { toText, type KvAnswer } from "../history/kv-records.ts";
import type { TruthEvent } from "../history/truth.ts";
import type { KvChange } from "./kv-replay.ts";

/** Describes how two answers differ; undefined if they are equal. */
export function differenceOfAnswers(expected: KvAnswer, seen: KvAnswer): string | undefined {
  if (isDeepStrictEqual(expected, seen)) return undefined;
  return `the answer is ${toText(seen)}, right is ${toText(expected)}`;
}

/**
 * Describes how a revision's events differ from an operation's changes; undefined if they are
 * equal.
 */
export function differenceOfChanges(
  expected: readonly KvChange[],
  events: readonly TruthEvent[],
): string | undefined {
  const seen = events.map(toChange);
  if (isDeepStrictEqual(expected, seen)) return undefined;
  return `it did ${toText(seen)}, right is ${toText(expected)}`;
}

function toChange(event: TruthEvent): KvChange {
  const { kind, key, value, createRevision, modRevision, version, lease } = event;
  if (kind === "delete") return { kind, key };
  return { kind, pair: { key, value, createRevision, modRevision, version, lease } };
}
