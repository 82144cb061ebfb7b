import { type Command, command, text, toggle } from "@quorate/program";
import { yes } from "../program/confirm.ts";
import type { Context } from "../program/context.ts";

/** `quoratectl recover`. */
export const recoverCommand: Command<Context> = command({
  name: "recover",
  summary: "bring back a cluster that has lost its majority or its data, or is split in two",
  details:
    "It asks the members of --join about their data and backups, and says what has happened, what it\n" +
    "would do and what would be lost. Once confirmed, one member makes a new cluster, and the others\n" +
    "join it. Old data are moved aside, never deleted. It needs root's certificate, or runs on a\n" +
    "member's host or in its pod, as root or as the member's user.",
  examples: [
    ["recover", "continue with the best survivor, or restore the newest backup"],
    ["recover --dry-run", "only say what would be done"],
    ["recover --backup copy.db", "restore this file, also over a cluster that works"],
    ["recover --from two", "keep the data of this member"],
  ],
  flags: {
    from: text({ placeholder: "NAME", help: "the member whose data to keep (default: the best)" }),
    backup: text({ placeholder: "FILE", help: "restore this snapshot file" }),
    empty: toggle({ help: "begin anew, without any keys or users" }),
    accept: toggle({
      help: "keep the store as it is, and tell the programs that refuse it to follow",
    }),
    "data-dir": text({
      placeholder: "DIR",
      help: "a member's directory on this host (default: that of init or the chart, unless endpoints are given)",
    }),
    "dry-run": toggle({ help: "change nothing" }),
    yes,
  },
  load: async () => (await import("./recover.ts")).recover,
});
