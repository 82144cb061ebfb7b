import { type Command, command, type Node, toggle } from "@quorate/program";
import { yes } from "../program/confirm.ts";
import type { Context } from "../program/context.ts";

const compact: Command<Context> = command({
  name: "compact",
  summary: "discard the history before a revision",
  operands: "[REVISION]",
  details:
    "The present keys stay. Without REVISION, all history goes; a script needs --yes for that. On a\n" +
    "terminal it always asks first. To make the files smaller, run defrag afterwards.\n" +
    "After a large deletion in a full store it needs REVISION, and says how to keep those keys.",
  examples: [
    ["compact 41", "get --rev and watch --rev then reach back to 41"],
    ["compact --physical --yes", "free all that can be freed"],
  ],
  flags: { physical: toggle({ help: "wait until the old versions are removed" }), yes },
  load: async () => (await import("./compact.ts")).compact,
});

/** The commands `compact`, `defrag` and `alarm`. */
export const maintenanceCommands: ReadonlyArray<Node<Context>> = [
  compact,
  { ...compact, name: "compaction", summary: "the same as compact" },
  command({
    name: "defrag",
    summary: "give free space in the database back to the file system",
    details: "Members are defragmented one after the other.",
    examples: [["defrag --cluster", "all members"]],
    flags: { cluster: toggle({ help: "all members, instead of --endpoints" }) },
    load: async () => (await import("./defrag.ts")).defrag,
  }),
  {
    name: "alarm",
    summary: "list and disarm the alarms NOSPACE and CORRUPT, which stop writes",
    commands: [
      command({
        name: "list",
        summary: "list the alarms",
        examples: [["alarm list", "prints nothing if there is none"]],
        flags: {},
        load: async () => (await import("./alarm.ts")).list,
      }),
      command({
        name: "disarm",
        summary: "disarm all alarms, and list them",
        details:
          "An alarm returns if its cause remains. On a terminal it asks before it disarms CORRUPT.",
        examples: [["alarm disarm", "after compact and defrag"]],
        flags: { yes },
        load: async () => (await import("./alarm.ts")).disarm,
      }),
    ],
  },
];
