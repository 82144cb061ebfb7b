import { shellWord } from "./wording.ts";

/** A member, with its id in hex. */
interface Named {
  readonly id: string;
  readonly name: string;
}

/** The command that replaces a member: by its name if that is safe and can mean no other, else by its id. */
export function replaceCommand({ id, name }: Named, all: readonly Named[]): string {
  const isAmbiguous = all.some((other) => other.id !== id && [other.id, other.name].includes(name));
  const safeId = shellWord(id, "ID");
  return `quoratectl member replace ${name === "" || isAmbiguous ? safeId : shellWord(name, safeId)}`;
}
