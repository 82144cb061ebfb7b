import { type Command, command, text, toggle } from "@quorate/program";
import type { Context } from "../program/context.ts";

/** `quoratectl install`. */
export const installCommand: Command<Context> = command({
  name: "install",
  summary: "install and start a host's programs from the folder that init has made for it",
  operands: "FOLDER",
  details: "The script install in that folder runs this command. It needs root and systemd.",
  examples: [["install one", "on the host one, with a copy of cluster/hosts/one"]],
  flags: {
    etc: text({
      placeholder: "DIRECTORY",
      default: "/etc",
      help: "where the files and drop-ins go",
    }),
    force: toggle({ help: "go on although members are down or cannot be asked" }),
  },
  load: async () => (await import("./install.ts")).install,
});
