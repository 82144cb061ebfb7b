import { type Setting, toggle } from "@quorate/program";
import type { Context } from "./context.ts";
import { Failure } from "./failure.ts";

/** The flag `--yes` of commands that ask for confirmation. */
export const yes: Setting<boolean> = toggle({ short: "y", help: "do not ask first" });

/** What a dangerous command is about to do. */
export interface Confirmation {
  /**
   * Describes the danger in whole sentences, or returns undefined if there is none. Called only if
   * the text would be shown.
   */
  readonly describe: () => Promise<string | undefined> | string | undefined;
  /**
   * Whether a script must pass `--yes`. Otherwise a script goes ahead, as with etcdctl.
   * @default false
   */
  readonly needsYes?: boolean;
}

/**
 * Asks for confirmation on the terminal, unless `--yes` was given.
 *
 * @throws {@link Failure} if the command must not go ahead.
 */
export async function confirm(
  { terminal }: Context,
  flags: { readonly yes: boolean },
  { describe, needsYes = false }: Confirmation,
): Promise<void> {
  if (flags.yes || (terminal === undefined && !needsYes)) return;
  const danger = await describe();
  if (danger === undefined) return;
  if (terminal === undefined) {
    throw new Failure("badArguments", `${danger}\nThere is no terminal to ask on: add --yes.`);
  }
  const response = await terminal.ask(`${danger}\nContinue? [y/N] `);
  if (!/^y(es)?$/i.test(response.trim())) throw new Failure("error", "Nothing was changed.");
}
