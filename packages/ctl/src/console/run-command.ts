/** Runs commands of `quoratectl` for a visitor, so that the console and the command line never disagree. */
import { Readable } from "node:stream";
import type { Printed } from "@quorate/console";
import { HttpError } from "@quorate/http";
import { CommandLineError, type Node, parseCommandLine } from "@quorate/program";
import { aggregatorCommands } from "../aggregator/commands.ts";
import type { Context } from "../program/context.ts";
import { describeError } from "../program/describe-error.ts";
import { Output } from "../program/output.ts";
import { rulesCommands } from "../rules/commands.ts";
import { userOf, type Visitor } from "./visitor.ts";

/** A command line in its parts. Nothing that a user has typed can become a flag. */
export interface Invocation {
  /** Such as `rules history`. */
  readonly command: string;
  /** Those that are undefined are left out. */
  readonly flags?: Readonly<Record<string, string | number | true | undefined>>;
  readonly operands?: readonly string[];
  /** Its standard input. */
  readonly input?: string;
}

const program = { name: "quoratectl", summary: "", commands: [rulesCommands, aggregatorCommands] };

/** See the head of the file. */
export class Commands {
  readonly #context: Context;

  constructor(context: Context) {
    this.#context = context;
  }

  /** The context of a command that acts as a visitor. It presents no certificate to aggregators. */
  contextOf({ client }: Visitor): Context {
    const { globals } = this.#context;
    return {
      ...this.#context,
      client: () => Promise.resolve(client),
      credentials: () => Promise.resolve(undefined),
      globals: { ...globals, cert: undefined, key: undefined, "command-timeout": undefined },
    };
  }

  /** What it prints for people. @throws Errors of the store. */
  print(visitor: Visitor, invocation: Invocation): Promise<Printed> {
    return this.#run(visitor, invocation, "table");
  }

  /** What it prints in JSON, also if it fails after that. @throws {@link HttpError} 400 if nothing. */
  async read(visitor: Visitor, invocation: Invocation): Promise<unknown> {
    const { output, notes } = await this.#run(visitor, invocation, "json");
    if (output === "") throw new HttpError(400, notes);
    return JSON.parse(output);
  }

  async #run(visitor: Visitor, invocation: Invocation, format: "table" | "json"): Promise<Printed> {
    const { command, flags = {}, operands = [], input = "" } = invocation;
    const words = Object.entries(flags).flatMap(([name, value]) => {
      return value === undefined ? [] : value === true ? `--${name}` : `--${name}=${value}`;
    });
    const all = [...command.split(" "), ...words, "--", ...operands];
    const line = parseCommandLine<Node<Context>>(program, {}, all);
    const printed = { output: "", notes: "", isFailed: false };
    const output = new Output(
      { write: (text) => (printed.output += text) },
      { write: (text) => (printed.notes += text) },
      { format, isColored: false },
    );
    const context = {
      ...this.contextOf(visitor),
      output,
      input: Readable.from([Buffer.from(input)]),
      userName: (await userOf(visitor))?.name ?? "console",
    };
    try {
      if (line.problems.length > 0 || "commands" in line.node)
        throw new CommandLineError(line.problems);
      await line.node.run(context, line);
    } catch (error) {
      if (error instanceof Error && /^(Server|Transport)Error$/.test(error.name)) throw error;
      const isTyped = error instanceof CommandLineError;
      output.note(isTyped ? error.problems.join("\n") : describeError(error).message);
      printed.isFailed = true;
    }
    return { ...printed, notes: printed.notes.replaceAll("standard input:", "line ").trim() };
  }
}
