import type { Client, ClientOptions } from "@quorate/client";
import type { Environment } from "@quorate/program";
import type { GlobalValues } from "./global-flags.ts";
import type { Output, TextSink } from "./output.ts";

/** The environment in which a command runs: its I/O, global flags and clients. */
export interface Context {
  readonly output: Output;
  readonly input: Input;
  /** Aborts on Ctrl-C. A command that has to clean up says so with `cleanUpAtInterruption`. */
  readonly signal: AbortSignal;
  readonly globals: GlobalValues;
  /** The folder of `quoratectl init`, if the profile is root's in it. */
  readonly initFolder: string | undefined;
  /** The environment variables, which child programs inherit. */
  readonly environment: Environment;
  /** Unix time in milliseconds. */
  readonly now: () => number;
  /** Connects to the store on first use. The program closes the client. */
  readonly client: () => Promise<Client>;
  /**
   * Connects to one member, and does not wait for one that is down. The program closes the client.
   */
  readonly memberClient: (endpoint: string) => Promise<Client>;
  /** Prompts the user; undefined unless standard input and standard error are terminals. */
  readonly terminal: Terminal | undefined;
  /** The operands after `--`. */
  readonly afterDashes: readonly string[];
  /** The store's user and password, if flags name a user. May prompt for the password. */
  readonly credentials: () => Promise<ClientOptions["auth"]>;
  /** The default author of a change: the store's user, or else the login name. */
  readonly userName: string;
}

/** The prompts of an interactive terminal. */
export type Terminal = Pick<Host, "ask" | "askSecret">;

/** Standard input. */
export interface Input extends AsyncIterable<string | Uint8Array> {
  readonly isTTY?: boolean;
}

/** What the program needs from its process. Tests supply their own. */
export interface Host {
  readonly stdout: TextSink;
  readonly stderr: TextSink;
  readonly stdin: Input;
  readonly environment: Environment;
  readonly signal: AbortSignal;
  readonly now: () => number;
  /** The user's login name. */
  readonly userName: () => string;
  /** Asks a question on the terminal. */
  readonly ask: (question: string) => Promise<string>;
  /** Asks a question on the terminal without showing the answer. */
  readonly askSecret: (question: string) => Promise<string>;
  readonly version: () => string;
}
