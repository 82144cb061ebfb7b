import type { Settings } from "./setting.ts";
import { type Source, toValues } from "./sources.ts";

/** A command of a program, or a group of them. `Context` is what the program gives its commands. */
export type Node<Context = never> = Command<Context> | Group<Context>;

/** Commands with a common first word. */
export interface Group<Context = never> {
  readonly name: string;
  /** Begins in lower case, without a full stop. */
  readonly summary: string;
  /** The heading under which the parent's help lists this group. @default "Commands" */
  readonly heading?: string;
  readonly commands: readonly Node<Context>[];
}

/** What can be run. Its code is loaded when it is. */
export interface Command<Context = never> extends Manual {
  readonly flags: Settings;
  /** The heading under which the parent's help lists this command. @default "Commands" */
  readonly heading?: string;
  /** @throws {@link CommandLineError} if a flag has a value that it cannot have. */
  readonly run: (context: Context, given: GivenWords) => Promise<void>;
}

/** What the help says of a command. */
export interface Manual {
  readonly name: string;
  /** Begins in lower case, without a full stop. */
  readonly summary: string;
  /**
   * The operands, such as `SERIES...`, with optional ones in brackets; absent if the command takes
   * none.
   */
  readonly operands?: string;
  /** More than the summary says, in whole sentences. */
  readonly details?: string;
  /** Each a command line without the name of the program, and what it does. */
  readonly examples: ReadonlyArray<readonly [line: string, effect: string]>;
}

/** A group of commands, or a program without commands, as parsing, help and completion see it. */
export type Described = Group | (Manual & { readonly flags: Settings });

/** The words of a command line, sorted but not yet understood. */
export interface GivenWords {
  readonly operands: readonly string[];
  readonly flags: Source;
}

/** The command line cannot be understood. Has every problem. */
export class CommandLineError extends Error {
  override readonly name = "CommandLineError";
  readonly problems: readonly string[];

  constructor(problems: readonly string[]) {
    super(problems.join("\n"));
    this.problems = problems;
  }
}

/** Declares a command; `load` returns its code. */
export function command<Context, Values extends object>(
  manual: Manual & {
    readonly flags: Settings<Values>;
    readonly load: () => Promise<
      (
        context: Context,
        flags: NoInfer<Values>,
        operands: readonly string[],
      ) => Promise<void> | void
    >;
  },
): Command<Context> {
  const { load, ...rest } = manual;
  return {
    ...rest,
    run: async (context, { flags, operands }) => {
      const problems: string[] = [];
      const values = toValues(manual.flags, flags, problems);
      if (values === undefined) throw new CommandLineError(problems);
      const run = await load();
      await run(context, values, operands);
    },
  };
}
