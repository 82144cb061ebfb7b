import { type Group, command, CommandLineError, completionScript } from "@quorate/program";
import { aclCommands } from "./acl/commands.ts";
import { aggregatorCommands } from "./aggregator/commands.ts";
import { authCommands } from "./auth/commands.ts";
import { consoleCommand } from "./console/commands.ts";
import { consulCommands } from "./consul/commands.ts";
import { doctorCommand } from "./doctor/commands.ts";
import { frequentCommands } from "./frequent-commands.ts";
import { initCommand } from "./init/commands.ts";
import { installCommand } from "./install/commands.ts";
import { maintenanceCommands } from "./maintenance/commands.ts";
import { memberCommands } from "./member/commands.ts";
import { statusCommands } from "./status/commands.ts";
import { recoverCommand } from "./recover/commands.ts";
import { rulesCommands } from "./rules/commands.ts";
import { runCommand } from "./run/commands.ts";
import { servicesCommands } from "./services/commands.ts";
import { snapshotCommands } from "./snapshot/commands.ts";
import type { Context } from "./program/context.ts";

const completionCommand = command({
  name: "completion",
  summary: "print a script that completes commands and flags in your shell",
  operands: "SHELL",
  details: "SHELL is bash, zsh or fish.",
  examples: [
    ["completion bash > /etc/bash_completion.d/quoratectl", "for all users of bash"],
    ['completion zsh > "${fpath[1]}/_quoratectl"', "for zsh"],
    ["completion fish > ~/.config/fish/completions/quoratectl.fish", "for fish"],
  ],
  flags: {},
  load: () => Promise.resolve(printScript),
});

function printScript({ output }: Context, _flags: object, [shell = ""]: readonly string[]): void {
  const script = completionScript(program.name, shell);
  if (script === undefined) {
    throw new CommandLineError([`"${shell}" is not a known shell: expected bash, zsh or fish`]);
  }
  output.write(script);
}

function under(heading: string, commands: Group<Context>["commands"]): typeof commands {
  return commands.map((each) => ({ ...each, heading }));
}

/** The command tree of `quoratectl`. */
export const program: Group<Context> = {
  ...frequentCommands,
  commands: [
    ...under("Setting up and checking", [
      initCommand,
      installCommand,
      doctorCommand,
      ...statusCommands,
      consoleCommand,
      completionCommand,
    ]),
    ...under("Services", [servicesCommands, runCommand, consulCommands]),
    ...under("Metrics", [rulesCommands, aggregatorCommands]),
    ...under("Keys, leases and locks", frequentCommands.commands),
    ...under("Maintaining the store", [
      ...memberCommands,
      snapshotCommands,
      recoverCommand,
      ...maintenanceCommands,
    ]),
    ...under("Access", [...authCommands, ...aclCommands]),
  ],
};
