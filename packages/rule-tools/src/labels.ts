/** The label that holds the name of a metric. */
export const nameLabel = "__name__";

/** A copy of a text: in V8, a part of a string keeps the whole one alive. */
export function detached(text: string): string {
  return ` ${text}`.slice(1);
}
