/** Checks of arguments, for callers in plain JavaScript. */
import { checkOptions, InvalidArgumentError } from "@quorate/client";

import type { Session } from "./session.ts";

/** The names of the options of a wait. @internal */
export const waitOptionNames = { signal: true } as const;

/** @returns The name. @throws InvalidArgumentError if it is no text. @internal */
export function checkName(kind: string, name: string): string {
  if (typeof name === "string") return name;
  throw new InvalidArgumentError(
    `Cannot create ${kind}: its name is of type ${typeof name}, expected a text`,
  );
}

/**
 * Checks the arguments of a wait for a name.
 *
 * @returns The signal among the options.
 * @throws InvalidArgumentError
 * @internal
 */
export function checkWait(
  name: string,
  session: Session,
  options: { readonly signal?: AbortSignal } | undefined,
  names: object = waitOptionNames,
): AbortSignal | undefined {
  const doing = `wait for "${name}"`;
  if (typeof session?.leaseId !== "bigint" || session.client === undefined)
    throw new InvalidArgumentError(
      `Cannot ${doing}: expected the result of await openSession(client)`,
    );
  checkOptions(doing, options, names);
  return options?.signal;
}
