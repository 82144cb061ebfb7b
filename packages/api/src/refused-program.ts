/**
 * A program that the store refuses cannot leave a key for the doctor. It tells a member instead, by
 * the one call that needs no user: it signs in with an empty password and a name that describes it.
 * The attempt fails, also on etcd. A member of Quorate shows it in its metrics for a while.
 */

/** What a refused program says of itself. Nobody has verified it. */
export interface RefusedProgram {
  /** `agent`, `aggregator` or `router`. */
  readonly program: string;
  /** The program's node or id. */
  readonly name: string;
  /**
   * `sign-in`, `permission`, or `store` if the program refuses the store; `none` retracts an
   * announcement.
   */
  readonly reason: string;
}

/** The user name by which a program announces that it is refused. */
export function formatRefusedProgram({ program, name, reason }: RefusedProgram): string {
  return `quorate-refused/${program}/${name.replace(/[^\w.-]/g, "_").slice(0, 128)}/${reason}`;
}

/** The announcement in a user name; undefined for any other name. */
export function parseRefusedProgram(user: string): RefusedProgram | undefined {
  const [, program = "", name = "", reason] =
    /^quorate-refused\/([a-z]{1,16})\/([\w.-]{1,128})\/(sign-in|permission|store|none)$/.exec(
      user,
    ) ?? [];
  return reason === undefined ? undefined : { program, name, reason };
}
