/** What the user has typed. It is kept while the user visits other pages, or signs in again. */
import { useState } from "preact/hooks";

/** The drafts of each kind, with the function that names one of them for the user. */
const kinds = new Map<Map<string, unknown>, ((name: string) => string) | undefined>();

addEventListener("beforeunload", (event) => {
  if (unsavedEdits().length > 0) event.preventDefault();
});

/** A draft, and the function that replaces or discards it. */
export type DraftState<Draft> = readonly [Draft | undefined, (draft: Draft | undefined) => void];

/**
 * Creates the hook for one kind of draft. Drafts are stored under the name of the key, namespace or
 * form that they edit.
 *
 * @param describe - Names an unsaved edit. Absent for text that is never saved, such as a trial's.
 */
export function draftHook<Draft>(
  describe?: (name: string) => string,
): (name: string) => DraftState<Draft> {
  const drafts = new Map<string, Draft>();
  kinds.set(drafts, describe);
  return (name) => {
    const [, setRound] = useState(0);
    const keep = (draft: Draft | undefined): void => {
      if (draft === undefined) drafts.delete(name);
      else drafts.set(name, draft);
      setRound((before) => before + 1);
    };
    return [drafts.get(name), keep];
  };
}

/** The names of all edits that are not saved yet. */
export function unsavedEdits(): readonly string[] {
  return [...kinds].flatMap(([drafts, describe]) =>
    describe === undefined ? [] : Array.from(drafts.keys(), (name) => describe(name)),
  );
}

/**
 * Discards all drafts and reloads the page, so that the next user sees nothing of the previous one.
 */
export function reloadWithoutDrafts(): void {
  for (const drafts of kinds.keys()) drafts.clear();
  location.reload();
}
