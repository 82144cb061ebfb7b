import { command, type Node, toggle } from "@quorate/program";
import { metricsUrls } from "../doctor/commands.ts";
import { revision } from "../keys/flags.ts";
import type { Context } from "../program/context.ts";

const cluster = toggle({ help: "all members, instead of --endpoints" });

/** `quoratectl status`, and etcdctl's `endpoint` commands. */
export const statusCommands: ReadonlyArray<Node<Context>> = [
  command({
    name: "status",
    summary: "show all members: who leads, who lags, how full they are, and how many may fail",
    details:
      "One member that responds is enough; it needs no majority. LAG is the number of committed log\n" +
      "entries that a member has yet to apply; under load, a few are normal. VERSION comes from\n" +
      "the member's /metrics; if those cannot be read, it is the version of etcd's API.",
    examples: [
      ["status --exit-code", "fail if a member is down, nobody leads, or there is an alarm"],
    ],
    flags: {
      exitCode: toggle({ help: "exit with 1 if there is a problem" }),
      "metrics-url": metricsUrls,
    },
    load: async () => (await import("./status.ts")).status,
  }),
  {
    name: "endpoint",
    summary: "status, health and hash of each endpoint, in etcdctl's format",
    commands: [
      command({
        name: "status",
        summary: "print version, size and Raft state of each endpoint",
        examples: [["endpoint status --cluster -w json", "for scripts"]],
        flags: { cluster },
        load: async () => (await import("./endpoint.ts")).status,
      }),
      command({
        name: "health",
        summary: "fail unless each endpoint reaches a majority and there is no alarm",
        examples: [["endpoint health --cluster", "all members"]],
        flags: { cluster },
        load: async () => (await import("./endpoint.ts")).health,
      }),
      command({
        name: "hashkv",
        summary: "print a hash of the keys and their history for each endpoint",
        examples: [["endpoint hashkv --cluster --rev 41", "equal on members with the same data"]],
        flags: { cluster, rev: revision("hash the history up to this revision") },
        load: async () => (await import("./endpoint.ts")).hashKv,
      }),
    ],
  },
];
