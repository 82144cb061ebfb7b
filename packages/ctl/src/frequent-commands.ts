import type { Group } from "@quorate/program";
import { keyCommands } from "./keys/commands.ts";
import { leaseCommands } from "./lease/commands.ts";
import { lockCommands } from "./lock/commands.ts";
import type { Context } from "./program/context.ts";

/** The program with only the commands that scripts call in loops. They run without the rest. */
export const frequentCommands: Group<Context> = {
  name: "quoratectl",
  summary: "the command line of Quorate; it works with any etcd v3 store",
  commands: [...keyCommands, leaseCommands, ...lockCommands],
};
