/** The ranges of revisions that `--deleted-in` takes. */
import { parsed, type Setting } from "@quorate/program";

/** The revisions from `first` to `last`, with both ends. */
export interface Revisions {
  readonly first: number;
  readonly last: number;
}

/** The flag `--deleted-in`. */
export function deletedIn(help: string): Setting<Revisions | undefined> {
  return parsed(parseRevisions, "a revision above 1 such as 42, or a range such as 42-57", {
    placeholder: "REVISIONS",
    help,
  });
}

/** A range as `--deleted-in` takes it. */
export function revisionsText({ first, last }: Revisions): string {
  return first === last ? `${first}` : `${first}-${last}`;
}

/** Whether a revision is known, and lies in the range. */
export function isAmong(revision: number | undefined, { first, last }: Revisions): boolean {
  return revision !== undefined && first <= revision && revision <= last;
}

function parseRevisions(text: string): Revisions | undefined {
  const [, from, to = from] = /^(\d{1,15})(?:-(\d{1,15}))?$/.exec(text) ?? [];
  const first = Number(from);
  const last = Number(to);
  // Revision 1 is the empty store.
  return first > 1 && first <= last ? { first, last } : undefined;
}
