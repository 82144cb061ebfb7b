import { command, type Group, toggle } from "@quorate/program";
import type { Context } from "../program/context.ts";

/** `quoratectl lease`: time limits on keys. */
export const leaseCommands: Group<Context> = {
  name: "lease",
  summary: "manage leases, which make keys expire",
  commands: [
    command({
      name: "grant",
      summary: "create a lease, and print its ID",
      operands: "SECONDS",
      examples: [["lease grant 60", "then: put KEY VALUE --lease ID"]],
      flags: {},
      load: async () => (await import("./lease.ts")).grant,
    }),
    command({
      name: "keep-alive",
      summary: "renew a lease until it ends, or until Ctrl-C",
      operands: "ID",
      examples: [["lease keep-alive 694d7a3b5c1e0f04 --once", "fails if it has expired"]],
      flags: { once: toggle({ help: "renew it once, and exit" }) },
      load: async () => (await import("./lease.ts")).keepAlive,
    }),
    command({
      name: "timetolive",
      summary: "print the time that a lease has left",
      operands: "ID",
      examples: [["lease timetolive 694d7a3b5c1e0f04 --keys", "also list the keys attached to it"]],
      flags: { keys: toggle({ help: "list its keys too" }) },
      load: async () => (await import("./lease.ts")).timeToLive,
    }),
    command({
      name: "list",
      summary: "list the IDs of all leases",
      examples: [],
      flags: {},
      load: async () => (await import("./lease.ts")).list,
    }),
    command({
      name: "revoke",
      summary: "revoke a lease, and delete its keys",
      operands: "ID",
      examples: [],
      flags: {},
      load: async () => (await import("./lease.ts")).revoke,
    }),
  ],
};
