/** The label that holds the name of a metric. */
export const nameLabel = "__name__";

/** Copies a string, because in V8 a substring keeps its whole parent string in memory. */
export function detached(text: string): string {
  return ` ${text}`.slice(1);
}
