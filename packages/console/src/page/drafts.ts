/** Unsaved edits, which are kept while the user visits other pages. */
import { useState } from "preact/hooks";

const kinds: Map<string, unknown>[] = [];

addEventListener("beforeunload", (event) => {
  if (kinds.some(({ size }) => size > 0)) event.preventDefault();
});

/** A draft, and the function that replaces or discards it. */
export type DraftState<Draft> = readonly [Draft | undefined, (draft: Draft | undefined) => void];

/**
 * Creates the hook for one kind of draft. Drafts are stored under the name of the key or namespace
 * that they edit.
 */
export function draftHook<Draft>(): (name: string) => DraftState<Draft> {
  const drafts = new Map<string, Draft>();
  kinds.push(drafts);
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

/**
 * Discards all drafts and reloads the page, so that the next user sees nothing of the previous one.
 */
export function reloadWithoutDrafts(): void {
  for (const drafts of kinds) drafts.clear();
  location.reload();
}
