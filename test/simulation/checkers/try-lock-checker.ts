/**
 * Judges the progress of try-locks (K10): a caller is refused only for a holder.
 *
 * A key is a holder's if work has run under it, or if it has entered an empty queue. In the second
 * case the store has granted the lock, even if the response never reached the caller. Any other key
 * belongs to a caller that was refused itself, and must keep nobody out.
 */
import type { Coverage } from "../coverage.ts";
import type { TryLockHistory } from "../history/ownership-history.ts";
import type { Truth } from "../history/truth.ts";
import { TruthView } from "../history/truth-view.ts";
import { check } from "./check-failure.ts";

/** The revisions at which a key existed: from `begin`, and before `end`. */
interface Life {
  readonly begin: number;
  readonly end: number;
}

/** O(keys × (keys + refusals)). @throws CheckFailure */
export function checkTryLocks(history: TryLockHistory, truth: Truth, coverage: Coverage): void {
  const { name, tokens, refusals } = history;
  const view = new TruthView(truth);
  const lives = view.keysWith(`${name}/`).flatMap((key) => livesOf(view, key));
  const isFirst = ({ begin }: Life): boolean =>
    !lives.some((other) => other.begin < begin && begin < other.end);
  const held = lives.filter((life) => tokens.has(life.begin) || isFirst(life));
  for (const { sentMillis, answeredMillis } of refusals) {
    const first = view.revisionAt(sentMillis);
    const last = view.revisionAt(answeredMillis);
    const wasHeld = held.some(({ begin, end }) => begin <= last && first < end);
    check(wasHeld, "K10", () => {
      return `"${name}" was refused in [${sentMillis}, ${answeredMillis}], while nobody held it`;
    });
    coverage.checked("K10");
  }
}

function livesOf(view: TruthView, key: string): readonly Life[] {
  const changes = view.changesOf(key);
  return changes
    .filter((at) => view.pairAt(key, at)?.createRevision === at)
    .map((begin) => {
      const deleted = changes.find((at) => at > begin && view.pairAt(key, at) === undefined);
      return { begin, end: deleted ?? Infinity };
    });
}
