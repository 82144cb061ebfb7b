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
changed FILE, run the command again: it keeps the certificates and secrets that exist.
--users takes back the rights of whatever has left FILE, but none that you gave by hand.

--replace-authority is for an authority that is lost, has leaked or expires. Each run takes one
of three steps, and says what to install before the next.`,
  examples: [
    ["init cluster.yaml", "write the folder cluster"],
    ["init cluster.yaml --users", "once the members run: create the users, and turn them on"],
    ["init cluster.yaml --renew", "issue all certificates anew"],
    ["init cluster.yaml --replace-authority --former-ca ca.crt", "go on after the folder was lost"],
  ],
  flags: {
    out: text({
      placeholder: "DIRECTORY",
      help: "the cluster's folder (default: FILE without its extension)",
    }),
    renew: toggle({ help: "replace all certificates and their keys, but keep the authorities" }),
    replaceAuthority: toggle({
      help: "take the next step to new authorities, tokens and passwords",
    }),
    formerCa: text({
      placeholder: "FILE",
      help: "with --replace-authority: a ca.crt of the running cluster, if its folder is lost",
    }),
    force: toggle({ help: "with --replace-authority: go on although hosts cannot be asked" }),
    anew: toggle({
      help: "with --users: the members were emptied on purpose, so take the new cluster",
    }),
    keepAnonymous: toggle({
      help: "with --users, in an upgrade from 0.6.0: callers without a token still find services",
    }),
    users: toggle({
      help: "bring the store's users, roles and tokens in line with FILE, and enable authentication",
    }),
  },
  load: async () => (await import("./init.ts")).init,
});
