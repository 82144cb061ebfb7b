import { shellWord } from "../text/untrusted.ts";

/** A member's name, and its ID in hexadecimal. */
interface Named {
  readonly id: string;
  readonly name: string;
}

/**
 * The command that replaces a member. Uses its name if that is unambiguous and safe in a shell, and
 * otherwise its ID.
 */
export function replaceCommand({ id, name }: Named, all: readonly Named[]): string {
  const isAmbiguous = all.some((other) => other.id !== id && [other.id, other.name].includes(name));
  const safeId = shellWord(id, "ID");
  return `quoratectl member replace ${name === "" || isAmbiguous ? safeId : shellWord(name, safeId)}`;
}
