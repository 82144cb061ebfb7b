import { type Command, command, text, toggle } from "@quorate/program";
import type { Context } from "../program/context.ts";

/** `quoratectl init`. */
export const initCommand: Command<Context> = command({
  name: "init",
  summary: "make the certificates, settings and users of a cluster from a list of its hosts",
  operands: "FILE",
  details: `FILE is YAML. The roles are member, agent, aggregator and router:

  receiver: http://10.0.0.9:9090/api/v1/write   # where aggregators write
  hosts:
    one: { address: 10.0.0.1, roles: [member, agent] }
    a1: { address: 10.0.0.7, roles: [aggregator] }

Each host gets a folder with a script that installs and starts its programs. After you have
changed FILE, run the command again: it keeps the certificates and secrets that exist.`,
  examples: [
    ["init cluster.yaml", "write the folder cluster"],
    ["init cluster.yaml --users", "once the members run: create the users, and turn them on"],
    ["init cluster.yaml --renew", "issue all certificates anew"],
  ],
  flags: {
    out: text({
      placeholder: "DIRECTORY",
      help: "the cluster's folder (default: FILE without its extension)",
    }),
    renew: toggle({ help: "replace all certificates and their keys, but keep the authorities" }),
    users: toggle({
      help: "write no files, but bring the store's users and roles in line with FILE, and enable authentication",
    }),
  },
  load: async () => (await import("./init.ts")).init,
});
